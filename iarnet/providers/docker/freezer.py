"""Freezing containers for a limited time, as `docker pause` does indefinitely."""

import asyncio
from contextlib import suppress
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import IarnetError, NotFound
from iarnet.providers.docker.container_spec import NAME_LABEL, OWNER_LABEL
from iarnet.providers.docker_engine.client import DockerEngineClient

_RETRY_INTERVAL_S = 1.0

log = structlog.get_logger()


class ContainerFreezer:
    """Pauses the containers of the installation `owner` and of its borrowers, each with a timer that unpauses it."""

    def __init__(self, engine: DockerEngineClient, owner: str) -> None:
        self._engine = engine
        self._owner = owner
        self._timers: dict[str, asyncio.Task[None]] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._has_recovered = False

    def is_frozen(self, id: str) -> bool:
        """Return whether this process has frozen a container."""
        return id in self._timers

    async def freeze(self, id: str, duration_s: float) -> bool:
        """Freeze or thaw a container. See `Freezing.freeze`."""
        # A request to pause cannot be recalled, so the lock must outlast a cancellation.
        return await asyncio.shield(self._apply(id, duration_s))

    async def thaw_abandoned(self) -> None:
        """Thaw the containers whose timers ended with the previous process. Only the first success has an effect."""
        if self._has_recovered:
            return
        paused = await self._engine.query(lambda c: c.containers(filters={"status": "paused", "label": NAME_LABEL}))
        for each in paused:
            # A borrower's label is `{owner}.{digest}`.
            is_own = f"{each['Labels'].get(OWNER_LABEL)}.".startswith(f"{self._owner}.")
            if is_own and not self.is_frozen(each["Id"]):
                self._set_timer(each["Id"], 0)
        self._has_recovered = True

    async def aclose(self) -> None:
        """Thaw all containers, as far as the engine is reachable."""
        await asyncio.gather(*(self._apply(id, 0) for id in [*self._timers]), return_exceptions=True)
        for timer in self._timers.values():
            timer.cancel()

    async def _apply(self, id: str, duration_s: float) -> bool:
        async with self._locks.setdefault(id, asyncio.Lock()):
            found = await self._engine.inspect_container(id)
            is_paused = bool(found and found["State"]["Paused"])
            if duration_s:
                self._set_timer(id, duration_s)
                if not is_paused:
                    await self._engine.call(lambda c: c.pause(id))
                return is_paused
            if is_paused:
                with suppress(NotFound):
                    # Not `call`, which would keep the application frozen while the leader cannot renew its lease.
                    await self._engine.query(lambda c: c.unpause(id))
            if timer := self._timers.pop(id, None):
                timer.cancel()
            return is_paused

    def _set_timer(self, id: str, delay_s: float) -> None:
        if timer := self._timers.get(id):
            timer.cancel()
        self._timers[id] = asyncio.create_task(self._thaw_later(id, delay_s))

    async def _thaw_later(self, id: str, delay_s: float) -> None:
        await asyncio.sleep(delay_s)
        while self.is_frozen(id):
            try:
                await self.freeze(id, 0)
            except IarnetError as error:
                log.warning("container not thawed", container=id, problem=error.message)
                await asyncio.sleep(_RETRY_INTERVAL_S)
