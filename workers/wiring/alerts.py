"""Wiring of alerts. Every process that runs workers evaluates the rules and delivers notifications."""

import asyncio

from iarnet.config.settings import Settings
from iarnet.models.host import HostInfo, HostUsage
from iarnet.monitoring.alerts.delivery import NotificationDispatcher
from iarnet.monitoring.alerts.evaluator import AlertEvaluator
from iarnet.monitoring.alerts.samples import Observer
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store


async def run_alerts(settings: Settings, store: Store, secrets: SecretStore, owner: str, clock: Clock) -> None:
    """Evaluate the alert rules and deliver their notifications, until cancelled."""
    host, node, config = HostMonitor(settings.resources, settings.data_dir), settings.node_name, settings.alerts

    async def measure_host() -> tuple[HostInfo, HostUsage]:
        return await host.describe(), await host.get_usage(clock)

    observer = Observer(store, node, clock, measure_host=measure_host, shares_store=settings.shares_store)
    sender = NotificationSender(secrets, owner)
    dispatcher = NotificationDispatcher(store, sender, node, clock, group_wait_s=config.group_wait_s)
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(AlertEvaluator(store, observer, secrets.redact).run(config.interval_s))
        tasks.create_task(dispatcher.run(config.interval_s / 2))
