"""Operations on jobs: listing, pausing and starting them. The store decides which ticks are due (decision 0215)."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from secrets import token_hex
from typing import NamedTuple

from iarnet.errors import ChangeInProgress, Conflict, IarnetError, NotFound, RunOverlap, StoreUnavailable
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import App, AppEvent
from iarnet.models.cron import list_ticks
from iarnet.models.job import JobRun, JobSchedule, JobState
from iarnet.models.task import ACTIVE_STATES, Task
from iarnet.scheduling.queue.task_queue import require_possible_fit
from iarnet.tasks.job_containers import find_job_target, is_run_wanted, record_target
from iarnet.tasks.job_runs import build_job_spec, is_app_active
from iarnet.tasks.service import TaskService

KEPT_RUNS = 50
"""The finished runs that are kept for each schedule, and for an application's one-off commands."""
MAX_BACKLOG = 10
"""The most ticks that are made up for, and the most unfinished runs of one job."""

_CATCH_UP_DELAY = timedelta(seconds=15)
_TASK_ID_BYTES = 6


class Job(NamedTuple):
    """A schedule in the running revision of an application."""

    app: App
    component: str
    schedule: JobSchedule

    def get_timetable(self, state: JobState | None) -> str:
        """Return the timetable that should be in force, which is empty if the job is not to run."""
        is_active = is_app_active(self.app) and not (state and state.is_paused)
        return self.schedule.timetable if is_active else ""


@dataclass
class JobService:
    """The operations behind the routes and the workflow for jobs. They need only the store.

    `require_majority` raises `Conflict` if an application's standby may be running its jobs instead.
    """

    tasks: TaskService
    require_majority: Callable[[str], Awaitable[None]] | None = None
    _declared: dict[str, tuple[object, list[tuple[str, JobSchedule]]]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._store, self._clock = self.tasks.store, self.tasks.clock

    async def list_jobs(self, app: App) -> list[Job]:
        """Return the schedules of an application's running revision, ordered by name."""
        key = (app.created_at, app.revision)
        if app.name not in self._declared or self._declared[app.name][0] != key:
            revision = await self._store.revisions.get(app.name, app.revision)
            found = [(c.name, each) for c in (revision.components if revision else ()) for each in c.schedules]
            self._declared[app.name] = key, sorted(found, key=lambda pair: pair[1].name)
        return [Job(app, *each) for each in self._declared[app.name][1]]

    async def get_job(self, app: str, name: str) -> Job:
        """Return one schedule. Raises `NotFound`."""
        jobs = {job.schedule.name: job for job in await self.list_jobs(await self._store.apps.get(app))}
        if name not in jobs:
            hint = f"Its jobs are: {', '.join(jobs)}." if jobs else "Declare it under `schedules` in iarnet.yaml."
            raise NotFound(f"Application {app!r} has no scheduled job {name!r}.", where=name, hint=hint)
        return jobs[name]

    async def set_paused(self, job: Job, actor: str, *, is_paused: bool) -> JobState:
        """Pause or resume a schedule. A run that has started continues, and ticks during the pause never run."""
        state = await self._store.jobs.update_state(
            job.app.name,
            job.schedule.name,
            lambda old: self._align(old.model_copy(update={"is_paused": is_paused}), job),
        )
        verb = "paused" if is_paused else "resumed"
        await self._add_event(job, f"job.{verb}", f"job {job.schedule.name} was {verb}", actor)
        return state

    async def trigger(self, job: Job, actor: str) -> Task:
        """Start a run of a schedule now, even a paused one.

        Raises:
            RunOverlap: An earlier run has not finished, and the overlap policy is not `allow`.
            IarnetError: As `run_command`.
        """
        task = await self._submit_scheduled(job, None, actor)
        assert task is not None, "only a tick can be handled already"
        return task

    async def run_command(
        self, app: str, component: str, command: Sequence[str], *, timeout_s: float, actor: str
    ) -> Task:
        """Queue a one-off command.

        Raises:
            InsufficientCapacity: It can never fit on the component's provider, or in the project's quota.
            IarnetError: As `find_job_target`.
        """
        run = JobRun(app=app, component=component)
        task = await self._submit(await self._store.apps.get(app), run, command, timeout_s, actor, MAX_BACKLOG)
        assert task is not None, "only a tick can be handled already"
        return task

    async def start_due_runs(self, job: Job, until: datetime) -> list[Task]:
        """Run or skip each tick up to `until` that has not been handled, and return the new runs. Idempotent.

        A tick that waits for an earlier run, a change or a majority stays due, and `reconcile` returns to it.
        """
        schedule, name = job.schedule, job.schedule.name
        state = next((each for each in await self._store.jobs.list_states(job.app.name) if each.name == name), None)
        if state is None or not state.timetable or state.timetable != job.get_timetable(state):
            return []
        until, started = min(until, self._clock()), list[Task]()
        ticks = list_ticks(
            schedule.cron, schedule.timezone, after=state.handled_until, until=until, limit=MAX_BACKLOG
        )
        if ticks and self.require_majority:
            try:
                await self.require_majority(job.app.name)
            except Conflict:
                return []
        if ticks[1:] and schedule.overlap in ("skip", "replace"):
            await self._drop_tick(job, ticks[-2], "job.skipped", "a later tick is already due")
            ticks = ticks[-1:]
        for tick in ticks:
            try:
                started += filter(None, [await self._submit_scheduled(job, tick, SYSTEM_ACTOR)])
            except ChangeInProgress:
                break
            except StoreUnavailable:
                raise
            except IarnetError as error:
                if not await self._handle_refusal(job, tick, error):
                    break
        return started

    async def reconcile(self) -> list[Job]:
        """Match the stored states and the unfinished runs to the applications, and return the active schedules.

        Also start the ticks that are overdue: those that waited, and those that Temporal has not announced.
        """
        await self._review_runs()
        apps, active = await self._store.apps.list(), []
        self._declared = {app.name: self._declared[app.name] for app in apps if app.name in self._declared}
        states = {(each.app, each.name): each for each in await self._store.jobs.list_states()}
        for job in [job for app in apps for job in await self.list_jobs(app)]:
            state = states.pop((job.app.name, job.schedule.name), None)
            with suppress(NotFound):  # deleted meanwhile
                if state is None or state.timetable != job.get_timetable(state):
                    state = await self._activate(job)
                if state.timetable:
                    active.append(job)
                    await self._catch_up(job, state)
        for state in (each for each in states.values() if each.timetable):  # no longer declared
            with suppress(NotFound):
                await self._store.jobs.update_state(state.app, state.name, _deactivate)
        return active

    async def _activate(self, job: Job) -> JobState:
        return await self._store.jobs.update_state(job.app.name, job.schedule.name, lambda s: self._align(s, job))

    def _align(self, state: JobState, job: Job) -> JobState:
        """Return the state with the timetable that should be in force. A new one has no ticks in the past."""
        if state.timetable == (timetable := job.get_timetable(state)):
            return state
        since = max(state.handled_until, self._clock())
        return state.model_copy(update={"timetable": timetable, "handled_until": since, "problem": ""})

    async def _catch_up(self, job: Job, state: JobState) -> None:
        now, cron, timezone = self._clock(), job.schedule.cron, job.schedule.timezone
        if list_ticks(cron, timezone, after=state.handled_until, until=now - _CATCH_UP_DELAY, limit=1):
            await self.start_due_runs(job, now)

    async def _review_runs(self) -> None:
        """Stop the runs of stopped applications, and let the queued ones follow their components."""
        for task in await self._store.tasks.list_tasks(("queued", *ACTIVE_STATES), kind="task"):
            if task.job is None or task.is_stop_requested:
                continue
            with suppress(NotFound):
                if not await is_run_wanted(self._store, task):
                    await self.tasks.stop(task.id)
                elif task.state == "queued":
                    await self._follow_component(task, task.job)

    async def _follow_component(self, task: Task, run: JobRun) -> None:
        try:
            target = await find_job_target(self._store, run.app, run.component)
        except (ChangeInProgress, StoreUnavailable):
            return
        except IarnetError:  # it could wait forever for a provider that its component has left
            await self.tasks.stop(task.id)
            return
        if target.provider_id not in task.spec.placement.providers:
            await record_target(self._store, task.id, target)
            self.tasks.dispatcher.wake()

    async def _submit_scheduled(self, job: Job, due_at: datetime | None, actor: str) -> Task | None:
        schedule = job.schedule
        run = JobRun(app=job.app.name, component=job.component, name=schedule.name, due_at=due_at)
        limit = MAX_BACKLOG if schedule.overlap == "allow" else 1
        return await self._submit(job.app, run, schedule.command, schedule.timeout_s, actor, limit)

    async def _submit(
        self, app: App, run: JobRun, command: Sequence[str], timeout_s: float, actor: str, max_unfinished: int
    ) -> Task | None:
        target = await find_job_target(self._store, run.app, run.component)
        spec = build_job_spec(target, run.name, timeout_s)
        require_possible_fit(spec, await self._store.providers.list_states(), is_job=True)
        task = Task(
            id=token_hex(_TASK_ID_BYTES),
            project=app.project,
            job=run.model_copy(update={"revision": target.spec.revision}),
            spec=spec,
            actor=actor,
            state="queued",
            created_at=self._clock(),
        )
        stored = await self._store.jobs.submit(task, command, max_unfinished=max_unfinished)
        self.tasks.dispatcher.wake()
        await self._store.jobs.prune_runs(run.app, run.name, KEPT_RUNS)
        return stored

    async def _handle_refusal(self, job: Job, tick: datetime, error: IarnetError) -> bool:
        """Apply the overlap policy to a tick that got no run, or report its failure. Return whether it is handled."""
        if not isinstance(error, RunOverlap):
            await self._drop_tick(
                job, tick, "job.failed", error.message, problem=f"{error.message} {error.hint}".strip()
            )
            return True
        if job.schedule.overlap == "replace":
            for run in await self._store.jobs.list_runs(job.app.name, job.schedule.name, is_unfinished=True):
                await self.tasks.stop(run.id)
        if job.schedule.overlap in ("queue", "replace"):
            return False
        await self._drop_tick(job, tick, "job.skipped", error.message)
        return True

    async def _drop_tick(self, job: Job, tick: datetime, kind: str, reason: str, problem: str = "") -> None:
        """Mark the ticks up to `tick` as handled without a run, and add an event unless they already were."""
        is_new = False

        def advance(state: JobState) -> JobState:
            nonlocal is_new
            is_new = state.handled_until < tick
            changes = {"handled_until": tick, "problem": problem, "is_failing": state.is_failing or bool(problem)}
            return state.model_copy(update=changes) if is_new else state

        await self._store.jobs.update_state(job.app.name, job.schedule.name, advance)
        if is_new:
            await self._add_event(job, kind, f"job {job.schedule.name} did not run at {tick:%F %R} UTC: {reason}")

    async def _add_event(self, job: Job, kind: str, message: str, actor: str = SYSTEM_ACTOR) -> None:
        subject = {"app": job.app.name, "component": job.component, "data": {"job": job.schedule.name}}
        details = {"time": self._clock(), "kind": kind, "message": message, "actor": actor}
        await self._store.events.add(AppEvent.model_validate(subject | details))


def _deactivate(state: JobState) -> JobState:
    return state.model_copy(update={"timetable": "", "problem": ""})
