"""The plan that drains a provider, derived from the store, and the progress of a drain, read from Temporal."""

from contextlib import suppress
from typing import Literal

from temporalio.client import WorkflowExecutionStatus, WorkflowFailureError

from activities.errors import to_deployment_failure
from activities.open_runs import describe_run
from api.context import ApiContext
from api.errors import to_iarnet_error
from api.validation.reference_checks import require_no_rollout
from iarnet.apps.prepare.snapshot import load_app_features
from iarnet.data.volumes.moves import load_move_state
from iarnet.errors import Conflict, InsufficientCapacity, NotFound
from iarnet.models.drain import (
    COMPLETED_MEMO_KEY,
    REQUEST_MEMO_KEY,
    Drain,
    DrainMove,
    DrainMoveProgress,
    DrainPlan,
    DrainRemainder,
    DrainRequest,
    DrainStatus,
    drain_workflow_id,
)
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task import ACTIVE_STATES, Task, TaskKind
from iarnet.models.workload import TASK_APP, is_task_app
from iarnet.planning.data_location import is_volume_of
from iarnet.planning.moves import MoveState
from iarnet.scheduling.drain_targets import DrainPlanner, list_resident_components
from iarnet.store.base import Store
from iarnet.store.named_volumes import list_absent_owners
from iarnet.store.placement_context import PlacementContexts

_STATUSES: dict[WorkflowExecutionStatus | None, DrainStatus] = {
    WorkflowExecutionStatus.RUNNING: "running",
    WorkflowExecutionStatus.COMPLETED: "succeeded",
    WorkflowExecutionStatus.CANCELED: "cancelled",
    WorkflowExecutionStatus.TERMINATED: "cancelled",
}
_TASK_HINTS: dict[TaskKind, str] = {
    "task": "Wait for it to end, or run `iarnet tasks stop {}`.",
    "claim": "Stop it with `iarnet claims stop {}`, and start it again.",
    "allocation": "Wait for it to expire, or run `iarnet providers allocations release {}`.",
}


async def load_drain_plan(context: ApiContext, source: ProviderState, target: ProviderState | None) -> DrainPlan:
    """Plan the moves of all applications off a provider. Raises `Conflict` if `target` is that provider."""
    store, id = context.store, source.info.id
    if target and target.info.id == id:
        raise Conflict(f"{id} cannot be drained to itself.", where="to", hint="Choose another target, or none.")
    planner = DrainPlanner(source, await store.providers.list_states(), target)
    contexts = PlacementContexts(store, context.node, PlacementContext(policy=context.configured_policy))
    unused = {(each.app, each.key) for each in await store.volumes.list() if each.provider_id == id}
    running = {instance.app for instance in await store.instances.list(provider_id=id)}
    moves: list[DrainMove] = []
    remaining: list[DrainRemainder] = []
    for state in await _load_states(store, running | {app for app, _ in unused}):
        app, components = state.app.name, list_resident_components(state, id)
        if not components and app not in running:
            continue
        holders = [each for each in components if id in state.list_data_providers([each])]
        unused -= {(app, each.key) for each in state.volumes if any(is_volume_of(c, each.key) for c in holders)}
        placement = await contexts.load_for_app(app, [each.placement for each in components if each.placement])
        try:
            await require_no_rollout(store, app, "moved")
            moves.append(DrainMove(app=app, plan=planner.plan(state, await load_app_features(store, app), placement)))
        except (Conflict, InsufficientCapacity) as error:
            remaining.append(DrainRemainder(kind="application", name=app, reason=error.message, hint=error.hint))
    remaining += await _list_adopted_apps(store, source)
    active, absent = await _list_tasks(store, id), await list_absent_owners(store, id)
    remaining += [*active, *(describe_own_files(task, id) for task in absent.values())]
    unused -= {
        (TASK_APP, key) for _, key in unused if key in absent or key.partition("/")[0] in {x.name for x in active}
    }
    return DrainPlan(
        provider_id=id,
        moves=tuple(moves),
        remaining=(*remaining, *await _list_leases(store, id)),
        unused_volumes=tuple(sorted(f"{app}/{key}" for app, key in unused)),
    )


def describe_own_files(task: Task, provider_id: str) -> DrainRemainder:
    """Return how the home directory of a claim, or the checkpoints of a task, can leave a provider."""
    id, kind = task.id, task.kind
    hint = f"them with `iarnet volumes cp {id}: DIRECTORY`. Then run `iarnet {kind}s rm {id}`."
    if not task.is_finished:
        hint = f"The files move when it starts on another provider; see `iarnet {kind}s show {id}`."
    elif task.claim:
        hint = f"To move the files, run `iarnet claims start {id}` while {provider_id} is cordoned. Or save {hint}"
    else:
        hint = f"If you need the files, save {hint}"
    files = "home directory is" if task.claim else "checkpoints are"
    return DrainRemainder(kind=kind, name=id, reason=f"Its {files} on {provider_id}.", hint=hint)


async def load_drain(context: ApiContext, provider_id: str) -> Drain | None:
    """Return a provider's latest drain, or None if Temporal has none."""
    if (run := await describe_run(context.temporal, drain_workflow_id(provider_id))) is None:
        return None
    request = await run.memo_value(REQUEST_MEMO_KEY, None, type_hint=DrainRequest)
    completed = await run.memo_value(COMPLETED_MEMO_KEY, 0, type_hint=int)
    status, failure, moves = _STATUSES.get(run.status, "failed"), None, []
    if status == "failed":
        try:
            await context.temporal.get_workflow_handle(run.id, run_id=run.run_id).result()
        except WorkflowFailureError as error:
            failure = to_deployment_failure(to_iarnet_error(error))
    for index, move in enumerate(request.moves if request else ()):
        state: Literal["pending", DrainStatus] = (
            "succeeded" if index < completed else status if index == completed else "pending"
        )
        latest = await context.store.moves.list_moves(move.app, limit=1) if state == "running" else ()
        step = next((each.step for each in latest if each.status == "running"), None)
        moves.append(DrainMoveProgress(**dict(move), status=state, step=step))
    return Drain(provider_id=provider_id, run_id=run.run_id, status=status, moves=tuple(moves), failure=failure)


async def _load_states(store: Store, apps: set[str]) -> list[MoveState]:
    states: list[MoveState] = []
    for app in sorted(each for each in apps if not is_task_app(each)):
        with suppress(NotFound):  # volumes outlive their application
            states.append(await load_move_state(store, app))
    return states


async def _list_adopted_apps(store: Store, source: ProviderState) -> list[DrainRemainder]:
    """Return the applications on the same engine that have a provider of their own, because they were adopted."""
    ids = [
        state.info.id for state in await store.providers.list_states() if state.info.is_adopted_part_of(source.info)
    ]
    found = {(each.app, id) for id in ids for each in await store.instances.list(provider_id=id)}
    return [
        DrainRemainder(
            kind="application",
            name=app,
            reason=f"It was adopted, and runs on {id}.",
            hint=f"Run `iarnet providers drain {id}`.",
        )
        for app, id in sorted(found)
    ]


async def _list_tasks(store: Store, provider_id: str) -> list[DrainRemainder]:
    return [
        DrainRemainder(
            kind=task.kind,
            name=task.id,
            reason="Only applications move.",
            hint=_TASK_HINTS[task.kind].format(task.id),
        )
        for task in await store.tasks.list_tasks(ACTIVE_STATES)
        if task.active_attempt and task.active_attempt.provider_id == provider_id
    ]


async def _list_leases(store: Store, provider_id: str) -> list[DrainRemainder]:
    return [
        DrainRemainder(
            kind="lease",
            name=lease.id,
            reason=f"It belongs to node {lease.origin_name}.",
            hint=f"Drain this provider on that node, or run `iarnet network leases evict {lease.id}`.",
        )
        for lease in await store.peer_leases.list(provider_id=provider_id)
        # A lease for tasks stays open while it is idle.
        if lease.is_open and (not is_task_app(lease.app) or await store.ledger.list_leases(app=lease.ledger_app))
    ]
