"""The only client that starts workflows under an application's lock, and their preconditions (decision 0255)."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from temporalio.client import Client, WorkflowFailureError
from temporalio.common import SearchAttributeKey, SearchAttributePair, TypedSearchAttributes, WorkflowIDConflictPolicy
from temporalio.exceptions import WorkflowAlreadyStartedError

from activities.newer_instances import require_confirmed_volumes, require_known_instances
from activities.open_runs import describe_run, is_run_open
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.data.backups.fence import describe_incomplete
from iarnet.errors import ChangeInProgress, ConfirmationRequired, Conflict, ProviderError, VolumeUnavailable
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR, list_role_actions
from iarnet.models.app import AppEvent
from iarnet.models.base import Value
from iarnet.models.change_lock import ConflictPolicy, Initiator, change_workflow_id
from iarnet.models.move import MOVE_WORKFLOW
from iarnet.models.setting_change import SETTING_ACTIONS
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store

_WORKFLOW_TYPES = {"stop": "StopApp", "delete": "DeleteApp"}
_PREEMPTIBLE_TYPES = ("DeployApp", "DeployResource", MOVE_WORKFLOW)
_REQUESTER_MEMO_KEY = "asker"
_RPC_TIMEOUT = timedelta(seconds=10)
_CLOSE_TIMEOUT_S = 10.0
_AUTOMATIC_REQUEST = {
    "may_add_capabilities": False,
    "denied_actions": tuple(sorted(SETTING_ACTIONS - list_role_actions("deployer", in_all_projects=False))),
    "keep_containers": True,
}


RequireMajority = Callable[[str], Awaitable[None]]
"""Raises `Conflict` if the standby of the named application may have replaced this node as its controller."""


@dataclass(frozen=True)
class ChangeStarter:
    """Starts changes. It has no state of its own. `node` is the initial node attribute of their runs."""

    client: Client
    store: Store
    providers: Providers
    clock: Clock
    task_queue: str = SHARED_TASK_QUEUE
    node: str = ""
    require_majority: RequireMajority | None = None

    async def start(
        self,
        kind: str,
        request: Value,
        *,
        app: str,
        cause: str,
        initiator: Initiator,
        actor: str = SYSTEM_ACTOR,
        on_conflict: ConflictPolicy = "fail",
        requester: str = "",
    ) -> str:
        """Start a workflow of the type `kind` under the lock of `app`, and return its run ID.

        `requester` lets a caller that is retried recognize its own run.

        Raises:
            ChangeInProgress: The lock is held. Its location is `WORKFLOW_ID/RUN_ID` of the holder.
            IarnetError: As `check_automatic_change` and `require_majority`, if the initiator is the system.
        """
        if initiator == "system":
            await self._check_automatic_change(app, is_stop=cause == "stop")
            if isinstance(request, ChangeRequest):
                request = request.model_copy(update=_AUTOMATIC_REQUEST)
        policy = WorkflowIDConflictPolicy.FAIL
        while True:
            try:
                # Starts a change: this is the one place where a client does so, after the checks above.
                handle = await self.client.start_workflow(
                    kind,
                    request,
                    id=change_workflow_id(app),
                    task_queue=self.task_queue,
                    id_conflict_policy=policy,
                    search_attributes=build_search_attributes(app, cause, self.node),
                    static_summary=f"{cause} {app}",
                    memo={ACTOR_MEMO_KEY: actor} | ({_REQUESTER_MEMO_KEY: requester} if requester else {}),
                    task_timeout=WORKFLOW_TASK_TIMEOUT,
                    request_eager_start=initiator == "user",
                    rpc_timeout=_RPC_TIMEOUT,
                )
                return handle.result_run_id or ""
            except WorkflowAlreadyStartedError as error:
                if on_conflict == "preempt" and await self._is_preemptible(app):
                    policy = WorkflowIDConflictPolicy.TERMINATE_EXISTING
                # The system must decide again, because the holder has changed the application.
                elif initiator == "system" or not await self._wait_until_closed(app, error.run_id):
                    raise ChangeInProgress(
                        f"Another change to {app!r} is in progress.",
                        where=f"{error.workflow_id}/{error.run_id or ''}",
                        hint=f"Wait for it (`iarnet status {app}`), or run `iarnet deployments cancel {app}`.",
                    ) from None

    async def submit(
        self,
        request: ChangeRequest,
        *,
        initiator: Initiator,
        actor: str = SYSTEM_ACTOR,
        on_conflict: ConflictPolicy = "fail",
        requester: str = "",
    ) -> None:
        """Start `DeployApp`, `StopApp` or `DeleteApp`, according to the cause. Raises as `start`."""
        start = partial(self.start, initiator=initiator, actor=actor, on_conflict=on_conflict, requester=requester)
        await start(_WORKFLOW_TYPES.get(request.cause, "DeployApp"), request, app=request.app, cause=request.cause)

    async def converge(
        self, request: ChangeRequest, *, on_conflict: ConflictPolicy = "fail", requester: str = ""
    ) -> bool:
        """Start an automatic change that follows the user's last intent. Return False if it should be retried later.

        If an interrupted change was stopping or deleting the application, it is stopped regardless of the request.
        An application that is not meant to run is never started: the request may come from a watch that was reset.
        Healing and recovery restore the deployed revision, never undeployed commits or overrides.
        """
        app = await self.store.apps.get(request.app)
        if app.status in ("idle", "importing", "stopped") and request.cause != "stop":
            return True
        if app.status in ("stopping", "deleting"):
            request = request.model_copy(update={"cause": "stop"})
        elif request.cause in ("heal", "recover"):
            attempted = [revision.number for revision in await self.store.revisions.list(app.name, limit=1)]
            request = request.model_copy(update={"revision": app.revision or next(iter(attempted), None)})
        try:
            await self.submit(request, initiator="system", on_conflict=on_conflict, requester=requester)
        except (ConfirmationRequired, VolumeUnavailable):  # an event has asked the user to act
            return True
        except (Conflict, ProviderError):
            return False
        if app.status == "deleting":
            message = (
                f"deletion was interrupted; stopping the application (run `iarnet apps rm {app.name}` to finish)"
            )
            await self.store.events.add(
                AppEvent(time=self.clock(), app=app.name, kind="deletion.lost", message=message)
            )
        return True

    async def force_stop(self, app: str) -> bool:
        """Stop an application even if it is being deployed or moved. Returns as `converge`."""
        # Waiting or cancelling would let a user keep the lock, with one long deployment or a series of them.
        return await self.converge(ChangeRequest(app=app, cause="stop", fetch=False), on_conflict="preempt")

    async def may_change(self, app: str) -> bool:
        """Return whether the node may change an application by itself."""
        with suppress(Conflict, ProviderError):
            await self._check_automatic_change(app)
            return True
        return False

    async def is_locked(self, app: str) -> bool:
        """Return whether a workflow holds the application's lock."""
        return await is_run_open(self.client, change_workflow_id(app))

    async def has_started_latest(self, app: str, requester: str) -> bool:
        """Return whether the application's latest change was started with this `requester`."""
        latest = await describe_run(self.client, change_workflow_id(app))
        return latest is not None and await latest.memo_value(_REQUESTER_MEMO_KEY, "") == requester

    async def _check_automatic_change(self, app: str, *, is_stop: bool = False) -> None:
        if self.require_majority:
            await self.require_majority(app)
        await check_automatic_change(self.store, self.providers, app, self.clock, is_stop=is_stop)

    async def _is_preemptible(self, app: str) -> bool:
        holder = await describe_run(self.client, change_workflow_id(app))
        return holder is not None and holder.workflow_type in _PREEMPTIBLE_TYPES

    async def _wait_until_closed(self, app: str, run_id: str | None) -> bool:
        """Wait for a run that has reported its outcome, and return whether it closed.

        A client that has seen a deployment or a rollout finish may start the next change just before the run closes.
        """
        if not await self._has_reported_outcome(app, run_id):
            return False
        with suppress(TimeoutError):
            with suppress(WorkflowFailureError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    await self.client.get_workflow_handle(change_workflow_id(app), run_id=run_id).result()
            return True
        return False

    async def _has_reported_outcome(self, app: str, run_id: str | None) -> bool:
        newest = await self.store.deployments.list(app, limit=1)
        if not newest or newest[0].run_id != run_id:
            return False
        # A deployment closes the rollout that it ends, and updates the gateways, before it records its own outcome.
        return newest[0].status != "running" or any(
            each.ending_deployment == newest[0].id and not each.is_open
            for each in await self.store.rollouts.list_rollouts(app, limit=1)
        )


async def check_automatic_change(
    store: Store, providers: Providers, app: str, clock: Clock, *, is_stop: bool = False
) -> None:
    """Check that the node may change an application by itself. A stop uses no volume, so only instances matter.

    Raises:
        VolumeUnavailable: A volume may have moved since the node's backup. An event says so.
        ConfirmationRequired: The application is newer than the node's backup, or one of its instances was stopped for
            filling a disk. An event says so.
        Conflict: A restore has left incomplete data in a volume.
        ProviderError: A provider that may have newer instances does not respond.
    """
    if is_stop:
        await require_known_instances(store, providers, app, clock)
        return
    for stopped in (each for each in await store.instances.list(app=app) if each.storage_stop):
        message, hint = stopped.explain_storage_stop()
        raise ConfirmationRequired(message, where=stopped.name, hint=hint)
    await require_current_data(store, providers, app, clock)


async def require_current_data(store: Store, providers: Providers, app: str, clock: Clock) -> None:
    """Check that the recorded volumes hold all of an application's data. Raises as `check_automatic_change`."""
    await require_confirmed_volumes(store, providers, app, clock)
    await require_known_instances(store, providers, app, clock)
    if error := await describe_incomplete(store, app):
        raise error


def build_search_attributes(app: str, cause: str, node: str) -> TypedSearchAttributes:
    """Return the search attributes with which a run starts, without the empty ones."""
    values = {"IarnetApp": app, "IarnetCause": cause, "IarnetNode": node}
    return TypedSearchAttributes(
        [SearchAttributePair(SearchAttributeKey.for_keyword(name), value) for name, value in values.items() if value]
    )
