"""Fixed addresses of containers (decision 0298).

The engine would give a stopped container's address to the next one that starts, and a gateway that still has the old
endpoint would then send one component's traffic to another.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from typing import Any
from zlib import crc32

from iarnet.errors import InsufficientCapacity
from iarnet.models.instance import InstanceSpec
from iarnet.models.written_files import is_kept_name
from iarnet.providers.docker.inventory import container_names
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker_engine.client import DockerEngineClient

EndpointLookup = Callable[[str], Awaitable[Collection[str]]]
"""Returns the addresses of all endpoints that the gateway of the provider with the given ID has on its engine."""


async def list_no_endpoints(provider_id: str) -> Collection[str]:
    """Return no addresses: there is no gateway."""
    return ()


class AddressAllocator:
    """Chooses addresses that no container has, whether it runs or not, and that no endpoint refers to."""

    def __init__(
        self, engine: DockerEngineClient, names: DockerNames, provider_id: str, list_endpoints: EndpointLookup
    ) -> None:
        self._engine = engine
        self._names = names
        self._provider_id = provider_id
        self._list_endpoints = list_endpoints
        self._pending: set[str] = set()
        self._lock = asyncio.Lock()

    @asynccontextmanager
    async def reserve(self, spec: InstanceSpec, addresses: Sequence[str]) -> AsyncIterator[str]:
        """Yield one of a network's `addresses`, and hold it during the block, which creates the container.

        Raises:
            InsufficientCapacity: None is free.
        """
        network = self._names.network(spec.app)
        # Not the lowest first, because the engine gives those to containers that others attach.
        first = crc32(spec.name.encode()) % len(addresses)
        candidates = (*addresses[first:], *addresses[:first])
        async with self._lock:
            # In this order, because an address passes from a reservation to a container, and then to an endpoint.
            taken = {*self._pending}
            listed = await self._engine.query(lambda c: c.containers(all=True, filters={"network": network}))
            taken.update(address for each in listed for address in _list_addresses(each, network))
            taken.update(await self._list_endpoints(self._provider_id))
            address = next((each for each in candidates if each not in taken), None)
            if address is None:
                raise InsufficientCapacity(
                    f"The network of {spec.app} has no free IP addresses for {spec.name}.",
                    where=network,
                    component=spec.component,
                    hint=f"Run `iarnet apps stop {spec.app}` and deploy again. "
                    "The network is then recreated with a larger subnet.",
                )
            self._pending.add(address)
        try:
            yield address
        finally:
            self._pending.discard(address)


def _list_addresses(container: dict[str, Any], network: str) -> list[str]:
    """Return the current and the fixed address of a listed container. A kept container never runs again."""
    if any(is_kept_name(name.partition(".")[0]) for name in container_names(container)):
        return []
    joined = ((container.get("NetworkSettings") or {}).get("Networks") or {}).get(network) or {}
    return [joined.get("IPAddress") or "", (joined.get("IPAMConfig") or {}).get("IPv4Address") or ""]
