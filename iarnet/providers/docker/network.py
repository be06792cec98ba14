"""Application networks: one small subnet from the pool per application.

Instances get their addresses from the lower half of a subnet. The upper half holds service addresses, on which
the gateway listens (docs/decisions/0080-one-address-per-component.md).
"""

import asyncio
import hashlib
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, ip_network
from itertools import islice
from typing import Any, NamedTuple

import structlog
from docker.types import IPAMConfig, IPAMPool

from iarnet.errors import Conflict, InsufficientCapacity, ProviderError, SpecMismatch
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.traffic import AppNetwork
from iarnet.models.workload import is_task_app
from iarnet.providers.docker.container_spec import APP_LABEL, OWNER_LABEL, PROJECT_LABEL
from iarnet.providers.docker.host_network_interfaces import find_default_route_mtu, list_ipv4_interfaces
from iarnet.providers.docker.local_routes import LocalRoutes
from iarnet.providers.docker.names import DockerNames, bridge_name
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found

_log = structlog.get_logger(__name__)

DEFAULT_PREFIX_LENGTH = 25
"""Holds 62 instances and 64 service addresses; a /16 pool has 512 such subnets. Larger applications get more."""

_RESERVED_ADDRESSES = 2
"""The network's and the host's address, both in the lower half."""

_BRIDGE = re.compile(r"br-[0-9a-f]{12}")
"""The interface name of a Docker network, made of the first digits of its ID."""

_MTU_OPTION = "com.docker.network.driver.mtu"
_DEFAULT_MTU = 1500

_RACE_TIMEOUT_S = 2.0
_RACE_POLL_S = 0.05


def subnet_prefix_length(network_size: int) -> int:
    """Return the prefix length of a subnet in which `network_size` instances can be replaced concurrently.

    A network can't be resized later.
    """
    return min(DEFAULT_PREFIX_LENGTH, 31 - (2 * network_size + _RESERVED_ADDRESSES - 1).bit_length())


def free_subnets(
    pool: str, name: str, taken: Iterable[IPv4Network], prefix: int = DEFAULT_PREFIX_LENGTH
) -> Iterator[IPv4Network]:
    """Yield each subnet of `pool` that overlaps none of `taken`.

    The start position is a hash of `name`. Processes that create the same network concurrently therefore try the same
    subnet first, and the engine lets only one succeed. A recreated network also tries its previous subnet first.
    """
    pool_network = IPv4Network(pool)
    if prefix < pool_network.prefixlen:
        return
    count = 1 << (prefix - pool_network.prefixlen)
    first = int.from_bytes(hashlib.sha256(name.encode()).digest()[:4]) % count
    occupied = list(taken)
    for position in range(first, first + count):
        address = int(pool_network.network_address) + (position % count << (32 - prefix))
        subnet = IPv4Network((address, prefix))
        if not any(subnet.overlaps(t) for t in occupied):
            yield subnet


class _Network(NamedTuple):
    """An existing network. `address` is the host's; `services` is the range of service addresses, if it has one."""

    subnet: str
    address: str
    bridge: str
    services: IPv4Network | None


class DockerNetworks:
    """Creates and removes application networks on one engine.

    On a local engine, subnets avoid this machine's other interfaces. A remote host's interfaces are not visible.
    """

    def __init__(self, engine: DockerEngineClient, names: DockerNames, pool: str, routes: LocalRoutes) -> None:
        self._engine = engine
        self._names = names
        self._pool = pool
        self._routes = routes

    async def ensure(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> tuple[AppNetwork, Sequence[str]]:
        """Return the application's network and the addresses for its instances.

        If necessary, the network is created for `network_size` instances.

        The first service address is the host's address in the network, so a single one needs no route. `project` is
        `InstanceSpec.network_project`.

        Raises:
            SpecMismatch: An unmanaged network has the same name.
            InsufficientCapacity: The pool has no free subnet, or the subnet has too few service addresses.
        """
        network = await self._get_or_create(app, project, subnet_prefix_length(max(network_size, address_count)))
        # The last address of the range is the subnet's broadcast address.
        usable = network.services.num_addresses - 1 if network.services else 0
        addresses = (network.address, *map(str, islice(network.services or (), min(usable, address_count - 1))))
        if len(addresses) < address_count:
            raise InsufficientCapacity(
                f"The network of {app} has {len(addresses)} service addresses, but {address_count} are needed.",
                where=self._names.network(app),
                hint=f"Run `iarnet apps stop {app}` and deploy again. "
                "The network is then recreated with a larger subnet.",
            )
        if address_count > 1 and network.services:
            await self._routes.ensure(app, network.services, network.bridge)
        for_instances = _list_instance_addresses(network.subnet, network.address, network.services)
        return AppNetwork(subnet=network.subnet, addresses=addresses, bridge=network.bridge), for_instances

    async def find(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return the application's network with its first service address, or None if it does not exist."""
        found = await self._inspect(self._names.network(app, project))
        return AppNetwork(subnet=found.subnet, addresses=(found.address,), bridge=found.bridge) if found else None

    async def restore_addresses(self, app: str, used: Iterable[str]) -> None:
        """Add the route again if one of the `used` addresses needs it. A restart of the host removes routes."""
        network = await self._inspect(self._names.network(app))
        if network and network.services and not {*used}.isdisjoint(map(str, network.services)):
            await self._routes.ensure(app, network.services, network.bridge)

    async def _get_or_create(self, app: str, project: str, prefix: int) -> _Network:
        name = self._names.network(app, project)
        if existing := await self._inspect(name):
            return existing
        bridges, others = await self._host_subnets()
        networks: list[dict[str, Any]] = await self._engine.query(lambda c: c.networks())
        taken, mtu = [*others, *_list_subnets(networks)], self._choose_mtu(networks)
        # A bridge without a network was either left by another engine or belongs to a network that is being created,
        # possibly this one. Wait for the name to appear, and skip the subnet if it doesn't.
        preferred = next(free_subnets(self._pool, name, taken, prefix), None)
        if (
            preferred
            and any(preferred.overlaps(b) for b in bridges)
            and (existing := await self._wait_for_creation(name))
        ):
            return existing
        for subnet in free_subnets(self._pool, name, [*taken, *bridges], prefix):
            if created := await self._create(app, project, subnet, mtu) or await self._wait_for_creation(name):
                return created
        raise InsufficientCapacity(
            f"The pool {self._pool} has no free subnet for network {name}.",
            where=self._engine.connection.url,
            hint="Remove unused networks, or set `docker.network_pool` to a larger free range.",
        )

    async def remove(self, app: str) -> None:
        """Remove an application's network, or those of all tasks. Raises `Conflict` if containers are attached."""
        await self._remove(app, self._names.network(app))
        if is_task_app(app):
            labels = [f"{OWNER_LABEL}={self._names.owner}", f"{APP_LABEL}={app}", PROJECT_LABEL]
            for network in await self._engine.query(lambda c: c.networks(filters={"label": labels})):
                await self._remove(app, network["Name"])

    async def _remove(self, app: str, name: str) -> None:
        if await self._inspect(name) is None:
            return
        await self._routes.remove_container(app)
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

    async def _inspect(self, name: str) -> _Network | None:
        network = await none_if_not_found(self._engine.query(lambda c: c.inspect_network(name)))
        if network is None:
            return None
        if (network["Labels"] or {}).get(OWNER_LABEL) != self._names.owner:
            raise SpecMismatch(
                f"Network {name} already exists and is not managed by this node.",
                hint=f"Remove it with `docker network rm {name}`, or rename the application.",
            )
        return next(_to_network(network["Id"], pool) for pool in network["IPAM"]["Config"] if "." in pool["Subnet"])

    async def _wait_for_creation(self, name: str) -> _Network | None:
        """Wait briefly for a network that is being created: the engine reserves its subnet before its name."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_RACE_TIMEOUT_S):
                while (existing := await self._inspect(name)) is None:  # noqa: ASYNC110 - the creator may be another process
                    await asyncio.sleep(_RACE_POLL_S)
                return existing
        return None

    async def _create(self, app: str, project: str, subnet: IPv4Network, mtu: int) -> _Network | None:
        """Create the network, or return None if its name or subnet was taken in the meantime."""
        pool = IPAMPool(subnet=str(subnet), iprange=str(next(subnet.subnets())), gateway=str(subnet[1]))
        ipam = IPAMConfig(pool_configs=[pool])
        labels = {OWNER_LABEL: self._names.owner, APP_LABEL: app}
        labels |= {} if project == DEFAULT_PROJECT else {PROJECT_LABEL: project}
        name, options = self._names.network(app, project), {_MTU_OPTION: str(mtu)}
        try:
            created = await self._engine.call(
                lambda c: c.create_network(name, "bridge", options, ipam, labels=labels, check_duplicate=True)
            )
        except (Conflict, ProviderError) as e:
            if isinstance(e, Conflict) or "overlap" in e.message.lower():
                return None
            raise
        return _to_network(created["Id"], pool)

    async def _host_subnets(self) -> tuple[list[IPv4Network], list[IPv4Network]]:
        """Return the subnets of this machine's Docker bridges and those of its other interfaces."""
        addresses = await asyncio.to_thread(list_ipv4_interfaces) if self._engine.connection.local else []
        bridges = [interface.network for name, interface in addresses if _BRIDGE.fullmatch(name)]
        return bridges, [interface.network for name, interface in addresses if not _BRIDGE.fullmatch(name)]

    def _choose_mtu(self, networks: Iterable[Mapping[str, Any]]) -> int:
        """Return the engine's `mtu`, which it applies only to its default bridge, or this machine's if less."""
        mtu = read_mtu(next((each for each in networks if each["Name"] == "bridge"), {}))
        return min(mtu, find_default_route_mtu() or mtu) if self._engine.connection.local else mtu


def read_mtu(network: Mapping[str, Any]) -> int:
    """Return the MTU in bytes of a network, given as its `docker inspect` data."""
    return int((network.get("Options") or {}).get(_MTU_OPTION, 0)) or _DEFAULT_MTU


def ipam_gateway_address(pool: Mapping[str, str]) -> str:
    """Return the host's address in a network, from an entry of its IPAM configuration.

    If the entry names no gateway, the engine uses the first address. That is also the case for the default bridge
    until the engine's first restart.
    """
    return pool.get("Gateway") or str(ip_network(pool["Subnet"])[1])


@lru_cache(maxsize=8)
def _list_instance_addresses(subnet: str, host: str, services: IPv4Network | None) -> tuple[str, ...]:
    hosts = (each for each in IPv4Network(subnet).hosts() if each not in (services or ()))
    return tuple(address for address in map(str, hosts) if address != host)


def _list_subnets(networks: Iterable[Mapping[str, Any]]) -> list[IPv4Network]:
    configs = [pool for n in networks for pool in (n["IPAM"]["Config"] or ())]
    subnets = [ip_network(pool["Subnet"], strict=False) for pool in configs if pool.get("Subnet")]
    return [s for s in subnets if isinstance(s, IPv4Network)]


def _to_network(id: str, pool: Mapping[str, Any]) -> _Network:
    lower, upper = IPv4Network(pool["Subnet"]).subnets()
    services = upper if pool.get("IPRange") == str(lower) else None
    return _Network(pool["Subnet"], ipam_gateway_address(pool), bridge_name(id), services)
