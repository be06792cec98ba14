"""Operations on tasks: submitting, stopping and removing them, and reading their output."""

import asyncio
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from secrets import token_hex

from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, PortTaken, ProviderUnavailable
from iarnet.models.allocation import AllocationTerms
from iarnet.models.backup_target import LOCAL_TARGET
from iarnet.models.claim_state import ClaimState
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.task import Task, TaskLogLine, TaskSpec, TaskSubmission
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller
from iarnet.scheduling.placement.machines import list_possible_machines
from iarnet.scheduling.queue.allocation_lifecycle import has_expired
from iarnet.scheduling.queue.output_lifecycle import find_collecting_attempt, set_collecting
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.scheduling.queue.task_queue import require_possible_fit
from iarnet.secrets.base import SecretStore, is_reserved_secret, qualify_secret_name
from iarnet.secrets.credentials import build_unmountable_error
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import load_volume_statuses, require_named_volume
from iarnet.tasks.allocations import AllocationService
from iarnet.tasks.base import TaskPolicy
from iarnet.tasks.builds import TaskBuilder
from iarnet.tasks.dispatcher import TaskDispatcher
from iarnet.tasks.files import TaskFileService
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.own_volume import get_volume_state

_MAINTENANCE_INTERVAL_S = 30.0
_ORPHAN_INTERVAL_S = 3600.0
_MIN_POLL_S, _MAX_POLL_S = 0.03, 0.25
_LOG_PAGE_LINES = 1000


@dataclass
class TaskService:
    """The operations behind the routes for tasks. They need only the store, so they work while Temporal is down."""

    store: Store
    providers: Providers
    secrets: SecretStore
    dispatcher: TaskDispatcher
    janitor: TaskJanitor
    policy: TaskPolicy
    clock: Clock
    builds: TaskBuilder

    def __post_init__(self) -> None:
        self.files = TaskFileService(self.store, self.policy, self.clock)
        self.allocations = AllocationService(self.store, self.clock)
        self.claims_changed = asyncio.Event()
        self._orphans_due_at = float("-inf")

    async def submit(
        self, submission: TaskSubmission, actor: str, project: str = DEFAULT_PROJECT, *, key: str | None = None
    ) -> list[Task]:
        """Queue the tasks of a submission, or return those of an earlier one with the same idempotency `key`.

        Raises:
            InsufficientCapacity: A task can never fit.
            DependencyCycle: The tasks depend on each other in a cycle.
            NotFound: Something that a task names, such as a secret or a volume, is missing or is another project's.
            InvalidInput: A name is used twice, or a secret is reserved.
            PortTaken: A host port is reserved for the gateway.
            AlreadyExists: The key was used for a different submission.
        """
        rows = expand_submission(submission.tasks, key or token_hex(16), actor, self.clock(), project)
        return await self.enqueue(submission.tasks, rows)

    async def submit_with_id(self, task_id: str, spec: TaskSpec, actor: str) -> Task:
        """Queue one task under a chosen ID, in the default project. Idempotent; raises as `submit`."""
        if spec.count > 1:
            raise InvalidInput("A workflow runs one task.", where="count", hint="Submit arrays with `iarnet run`.")
        task = expand_submission([spec], task_id, actor, self.clock())[0].model_copy(update={"id": task_id})
        if task_id in task.dependencies:
            raise InvalidInput("The task depends on itself.", where="depends_on", hint="Remove that dependency.")
        return (await self.enqueue([spec], [task]))[0]

    async def enqueue(self, specs: Sequence[TaskSpec], tasks: Sequence[Task]) -> list[Task]:
        """Check the specs and queue the rows that were expanded from them, of any kind. Raises as `submit`."""
        try:
            await self.store.tasks.get(tasks[0].id)  # a repetition succeeds even if the providers have changed
        except NotFound:
            await self.require_runnable(specs, tasks)
            await self.files.check_inputs(tasks)
            if any(spec.source for spec in specs):
                tasks = await self.builds.plan(tasks)
        stored = await self.store.tasks.submit([self._apply_defaults(task) for task in tasks])
        self.announce(stored[0])
        return stored

    async def require_runnable(self, specs: Sequence[TaskSpec], tasks: Sequence[Task]) -> None:
        """Raise as `submit` unless the rows that were expanded from the specs could run."""
        states, pools = await self.store.providers.list_states(), await self.store.pools.list_pools()
        for name in sorted({each.name for spec in specs for each in spec.volumes if each.name}):
            await require_named_volume(self.store, tasks[0].project, name)
        volumes = (await load_volume_statuses(self.store, tasks, states)).get(tasks[0].project, {})
        for spec in specs:
            await self._require_secrets(spec, tasks[0].project)
            self._require_gang_slots(spec)
            self._require_no_gateway_port(spec, tasks[0].claim)
            if spec.checkpoint_target and spec.checkpoint_target != LOCAL_TARGET:
                await self.store.backup_policies.get_target(tasks[0].project, spec.checkpoint_target)
            if spec.placement.pool:
                await self.store.pools.get(spec.placement.pool)
            if spec.placement.group:
                await self.store.groups.require_membership(spec.placement.group)
            if spec.allocation:
                await self.allocations.check_member(spec, states, tasks[0].claim, tasks[0].project)
            else:
                machines = list_possible_machines(pools, spec.count, self.policy.placement.location.region)
                require_possible_fit(spec, [*states, *machines], tasks[0].kind, tasks[0].claim, volumes=volumes)

    async def submit_allocation(
        self, spec: TaskSpec, terms: AllocationTerms, actor: str, project: str = DEFAULT_PROJECT
    ) -> Task:
        """Queue a request for capacity, or return the allocation of an earlier one with its ID. See `submit`."""
        return (await self.enqueue([spec], [self.allocations.build(spec, terms, actor, project)]))[0]

    async def release_allocation(self, allocation_id: str) -> Task:
        """End an allocation, and return it once it has ended or after 20 s. Raises `NotFound`."""
        if not has_expired(await self.allocations.get(allocation_id), self.clock()):
            await self.stop(allocation_id)
        return await self.allocations.wait_for_end(allocation_id)

    async def stop(self, task_id: str) -> Task:
        """Request that a task stops, without waiting for it. A finished task is unchanged. Raises `NotFound`."""
        now = self.clock()
        task = await self.store.tasks.update(task_id, lambda current: request_stop(current, now))
        self.announce(task)
        return task

    async def wait(self, task_id: str, timeout_s: float) -> Task:
        """Return a task once it has finished, or after the timeout. Raises `NotFound`."""
        deadline, pause = time.monotonic() + timeout_s, _MIN_POLL_S
        while not (task := await self.store.tasks.get(task_id)).is_finished:
            if time.monotonic() >= deadline:
                break
            await asyncio.sleep(pause := min(pause * 1.5, _MAX_POLL_S))
        return task

    async def remove(self, task_id: str) -> None:
        """Delete a task, its log, files, volume and instance. Raises `NotFound`, or `Conflict` until it ends."""
        task = await self.store.tasks.delete(task_id)
        if task.spec.uses_files or get_volume_state(task).saved:
            await self.files.delete_unused([task])
        await self._remove_instance(task)

    async def collect_outputs(self, task_id: str, actor: str, attempt: int | None = None) -> Task:
        """Have the outputs of a finished task collected again, if they are still in its instance, and return it.

        Raises:
            NotFound: The task does not exist.
            Conflict: The outputs of another attempt are being collected.
            ProviderUnavailable: Temporal does not respond.
        """
        before = await self.store.tasks.get(task_id)
        task = await self.store.tasks.update(task_id, partial(set_collecting, number=attempt, is_collecting=True))
        if find_collecting_attempt(task):
            is_new = task != before  # a workflow that is still open has then recorded its result
            try:
                await self.dispatcher.workflows.collect_outputs(task, actor, replace=is_new)
            except ProviderUnavailable:
                await self.store.tasks.update(task_id, partial(set_collecting, is_collecting=not is_new))
                raise
        return task

    async def follow(self, task_id: str, after: int) -> AsyncIterator[TaskLogLine | Task]:
        """Yield the lines after an offset, and the task whenever its state or message changes, until it has ended."""
        shown, pause = None, _MIN_POLL_S
        while True:
            # Read first: the log of a task that has finished is complete.
            task = await self.store.tasks.get(task_id)
            while lines := await self.store.task_logs.read(task_id, after, _LOG_PAGE_LINES):
                for line in lines:
                    yield line
                after, pause = lines[-1].offset, _MIN_POLL_S
            status = (task.state, task.message, len(task.attempts), get_volume_state(task).copy_problem)
            if shown != status:
                yield task
                shown, pause = status, _MIN_POLL_S
            if task.is_finished:
                return
            # A start usually ends within a second, and the first output follows it at once.
            growth = 1.05 if task.state == "starting" else 1.5
            await asyncio.sleep(pause := min(pause * growth, _MAX_POLL_S))

    @property
    def controller(self) -> Controller:
        """The controller that deletes expired tasks, and matches the workflows to the tasks."""
        return Controller("task-maintenance", self._maintain, interval_s=_MAINTENANCE_INTERVAL_S)

    async def _maintain(self) -> None:
        expired = await self.store.tasks.delete_finished(self.clock() - timedelta(seconds=self.policy.retention_s))
        for task in expired:
            await self._remove_instance(task)
        await self.files.delete_unused(expired)
        if time.monotonic() >= self._orphans_due_at:
            self._orphans_due_at = time.monotonic() + _ORPHAN_INTERVAL_S
            await self.files.delete_orphans()
        await self.dispatcher.restart_missing_workflows()
        await self.dispatcher.end_orphaned_workflows()

    def announce(self, task: Task) -> None:
        """Wake the controllers of this process after a change of a row."""
        self.dispatcher.wake()
        if task.claim:
            self.claims_changed.set()

    def _apply_defaults(self, task: Task) -> Task:
        defaults = {"timeout_s": self.policy.timeout_s, "cleanup": self.policy.cleanup}
        if task.kind != "task":
            defaults = {"timeout_s": 0.0, "cleanup": True}
        missing = {name: value for name, value in defaults.items() if getattr(task.spec, name) is None}
        return task.model_copy(update={"spec": task.spec.model_copy(update=missing)})

    def _require_gang_slots(self, spec: TaskSpec) -> None:
        if spec.gang and spec.count > (limit := self.policy.max_concurrent):
            message = f"The gang can never start: it has {spec.count} members, and tasks.max_concurrent is {limit}."
            raise InsufficientCapacity(message, where="count", hint="Use fewer members, or raise that setting.")

    def _require_no_gateway_port(self, spec: TaskSpec, claim: ClaimState | None) -> None:
        ports = [each.host_port for each in spec.ports]
        ports += [each.host_port for each in claim.options.ports] if claim else []
        if reserved := [port for port in ports if port in self.policy.gateway_ports]:
            hint = "Choose another host port, or omit it to have one allocated."
            raise PortTaken(f"Host port {reserved[0]} is reserved for the gateway.", where="ports", hint=hint)

    async def _require_secrets(self, spec: TaskSpec, project: str) -> None:
        registrations = await self.store.providers.list_registrations() if spec.secrets else ()
        for variable, name in spec.secrets.items():
            stored = qualify_secret_name(project, name)
            where, hint = f"secrets.{variable}", "Store a secret with `iarnet env secrets set NAME`."
            is_providers = any(stored in each.secrets.values() for each in registrations)
            if name.startswith("@") or is_reserved_secret(stored, TASK_APP) or is_providers:
                raise InvalidInput(f"The secret {name!r} belongs to the node or an app.", where=where, hint=hint)
            if await self.secrets.get_scope(stored):
                raise build_unmountable_error(stored)
            if stored not in await self.secrets.names(stored):
                raise NotFound(f"Secret {name!r} not found.", where=where, hint=hint)

    async def _remove_instance(self, task: Task) -> None:
        self.janitor.schedule_volume_cleanup(task)
        for attempt in (each for each in task.attempts if each.is_retained):
            with suppress(NotFound, ProviderUnavailable):  # removed when the provider is reconciled
                await self.providers.get(attempt.provider_id).remove(attempt.instance, TASK_EPOCH)
                self.janitor.schedule_cleanup(attempt.provider_id)
