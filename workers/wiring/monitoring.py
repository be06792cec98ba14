"""Wiring of `iarnet.monitoring`."""

from iarnet.models.host import HostInfo, HostUsage
from iarnet.monitoring.alerts.delivery import NotificationDispatcher
from iarnet.monitoring.alerts.evaluator import AlertEvaluator
from iarnet.monitoring.alerts.samples import Observer
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.monitoring.availability_recorder import AvailabilityRecorder
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.monitoring.log_collector import AppLogCollector
from iarnet.monitoring.metering.record_exchange import RecordExchange
from iarnet.monitoring.retired_secrets import RetiredSecretCollector
from iarnet.monitoring.usage_recorder import create_traffic_recorder
from iarnet.runtime.controllers import IDLE_S, Controller
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_monitoring(node: NodeAdapters) -> Wiring:
    """Wire health watches, histories, logs, alerts and metering."""
    settings, store, clock, watches = node.settings, node.store, node.clock, node.watches
    recorders = [
        create_traffic_recorder(node.gateway, store, settings.node_name, clock),
        *AvailabilityRecorder(store, node.gateways.all, clock).controllers,
    ]
    if settings.logs.interval_s:
        logs = AppLogCollector(store, node.secrets, settings.logs.max_bytes)
        recorders.append(logs.create_controller(node.providers, settings.logs.interval_s))
    usage = RecordExchange(store, node.network.calls, settings.node_name, clock)
    return Wiring(
        shared=[
            watches.mark_degraded,
            watches.mark_recovered,
            watches.start_change,
            watches.is_change_running,
            watches.is_instance_held,
            watches.ensure_watch,
            watches.resume_healing,
            watches.signal_health_watch,
            watches.get_home_node,
            watches.list_provider_apps,
        ],
        watches=[watches.follow_provider],
        controllers={
            "process": [Controller("masking", node.secrets.refresh_masking, interval_s=IDLE_S)],
            "workers": [*recorders, RetiredSecretCollector(store, node.secrets, clock).controller],
            "recovered": _create_alert_controllers(node),
            "network": [usage.create_controller(node.network.get_node_id)],
            "api": [node.host.create_controller(store, settings.node_name, clock)],
        },
        peer_methods=[usage.register],
    )


def _create_alert_controllers(node: NodeAdapters) -> list[Controller]:
    settings, store, clock, config = node.settings, node.store, node.clock, node.settings.alerts
    host = HostMonitor(settings.resources, settings.data_dir)

    async def measure_host() -> tuple[HostInfo, HostUsage]:
        return await host.describe(), await host.get_usage(clock)

    observer = Observer(
        store,
        settings.node_name,
        clock,
        measure_host=measure_host,
        list_controllers=node.runner.list_statuses,
    )
    sender = NotificationSender(node.secrets, node.owner)
    dispatcher = NotificationDispatcher(store, sender, settings.node_name, clock, group_wait_s=config.group_wait_s)
    evaluator = AlertEvaluator(store, observer, node.secrets)
    return [evaluator.create_controller(config.interval_s), dispatcher.create_controller(config.interval_s / 2)]
