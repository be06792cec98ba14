"""Fencing by epoch: only the newest change of an application may modify its resources."""

import asyncio
from weakref import WeakValueDictionary

from iarnet.errors import StaleEpoch
from iarnet.providers.docker.container_spec import APP_LABEL, EPOCH_LABEL, OWNER_LABEL
from iarnet.providers.docker_engine.client import DockerEngineClient


class EpochFence:
    """Tracks the newest epoch of each application in memory. After a restart it is read from container labels."""

    def __init__(self, engine: DockerEngineClient, owner: str, provider_id: str) -> None:
        self._engine = engine
        self._owner = owner
        self._provider_id = provider_id
        self._newest: dict[str, int] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def admit(self, app: str, epoch: int) -> None:
        """Record the epoch as the application's newest. Raises `StaleEpoch` if a newer one was seen."""
        newest = await self.get_newest(app)
        if epoch < newest:
            raise StaleEpoch(
                f"Epoch {epoch} of {app} was superseded by a newer change (epoch {newest}).",
                where=self._provider_id,
                hint=f"Follow the newer change with `iarnet status {app}`.",
            )
        self._newest[app] = epoch

    async def get_newest(self, app: str) -> int:
        """Return the application's newest epoch, or 0."""
        if app in self._newest:
            return self._newest[app]
        # The instances that start together wait for the first one, which records its epoch.
        async with self._locks.setdefault(app, asyncio.Lock()):
            return self._newest[app] if app in self._newest else await self._newest_in_labels(app)

    def reset(self, app: str, epoch: int) -> None:
        """Drop the epoch of a removed application, unless a newer change has been seen.

        A recreated application may start again with a low epoch.
        """
        if self._newest.get(app) == epoch:
            del self._newest[app]

    async def _newest_in_labels(self, app: str) -> int:
        labels = [f"{OWNER_LABEL}={self._owner}", f"{APP_LABEL}={app}"]
        listed = await self._engine.query(lambda c: c.containers(all=True, filters={"label": labels}))
        epochs = [each["Labels"].get(EPOCH_LABEL, "") for each in listed]
        return max((int(epoch) for epoch in epochs if epoch.isdecimal()), default=0)
