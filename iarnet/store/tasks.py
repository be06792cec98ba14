"""SQL storage of tasks. A task, its lease and its dependents change in one serializable transaction."""

from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import datetime
from itertools import islice

from sqlalchemy import Connection, Text, bindparam, case, delete, func, select, type_coerce, update

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.devices import DeviceGrant
from iarnet.models.explanation import MAX_RECORDED_VICTIMS
from iarnet.models.lease import Lease
from iarnet.models.preemption import Preemption
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.models.provider import ProviderState
from iarnet.models.task import ACTIVE_STATES, Task, TaskKind, TaskState
from iarnet.models.task_queue import TaskAssignment
from iarnet.models.workload import is_task_app
from iarnet.scheduling.placement.capacity import allocatable_resources, enforced_resources
from iarnet.scheduling.queue.gang_lifecycle import concerns_gang, settle_gang
from iarnet.scheduling.queue.preemption import name_victim
from iarnet.scheduling.queue.quota_admission import require_possible_quota_fit
from iarnet.scheduling.queue.task_builds import BUILDING, select_retained_builds
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, build_task_lease, mark_preempted, skip_task
from iarnet.store.app_names import filter_by_project, require_project
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.ledger import mark_leases, release_leases, replace_lease_devices, reserve_leases, set_lease_expiry
from iarnet.store.placements import delete_withdrawn_decision, save_decision
from iarnet.store.pools import require_pools
from iarnet.store.quota_checks import read_quota
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import task_dependencies, tasks
from iarnet.store.task_files import add_file_references

_PRUNE_BATCH = 500
_BLOCKED = "Waiting for its dependencies to succeed."

_task = tasks.c
_BY_ID = _task.id == bindparam("task_id")
_TASKS = select(_task.task)
_NUMBERS = select(_task.number)
_COUNTS = select(_task.state, func.count()).group_by(_task.state)
_ACTIVE_COUNT = select(func.count()).where(_task.state.in_(ACTIVE_STATES), _task.kind == "task")
_SAVE = update(tasks).where(_BY_ID).values(notice=_task.notice + bindparam("notices"))
_NOTICES = (
    select(_task.task, _task.notice)
    .where(_task.notice > 0)
    .order_by(case((_task.state.in_(ACTIVE_STATES), 0), else_=1), _task.number)
)
_CLEAR_NOTICE = update(tasks).where(_BY_ID, _task.notice == bindparam("receipt")).values(notice=0)
_DEPENDENTS = select(task_dependencies.c.task_id)
_BUILT = _TASKS.where(type_coerce(_task.task, Text).contains('"build":{')).order_by(_task.number.desc())


class SqlTaskRepository:
    """SQL implementation of `TaskRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def submit(self, tasks: Sequence[Task]) -> list[Task]:
        """Insert the tasks and their dependencies, all or none."""
        now = self._clock()
        return await self._database.write_serializable(lambda connection: insert_tasks(connection, tasks, now))

    async def get(self, task_id: str, projects: ProjectFilter = None) -> Task:
        """Read one task."""
        return await self._database.read(lambda connection: _require(connection, task_id, projects))

    async def list_tasks(
        self,
        states: Collection[TaskState] = (),
        limit: int | None = None,
        before: str | None = None,
        search: str = "",
        *,
        kind: TaskKind | None = None,
        projects: ProjectFilter = None,
    ) -> list[Task]:
        """Read tasks in the reverse order of their submission."""

        def work(connection: Connection) -> list[Task]:
            query = filter_by_project(_TASKS, _task.project, projects).order_by(_task.number.desc())
            if kind:
                query = query.where(_task.kind == kind)
            if states:
                query = query.where(_task.state.in_(states))
            if before is not None:
                _require(connection, before, projects)
                query = query.where(_task.number < select_rows(connection, _NUMBERS, id=before).scalar_one())
            if not search:
                return [*connection.execute(query.limit(limit)).scalars()]
            # The name is inside the document, so the database only narrows the candidates.
            query = query.where(type_coerce(_task.task, Text).contains(search, autoescape=True))
            with connection.execute(query) as rows:
                return [
                    *islice((t for t in rows.scalars() if search in t.id or search in (t.spec.name or "")), limit)
                ]

        return await self._database.read(work)

    async def count_states(self, kind: TaskKind = "task", projects: ProjectFilter = None) -> dict[TaskState, int]:
        """Count the rows of one kind by state."""
        query = filter_by_project(_COUNTS, _task.project, projects).where(_task.kind == kind)
        return await self._database.read(lambda connection: {row[0]: row[1] for row in connection.execute(query)})

    async def assign(
        self, task_id: str, provider: ProviderState, max_active: int, devices: tuple[DeviceGrant, ...] = ()
    ) -> bool:
        """Check the slots and the ledger, and write the attempt and its lease."""
        return await self.assign_all([TaskAssignment(task_id, provider, devices)], max_active)

    async def assign_all(self, assignments: Sequence[TaskAssignment], max_active: int) -> bool:
        """Assign the tasks in one transaction."""
        now = self._clock()
        return await self._database.write_serializable(lambda c: _assign(c, assignments, max_active, now))

    async def preempt(self, victims: Sequence[Lease], preemption: Preemption) -> None:
        """Mark the victims whose attempt or lease still exists."""
        now = self._clock()

        def work(connection: Connection) -> None:
            for lease in (each for each in victims if is_task_app(each.app)):
                task = _find(connection, lease.component)
                if task and task.active_attempt and task.active_attempt.instance == lease.instance:
                    _save(connection, mark_preempted(task, preemption), notify=False)
            mark_leases(connection, [each.id for each in victims if not is_task_app(each.app)], preemption, now)
            _note_victims(connection, preemption.task_id, victims)

        await self._database.write_serializable(work)

    async def update(self, task_id: str, change: Callable[[Task], Task]) -> Task:
        """Read, change and write a task."""
        now = self._clock()

        def work(connection: Connection) -> Task:
            before = _require(connection, task_id)
            if not concerns_gang(before, after := change(before)):
                _apply_change(connection, before, after, now)
                return after
            members = [found for id in after.gang if (found := _find(connection, id))]
            settled = settle_gang([after if each.id == task_id else each for each in members], now)
            for old, new in zip(members, settled, strict=True):
                _apply_change(connection, old, new, now)
            return next(each for each in settled if each.id == task_id)

        return await self._database.write_serializable(work)

    async def update_all(self, task_ids: Sequence[str], change: Callable[[Task], Task]) -> None:
        """Change the tasks in one transaction, and queue those that waited only for their build."""
        now = self._clock()

        def work(connection: Connection) -> None:
            for before in filter(None, (_find(connection, id) for id in task_ids)):
                after = change(before)
                if before.awaits_build and after.state == "blocked" and not after.awaits_build:
                    is_blocked = select_rows(connection, _DEPENDENTS, task_id=after.id).first()
                    state = {"message": _BLOCKED} if is_blocked else {"state": "queued", "message": ""}
                    after = after.model_copy(update=state)
                _apply_change(connection, before, after, now)

        await self._database.write_serializable(work)

    async def list_retained_builds(self) -> list[Task]:
        """Read the tasks that have a build, and select among them."""
        return await self._database.read(read_retained_builds)

    async def set_messages(self, messages: Mapping[str, str]) -> None:
        """Update the messages in one transaction."""

        def work(connection: Connection) -> None:
            for id, message in messages.items():
                if (task := _find(connection, id)) and task.state == "queued":
                    _save(connection, task.model_copy(update={"message": message}), notify=False)

        if messages:
            await self._database.write_serializable(work)

    async def delete(self, task_id: str) -> Task:
        """Delete a finished task's row, which its log follows."""

        def work(connection: Connection) -> Task:
            task = _require(connection, task_id)
            if not task.is_finished:
                hint = f"Run `iarnet tasks stop {task_id}` first."
                raise Conflict(f"Task {task_id} is {task.state}.", where=task_id, hint=hint)
            delete_rows(connection, tasks, id=task_id)
            return task

        return await self._database.write_serializable(work)

    async def delete_finished(self, before: datetime) -> list[Task]:
        """Delete up to 500 tasks."""
        old = select(_task.id).where(_task.finished_at < before, _task.kind != "claim").limit(_PRUNE_BATCH)
        statement = delete(tasks).where(_task.id.in_(old)).returning(_task.task)
        return await self._database.write(lambda connection: [*connection.execute(statement).scalars()])

    async def list_notices(self, limit: int) -> list[tuple[Task, int]]:
        """Read the tasks whose `notice` is set."""
        return await self._database.read(
            lambda connection: [(row.task, row.notice) for row in connection.execute(_NOTICES.limit(limit))]
        )

    async def clear_notices(self, receipts: Mapping[str, int]) -> None:
        """Reset `notice` where it still has the value that was read."""
        if rows := [{"task_id": id, "receipt": receipt} for id, receipt in receipts.items()]:
            await self._database.write(lambda connection: connection.execute(_CLEAR_NOTICE, rows))


def mark_tasks(connection: Connection, task_ids: Collection[str], preemption: Preemption) -> bool:
    """Mark the active tasks that are not ending as preempted, and return whether there were any."""
    found = (_find(connection, id) for id in task_ids)
    running = [task for task in found if task and task.active_attempt and not task.is_ending]
    for task in running:
        _save(connection, mark_preempted(task, preemption), notify=False)
    return bool(running)


def read_retained_builds(connection: Connection) -> list[Task]:
    """Return the tasks whose images and uploads are kept, in the caller's transaction."""
    return select_retained_builds(connection.execute(_BUILT).scalars())


def insert_tasks(connection: Connection, submitted: Sequence[Task], now: datetime) -> list[Task]:
    """Queue tasks in the caller's transaction. Returns and raises as `TaskRepository.submit`."""
    project = submitted[0].project
    if existing := [found for task in submitted if (found := _find(connection, task.id))]:
        if any((each.fingerprint, each.project) != (submitted[0].fingerprint, project) for each in existing):
            raise AlreadyExists(
                f"The idempotency key was used for a different submission, which includes task {existing[0].id}.",
                where="Idempotency-Key",
                hint="Use a new key, or repeat the first submission exactly.",
            )
        return existing
    require_project(connection, project)
    require_possible_quota_fit(read_quota(connection, project), submitted)
    require_pools(connection, (task.spec.placement.pool for task in submitted))
    own = {task.id for task in submitted}
    dependencies = sorted({id for task in submitted for id in task.dependencies} - own)
    earlier = [_require(connection, id, frozenset({project})) for id in dependencies]
    stored = [*map(_block_if_waiting, submitted)]
    rows = [
        {"id": t.id, "kind": t.kind, "project": t.project, "state": t.state, "notice": 1, "task": t} for t in stored
    ]
    connection.execute(tasks.insert(), rows)
    add_file_references(connection, stored)
    if edges := [{"task_id": task.id, "dependency_id": id} for task in stored for id in task.dependencies]:
        connection.execute(task_dependencies.insert(), edges)
    for dependency in (each for each in earlier if each.is_finished):
        _resolve_dependents(connection, dependency, now)
    return [_require(connection, task.id) for task in stored] if earlier else stored


def _block_if_waiting(task: Task) -> Task:
    message = BUILDING if task.build and not task.build.architectures else _BLOCKED if task.dependencies else ""
    return task.model_copy(update={"state": "blocked", "message": message}) if message else task


def _assign(connection: Connection, assignments: Sequence[TaskAssignment], max_active: int, now: datetime) -> bool:
    found = (_find(connection, each.task_id) for each in assignments)
    if len(queued := [task for task in found if task and task.state == "queued"]) < len(assignments):
        return False
    if queued[0].needs_slot and connection.execute(_ACTIVE_COUNT).scalar_one() + len(queued) > max_active:
        return False
    gang_providers = tuple(each.provider.info.id for each in assignments) if queued[0].gang else ()
    is_spread = len({*gang_providers}) > 1 and all(each.address for each in assignments)
    gang_addresses = tuple(each.address for each in assignments) if is_spread else ()
    for task, (_, provider, devices, decision, _) in zip(queued, assignments, strict=True):
        id, quote = provider.info.id, provider.info.attributes.quote(task.spec.resources.to_resources())
        assigned = begin_attempt(task, id, now).update_attempt(
            quote=quote, devices=devices, gang_providers=gang_providers, gang_addresses=gang_addresses
        )
        lease, limits = build_task_lease(assigned), {id: allocatable_resources(provider)}
        cpu_limited = [id] if "cpu_millis" in enforced_resources(provider) else []
        (granted,) = reserve_leases(connection, {lease.id: lease}, limits, cpu_limited, now)
        assigned = assigned.update_attempt(devices=granted.devices).model_copy(update={"victims": ()})
        _save(connection, assigned, notify=True)
        save_decision(connection, assigned, decision.model_copy(update={"victims": task.victims}))
    return True


def _note_victims(connection: Connection, task_id: str, victims: Sequence[Lease]) -> None:
    if (task := _find(connection, task_id)) and task.state == "queued":
        names = tuple(dict.fromkeys((*task.victims, *map(name_victim, victims))))[:MAX_RECORDED_VICTIMS]
        _save(connection, task.model_copy(update={"victims": names}), notify=False)


def _apply_change(connection: Connection, before: Task, after: Task, now: datetime) -> None:
    """Write a changed task, and make its lease and its dependents follow."""
    if after == before:
        return
    has_finished = after.is_finished and not before.is_finished
    # The workflow learns of the end of an attempt from the activity that ran it.
    _save(connection, after, notify=after.is_finished != before.is_finished and not before.active_attempt)
    if before.active_attempt and not after.active_attempt:
        release_leases(connection, [before.active_attempt.instance], now)
        delete_withdrawn_decision(connection, before, after)
    elif (old := before.active_attempt) and (new := after.active_attempt) and old.devices != new.devices:
        replace_lease_devices(connection, new.instance, new.devices, now)
    _follow_expiry(connection, before, after, now)
    if has_finished:
        _resolve_dependents(connection, after, now)


def _follow_expiry(connection: Connection, before: Task, after: Task, now: datetime) -> None:
    """Give an allocation's lease the new expiry of its row. Raises `Conflict` if the lease has already expired."""
    if not (before.terms and after.terms and after.active_attempt and (until := after.terms.expires_at)):
        return
    if until != before.terms.expires_at and not set_lease_expiry(
        connection, after.active_attempt.instance, until, now
    ):
        raise Conflict(f"Allocation {after.id} has expired.", where=after.id, hint="Request a new allocation.")


def _resolve_dependents(connection: Connection, finished: Task, now: datetime) -> None:
    """Queue the tasks that waited only for a successful task, or skip all that depend on an unsuccessful one."""
    pending = [finished]
    while pending:
        dependency = pending.pop()
        dependents = [*select_rows(connection, _DEPENDENTS, dependency_id=dependency.id).scalars()]
        delete_rows(connection, task_dependencies, dependency_id=dependency.id)
        for task in (_require(connection, id) for id in dependents):
            if task.state != "blocked":
                continue
            if dependency.state != "succeeded":
                pending.append(skip_task(task, dependency, now))
                _save(connection, pending[-1], notify=True)
            elif not (task.awaits_build or select_rows(connection, _DEPENDENTS, task_id=task.id).first()):
                _save(connection, task.model_copy(update={"state": "queued", "message": ""}), notify=False)


def _save(connection: Connection, task: Task, *, notify: bool) -> None:
    values = {"state": task.state, "finished_at": task.finished_at, "task": task}
    connection.execute(_SAVE, values | {"task_id": task.id, "notices": int(notify)})


def _find(connection: Connection, task_id: str) -> Task | None:
    return select_rows(connection, _TASKS, id=task_id).scalar()


def _require(connection: Connection, task_id: str, projects: ProjectFilter = None) -> Task:
    if (task := _find(connection, task_id)) and is_visible(task.project, projects):
        return task
    raise NotFound(f"Task {task_id!r} not found.", where=task_id, hint="List tasks with `iarnet tasks ls`.")
