import asyncio
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, cast

from temporalio.testing import ActivityEnvironment

from activities.builds import AT_ONCE, LINES_KEPT, Building
from iarnet.builds.base import Builder
from iarnet.models.activity_io import OperationInput
from iarnet.models.component import Build
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.plan import Operation
from iarnet.store.journal import BUILD_LOG_LINES


class Chatty:
    """A builder that says much."""

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        for n in range(10_000):
            on_line(str(n))
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


class Patient:
    """Ends when somebody has read what it said."""

    def __init__(self, read: asyncio.Event) -> None:
        self._read = read

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        on_line("npm ci")
        await self._read.wait()
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


class Held:
    """Builds end when they may."""

    def __init__(self) -> None:
        self.begun = 0
        self.go = asyncio.Event()

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        self.begun += 1
        await self.go.wait()
        return BuildResult(image=request.image, digest="d", cached=False, duration_s=0)


def building(builder: Builder, save: Callable[[tuple[str, ...]], None] = lambda lines: None) -> Building:
    async def save_build_log(app: str, component: str, image: str, lines: tuple[str, ...]) -> None:
        save(lines)

    store: Any = SimpleNamespace(facts=SimpleNamespace(save_build_log=save_build_log))
    return Building(store, builder)


async def build(at: Building, alive: Callable[[], None] = lambda: None) -> None:
    request = BuildRequest(app="shop", component="web", tree="t", build=Build(context="."), image="i")
    operation = Operation(id="b", kind="build", build=request)
    effect = OperationInput(app="shop", deployment_id="d", epoch=1, operation=operation)
    environment = ActivityEnvironment()
    environment.on_heartbeat = lambda *details: alive()
    await environment.run(at.build_image, effect)


async def test_no_more_is_held_of_the_output_than_is_stored() -> None:
    saved: list[tuple[str, ...]] = []
    await build(building(cast(Builder, Chatty()), saved.append))
    assert LINES_KEPT == BUILD_LOG_LINES
    assert saved == [tuple(str(n) for n in range(10_000 - BUILD_LOG_LINES, 10_000))]


async def test_the_output_can_be_read_while_the_build_goes_on() -> None:
    read = asyncio.Event()
    async with asyncio.timeout(10):
        await build(
            building(cast(Builder, Patient(read)), lambda lines: read.set() if lines == ("npm ci",) else None)
        )


async def test_who_waits_for_its_turn_is_alive_and_can_give_up() -> None:
    builder, alive = Held(), asyncio.Event()
    at = building(cast(Builder, builder))
    async with asyncio.timeout(10), asyncio.TaskGroup() as group:
        for _ in range(AT_ONCE):
            group.create_task(build(at))
        last = group.create_task(build(at, alive.set))
        await alive.wait()
        assert builder.begun == AT_ONCE
        last.cancel()
        await asyncio.wait([last])
        builder.go.set()
    assert (builder.begun, last.cancelled()) == (AT_ONCE, True)
    await build(at)
