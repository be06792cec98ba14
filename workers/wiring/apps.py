"""Wiring of `iarnet.apps`."""

from functools import partial

from activities.certificates import ensure_certificate_watch
from activities.deployments import DeploymentRecordActivities
from activities.previews import PreviewActivities
from activities.retention import RetentionActivities
from activities.rollouts import RolloutActivities
from activities.settings import SettingsActivities
from activities.smoke_tests import SmokeTestActivities
from iarnet.apps.autoscaling.controller import AutoscalingController
from iarnet.apps.environments.preview_controller import PreviewController
from iarnet.apps.environments.preview_triggers import PreviewTriggers
from iarnet.apps.push.dispatcher import PushDispatcher
from iarnet.apps.push.poller import RepositoryPoller
from iarnet.apps.retention.pruner import Pruner
from iarnet.apps.settings.applier import SettingsApplier
from iarnet.apps.smoke_test.diagnosis import diagnose_failure
from iarnet.apps.smoke_test.tester import SmokeTester
from iarnet.apps.storage.guard import StorageGuard
from iarnet.apps.storage.workloads import list_own_workloads
from iarnet.federation.sharing.storage import list_borrowed_workloads
from workers.adapters.node import NodeAdapters
from workers.adapters.prune_schedules import create_retention_controller
from workers.wiring.base import Wiring


def wire_apps(node: NodeAdapters) -> Wiring:
    """Wire the records of changes, rollouts, autoscaling, previews, deploy on push, retention and storage."""
    store, sources, client, clock = node.store, node.sources, node.client, node.clock
    watch_certificate = partial(ensure_certificate_watch, client, changed=True)
    records = DeploymentRecordActivities(
        store,
        node.settings.node_name,
        clock,
        watch_certificate,
        node.gateway,
        node.settings.default_domains,
        diagnose_failure,
        node.control.exchange.publish,
    )
    rollouts = RolloutActivities(store, node.gateway, client, clock)
    previews = PreviewActivities(store, node.resource_catalog, clock)
    settings = SettingsActivities(
        SettingsApplier(
            store=store,
            secrets=node.secrets,
            catalog=node.resource_catalog,
            gateway=node.gateway,
            clock=clock,
            watch_certificate=watch_certificate,
        )
    )
    tester = SmokeTester(store, node.providers, node.secrets, clock, node.settings.gateway.https_port)
    triggers, starter = PreviewTriggers(store, sources, clock), node.watches.changes
    policy, name = node.settings.retention.to_policy(), node.settings.node_name
    pruner = Pruner(policy, store=store, providers=node.providers, sources=sources, node=name, clock=clock)
    storage = StorageGuard(
        node.providers,
        [partial(list_own_workloads, store, clock), partial(list_borrowed_workloads, store, node.sharing.leases)],
        # Builds and placement need the reserve, so it must still be free after a stop.
        threshold_bytes=2 * node.settings.system_reserve.storage_bytes,
        allowance_bytes=node.settings.volumes.default_allowance_bytes,
    )
    return Wiring(
        shared=[
            *(records.begin_change, records.plan_retry, records.get_analyzed_commit, records.finish_change),
            *(rollouts.wake_rollout, rollouts.get_final_revision, rollouts.report_rollout_problem),
            *(previews.create_preview_databases, previews.bind_preview_database),
        ],
        node_local=[
            rollouts.analyze_rollout,
            RetentionActivities(pruner).prune_node,
            settings.apply_settings,
            settings.revert_settings,
            SmokeTestActivities(tester.run).run_smoke_test,
        ],
        controllers={
            "recovered": [
                AutoscalingController(store, starter.converge, clock).controller,
                PreviewController(store, node.providers, starter, clock).controller,
                PushDispatcher(store, sources, starter, clock, [triggers.handle_event]).controller,
                RepositoryPoller(store, sources, clock, [triggers.poll]).controller,
                create_retention_controller(node.settings, pruner, store, client, clock),
                storage.controller,
            ]
        },
    )
