"""Stored placement decisions, and the reasons for which work waits."""

import asyncio
from collections.abc import AsyncIterator, Iterable

from iarnet.errors import InsufficientCapacity, NotFound, QuotaExceeded, StopUnconfirmed, VolumeUnavailable
from iarnet.models.deployment import Deployment
from iarnet.models.explanation import (
    AppExplanation,
    PlacementRecord,
    TaskExplanation,
    WaitExplanation,
    WorkloadKind,
)
from iarnet.models.project import ProjectFilter
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task
from iarnet.scheduling.wait_explanation import explain_wait, format_names
from iarnet.store.base import Store
from iarnet.tasks.dispatcher import TaskDispatcher

_PLACEMENT_FAILURES = {
    error.__name__ for error in (InsufficientCapacity, QuotaExceeded, StopUnconfirmed, VolumeUnavailable)
}


async def list_placements(
    store: Store, kind: WorkloadKind | None, limit: int, projects: ProjectFilter = None
) -> list[PlacementRecord]:
    """Return the newest decisions of one kind, or of all."""
    records = [] if kind == "application" else await store.placements.list_recent(kind, limit, projects)
    if kind in (None, "application"):
        total = len(records) + limit
        deployments = await store.deployments.list_recent(limit=limit, projects=projects)
        async for record in _read_components(store, deployments):
            records.append(record)
            if len(records) == total:
                break
    return sorted(records, key=lambda record: record.decided_at, reverse=True)[:limit]


async def explain_task(store: Store, dispatcher: TaskDispatcher, task_id: str) -> TaskExplanation:
    """Explain a task, claim or allocation. Raises `NotFound`."""
    task, waiting = await store.tasks.get(task_id), None
    if task.state in WAITING_STATES:
        waiting = await _explain_wait(store, dispatcher, task)
        task = await store.tasks.get(task_id)  # it may have started meanwhile
    return TaskExplanation(
        id=task.id,
        kind=task.kind,
        name=task.spec.name or "",
        state=task.state,
        placements=tuple(await store.placements.list_for_task(task_id)),
        waiting=waiting if task.state in WAITING_STATES else None,
    )


async def explain_app(store: Store, name: str, component: str | None = None) -> AppExplanation:
    """Explain the placement of an application's components, or of one. Raises `NotFound`."""
    app = await store.apps.get(name)
    deployments = [each for each in await store.deployments.list(name) if each.started_at >= app.created_at]
    failure = deployments[0].failure if deployments else None
    failure = failure if failure and failure.code in _PLACEMENT_FAILURES else None
    latest: dict[str, PlacementRecord] = {}
    # A rollback has returned the components to where the deployment before it had placed them.
    for deployment in (each for each in deployments if each.status not in ("rolled-back", "cancelled")):
        latest = {record.name: record async for record in _read_components(store, [deployment])} | latest
        revision = await store.revisions.get(name, deployment.revision)
        if latest and revision and latest.keys() >= {each.name for each in revision.components}:
            break
    placements = tuple(latest[each] for each in sorted(latest) if component in (None, each))
    if not (placements or failure):
        subject = f"Component {component!r} of {name!r}" if component else f"Application {name!r}"
        where, hint = f"{name}/{component}" if component else name, "A component is placed when it is deployed."
        raise NotFound(f"{subject} has never been placed.", where=where, hint=hint)
    return AppExplanation(app=name, placements=placements, failure=failure)


async def _explain_wait(store: Store, dispatcher: TaskDispatcher, task: Task) -> WaitExplanation:
    if task.state == "queued":
        return await asyncio.to_thread(explain_wait, await dispatcher.take_snapshot(), task)
    unfinished = {each.id for each in await store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES))}
    awaited = format_names([id for id in task.dependencies if id in unfinished])
    remedies = (f"It enters the queue after the success of {awaited}.",) if awaited else ()
    return WaitExplanation(reason=task.message, remedies=remedies)


async def _read_components(store: Store, deployments: Iterable[Deployment]) -> AsyncIterator[PlacementRecord]:
    """Yield the decisions in the deployments' plans. A plan can be large, so each is read only when it is needed."""
    for deployment in deployments:
        if not (plan := await store.deployments.get_plan(deployment.id)):
            continue
        for assignment in plan.placement.assignments:
            yield PlacementRecord(
                kind="application",
                id=deployment.app,
                name=assignment.component,
                deployment_id=deployment.id,
                decided_at=deployment.started_at,
                provider_ids=assignment.provider_ids,
                policy=plan.placement.policy,
                reason=assignment.reason,
                quote=assignment.quote,
                scores=assignment.scores,
                rejections=assignment.rejections,
            )
