"""Application networks: one small subnet from the pool per application, plus additional gateway addresses."""

import asyncio
import hashlib
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import IPv4Network, ip_network
from typing import Any

import structlog
from docker.types import IPAMConfig, IPAMPool

from iarnet.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.errors import Conflict, InsufficientCapacity, NotFound, ProviderError, SpecMismatch
from iarnet.models.traffic import AppNetwork
from iarnet.providers.docker.container_spec import APP_LABEL, OWNER_LABEL
from iarnet.providers.docker.host_network_interfaces import list_ipv4_interfaces
from iarnet.providers.docker.names import DockerNames

_log = structlog.get_logger(__name__)

DEFAULT_PREFIX_LENGTH = 26
"""Holds 61 instances; a /16 pool has 1,024 such subnets. Larger applications get a larger subnet."""

_RESERVED_ADDRESSES = 3
"""The network, gateway and broadcast addresses."""

EMPTY_PREFIX_LENGTH = 30
"""For an empty network that only provides an additional host address. Engines allow no smaller subnet."""

_EMPTY_POOL_DIVISOR = 16
"""Empty networks start in the last 1/16 of the pool, so that they don't fragment the larger subnets."""

_NO_MASQUERADE = {"com.docker.network.bridge.enable_ip_masquerade": "false"}
"""Keeps the source address of packets that the host sends from an empty network's address.

The engine would otherwise masquerade a late reply to a datagram, which it treats as a new connection.
"""

_BRIDGE = re.compile(r"br-[0-9a-f]{12}")
"""The interface name of a Docker network, made of the first digits of its ID."""

_RACE_TIMEOUT_S = 2.0
_RACE_POLL_S = 0.05


def subnet_prefix_length(network_size: int) -> int:
    """Return the prefix length of a subnet in which `network_size` instances can be replaced concurrently.

    A network can't be resized later.
    """
    return min(DEFAULT_PREFIX_LENGTH, 32 - (2 * network_size + _RESERVED_ADDRESSES - 1).bit_length())


def free_subnets(
    pool: str, name: str, taken: Iterable[IPv4Network], address_index: int = 0, prefix: int = DEFAULT_PREFIX_LENGTH
) -> Iterator[IPv4Network]:
    """Yield each subnet of `pool` that overlaps none of `taken`. `prefix` applies to address index 0 only.

    The start position is a hash of `name`. Processes that create the same network concurrently therefore try the same
    subnet first, and the engine lets only one succeed. A recreated network also tries its previous subnet first.
    """
    prefix = EMPTY_PREFIX_LENGTH if address_index else prefix
    pool_network = IPv4Network(pool)
    if prefix < pool_network.prefixlen:
        return
    count = 1 << (prefix - pool_network.prefixlen)
    start_range = max(1, count // _EMPTY_POOL_DIVISOR) if address_index else count
    first = count - start_range + int.from_bytes(hashlib.sha256(name.encode()).digest()[:4]) % start_range
    occupied = list(taken)
    for position in range(first, first + count):
        address = int(pool_network.network_address) + (position % count << (32 - prefix))
        subnet = IPv4Network((address, prefix))
        if not any(subnet.overlaps(t) for t in occupied):
            yield subnet


class DockerNetworks:
    """Creates and removes application networks on one engine.

    On a local engine, subnets avoid this machine's other interfaces. A remote host's interfaces are not visible.
    """

    def __init__(self, engine: DockerEngineClient, names: DockerNames, pool: str) -> None:
        self._engine = engine
        self._names = names
        self._pool = pool

    async def ensure(self, app: str, address_index: int = 0, network_size: int = 0) -> AppNetwork:
        """Return the application's network, creating it for `network_size` instances if necessary.

        An additional address belongs to an empty network. Instances can reach it, because the host accepts packets
        for any of its addresses on any bridge.

        Raises:
            SpecMismatch: An unmanaged network has the same name.
            InsufficientCapacity: The pool has no free subnet.
            NotFound: `address_index` is not 0 and the application has no network.
        """
        if not address_index:
            return await self._get_or_create(app, 0, subnet_prefix_length(network_size))
        name = self._names.network(app)
        primary = await self._inspect(name)
        if primary is None:
            raise NotFound(
                f"Network {name} was not found.",
                where=self._engine.connection.url,
                hint="Create the application's network first.",
            )
        return AppNetwork(address=(await self._get_or_create(app, address_index)).address, subnet=primary.subnet)

    async def _get_or_create(self, app: str, address_index: int, prefix: int = DEFAULT_PREFIX_LENGTH) -> AppNetwork:
        name = self._names.network(app, address_index)
        if existing := await self._inspect(name):
            return existing
        bridges, others = await self._host_subnets()
        taken = [*others, *await self._used_subnets()]
        # A bridge without a network was either left by another engine or belongs to a network that is being created,
        # possibly this one. Wait for the name to appear, and skip the subnet if it doesn't.
        preferred = next(free_subnets(self._pool, name, taken, address_index, prefix), None)
        if (
            preferred
            and any(preferred.overlaps(b) for b in bridges)
            and (existing := await self._wait_for_creation(name))
        ):
            return existing
        for subnet in free_subnets(self._pool, name, [*taken, *bridges], address_index, prefix):
            if created := await self._create(app, address_index, subnet) or await self._wait_for_creation(name):
                return created
        raise InsufficientCapacity(
            f"The pool {self._pool} has no free subnet for network {name}.",
            where=self._engine.connection.url,
            hint="Remove unused networks, or set `docker.network_pool` to a larger free range.",
        )

    async def remove(self, app: str) -> None:
        """Remove the application's networks, if any. Raises `Conflict` while containers are attached."""
        name = self._names.network(app)
        await self._inspect(name)
        filters = {"name": name, "label": f"{OWNER_LABEL}={self._names.owner}"}
        names = [each["Name"] for each in await self._engine.query(lambda c: c.networks(filters=filters))]
        for each in sorted(n for n in names if n == name or n.startswith(f"{name}.")):
            await self._remove(each)

    async def _remove(self, name: str) -> None:
        try:
            await none_if_not_found(self._engine.call(lambda c: c.remove_network(name)))
        except ProviderError as e:
            if "active endpoints" not in e.message:
                raise
            await self._handle_active_endpoints(name, e)

    async def _handle_active_endpoints(self, name: str, error: ProviderError) -> None:
        network = await none_if_not_found(self._engine.query(lambda c: c.inspect_network(name)))
        if network is not None and network["Containers"]:
            users = ", ".join(sorted(each["Name"] for each in network["Containers"].values()))
            raise Conflict(f"Network {name} is in use by {users}.", hint="Remove its instances first.") from error
        # Engine 20.10 sometimes miscounts a network's endpoints (seen twice in 450 starts that overlapped with stops
        # on one network). Only an engine restart fixes that. The network is harmless, and the next deployment reuses
        # it.
        _log.warning(
            "network not removed: stale endpoints",
            network=name,
            engine=error.where,
            hint="Restart the Docker engine to remove it.",
        )

    async def _inspect(self, name: str) -> AppNetwork | None:
        network = await none_if_not_found(self._engine.query(lambda c: c.inspect_network(name)))
        if network is None:
            return None
        if (network["Labels"] or {}).get(OWNER_LABEL) != self._names.owner:
            raise SpecMismatch(
                f"Network {name} already exists and is not managed by this node.",
                hint=f"Remove it with `docker network rm {name}`, or rename the application.",
            )
        return next(_to_app_network(pool) for pool in network["IPAM"]["Config"] if "." in pool["Subnet"])

    async def _wait_for_creation(self, name: str) -> AppNetwork | None:
        """Wait briefly for a network that is being created: the engine reserves its subnet before its name."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_RACE_TIMEOUT_S):
                while (existing := await self._inspect(name)) is None:  # noqa: ASYNC110 - the creator may be another process
                    await asyncio.sleep(_RACE_POLL_S)
                return existing
        return None

    async def _create(self, app: str, address_index: int, subnet: IPv4Network) -> AppNetwork | None:
        """Create the network, or return None if its name or subnet was taken in the meantime."""
        created = AppNetwork(address=str(subnet[1]), subnet=str(subnet))
        ipam = IPAMConfig(pool_configs=[IPAMPool(subnet=created.subnet, gateway=created.address)])
        labels = {OWNER_LABEL: self._names.owner, APP_LABEL: app}
        options = _NO_MASQUERADE if address_index else None
        name = self._names.network(app, address_index)
        try:
            await self._engine.call(
                lambda c: c.create_network(name, "bridge", options, ipam, labels=labels, check_duplicate=True)
            )
        except (Conflict, ProviderError) as e:
            if isinstance(e, Conflict) or "overlap" in e.message.lower():
                return None
            raise
        return created

    async def _host_subnets(self) -> tuple[list[IPv4Network], list[IPv4Network]]:
        """Return the subnets of this machine's Docker bridges and those of its other interfaces."""
        addresses = await asyncio.to_thread(list_ipv4_interfaces) if self._engine.connection.local else []
        bridges = [interface.network for name, interface in addresses if _BRIDGE.fullmatch(name)]
        return bridges, [interface.network for name, interface in addresses if not _BRIDGE.fullmatch(name)]

    async def _used_subnets(self) -> list[IPv4Network]:
        networks: list[dict[str, Any]] = await self._engine.query(lambda c: c.networks())
        configs = [pool for n in networks for pool in (n["IPAM"]["Config"] or ())]
        subnets = [ip_network(pool["Subnet"], strict=False) for pool in configs if pool.get("Subnet")]
        return [s for s in subnets if isinstance(s, IPv4Network)]


def ipam_gateway_address(pool: dict[str, str]) -> str:
    """Return the host's address in a network, from an entry of its IPAM configuration.

    If the entry names no gateway, the engine uses the first address. That is also the case for the default bridge
    until the engine's first restart.
    """
    return pool.get("Gateway") or str(ip_network(pool["Subnet"])[1])


def _to_app_network(pool: dict[str, str]) -> AppNetwork:
    return AppNetwork(address=ipam_gateway_address(pool), subnet=pool["Subnet"])
