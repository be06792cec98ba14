"""Collects the outputs of a task from its instance, and continues where an earlier transfer has stopped."""

import asyncio
import time
from contextlib import AsyncExitStack, aclosing, suppress
from dataclasses import dataclass
from functools import partial

import structlog

from iarnet.errors import (
    Conflict,
    Forbidden,
    IarnetError,
    InsufficientCapacity,
    NotFound,
    ProviderUnavailable,
    StoreUnavailable,
)
from iarnet.models.resources import MIB
from iarnet.models.task import Task, TaskAttempt, TaskError, TaskOutputs
from iarnet.models.task_files import FileSet, build_outputs_id, merge_file_sets
from iarnet.models.workload import TASK_EPOCH
from iarnet.providers.base import LingeringTasks, Provider, Providers
from iarnet.providers.capabilities import require_task_files
from iarnet.providers.file_archive import ArchiveIndex
from iarnet.providers.file_transfer import SILENCE_TIMEOUT_S, IncomingFile, open_incoming
from iarnet.runtime import fault_injection
from iarnet.scheduling.queue import output_lifecycle
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.tasks.base import TaskPolicy
from iarnet.tasks.files import build_archive_name
from iarnet.tasks.janitor import TaskJanitor

_LISTED_SKIPPED = 20
_PROGRESS_INTERVAL_S = 1.0
# A provider is silent while it reads the part that this node has.
_MIN_SKIPPED_BYTES_PER_S = 4 * MIB
_OUTAGE_LIMIT_S = 30.0
_RETRY_DELAY_S = 1.0

log = structlog.get_logger()


@dataclass
class OutputCollector:
    """Stores the outputs of the attempts on this node's providers. Outputs stay in their instance until then."""

    store: Store
    providers: Providers
    secrets: SecretStore
    janitor: TaskJanitor
    policy: TaskPolicy

    async def collect(self, task: Task, attempt: TaskAttempt, provider: Provider) -> Task:
        """Store the outputs of an attempt, and record the result if it is still due.

        Raises:
            IarnetError: The provider or the store is unavailable. A repetition resumes the transfer.
        """
        async with AsyncExitStack() as stack:
            try:
                name = build_archive_name(task, attempt)
                incoming = await stack.enter_async_context(open_incoming(self.policy.files, name))
                # Another process may have held the file, and finished.
                if not output_lifecycle.is_collection_due(current := await self.store.tasks.get(task.id), attempt):
                    return current
                if attempt.was_given_up:
                    await self.janitor.stop_instance(current, attempt, provider)
                outputs = await self._store_outputs(current, attempt, provider, incoming)
            except (ProviderUnavailable, StoreUnavailable):
                raise
            except IarnetError as error:
                if provider.info.node_id and isinstance(error, Forbidden):  # until the owner allows remote access
                    raise
                return await self.record_failure(task, attempt, error)
            fault_injection.crash_if_fault_armed("task.collected")
            return await self._record(task, attempt, outputs)

    async def collect_held(self, task: Task) -> None:
        """Collect the outputs that ended attempts hold, and remove their instances. Skip unreachable providers."""
        if not (held := [each for each in task.attempts if each.holds_outputs]):
            return
        states = await self.store.providers.list_states()
        reachable = {each.info.id for each in states if each.status != "unreachable"}
        for attempt in held:
            if attempt.provider_id in reachable and output_lifecycle.is_collection_due(task, attempt):
                try:
                    task = await self.collect(task, attempt, self._get_provider(attempt))
                except (ProviderUnavailable, Forbidden) as error:  # they stay there, as the attempt shows
                    log.warning("collecting earlier outputs failed", task=task.id, problem=error.message)
                if (current := task.find_attempt(attempt.number)) and not current.is_retained:
                    await self._release_instance(task, current)

    async def collect_given_up(self, task: Task, attempt: TaskAttempt, provider: Provider) -> Task:
        """Collect the outputs of a given-up attempt, whether or not its task has finished. Raises as `collect`."""
        request = partial(output_lifecycle.set_collecting, number=attempt.number, is_collecting=True)
        return await self.collect(await self.store.tasks.update(task.id, request), attempt, provider)

    async def record_failure(self, task: Task, attempt: TaskAttempt, error: IarnetError) -> Task:
        """Record that the outputs of an attempt could not be collected, and return the task."""
        cause, redact = TaskError.from_error(error), self.secrets.get_redactor(task.project)
        cause = cause.model_copy(update={key: redact(text) for key, text in cause})
        is_retained = not isinstance(error, NotFound)
        outputs = output_lifecycle.describe_failed_collection(task, attempt, cause, is_retained=is_retained)
        return await self._record(task, attempt, outputs)

    async def request(self, task_id: str) -> str:
        """Record that a task's outputs are to be collected again, and return the node that collects them.

        Raises:
            NotFound: The task does not exist.
            Conflict: It has not finished, or has never had outputs.
        """
        task = await self.store.tasks.update(task_id, partial(output_lifecycle.set_collecting, is_collecting=True))
        _select_attempt(task)  # raises if there is none
        return self.policy.node

    async def collect_again(self, task_id: str) -> TaskOutputs:
        """Collect the outputs of a finished task if that is requested, and then release its instance. Idempotent.

        A provider that stays unavailable for half a minute fails the collection. Raises as `request`.
        """
        task = await self.store.tasks.get(task_id)
        failing_since, progress = time.monotonic(), task.message
        attempt = _select_attempt(task)
        while output_lifecycle.is_collection_due(task, attempt):
            try:
                task = await self.collect(task, attempt, self._get_provider(attempt))
            except (ProviderUnavailable, Forbidden) as error:
                if (task := await self.store.tasks.get(task_id)).message != progress:
                    failing_since, progress = time.monotonic(), task.message
                if time.monotonic() - failing_since > _OUTAGE_LIMIT_S:
                    task = await self.record_failure(task, attempt, error)
                else:
                    await asyncio.sleep(_RETRY_DELAY_S)
        attempt = _select_attempt(task, attempt.number)
        assert attempt.outputs
        if not attempt.outputs.error:
            await self._release_instance(task, attempt)
        return attempt.outputs

    async def _store_outputs(
        self, task: Task, attempt: TaskAttempt, provider: Provider, incoming: IncomingFile
    ) -> TaskOutputs:
        reporter = asyncio.create_task(self._report_progress(task, attempt, incoming))
        try:
            files, skipped = await self._transfer(task, attempt, provider, incoming)
        except TimeoutError:
            message, hint = "The transfer of the outputs has stalled.", "See `iarnet providers ls`."
            raise ProviderUnavailable(message, where=provider.info.id, hint=hint) from None
        except InsufficientCapacity:
            await incoming.clear()  # the node needs the room more than a repetition does
            raise
        finally:
            reporter.cancel()
            await asyncio.wait([reporter])
        earlier = (each for each in task.attempts if each.number < attempt.number and each.has_stored_outputs)
        bases = tuple(build_outputs_id(task.id, each.number) for each in earlier)
        id, archive = build_outputs_id(task.id, attempt.number), incoming.path.name
        stored = FileSet(id=id, archive=archive, project=task.project, files=tuple(files), bases=bases)
        await self.store.task_files.put_outputs(task.id, attempt.number, stored)
        merged = merge_file_sets([*[await self.store.task_files.get(each, task.project) for each in bases], stored])
        return TaskOutputs(
            file_count=sum(file.type == "file" for file, _ in merged),
            size_bytes=sum(file.size_bytes for file, _ in merged),
            skipped_count=len(skipped),
            skipped=tuple(skipped[:_LISTED_SKIPPED]),
        )

    async def _transfer(
        self, task: Task, attempt: TaskAttempt, provider: Provider, incoming: IncomingFile
    ) -> ArchiveIndex:
        source, name = require_task_files(provider), attempt.instance
        if offset := incoming.size:
            digest = await incoming.compute_digest()
            async with aclosing(source.export_outputs(name, offset)) as chunks:
                async with asyncio.timeout(SILENCE_TIMEOUT_S + offset / _MIN_SKIPPED_BYTES_PER_S):
                    is_equal = await anext(chunks, b"") == digest
                if is_equal:
                    log.info("resuming the collection of outputs", task=task.id, offset=offset)
                    return await incoming.receive_archive(chunks)
            log.warning("the received part of the outputs differs, so the collection starts over", task=task.id)
            await incoming.clear()
        async with aclosing(source.export_outputs(name)) as chunks:
            return await incoming.receive_archive(chunks)

    async def _report_progress(self, task: Task, attempt: TaskAttempt, incoming: IncomingFile) -> None:
        while True:
            await asyncio.sleep(_PROGRESS_INTERVAL_S)
            with suppress(StoreUnavailable, NotFound):
                await self.store.tasks.update(
                    task.id, lambda current: output_lifecycle.report_progress(current, attempt, incoming.size)
                )

    async def _record(self, task: Task, attempt: TaskAttempt, outputs: TaskOutputs) -> Task:
        return await self.store.tasks.update(
            task.id, lambda current: output_lifecycle.record_outputs(current, attempt, outputs)
        )

    async def _release_instance(self, task: Task, attempt: TaskAttempt) -> None:
        try:
            provider = self._get_provider(attempt)
            if not attempt.is_retained:
                await provider.remove(attempt.instance, TASK_EPOCH)
            elif isinstance(provider, LingeringTasks):
                await provider.free_task(attempt.instance)
        except IarnetError as error:  # the janitor removes it, at the latest after the task
            log.warning("releasing the instance of a task failed", task=task.id, problem=error.message)
        self.janitor.schedule_cleanup(attempt.provider_id)
        self.janitor.schedule_volume_cleanup(task)

    def _get_provider(self, attempt: TaskAttempt) -> Provider:
        id = attempt.provider_id
        try:
            return self.providers.get(id)
        except NotFound:
            hint = "See `iarnet providers ls`."
            raise ProviderUnavailable(f"Provider {id} is not connected.", where=id, hint=hint) from None


def _select_attempt(task: Task, number: int | None = None) -> TaskAttempt:
    requested = None if number else output_lifecycle.find_collecting_attempt(task)
    if not (task.is_finished and (attempt := requested or task.find_output_attempt(number))):
        message = f"Task {task.id} has no outputs to collect again."
        raise Conflict(message, where=task.id, hint=f"See `iarnet tasks show {task.id}`.")
    return attempt
