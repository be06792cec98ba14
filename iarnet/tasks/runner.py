"""Runs one attempt of a task, from its start to its removal.

Each step is stored before the next begins, so a repeated call continues where the interrupted one stopped. An
instance that has started is never started again.
"""

import asyncio
import time
from collections.abc import Coroutine, Iterator
from contextlib import AsyncExitStack, contextmanager
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Any, TypeVar
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import (
    Cancelled,
    Forbidden,
    IarnetError,
    InstanceExited,
    InstanceFailed,
    InsufficientCapacity,
    NotFound,
    ProviderUnavailable,
    StaleEpoch,
    StoreUnavailable,
    VolumeUnavailable,
)
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.peer_workloads import MAX_NETWORK_SIZE
from iarnet.models.provider import ProviderState
from iarnet.models.task import AttemptStep, Task, TaskError, TaskOutcome
from iarnet.models.workload import TASK_EPOCH
from iarnet.planning.bindings import insert_addresses, map_model_address
from iarnet.providers.base import ImageAccess, ImageSource, LingeringTasks, Provider, Providers
from iarnet.providers.capabilities import (
    deliver_image,
    get_image_store,
    require_native_services,
    require_task_files,
)
from iarnet.runtime import fault_injection
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.queue import task_lifecycle as lifecycle
from iarnet.scheduling.queue.claim_lifecycle import end_claim_attempt
from iarnet.scheduling.queue.output_lifecycle import defer_outputs, hold_outputs
from iarnet.scheduling.queue.volume_placement import find_failover_obstacle
from iarnet.secrets.base import SecretStore, name_task_key_secret
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import load_volume_statuses
from iarnet.tasks.allocation_holder import AllocationHolder
from iarnet.tasks.base import NamedVolumes, OwnVolumes, TaskPolicy
from iarnet.tasks.builds import TaskBuilder
from iarnet.tasks.device_watch import watch_devices
from iarnet.tasks.disk_limit import check_disk_usage, watch_disk_usage
from iarnet.tasks.dispatcher import TaskDispatcher
from iarnet.tasks.files import TaskFileService
from iarnet.tasks.gang_watch import watch_gang
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.job_containers import JobContainers, PrepareStart
from iarnet.tasks.log_collector import TaskLogCollector
from iarnet.tasks.outputs import OutputCollector
from iarnet.tasks.own_volume import (
    adopt_mounted_volume,
    drop_pending_volume,
    find_own_volume,
    needs_final_copy,
    needs_own_volume,
    record_failed_transfer,
)

T = TypeVar("T")

_MIN_TICK_S, _MAX_TICK_S = 0.5, 3.0
_TICK_PER_ATTEMPT_S = 0.05
_REATTACH_DELAY_S = 0.05
_INSPECTION_INTERVAL_S = 10.0
# A peer is not trusted to let a task end: it could keep failing calls, or keep its log open.
_PEER_FAILURE_LIMIT_S = 30.0
_PEER_LOG_LIMIT_S = 120.0
_TRANSFER_RETRY_S = 10.0
_STARTED_STATES = ("running", "exited", "lost")

_Verdict = tuple[TaskOutcome, TaskError]

log = structlog.get_logger()


@dataclass
class TaskRunner:
    """Runs the attempts that are assigned to this node's providers.

    `images` has the images that the node built. `prepare_start` applies an application's firewall rules for its jobs,
    and opens the path of a task to its models.
    Without a `keeper`, no task gets a volume of its own. `copies` prepares the named volumes of attempts.
    """

    store: Store
    providers: Providers
    images: ImageSource
    secrets: SecretStore
    dispatcher: TaskDispatcher
    janitor: TaskJanitor
    policy: TaskPolicy
    clock: Clock
    prepare_start: PrepareStart | None = None
    keeper: OwnVolumes | None = None
    copies: NamedVolumes | None = None
    builds: TaskBuilder | None = None

    def __post_init__(self) -> None:
        self._jobs = JobContainers(self.store, self.secrets, self.prepare_start, self.clock)
        self._logs = TaskLogCollector(
            self.store.task_logs,
            self.secrets,
            self.policy.max_log_bytes,
            self.clock,
            app_logs=self.store.app_logs,
            max_app_bytes=self.policy.max_app_log_bytes,
        )
        self._files = TaskFileService(self.store, self.policy, self.clock)
        self.outputs = OutputCollector(self.store, self.providers, self.secrets, self.janitor, self.policy)
        self.janitor.save_outputs = self.outputs.collect_given_up
        self._holder = AllocationHolder(self.store, self.providers, self.dispatcher, self.clock, self._get_tick_s)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._overdue_since: dict[str, float] = {}
        # Not stored: after a restart, the silence may have been this node's.
        self._unreachable_since: dict[str, float] = {}

    async def run_attempt(self, task_id: str, until: AttemptStep = "collect") -> Task:
        """Run the task's active attempt, if it has one, up to and including a step, and return the task.

        The attempt ends in an earlier step than `collect` if it cannot start, or leaves nothing to collect.

        Raises:
            NotFound: The task does not exist.
            IarnetError: The provider or the store is unavailable, and the call must be repeated.
        """
        async with self._locks.setdefault(task_id, asyncio.Lock()):
            task = await self.store.tasks.get(task_id)
            if not (attempt := task.active_attempt):
                return task
            if task.kind == "allocation":
                return await self._holder.hold(task)
            provider = None
            try:
                provider = self._get_provider(attempt.provider_id)
                task = await self._run(task, provider, until)
            except IarnetError as error:
                is_from_peer = provider and provider.info.node_id and not isinstance(error, StoreUnavailable)
                if not (is_from_peer or isinstance(error, ProviderUnavailable)):
                    raise
                task = await self._handle_outage(task_id, error)
            if not task.active_attempt:
                self._overdue_since.pop(task_id, None)
                self._unreachable_since.pop(task_id, None)
                self.janitor.schedule_cleanup(attempt.provider_id)
                self.janitor.schedule_volume_cleanup(task)
            return task

    def _get_provider(self, provider_id: str) -> Provider:
        try:
            return self.providers.get(provider_id)
        except NotFound:
            raise ProviderUnavailable(f"Provider {provider_id} is not connected.", where=provider_id) from None

    async def _run(self, task: Task, provider: Provider, until: AttemptStep) -> Task:
        name = task.attempts[-1].instance
        try:
            await self._load_secrets(task)
            if task.state == "starting" and not task.attempts[-1].outcome:
                task = await self._prepare_volume(task, provider)
                if not task.active_attempt:
                    return task
                task = await self._start(task, provider)
            if task.state == "running" and until == "prepare":
                return task
            if task.state == "running" and task.attempts[-1].exit_code is None:
                task = await self._supervise(task, provider)
        except (ProviderUnavailable, StoreUnavailable):
            raise
        except Cancelled:
            task = await self.store.tasks.get(task.id)
            if (attempt := task.attempts[-1]).preemption and not (attempt.deployed_at or task.gang):
                await self._remove(task, provider)
                return await self._requeue(task, attempt.preemption.describe())
            task = await self._decide(task, lifecycle.find_interruption(task) or ("stopped", lifecycle.STOPPED))
        except IarnetError as error:
            if isinstance(error, StaleEpoch) and task.job and await self._jobs.is_outdated(task.id):
                await self._remove(task, provider)
                return await self._requeue(task, f"Starting again: {error.message}")
            if isinstance(error, InsufficientCapacity) and task.state == "starting":
                await self._remove(task, provider)
                return await self._withdraw(task, error)
            # An owner that turns remote access off does not stop what is running.
            is_locked_out = provider.info.node_id and isinstance(error, Forbidden)
            if is_locked_out or (error.retryable and task.state == "running"):
                raise
            task = await self._decide(
                task, ("failed", lifecycle.adapt_error(task, self._describe_error(task, error)))
            )
        fault_injection.crash_if_fault_armed("task.decided")
        needs_copy = needs_final_copy(task)
        if until != "collect" and (needs_copy or lifecycle.has_new_outputs(task)):
            return task
        if lifecycle.has_new_outputs(task):
            task = await self._collect(task, provider)
            if not task.active_attempt or task.active_attempt.instance != name:  # another process has ended it
                return task
        is_retained = task.attempts[-1].holds_outputs or await self._release(task, provider)
        task = await self._end(task, is_retained=is_retained)
        # Last, so that work which has preempted the attempt does not wait for the transfers.
        if self.keeper and needs_copy:
            await self.keeper.copy(task, is_running=False)
        if task.attempts[-1].holds_outputs:
            await self.outputs.collect_held(task)
        return task

    async def _collect(self, task: Task, provider: Provider) -> Task:
        """Collect the outputs of the attempt and of earlier ones, or leave that until the attempt has ended."""
        # A pod, or an instance on a peer, may hold its devices until it is removed.
        if lifecycle.will_retry(task) and not (isinstance(provider, LingeringTasks) or provider.info.node_id):
            return await self.store.tasks.update(task.id, defer_outputs)
        await self.outputs.collect_held(task)
        return await self.outputs.collect(task, task.attempts[-1], provider)

    async def _release(self, task: Task, provider: Provider) -> bool:
        """Remove the instance of a decided attempt unless it is to be retained, and return whether it is."""
        has_exited = task.attempts[-1].exit_code is not None
        is_retained = has_exited and not task.spec.cleanup and not lifecycle.will_retry(task)
        is_retained |= has_exited and task.attempts[-1].was_filling_disk and not task.job
        if not is_retained:
            await self._remove(task, provider)
            fault_injection.crash_if_fault_armed("task.removed")
        elif isinstance(provider, LingeringTasks):
            await provider.free_task(task.attempts[-1].instance)
        return is_retained

    async def _remove(self, task: Task, provider: Provider) -> None:
        if task.job:
            await self._jobs.remove(task, provider)
        else:
            await provider.remove(task.attempts[-1].instance, TASK_EPOCH)

    async def _load_secrets(self, task: Task) -> None:
        """Read the task's secrets, because a process can redact only those that it has seen."""
        if task.job:
            await self._jobs.load_secrets(task)
        for name in lifecycle.list_task_secrets(task).values():
            if await self.secrets.get_version(name):
                await self.secrets.get(name)

    async def _prepare_volume(self, task: Task, provider: Provider) -> Task:
        """Return the task with the volume of its attempt, or queued again if its files cannot be brought there."""
        attempt = task.attempts[-1]
        is_prepared = attempt.deployed_at or attempt.volume or attempt.volume_note
        if is_prepared or not (self.keeper and needs_own_volume(task)):
            return task
        while True:
            try:
                with _report_defect(task):
                    return await self._await_unless_stopped(task, self.keeper.prepare(task))
            except IarnetError as error:
                if isinstance(error, Cancelled | StoreUnavailable):
                    raise
                await provider.inspect(attempt.instance)  # raises if it is this provider that is down
                cause = self._describe_error(task, error).message
            message = f"Waiting for its files, which cannot be brought to {attempt.provider_id}. {cause}"
            task = await self.store.tasks.update(task.id, partial(record_failed_transfer, message=message))
            await self._await_unless_stopped(task, asyncio.sleep(_TRANSFER_RETRY_S))
            if not task.gang:  # the other members may have run
                return await self._requeue(task, message)

    async def _start(self, task: Task, provider: Provider) -> Task:
        if task.build and self.builds and not task.attempts[-1].deployed_at:
            with _report_defect(task):
                task = await self._await_unless_stopped(task, self.builds.restore_image(task, provider.info))
        if self.copies and task.spec.volumes and not task.attempts[-1].deployed_at:
            with _report_defect(task):
                task = await self._await_unless_stopped(task, self.copies.prepare(task, provider))
        try:
            return await self._start_instance(task, provider)
        except VolumeUnavailable as error:
            is_needed = find_own_volume(task) or task.spec.checkpoint_target
            if not (key := task.attempts[-1].volume) or key not in error.message or is_needed:
                raise
        # A cluster need not have any storage.
        await self._remove(task, provider)
        note = f"{provider.info.id} has no storage for a volume, so the files of this attempt are not kept."
        task = await self.store.tasks.update(task.id, lambda current: drop_pending_volume(current, note))
        return await self._start_instance(task, provider)

    async def _start_instance(self, task: Task, provider: Provider) -> Task:
        size = self.policy.max_concurrent
        spec = lifecycle.build_task_instance(
            task, self.policy.owner, min(size, MAX_NETWORK_SIZE) if provider.info.node_id else size
        )
        instance = await provider.inspect(spec.name) if task.attempts[-1].deployed_at else None
        if instance is None or instance.state not in _STARTED_STATES:
            with _report_defect(task):
                instance = await self._deploy(task, spec, provider)
        fault_injection.crash_if_fault_armed("task.started")
        # The node's own clock, because the timeout is measured with it.
        now = self.clock()
        ports, devices = instance.ports, instance.devices
        return await self.store.tasks.update(
            task.id,
            lambda current: lifecycle.mark_running(adopt_mounted_volume(current), now, ports, devices).update_attempt(
                instance_id=instance.id
            ),
        )

    async def _deploy(self, task: Task, spec: InstanceSpec, provider: Provider) -> Instance:
        if lifecycle.find_interruption(task):
            raise Cancelled(lifecycle.STOPPED.message)
        if task.job:
            spec = await self._await_unless_stopped(task, self._jobs.prepare(task, provider))
        if task.spec.models:
            await self.secrets.ensure(name_task_key_secret(task.project, task.id))
            is_native = provider.info.capabilities.native_services
            get_host = require_native_services(provider).get_service_host if is_native else None
            spec = insert_addresses(spec, map_model_address(get_host))
        if task.claim and task.claim.restart_at:
            await self._await_unless_stopped(
                task, asyncio.sleep((task.claim.restart_at - self.clock()).total_seconds())
            )
        # The image of a job was checked when its component was deployed, and that of a source is the project's own.
        if spec.workload == "container" and not (task.job or task.build) and isinstance(self.images, ImageAccess):
            check = self.images.require_image_access(spec.image, app=spec.app, project=spec.project)
            await self._await_unless_stopped(task, check)
        if get_image_store(provider):
            delivery = deliver_image(provider, self.images, spec.image, spec.image_pin, spec.project)
            await self._await_unless_stopped(task, delivery)
        async with AsyncExitStack() as stack:
            if spec.task_files:
                inputs = await stack.enter_async_context(self._files.open_inputs(task))
                await require_task_files(provider).stage_files(spec, inputs)
                fault_injection.crash_if_fault_armed("task.staged")
            return await self._launch(task, spec, provider)

    async def _launch(self, task: Task, spec: InstanceSpec, provider: Provider) -> Instance:
        await self.janitor.wait_for_release(provider.info.id)
        if task.spec.models and self.prepare_start:
            await self._await_unless_stopped(task, self.prepare_start(provider, spec))
        now = self.clock()
        task = await self.store.tasks.update(task.id, lambda current: lifecycle.mark_deployed(current, now))
        if lifecycle.find_interruption(task):
            raise Cancelled(lifecycle.STOPPED.message)
        instance = await provider.deploy(spec)
        if instance.state in _STARTED_STATES:
            return instance
        try:
            return await self._await_unless_stopped(task, provider.wait_ready(spec, "started", instance))
        except InstanceExited:  # it may have run to its end between two looks
            if (found := await provider.inspect(spec.name)) and found.state in _STARTED_STATES:
                return found
            raise

    async def _await_unless_stopped(self, task: Task, work: Coroutine[Any, Any, T]) -> T:
        """Await `work`, or raise `Cancelled` once the task is to stop."""
        future = asyncio.ensure_future(work)
        try:
            while not (await asyncio.wait([future], timeout=self._get_tick_s()))[0]:
                if lifecycle.find_interruption(await self.store.tasks.get(task.id)):
                    raise Cancelled(lifecycle.STOPPED.message)
            return future.result()
        finally:
            future.cancel()

    async def _supervise(self, task: Task, provider: Provider) -> Task:
        """Collect the output and enforce the limits until the instance has exited, and store the outcome."""
        attempt = task.attempts[-1]
        enforcement = asyncio.create_task(self._enforce_limits(task, provider))
        follower = asyncio.create_task(self._follow(task, provider))
        copiers = [asyncio.create_task(self.keeper.copy_periodically(task))] if self.keeper else []
        try:
            await asyncio.wait([enforcement, follower], return_when=asyncio.FIRST_COMPLETED)
            if enforcement.done() and not isinstance(enforcement.exception(), NotFound):
                enforcement.result()
            await asyncio.wait([follower], timeout=_PEER_LOG_LIMIT_S if provider.info.node_id else None)
            if follower.done():
                instance = follower.result()
            elif _is_alive(instance := await provider.inspect(attempt.instance)):
                instance = None
        finally:
            for each in (enforcement, follower, *copiers):
                each.cancel()
            await asyncio.gather(enforcement, follower, *copiers, return_exceptions=True)
        if instance is None or instance.state != "exited":
            cause = f": {instance.message}" if instance and instance.message else ""
            message = f"The instance disappeared from {provider.info.id} before its result was known{cause}."
            hint = "Set retries to have such a task run again."
            return await self._decide(task, ("lost", TaskError(code="InstanceLost", message=message, hint=hint)))
        if not attempt.outcome and (excess := await check_disk_usage(task, provider)):
            await self._decide(task, ("failed", excess))
        return await self.store.tasks.update(task.id, lambda current: lifecycle.record_exit(current, instance))

    async def _follow(self, task: Task, provider: Provider) -> Instance | None:
        """Collect the output until the instance has ended, and return it; None if it no longer exists."""
        attempt, delay = task.attempts[-1], _REATTACH_DELAY_S
        instance = await provider.inspect(attempt.instance)
        while not (instance and instance.state == "exited"):  # a short task may have ended already
            collector = asyncio.create_task(self._logs.collect(task, provider, follow=True))
            try:
                while not (await asyncio.wait([collector], timeout=_INSPECTION_INTERVAL_S))[0]:
                    if not _is_alive(await provider.inspect(attempt.instance)):
                        break
                    self._unreachable_since.pop(task.id, None)
                if collector.done():
                    collector.result()
            except NotFound:
                pass
            finally:
                collector.cancel()
                await asyncio.wait([collector])
            if not _is_alive(instance := await provider.inspect(attempt.instance)):
                break
            await asyncio.sleep(delay := min(delay * 2, 1.0))
        if instance and instance.state == "exited":
            # A stream can end just before the last lines are written.
            await self._logs.collect(task, provider, follow=False)
        return instance

    async def _enforce_limits(self, task: Task, provider: Provider) -> None:
        """Stop the instance once it is to stop, has timed out, exceeds its disk limit or has lost a device."""
        if not task.attempts[-1].outcome:
            verdict = await self._wait_for_verdict(task, provider)
            if not _is_alive(await provider.inspect(task.attempts[-1].instance)):
                return  # it has ended by itself, possibly while this node was down
            await self._decide(task, verdict)
        await provider.stop(task.attempts[-1].instance)

    async def _wait_for_verdict(self, task: Task, provider: Provider) -> _Verdict:
        # A slow measurement must not delay a timeout or a request to stop.
        watches = [asyncio.create_task(watch(task, provider)) for watch in (watch_disk_usage, watch_devices)]
        watches.append(asyncio.create_task(watch_gang(task, provider, self.store.tasks)))
        try:
            while not (done := await _wait_for_first(watches, self._get_tick_s())):
                task = await self.store.tasks.get(task.id)
                if task.message:  # of an outage that is over
                    await self.store.tasks.update(task.id, lambda current: current.model_copy(update={"message": ""}))
                if verdict := self._check_deadline(task):
                    return verdict
            return "failed", done.result()
        finally:
            for each in watches:
                each.cancel()
            await asyncio.gather(*watches, return_exceptions=True)

    def _get_tick_s(self) -> float:
        """Return the pause between two reads of a task, which grows so that many attempts do not load the store."""
        return min(max(_MIN_TICK_S, _TICK_PER_ATTEMPT_S * len(self._locks)), _MAX_TICK_S)

    def _check_deadline(self, task: Task) -> _Verdict | None:
        if interruption := lifecycle.find_interruption(task):
            return interruption
        if (attempt := task.attempts[-1]).outcome and attempt.error:  # it has been told to move
            return attempt.outcome, attempt.error
        started_at, limit = task.attempts[-1].started_at or task.attempts[-1].deployed_at, task.spec.timeout_s
        if not (started_at and limit and self.clock() >= started_at + timedelta(seconds=limit)):
            return None
        message, hint = f"The task did not finish within {limit:g} s.", "Set a longer timeout, or 0 for none."
        return "timed_out", TaskError(code="TimedOut", message=message, where="timeout_s", hint=hint)

    async def _handle_outage(self, task_id: str, error: IarnetError) -> Task:
        """End an attempt on a provider that is gone, if nothing is gained by waiting for it. Otherwise raise.

        Silence does not prove that an instance has stopped, so a task that may still be working is waited for: until
        the failover delay has passed if another attempt could follow, and otherwise until its timeout.
        """
        task = await self.store.tasks.get(task_id)
        id = task.attempts[-1].provider_id
        if task.state == "starting" and not (task.attempts[-1].deployed_at or task.attempts[-1].outcome):
            return await self._withdraw(task, error)
        states = await self.store.providers.list_states()
        state = next((s for s in states if s.info.id == id), None)
        verdict = self._check_deadline(task)
        is_complete = task.attempts[-1].outcome and not lifecycle.awaits_outputs(task)
        is_over = (verdict or is_complete) and state and self._is_given_up(task, state)
        # Otherwise the schedule would skip its ticks until the timeout, although its component has other instances.
        is_replaced = (
            task.job and state and state.status == "unreachable" and await self._jobs.can_run_elsewhere(task)
        )
        volumes = await load_volume_statuses(self.store, [task], states)
        obstacle = find_failover_obstacle(task, volumes.get(task.project, {}))
        if lifecycle.awaits_outputs(task):
            obstacle = "It has the task's outputs. Stop the task to collect them later."
        is_leaving = state and self._is_failover_due(task, state) and not obstacle
        if state is None or is_over or is_replaced or is_leaving:
            message = f"Provider {id} is unreachable, so the result is unknown. {error.message}"
            if is_leaving:
                message = f"Provider {id} was unreachable for {self.policy.failover_delay_s:g} s."
            hint = "If the instance still runs, it is stopped when the provider returns."
            lost = TaskError(code=error.code, message=message, where=id, hint=hint)
            if lifecycle.awaits_outputs(task):
                cause = ProviderUnavailable(error.message, where=id, hint=error.hint)
                await self.outputs.record_failure(task, task.attempts[-1], cause)
            outcome: TaskOutcome = "stopped" if task.is_stop_requested else "lost"

            def give_up(current: Task) -> Task:
                current = lifecycle.decide_attempt(current, outcome, lost)
                return hold_outputs(current) if state else current

            return await self._end(await self.store.tasks.update(task_id, give_up))
        advice = obstacle or f"The {task.kind} moves if that continues for {self.policy.failover_delay_s:g} s."
        message = f"Waiting for provider {id}, which does not respond. {advice}"
        await self.store.tasks.update(task_id, lambda current: current.model_copy(update={"message": message}))
        raise ProviderUnavailable(error.message, where=id, hint=error.hint)

    def _is_failover_due(self, task: Task, state: ProviderState) -> bool:
        """Return whether a task's provider has been unreachable for the failover delay."""
        if state.status != "unreachable":
            self._unreachable_since.pop(task.id, None)
            return False
        return loop_time() - self._unreachable_since.setdefault(task.id, loop_time()) >= self.policy.failover_delay_s

    def _is_given_up(self, task: Task, state: ProviderState) -> bool:
        """Return whether to stop waiting for the provider of a task that is due to end."""
        waited_s = time.monotonic() - self._overdue_since.setdefault(task.id, time.monotonic())
        return state.status == "unreachable" or bool(state.info.node_id and waited_s > _PEER_FAILURE_LIMIT_S)

    async def _decide(self, task: Task, verdict: _Verdict) -> Task:
        return await self.store.tasks.update(task.id, lambda current: lifecycle.decide_attempt(current, *verdict))

    async def _withdraw(self, task: Task, error: IarnetError) -> Task:
        """Queue a task again whose attempt has not run, and keep tasks off its provider for a moment.

        The attempt of a gang's member fails instead, because the other members may have run.
        """
        self.dispatcher.pause_provider(task.attempts[-1].provider_id, error.message)
        if task.gang:
            return await self._end(
                await self._decide(task, ("failed", self._describe_error(task, error))), is_paused=True
            )
        return await self._requeue(task, f"Waiting for capacity: {error.message}")

    async def _requeue(self, task: Task, reason: str) -> Task:
        now = self.clock()
        task = await self.store.tasks.update(
            task.id, lambda current: lifecycle.withdraw_attempt(current, reason, now)
        )
        self.dispatcher.wake()
        return task

    async def _end(self, task: Task, *, is_retained: bool = False, is_paused: bool = False) -> Task:
        if task.job:  # first, so that a crash cannot lose the event
            await self._jobs.report_outcome(task)
        if task.spec.models:
            await self.secrets.delete(name_task_key_secret(task.project, task.id))
        now = self.clock()
        ended = await self.store.tasks.update(
            task.id,
            lambda current: (
                end_claim_attempt(current, now)
                if current.claim
                else lifecycle.end_attempt(current, now, is_retained=is_retained)
            ),
        )
        if not is_paused:
            self.dispatcher.resume_provider(task.attempts[-1].provider_id)
        self.dispatcher.wake()
        return ended

    def _describe_error(self, task: Task, error: IarnetError) -> TaskError:
        described, redact = TaskError.from_error(error), self.secrets.get_redactor(task.project)
        return described.model_copy(update={key: redact(text) for key, text in described})


async def _wait_for_first(work: list[asyncio.Task[T]], timeout_s: float) -> asyncio.Task[T] | None:
    done, _ = await asyncio.wait(work, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
    return next(iter(done), None)


@contextmanager
def _report_defect(task: Task) -> Iterator[None]:
    """Raise `InstanceFailed` for an unexpected error, which would otherwise be retried without end or notice."""
    try:
        yield
    except IarnetError:
        raise
    except Exception as error:
        log.exception("starting a task failed", task=task.id)
        raise InstanceFailed(
            f"The task could not start because of an internal error ({type(error).__name__}).",
            where=task.attempts[-1].provider_id,
            hint="See the node's log, and run `iarnet doctor`.",
        ) from error


def _is_alive(instance: Instance | None) -> bool:
    return instance is not None and instance.state not in ("exited", "lost", "removed")
