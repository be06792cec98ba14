"""Wiring of alerts."""

from iarnet.config.settings import Settings
from iarnet.models.host import HostInfo, HostUsage
from iarnet.monitoring.alerts.delivery import NotificationDispatcher
from iarnet.monitoring.alerts.evaluator import AlertEvaluator
from iarnet.monitoring.alerts.samples import Observer
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.runtime.controllers import Controller, ControllerRunner
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store


def create_alert_controllers(
    settings: Settings, store: Store, secrets: SecretStore, runner: ControllerRunner, owner: str, clock: Clock
) -> tuple[Controller, ...]:
    """Return the controllers that evaluate the alert rules and deliver their notifications."""
    host, node, config = HostMonitor(settings.resources, settings.data_dir), settings.node_name, settings.alerts

    async def measure_host() -> tuple[HostInfo, HostUsage]:
        return await host.describe(), await host.get_usage(clock)

    observer = Observer(
        store,
        node,
        clock,
        measure_host=measure_host,
        list_controllers=runner.list_statuses,
        shares_store=settings.shares_store,
    )
    sender = NotificationSender(secrets, owner)
    dispatcher = NotificationDispatcher(store, sender, node, clock, group_wait_s=config.group_wait_s)
    evaluator = AlertEvaluator(store, observer, secrets.redact)
    return evaluator.create_controller(config.interval_s), dispatcher.create_controller(config.interval_s / 2)
