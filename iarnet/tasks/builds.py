"""Builds the image of a task from its source, before the task enters the queue (decision 0321)."""

import asyncio
import re
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Protocol

import structlog

from iarnet.analysis.service.base import analyzer_source_digest
from iarnet.errors import BuildFailed, IarnetError, NotFound, PrerequisiteMissing, StoreUnavailable
from iarnet.models.hashing import compute_hash
from iarnet.models.image import BuildRequest
from iarnet.models.provider import ProviderInfo
from iarnet.models.source import GitSource
from iarnet.models.task import Task, TaskError, TaskLogLine, TaskSpec
from iarnet.models.task_source import BUILD_ATTEMPT, TaskBuild, TaskSource
from iarnet.models.workload import name_task_image_app
from iarnet.providers.base import BuildEngines
from iarnet.providers.builds.base import ImageBuilder
from iarnet.scheduling.placement.machines import list_possible_machines
from iarnet.scheduling.queue.task_builds import fail_build, record_build
from iarnet.scheduling.queue.task_queue import list_possible_providers
from iarnet.secrets.base import SecretStore, credential_secret_name, qualify_secret_name
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store
from iarnet.tasks.base import TaskPolicy

_MAX_CONCURRENT_BUILDS = 2
_TICK_S = 0.25
_LOOKUP_TIMEOUT_S = 2.0
_MAX_BUFFERED_LINES = 10_000
_APPLICATION_ADVICE = re.compile(r"COMPONENT|\b[Dd]eploy")

log = structlog.get_logger()


class TaskImages(ImageBuilder, BuildEngines, Protocol):
    """The node's builders."""


@dataclass
class TaskBuilder:
    """Builds the images of tasks and claims. `args` and `base_images` are the `builds` settings."""

    store: Store
    sources: SourceStore
    images: TaskImages
    secrets: SecretStore
    policy: TaskPolicy
    clock: Clock
    args: Mapping[str, str]
    base_images: Mapping[str, str]

    def __post_init__(self) -> None:
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_BUILDS)
        self._running: set[str] = set()
        self._readers: Counter[str] = Counter()

    async def plan(self, tasks: Sequence[Task]) -> list[Task]:
        """Give each new task with a source its build, which is complete if the image of an upload exists.

        Raises:
            NotFound: An upload is missing or incomplete.
        """
        builds = {task.id: await self._plan(task) for task in tasks if task.spec.source and not task.index}
        return [
            task.model_copy(update={"build": builds[task.build_id]}) if task.spec.source else task for task in tasks
        ]

    async def build(self, build_id: str, is_final: Callable[[IarnetError], bool]) -> None:
        """Build the image for which a task or an array waits, and store the result with each of its tasks.

        It returns at once if another call is building it, and cancels the build once no task waits for it.

        Raises:
            IarnetError: The store is unavailable, or `is_final` wants the call to be repeated after this error.
        """
        if build_id in self._running:
            return
        self._running.add(build_id)
        try:
            if waiting := await self._list_waiting(build_id):
                await self._build_and_record(waiting, is_final)
        finally:
            self._running.remove(build_id)

    async def restore_image(self, task: Task, provider: ProviderInfo) -> Task:
        """Build the image of an assigned task again if this node lacks it, and return the task. Raises as a build."""
        images = self.images.for_architecture(provider.architecture)
        if task.image and await images.has_image(task.image):
            return task
        async with self._open_log(task) as output:
            await self._build([task], output, (provider.architecture,))
        return await self.store.tasks.get(task.id)

    async def _plan(self, task: Task) -> TaskBuild:
        source, providers = _get_source(task), await self._list_providers(task)
        build = TaskBuild()
        if not source.is_upload:
            return build
        upload = await self.store.uploads.find(task.project, source.ref)
        if upload is None or await self.store.uploads.list_missing(task.project, upload):
            hint = "It may have expired. Run `iarnet run` in the directory again."
            raise NotFound(f"There is no complete upload {source.ref[:12]}.", where="source.ref", hint=hint)
        image = await asyncio.to_thread(self._name_image, task, source.ref)
        build = build.model_copy(update={"commit": source.ref, "image": image})
        with suppress(IarnetError, TimeoutError):  # the workflow looks again
            async with asyncio.timeout(_LOOKUP_TIMEOUT_S):
                architectures = await self._select_architectures(providers)
                if await self._has_image(image, architectures):
                    return build.model_copy(update={"architectures": architectures})
        return build

    async def _build_and_record(self, waiting: Sequence[Task], is_final: Callable[[IarnetError], bool]) -> None:
        first = waiting[0]
        try:
            async with self._open_log(first) as output:
                work = asyncio.create_task(self._build(waiting, output))
                try:
                    while not (await asyncio.wait([work], timeout=_TICK_S))[0]:
                        if not await self._is_awaited(first.build_id, output):
                            return
                    build = work.result()
                finally:
                    work.cancel()
                    await asyncio.gather(work, return_exceptions=True)
            change = partial(record_build, build=build)
        except IarnetError as error:
            if isinstance(error, StoreUnavailable) or not is_final(error):
                raise
            change = partial(fail_build, error=self._describe_error(first, error), now=self.clock())
        except Exception as defect:
            log.exception("building a task's image failed", task=first.id)
            message = f"The build failed because of an internal error ({type(defect).__name__})."
            failure = BuildFailed(message, where="source", hint="See the node's log, and run `iarnet doctor`.")
            change = partial(fail_build, error=TaskError.from_error(failure), now=self.clock())
        await self.store.tasks.update_all([task.id for task in waiting], change)

    async def _build(
        self, tasks: Sequence[Task], output: "_BuildOutput", architectures: tuple[str, ...] = ()
    ) -> TaskBuild:
        task, git = tasks[0], _to_git_source(tasks[0])
        build = task.build or TaskBuild()
        commit = build.commit or await self.sources.resolve(git)
        image = await asyncio.to_thread(self._name_image, task, commit)
        if (commit, image) != (build.commit, build.image):
            # Stored first: a repetition builds the same commit, and pruning spares the image.
            build = build.model_copy(update={"commit": commit, "image": image})
            await self.store.tasks.update_all([each.id for each in tasks], partial(record_build, build=build))
        architectures = architectures or await self._select_architectures(await self._list_providers(task))
        if not await self._has_image(image, architectures):
            if self._slots.locked():
                output.add("Waiting for the builds of other tasks.")
            async with self._slots, self._open_repository(task.project) as app:
                tree = (await self.sources.fetch(app, git, commit)).tree
                await self._build_tree(task, tree, image, architectures, output)
        return build.model_copy(update={"architectures": architectures})

    async def _build_tree(
        self, task: Task, tree: str, image: str, architectures: tuple[str, ...], output: "_BuildOutput"
    ) -> None:
        app, subdir = name_task_image_app(task.project), _get_source(task).subdir
        root = await self.sources.tree(app, tree)

        def detect() -> BuildRequest:
            # Imported lazily: the language detectors are not needed to resume work after a restart.
            from iarnet.analysis.task_environment import detect_task_environment

            build, notes = detect_task_environment(
                root.subtree(subdir) if subdir else root, _get_ecosystem(task.spec), idles=task.kind == "claim"
            )
            for note in notes:
                output.add(note)
            return BuildRequest(app=app, component=task.kind, tree=tree, subdir=subdir, build=build, image=image)

        request = await asyncio.to_thread(detect)
        scope = compute_hash(task.project) if len(await self.store.projects.list_projects()) > 1 else ""
        fields = {"architectures": architectures, "project": task.project, "cache_scope": scope}
        await self.images.build(request.model_copy(update=fields), output.add)

    def _name_image(self, task: Task, commit: str) -> str:
        """Name the image by all inputs of the analysis and the build, so that finding it needs neither."""
        app, ecosystem = name_task_image_app(task.project), _get_ecosystem(task.spec)
        inputs = (commit, _get_source(task).subdir, ecosystem, ecosystem is None and task.kind == "claim")
        settings = (analyzer_source_digest(), dict(self.args), dict(self.base_images))
        return f"iarnet/{app}:{compute_hash(app, inputs, settings)}"

    async def _list_providers(self, task: Task) -> list[ProviderInfo]:
        """Return the providers on which the task could ever run, including the machines that a pool can create."""
        states = await self.store.providers.list_states()
        if task.spec.allocation:
            holders = {each.provider_id for each in (await self.store.tasks.get(task.spec.allocation)).attempts[-1:]}
            return [state.info for state in states if state.info.id in holders or not holders]
        machines = list_possible_machines(
            await self.store.pools.list_pools(), 1, self.policy.placement.location.region
        )
        # One that has left since the submission may return.
        possible = list_possible_providers(task.spec, [*states, *machines], task.claim) or states
        return [state.info for state in possible]

    async def _select_architectures(self, providers: Sequence[ProviderInfo]) -> tuple[str, ...]:
        """Return the providers' architectures that have a builder. Raises `PrerequisiteMissing` if none has."""
        found, hint = [], "Start Docker on this machine, or connect an engine with `iarnet providers create`."
        missing = PrerequisiteMissing("No provider runs containers.", where="source", hint=hint)
        for architecture in sorted({each.architecture for each in providers if each.runs_containers} - {""}):
            try:
                await self.images.require_builder("The image", architecture)
                found.append(architecture)
            except PrerequisiteMissing as error:
                missing = error
        if not found:
            raise missing
        return tuple(found)

    async def _has_image(self, image: str, architectures: Sequence[str]) -> bool:
        return all([await self.images.for_architecture(each).has_image(image) for each in architectures])

    async def _list_waiting(self, build_id: str) -> list[Task]:
        blocked = await self.store.tasks.list_tasks(["blocked"])
        return [task for task in reversed(blocked) if task.awaits_build and task.build_id == build_id]

    async def _is_awaited(self, build_id: str, output: "_BuildOutput") -> bool:
        """Return whether a task still waits for the build, and send the output to the first one that does."""
        with suppress(NotFound):
            if (await self.store.tasks.get(output.task_id)).awaits_build:
                return True
        if waiting := await self._list_waiting(build_id):
            output.task_id = waiting[0].id
        return bool(waiting)

    @asynccontextmanager
    async def _open_repository(self, project: str) -> AsyncIterator[str]:
        """Yield the name of the project's Git repository, which exists only while its builds read it."""
        app = name_task_image_app(project)
        self._readers[app] += 1
        try:
            yield app
        finally:
            self._readers[app] -= 1
            if not self._readers[app]:
                await asyncio.shield(self.sources.delete_app_sources(app))

    @asynccontextmanager
    async def _open_log(self, task: Task) -> AsyncIterator["_BuildOutput"]:
        """Yield a buffer whose lines are appended to the task's log, the last of them before the block is left."""
        output, is_closed = _BuildOutput(task.id), asyncio.Event()

        async def copy() -> None:
            while not is_closed.is_set():
                with suppress(TimeoutError):
                    await asyncio.wait_for(is_closed.wait(), _TICK_S)
                with suppress(NotFound):  # it has been stopped and removed
                    await self._append(output)

        copier = asyncio.create_task(copy())
        try:
            yield output
        finally:
            is_closed.set()
            await asyncio.shield(copier)

    async def _append(self, output: "_BuildOutput") -> None:
        if not (texts := output.take()):
            return
        task = await self.store.tasks.get(output.task_id)
        redact, lines = self.secrets.get_redactor(task.project), []
        offset = sum(line.offset for line in await self.store.task_logs.read_tail(task.id, 1))
        for text in map(redact, texts):
            offset += len(text.encode(errors="replace")) + 1
            lines.append(
                TaskLogLine(offset=offset, attempt=BUILD_ATTEMPT, time=self.clock(), stream="stderr", text=text)
            )
        await self.store.task_logs.append(task.id, lines, self.policy.max_log_bytes)

    def _describe_error(self, task: Task, error: IarnetError) -> TaskError:
        redact = self.secrets.get_redactor(task.project)
        hint = "Correct the source, and run it again." if _APPLICATION_ADVICE.search(error.hint) else error.hint
        if task.claim:
            hint = f"{hint} See `iarnet claims logs {task.id}`.".lstrip()
        message = error.message.replace(f" of {task.kind} ", f" of the {task.kind} ", 1)
        return TaskError(code=error.code, message=redact(message), where=redact(error.where), hint=redact(hint))


class _BuildOutput:
    """The lines that are yet to be stored in the log of the task `task_id`. Any thread may add some."""

    def __init__(self, task_id: str) -> None:
        self.task_id = task_id
        self._lines: deque[str] = deque(maxlen=_MAX_BUFFERED_LINES)

    def add(self, text: str) -> None:
        self._lines.append(text)

    def take(self) -> list[str]:
        return [self._lines.popleft() for _ in range(len(self._lines))]


def _get_source(task: Task) -> TaskSource:
    assert task.spec.source is not None
    return task.spec.source


def _to_git_source(task: Task) -> GitSource:
    source = _get_source(task)
    credential = source.credential and qualify_secret_name(task.project, credential_secret_name(source.credential))
    return GitSource(url=source.url, ref=source.ref, credential=credential, subdir=source.subdir)


def _get_ecosystem(spec: TaskSpec) -> str | None:
    """Return all that the environment takes from the command, so that other scripts and arguments share an image."""
    from iarnet.analysis.ecosystems.start_commands import ECOSYSTEM_BY_EXECUTABLE

    words = (*(spec.entrypoint or ()), *spec.command)
    return ECOSYSTEM_BY_EXECUTABLE.get(words[0], "") if words else None
