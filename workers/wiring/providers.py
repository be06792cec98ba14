"""Wiring of `iarnet.providers`."""

from functools import partial

from activities.backups import PauseActivities
from activities.batch import BatchActivities
from activities.builds import BuildActivities
from activities.instance_recovery import RecoveryActivities
from activities.instances import InstanceActivities
from activities.machines import MachineActivities
from activities.open_runs import is_run_open
from activities.reconcile import ReconcileActivities
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.saved_files import FileSaver
from iarnet.monitoring.log_collector import AppLogCollector
from iarnet.providers.cloud.machines import CloudMachines
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_providers(node: NodeAdapters) -> Wiring:
    """Wire builds, the operations on instances, reconciliation, and cloud machines."""
    store, providers, gateways, clock = node.store, node.providers, node.gateways, node.clock
    expect_events, supervisor = node.monitors.expect_events, node.supervisor
    logs = AppLogCollector(store, node.secrets, node.settings.logs.max_bytes)
    helpers = VolumeHelpers(store, providers, node.builder, node.owner, node.settings.volumes.helper_image)
    files = FileSaver(store, providers, helpers, node.settings.retention.to_policy(), clock)
    confirm = node.control.standby.confirm_control
    builds = BuildActivities(store, node.builder, node.secrets)
    rebuild = None if node.leadership.is_alone else builds.rebuild_lost_image
    instances = InstanceActivities(
        store, providers, node.builder, gateways, expect_events, clock, node.firewall, logs, files, confirm, rebuild
    )
    locks = instances.removal_locks
    require = partial(confirm, needs_majority=True)
    recovery = RecoveryActivities(
        store, providers, node.builder, gateways, expect_events, locks, node.secrets, clock, node.firewall, require
    )
    pauses = PauseActivities(store, providers, gateways, expect_events, locks, clock)
    reconciliation = ReconcileActivities(
        store,
        providers,
        gateways,
        node.secrets,
        node.owner,
        clock,
        start_change=node.watches.start_change,
        is_open=partial(is_run_open, node.client),
        clean_up_tasks=node.tasks.janitor.schedule_cleanup,
        files=files,
    )
    machines = CloudMachines(store, node.secrets, node.owner, clock, supervisor.add, supervisor.remove)
    return Wiring(
        shared=[pauses.unpause_instances, MachineActivities(machines.advance).advance_machine],
        node_local=[
            instances.serve_app,
            instances.pull_image,
            instances.deploy_instance,
            instances.await_instance,
            instances.run_member_command,
            instances.remove_instance,
            instances.release_provider,
            BatchActivities(instances, node.secrets).execute_batch,
            recovery.restart_instance,
            recovery.verify_instances,
            pauses.pause_instances,
            reconciliation.reconcile_provider,
        ],
        builds=[builds.build_image],
        controllers={
            "recovered": [machines.controller],
            "network": [node.peer_providers.create_controller()],
        },
    )
