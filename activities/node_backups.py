"""Activities that back up the node itself."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.errors import NotFound
from iarnet.models.app import AppEvent
from iarnet.models.backup_target import BackupTarget, NodeBackupRequest, NodeSchedule
from iarnet.models.deployment import DeploymentFailure
from iarnet.store.base import Clock, Store


class NodeBackupActivities:
    """Activities of `BackupNode`. `back_up` is that of `NodeBackupWriter`."""

    def __init__(
        self, store: Store, back_up: Callable[[BackupTarget, NodeSchedule], Awaitable[str]], clock: Clock
    ) -> None:
        self._store = store
        self._back_up = back_up
        self._clock = clock

    @activity.defn
    async def back_up_node(self, request: NodeBackupRequest) -> None:
        """Back up this node and record the success, unless the target has no enabled schedule for that."""
        async with auto_heartbeat():
            for target in await self._store.backup_policies.list_targets(frozenset({request.project})):
                if target.name == request.target and target.node_schedule and target.node_schedule.enabled:
                    id = await self._back_up(target, target.node_schedule)
                    result = {"succeeded_at": self._clock(), "failure": ""}
                    await self._record(request, "backup.succeeded", f"succeeded as {id}", result)

    @activity.defn
    async def report_failed_node_backup(self, request: NodeBackupRequest, failure: DeploymentFailure) -> None:
        """Record a failure, which raises the alert `backup-failed`."""
        outcome = f"failed: {failure.message} {failure.hint}".strip()
        await self._record(request, "backup.failed", outcome, {"failure": failure.code})

    async def _record(
        self, request: NodeBackupRequest, kind: str, outcome: str, result: Mapping[str, object]
    ) -> None:
        with suppress(NotFound):  # the target was removed meanwhile
            await self._store.backup_policies.update_node_schedule(
                request.project, request.target, lambda stored: stored and stored.model_copy(update=result)
            )
        message = f"the backup of the node to {request.target} {outcome}"
        data = {"target": f"{request.project}/{request.target}"}
        await self._store.events.add(AppEvent(time=self._clock(), app="", kind=kind, message=message, data=data))
