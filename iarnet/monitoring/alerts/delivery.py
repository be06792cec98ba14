"""Grouping and delivery of queued notifications, with retries (decision 0218)."""

from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial

import structlog

from iarnet.errors import IarnetError, NotFound
from iarnet.models.alert import Alert, DeliveryStatus, Notification, ReceiverRecord
from iarnet.monitoring.alerts.receiver_urls import ALERTMANAGER_SCHEMES
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.store.base import Clock, Store

MAX_ATTEMPTS = 30
"""After this many failures in a row, which take about four hours, only a new notification causes another attempt."""
MAX_GROUP_SIZE = 20

_FIRST_RETRY_S, _MAX_RETRY_S = 5.0, 600.0
# Alertmanager keeps alerts only in memory, and expects its clients to repeat them.
_REFRESH_INTERVAL = timedelta(minutes=1)
_CLAIM_DURATION = timedelta(minutes=5)
_QUEUE_WINDOW = 500

log = structlog.get_logger()


def get_retry_time(record: ReceiverRecord) -> datetime | None:
    """Return when a failing receiver is tried again, or None if it is not failing or its retries are used up."""
    status = record.status
    is_exhausted = status.failures >= MAX_ATTEMPTS and record.newest_id <= record.tried_id
    if not (status.failures and status.attempted_at) or is_exhausted:
        return None
    delay_s = min(_FIRST_RETRY_S * 2 ** min(status.failures - 1, MAX_ATTEMPTS), _MAX_RETRY_S)
    return status.attempted_at + timedelta(seconds=delay_s)


def select_group(queue: Sequence[Notification]) -> list[Notification]:
    """Return the oldest notification and those of the same application that can be sent with it.

    A group ends where the state changes, so a resolution never overtakes its alert.
    """
    first = queue[0].alert
    group: list[Notification] = []
    for each in queue:
        if (each.alert.target.project, each.alert.target.app) == (first.target.project, first.target.app):
            if each.alert.state != first.state or len(group) == MAX_GROUP_SIZE:
                break
            group.append(each)
    return group


class NotificationDispatcher:
    """Delivers each receiver's queue in order, in a task of its own."""

    def __init__(
        self, store: Store, sender: NotificationSender, node: str, clock: Clock, *, group_wait_s: float
    ) -> None:
        self._store = store
        self._sender = sender
        self._node = node
        self._clock = clock
        self._group_wait = timedelta(seconds=group_wait_s)

    def create_controller(self, interval_s: float) -> Controller:
        """Return the controller that looks for each receiver's due notifications."""
        return Controller(
            "alert-delivery",
            partial(self._list_passes, interval_s),
            interval_s=interval_s,
            wake_on={"alert"},
        )

    async def deliver(self, record: ReceiverRecord) -> None:
        """Send what is due for a receiver, until nothing is or an attempt fails."""
        receivers, receiver = self._store.alert_receivers, record.receiver
        while await self._attempt(record):
            record = await receivers.get(receiver.project, receiver.name)

    async def _list_passes(self, interval_s: float) -> dict[str, KeyedPass]:
        async def run_pass(project: str | None, name: str) -> float:
            with suppress(NotFound):
                await self.deliver(await self._store.alert_receivers.get(project, name))
            return interval_s

        receivers = (record.receiver for record in await self._store.alert_receivers.list_receivers())
        return {each.id: partial(run_pass, each.project, each.name) for each in receivers}

    async def _attempt(self, record: ReceiverRecord) -> bool:
        """Send one message if one is due, and return whether it has shortened the queue."""
        receivers, status, now = self._store.alert_receivers, record.status, self._clock()
        if status.failures and not ((retry_at := get_retry_time(record)) and retry_at <= now):
            return False
        group = await self._select_due_group(record, now)
        alerts = [each.alert for each in group] or await self._list_alerts_to_refresh(record, now)
        # The claim fails if another node has made an attempt since the record, and so the queue, was read.
        if not alerts or not await receivers.claim(record, self._node, now + _CLAIM_DURATION):
            return False
        try:
            await self._sender.send(record.receiver, alerts, now)
        except IarnetError as error:
            log.warning("alert receiver failed", receiver=record.receiver.name, problem=error.message)
            failed = {"failures": status.failures + 1, "error": error.message, "attempted_at": self._clock()}
            await receivers.finish(record, status.model_copy(update=failed))
            return False
        fault_injection.crash_if_fault_armed("alert.sent")
        now = self._clock()
        # Only a refresh covers all firing alerts, so other deliveries must not postpone it.
        refreshed_at = (status.refreshed_at or now) if group else now
        status = DeliveryStatus(attempted_at=now, delivered_at=now, refreshed_at=refreshed_at)
        await receivers.finish(record, status, [each.id for each in group])
        return bool(group)

    async def _select_due_group(self, record: ReceiverRecord, now: datetime) -> list[Notification]:
        if not record.queued:
            return []
        queue = await self._store.alert_receivers.list_notifications(record.receiver.id, _QUEUE_WINDOW)
        # Alertmanager does its own grouping.
        wait = timedelta() if record.receiver.scheme in ALERTMANAGER_SCHEMES else self._group_wait
        return select_group(queue) if queue and queue[0].queued_at + wait <= now else []

    async def _list_alerts_to_refresh(self, record: ReceiverRecord, now: datetime) -> list[Alert]:
        receiver = record.receiver
        if receiver.scheme not in ALERTMANAGER_SCHEMES or record.queued:
            return []
        if (last := record.status.refreshed_at) and now - last < _REFRESH_INTERVAL:
            return []
        return [each.alert for each in await self._store.alerts.list_alerts() if receiver.id in each.notified]
