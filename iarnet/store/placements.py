"""SQL storage of the placement decisions of attempts. They have their own table, which the queue never reads."""

from sqlalchemy import Connection, bindparam, delete, or_, select

from iarnet.models.explanation import MAX_DECISIONS_PER_TASK, PlacementDecision, PlacementRecord
from iarnet.models.project import ProjectFilter
from iarnet.models.task import Task, TaskKind
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import placement_decisions, tasks

_decision = placement_decisions.c
_NEWEST_FIRST = select(_decision.record).order_by(_decision.number.desc())
_RECENT = _NEWEST_FIRST.limit(bindparam("limit"))
_RECENT_IN_PROJECTS = _RECENT.where(
    _decision.task_id.in_(select(tasks.c.id).where(tasks.c.project.in_(bindparam("projects"))))
)
_PRUNE = delete(placement_decisions).where(
    _decision.task_id == bindparam("id"),
    or_(_decision.attempt <= bindparam("too_old"), _decision.attempt >= bindparam("current")),
)


class SqlPlacementRepository:
    """SQL implementation of `PlacementRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def list_for_task(self, task_id: str) -> list[PlacementRecord]:
        """Read the decisions of one task."""
        return await self._database.read(lambda c: [*select_rows(c, _NEWEST_FIRST, task_id=task_id).scalars()])

    async def list_recent(
        self, kind: TaskKind | None, limit: int, projects: ProjectFilter = None
    ) -> list[PlacementRecord]:
        """Read the newest decisions."""
        query = _RECENT if projects is None else _RECENT_IN_PROJECTS
        page = {"limit": limit, "projects": sorted(projects or ())}
        return await self._database.read(lambda c: [*select_rows(c, query, page, kind=kind).scalars()])


def save_decision(connection: Connection, task: Task, decision: PlacementDecision) -> None:
    """Store the decision for a task's new attempt in the caller's transaction, and delete its oldest one."""
    attempt = task.attempts[-1]
    record = PlacementRecord(
        **dict(decision),
        kind=task.kind,
        id=task.id,
        name=task.spec.name or "",
        attempt=attempt.number,
        decided_at=attempt.assigned_at,
        provider_ids=(attempt.provider_id,),
        quote=attempt.quote,
        devices=attempt.devices,
    )
    if attempt.number > 1:
        bounds = {"too_old": attempt.number - MAX_DECISIONS_PER_TASK, "current": attempt.number}
        connection.execute(_PRUNE, {"id": task.id, **bounds})
    values = {"task_id": task.id, "attempt": attempt.number, "kind": task.kind, "record": record}
    connection.execute(placement_decisions.insert(), values)


def delete_withdrawn_decision(connection: Connection, before: Task, after: Task) -> None:
    """Delete the decision of an attempt that a change has withdrawn, in the caller's transaction."""
    if (attempt := before.active_attempt) and all(each.number != attempt.number for each in after.attempts):
        delete_rows(connection, placement_decisions, task_id=before.id, attempt=attempt.number)
