"""Making images, with the output kept."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from temporalio import activity

from activities.heartbeat import heartbeating
from iarnet.builds.base import Builder
from iarnet.errors import IarnetError
from iarnet.models.activity_io import OperationInput
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.runtime import fault_injection
from iarnet.store.base import Store

LINES_KEPT = 2000
"""As many as the store keeps (`iarnet.store.journal`)."""

KEPT_EVERY_S = 1.0

AT_ONCE = 4
"""Builds of a node. The others have been taken up, too, and wait here: who waits elsewhere can't tell a node that has
much to do from one that is not there."""


class Building:
    def __init__(self, store: Store, builder: Builder) -> None:
        self._store = store
        self._builder = builder
        self._turns = asyncio.Semaphore(AT_ONCE)

    @activity.defn
    async def build_image(self, effect: OperationInput) -> BuildResult:
        """Build, or find it built. The output is kept with the component, also of a build that failed."""
        request = effect.operation.build
        assert request is not None, "a build operation carries its request"
        lines: deque[str] = deque(maxlen=LINES_KEPT)
        async with heartbeating(), self._turns, self._keeping(request, lines):
            try:
                result = await self._builder.build(request, lines.append)
                fault_injection.reached("image.built")
            except IarnetError as error:
                error.component = request.component
                raise
        return result.model_copy(update={"log": result.log[-5:]})

    @asynccontextmanager
    async def _keeping(self, request: BuildRequest, lines: deque[str]) -> AsyncIterator[None]:
        """Whoever watches reads in the store what has been printed so far."""
        task = asyncio.create_task(self._follow(request, lines))
        try:
            yield
        finally:
            task.cancel()
            # What fails now and then matters only if it fails in the end, too.
            await asyncio.gather(task, return_exceptions=True)
            await self._keep(request, tuple(lines))

    async def _follow(self, request: BuildRequest, lines: deque[str]) -> None:
        kept: tuple[str, ...] = ()
        while True:
            await asyncio.sleep(KEPT_EVERY_S)
            if (now := tuple(lines)) != kept:
                await self._keep(request, now)
                kept = now

    async def _keep(self, request: BuildRequest, lines: tuple[str, ...]) -> None:
        if lines:
            await self._store.facts.save_build_log(request.app, request.component, request.image, lines)
