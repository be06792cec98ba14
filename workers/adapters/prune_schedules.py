"""The controllers that keep a node's Schedules of `Prune`, and trigger them when there is work (decision 0256)."""

import re
import zlib
from datetime import timedelta

from temporalio.client import Client, ScheduleIntervalSpec, SchedulePolicy, ScheduleSpec

from iarnet.apps.retention.pruner import Pruner
from iarnet.config.settings import Settings
from iarnet.data.backups.janitor import BackupJanitor
from iarnet.models.retention import PruneRequest, PruneScope
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Clock, Store
from workers.temporal.schedules import ScheduledWorkflow, ScheduleMirror

_INTERVAL_S = 5.0
_RETENTION_INTERVAL, _BACKUP_RETRY_INTERVAL = timedelta(hours=1), timedelta(minutes=10)
# A pass reads every application, so the time until the next one grows with its duration.
_PAUSE_FACTOR = 5
_RECENT_COUNT = 20
# Only its own node unpauses a Schedule, so that of a node which is gone stops by itself.
_POLICY = SchedulePolicy(catchup_window=_RETENTION_INTERVAL, pause_on_failure=True)


def create_retention_controller(
    settings: Settings, pruner: Pruner, store: Store, client: Client, clock: Clock
) -> Controller:
    """Return the controller that has images pruned soon after a deployment, and everything once an hour."""
    node, retention = settings.node_name, settings.retention
    mirror = ScheduleMirror(client, rf"prune\.(retention|images)\.{re.escape(node)}")
    # The nodes of a network would otherwise prune at the same time.
    offset = timedelta(seconds=zlib.crc32(node.encode())) % _RETENTION_INTERVAL
    hourly = ScheduleSpec(
        intervals=[ScheduleIntervalSpec(_RETENTION_INTERVAL, offset)], start_at=clock() + _RETENTION_INTERVAL
    )
    seen, triggered_at = set[str](), 0.0

    async def reconcile() -> float | None:
        nonlocal seen, triggered_at
        if not retention.automatic:
            await mirror.apply({})
            return IDLE_S
        await mirror.apply(
            _build_schedule("retention", node, hourly) | _build_schedule("images", node, ScheduleSpec())
        )
        recent = await store.deployments.list_recent(limit=_RECENT_COUNT)
        # Only a revision above the number of kept versions can make an image expire.
        finished = {each.id for each in recent if each.finished_at and each.revision > retention.images}
        if finished - seen:
            if loop_time() < triggered_at + _PAUSE_FACTOR * pruner.image_duration_s:
                return None
            await mirror.trigger(f"prune.images.{node}")
            seen, triggered_at = finished, loop_time()
        return IDLE_S

    return Controller("retention", reconcile, interval_s=_INTERVAL_S, wake_on={"app"})


def create_purge_controller(janitor: BackupJanitor, client: Client, node: str) -> Controller:
    """Return the controller that has the data of deleted backups removed. Its Schedule repeats a failed removal."""
    id, seen = f"prune.backups.{node}", set[str]()
    mirror, retries = (
        ScheduleMirror(client, re.escape(id)),
        ScheduleSpec(intervals=[ScheduleIntervalSpec(_BACKUP_RETRY_INTERVAL)]),
    )

    async def reconcile() -> float | None:
        nonlocal seen
        deleted = await janitor.store.backups.list_backups(status="deleting")
        await mirror.apply(_build_schedule("backups", node, retries) if deleted else {})
        due = await janitor.select_purgeable(deleted)
        # A failure may be that of another node, which lacks the target's directory.
        if has_work := any(not each.failure or each.id not in seen for each in due):
            await mirror.trigger(id)
        seen = {each.id for each in due}
        return None if has_work else IDLE_S

    return Controller("deleted-backups", reconcile, interval_s=_INTERVAL_S, wake_on={"backup"})


def _build_schedule(scope: PruneScope, node: str, spec: ScheduleSpec) -> dict[str, ScheduledWorkflow]:
    return {f"prune.{scope}.{node}": ScheduledWorkflow("Prune", PruneRequest(node=node, scope=scope), spec, _POLICY)}
