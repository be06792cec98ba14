"""Wiring of `iarnet.data`."""

from functools import partial

from activities.backups import BackupActivities, SnapshotActivities
from activities.bindings import BindingActivities
from activities.certificates import ensure_certificate_watch
from activities.manifests import ManifestActivities
from activities.moves import MoveActivities
from activities.node_backups import NodeBackupActivities
from activities.open_runs import is_run_open
from activities.resources import ResourceActivities
from activities.restores import RestoreActivities
from activities.retention import BackupPurgeActivities
from activities.startup.failure_logs import attach_failure_logs
from activities.transfers import TransferActivities
from iarnet.apps.recreation.recreator import AppRecreator
from iarnet.data.backups.janitor import BackupJanitor
from iarnet.data.backups.manifests import ManifestWriter
from iarnet.data.backups.node_schedules import NodeBackupWriter
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.scanner import TargetScanner
from iarnet.data.backups.snapshots import Snapshotter
from iarnet.data.backups.writer import BackupWriter
from iarnet.data.resources.members import MemberReplacer
from iarnet.data.resources.monitor import ResourceMonitor
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from workers.adapters.backups import create_backup_schedule_controller
from workers.adapters.node import NodeAdapters
from workers.adapters.prune_schedules import create_purge_controller
from workers.adapters.volumes import create_volume_janitor
from workers.recovery.missing_workflows import resume_lost_rotations
from workers.wiring.base import Wiring
from workers.wiring.planning import create_revision_resolver


def wire_data(node: NodeAdapters) -> Wiring:
    """Wire volumes, backups, managed resources and bindings."""
    settings, store, secrets, providers, clock = node.settings, node.store, node.secrets, node.providers, node.clock
    name, catalog = settings.node_name, node.resource_catalog
    helpers = VolumeHelpers(store, providers, node.builder, node.owner, settings.volumes.helper_image)
    mover = VolumeMover(store, providers, helpers, clock)
    moves, transfers = MoveActivities(mover), TransferActivities(helpers)

    targets = node.backup_targets
    replication = ReplicationMonitor(store, providers, catalog, clock)
    restorer = Restorer(
        replication=replication,
        store=store,
        secrets=secrets,
        providers=providers,
        images=node.builder,
        helpers=helpers,
        targets=targets,
        catalog=catalog,
        firewall=node.firewall,
        attach_logs=attach_failure_logs,
    )
    janitor = BackupJanitor(
        store=store, targets=targets, restorer=restorer, is_open=partial(is_run_open, node.client), clock=clock
    )
    writer = BackupWriter(store, providers, helpers, targets, catalog, name, secrets)
    snapshotter = Snapshotter(
        store=store, providers=providers, helpers=helpers, writer=writer, catalog=catalog, owner=node.owner
    )
    snapshots = SnapshotActivities(store, snapshotter)
    backups = BackupActivities(store, providers, writer, catalog, clock)
    restores = RestoreActivities(store, restorer, catalog, clock)
    recreator = AppRecreator(
        store=store,
        secrets=secrets,
        sources=node.sources,
        targets=targets,
        catalog=catalog,
        revisions=create_revision_resolver(node),
        shared_directory=settings.git.shared_directory,
        watch_certificate=partial(ensure_certificate_watch, node.client, changed=True),
    )
    scanner = TargetScanner(store, targets)
    manifest_writer = ManifestWriter(store=store, secrets=secrets, sources=node.sources)
    manifests = ManifestActivities(store, writer, manifest_writer, scanner, recreator, clock)

    node_writer = NodeBackupWriter(
        settings=settings, config_files=node.environment.config_files, secrets=secrets, targets=targets, clock=clock
    )
    node_backups = NodeBackupActivities(store, node_writer.back_up, clock)

    resources = ResourceActivities(store, secrets, catalog, clock)
    bindings = BindingActivities(store, secrets, providers, catalog, clock)
    monitor = ResourceMonitor(store, secrets, catalog, clock)
    return Wiring(
        shared=[
            *moves.shared,
            manifests.add_resource_result,
            *(backups.begin_backup, backups.finish_backup, backups.expire_backups),
            *(backups.plan_scheduled_backup, backups.plan_scheduled_verification, backups.report_missed_backup),
            *(restores.begin_restore, restores.begin_safety_backup, restores.finish_restore),
            restores.plan_client_release,
            *(resources.plan_resource, resources.save_resource_settings, resources.require_intact_volumes),
            *(resources.plan_resource_upgrade, resources.begin_resource_upgrade, resources.save_upgrade_backup),
            *(resources.deploy_plugin_resource, resources.delete_plugin_resource, resources.begin_resource_deletion),
            *(resources.abort_resource_deletion, resources.finish_resource_deletion),
            *(bindings.add_binding, bindings.check_unbinding, bindings.update_binding, bindings.plan_binding_change),
            *(bindings.update_read_addresses, bindings.close_unused_paths),
            *(bindings.generate_password, bindings.finish_password_change, bindings.find_restart_obstacle),
            *(bindings.list_password_users, bindings.plan_password_restart),
            node_backups.report_failed_node_backup,
        ],
        node_local=[
            *moves.node_local,
            *(transfers.start_transfer_helper, transfers.remove_transfer_helper),
            *(backups.save_dump, snapshots.prepare_snapshot, snapshots.complete_snapshot),
            *(snapshots.upload_snapshot, snapshots.remove_snapshot),
            *(backups.check_backup_target, backups.save_backup_part),
            *(manifests.save_manifest, manifests.check_manifest, manifests.open_backup_target),
            *(manifests.prepare_bound_resources, manifests.recreate_app),
            BackupPurgeActivities(janitor, name).purge_backups,
            *(restores.stage_restore, restores.check_safety_backup, restores.remove_scratch),
            restores.await_restored_members,
            *(restores.plan_restore, restores.plan_replacement, restores.replace_volumes, restores.revert_volumes),
            *(bindings.copy_binding_data, bindings.switch_password),
            node_backups.back_up_node,
        ],
        startup={
            "recovered": partial(resume_lost_rotations, node.client, store, secrets),
            "api": partial(monitor.apply_configuration, name, settings.resources.urls),
        },
        controllers={
            "recovered": [
                create_volume_janitor(helpers, mover, node.client),
                create_backup_schedule_controller(store, node.client, is_nightly=settings.backups.nightly),
                replication.controller,
                janitor.controller,
                scanner.controller,
                MemberReplacer(store, providers, catalog, node.watches.changes.converge, clock).controller,
                create_purge_controller(janitor, node.client, name),
            ],
            "api": [monitor.create_controller(settings.resources.check_interval_s)],
        },
    )
