"""Build logs and the limit on concurrent builds."""

import asyncio
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import AsyncMock

from temporalio.testing import ActivityEnvironment

from activities.builds import MAX_BUILD_LOG_LINES, MAX_CONCURRENT_BUILDS, BuildActivities
from iarnet.errors import ProviderUnavailable
from iarnet.models.activity_io import OperationInput
from iarnet.models.component import BuildSpec
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.plan import Operation
from iarnet.providers.builds.base import ImageBuilder
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.events import BUILD_LOG_LINES


class VerboseBuilder:
    """Builder that prints many lines."""

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        for n in range(10_000):
            on_line(str(n))
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


class WaitingBuilder:
    """Builder that finishes once its output has been read."""

    def __init__(self, read: asyncio.Event) -> None:
        self._read = read

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        on_line("npm ci")
        await self._read.wait()
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


class BlockedBuilder:
    """Builder that blocks until `go` is set."""

    def __init__(self) -> None:
        self.started = 0
        self.go = asyncio.Event()

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        self.started += 1
        await self.go.wait()
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


def build_activities(
    builder: ImageBuilder, save: Callable[[tuple[str, ...]], None] = lambda lines: None
) -> BuildActivities:
    async def save_build_log(app: str, component: str, image: str, lines: tuple[str, ...]) -> None:
        save(lines)

    projects = SimpleNamespace(
        find_project=AsyncMock(return_value="default"), list_projects=AsyncMock(return_value=[])
    )
    store: Any = SimpleNamespace(events=SimpleNamespace(save_build_log=save_build_log), projects=projects)
    return BuildActivities(store, builder, EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32))


async def build(activities: BuildActivities, alive: Callable[[], None] = lambda: None) -> None:
    request = BuildRequest(app="shop", component="web", tree="t", build=BuildSpec(context="."), image="i")
    operation = Operation(id="b", kind="build", build=request)
    op_input = OperationInput(app="shop", deployment_id="d", epoch=1, operation=operation)
    environment = ActivityEnvironment()
    environment.on_heartbeat = lambda *details: alive()
    await environment.run(activities.build_image, op_input)


async def test_buffers_no_more_log_lines_than_store_keeps() -> None:
    saved: list[tuple[str, ...]] = []
    await build(build_activities(cast(ImageBuilder, VerboseBuilder()), saved.append))
    assert MAX_BUILD_LOG_LINES == BUILD_LOG_LINES
    assert saved == [tuple(str(n) for n in range(10_000 - BUILD_LOG_LINES, 10_000))]


async def test_log_is_readable_during_build() -> None:
    read = asyncio.Event()
    async with asyncio.timeout(10):
        await build(
            build_activities(
                cast(ImageBuilder, WaitingBuilder(read)), lambda lines: read.set() if lines == ("npm ci",) else None
            )
        )


async def test_queued_build_heartbeats_and_can_be_cancelled() -> None:
    builder, alive = BlockedBuilder(), asyncio.Event()
    activities = build_activities(cast(ImageBuilder, builder))
    async with asyncio.timeout(10), asyncio.TaskGroup() as group:
        for _ in range(MAX_CONCURRENT_BUILDS):
            group.create_task(build(activities))
        last = group.create_task(build(activities, alive.set))
        await alive.wait()
        assert builder.started == MAX_CONCURRENT_BUILDS
        last.cancel()
        await asyncio.wait([last])
        builder.go.set()
    assert (builder.started, last.cancelled()) == (MAX_CONCURRENT_BUILDS, True)
    await build(activities)


async def test_image_of_a_lost_engine_is_built_again() -> None:
    request = BuildRequest(app="shop", component="web", tree="t", build=BuildSpec(context="."), image="i")
    plan = SimpleNamespace(operations=[Operation(id="b", kind="build", build=request)])
    builder = AsyncMock(build=AsyncMock(side_effect=VerboseBuilder().build))
    activities = build_activities(builder)
    cast(Any, activities)._store.deployments = SimpleNamespace(get_plan=AsyncMock(return_value=plan))
    deploy = OperationInput.model_construct(deployment_id="d", operation=Operation(id="d", kind="deploy"))
    rebuild = partial(ActivityEnvironment().run, activities.rebuild_lost_image, deploy)
    builder.has_image.side_effect = [True, False, ProviderUnavailable("The engine is lost.")]
    assert [await rebuild(image) for image in ("prebuilt", "i", "i", "i")] == [False, False, True, True]
    assert builder.build.await_count == 2
