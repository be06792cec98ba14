"""Application networks, including on a machine whose own interfaces have addresses in the pool."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from ipaddress import IPv4Network, ip_address

import psutil
import pytest
from docker.types import IPAMConfig, IPAMPool

from iarnet.errors import InsufficientCapacity
from iarnet.models.component import HealthCheck
from iarnet.models.provider import ProviderInfo
from iarnet.models.traffic import AppNetwork
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.network import free_subnets
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from tests.conftest import skip_missing
from tests.support.providers.docker_engine import IMAGE, exec_output
from tests.support.providers.provider_harness import (
    PORT,
    TIMEOUT_S,
    DockerHarness,
    PlainSecrets,
    docker_harness,
    eventually,
    instance_spec,
)
from tests.support.providers.remote_engine import relay

pytestmark = pytest.mark.needs("docker", "root")

POOL = "10.210.0.0/16"
HTTP = HealthCheck(type="http", port=PORT, timeout_s=TIMEOUT_S)

ENSURE_NETWORK = """
import asyncio, sys
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.models.provider import ProviderInfo
from iarnet.providers.docker.provider import DockerProvider

url, owner, app = sys.argv[1:]
info = ProviderInfo(id="local", name="Docker", type="docker")
provider = DockerProvider(info, DockerEngineConnection(url), owner=owner, secrets=None)
print(asyncio.run(provider.ensure_network(app, 2)).model_dump_json())
"""

_ALIAS = "iarnet-test-of-"


def _stale_bridge() -> str:
    """Return the name of a bridge that a stopped engine could have left behind."""
    return f"br-{uuid.uuid4().hex[:12]}"


def _other_interface() -> str:
    return f"vm-{uuid.uuid4().hex[:8]}"


conflicting_interfaces = pytest.mark.parametrize("interface", [_stale_bridge, _other_interface])


@pytest.fixture(scope="module")
def can_create_interfaces() -> None:
    if os.geteuid() != 0 or not shutil.which("ip"):
        skip_missing("permission to create interfaces (root, with iproute2)")
    _remove_leftover_interfaces()


@pytest.fixture
async def harness(can_create_interfaces: None) -> AsyncIterator[DockerHarness]:
    async with docker_harness() as docker:
        yield docker


@conflicting_interfaces
async def test_subnet_avoids_host_interfaces(harness: DockerHarness, interface: Callable[[], str]) -> None:
    preferred = _preferred_subnet(harness)
    with _interface(interface(), preferred):
        deployed = await harness.provider.deploy(instance_spec(harness))
        subnet = _subnet(harness)
        assert subnet.subnet_of(IPv4Network(POOL))
        assert not subnet.overlaps(preferred)
        assert ip_address(deployed.address or "") in subnet

        async def is_ready() -> bool:
            return (await harness.provider.probe(deployed.name, HTTP)).ready

        await eventually(is_ready, f"{deployed.name} is reachable at {deployed.address}")


@conflicting_interfaces
async def test_pool_covered_by_interface_is_exhausted(harness: DockerHarness, interface: Callable[[], str]) -> None:
    pool = _preferred_subnet(harness)
    info = ProviderInfo(id="small-pool", name="Docker", type="docker")
    provider = DockerProvider(
        info, DockerEngineConnection(harness.url), owner=harness.owner, secrets=PlainSecrets(), network_pool=str(pool)
    )
    with _interface(interface(), pool), pytest.raises(InsufficientCapacity, match=str(pool)) as error:
        await provider.deploy(instance_spec(harness))
    await provider.aclose()
    assert "docker.network_pool" in error.value.hint
    assert not await harness.has_network()


async def test_remote_engine_ignores_local_interfaces(harness: DockerHarness) -> None:
    preferred = _preferred_subnet(harness)
    async with relay(harness.url) as engine:
        remote = harness.connected(DockerEngineConnection(f"tcp://127.0.0.1:{engine.port}"))
        with _interface(_other_interface(), preferred):
            await remote.deploy(instance_spec(harness))
            await remote.check_health()
    assert _subnet(harness) == preferred
    assert not remote.info.capabilities.gateway


async def test_network_size_determines_subnet(harness: DockerHarness) -> None:
    await harness.provider.deploy(instance_spec(harness, network_size=100))
    assert _subnet(harness).prefixlen == 23
    await harness.restarted().ensure_network(harness.app, network_size=1000)
    assert _subnet(harness).prefixlen == 23, "a network is never resized"


async def test_full_network_error_explains_how_to_resize(harness: DockerHarness) -> None:
    subnet = next(_preferred_subnet(harness).subnets(new_prefix=30))
    ipam = IPAMConfig(pool_configs=[IPAMPool(subnet=str(subnet), gateway=str(subnet[1]))])
    harness.client.create_network(harness.names.network(harness.app), ipam=ipam, labels={OWNER_LABEL: harness.owner})
    await harness.provider.deploy(instance_spec(harness))
    another = instance_spec(harness, component="api")
    with pytest.raises(InsufficientCapacity) as error:
        await harness.provider.deploy(another)
    assert "no free IP addresses" in error.value.message
    assert "iarnet apps stop" in error.value.hint
    assert not error.value.retryable
    assert await harness.provider.inspect(another.name) is None


@pytest.mark.parametrize("remote", [False, True], ids=["netlink", "container"])
async def test_service_addresses_work_until_the_network_is_removed(harness: DockerHarness, remote: bool) -> None:
    async with relay(harness.url) as engine:
        connection = DockerEngineConnection(f"tcp://127.0.0.1:{engine.port}" if remote else harness.url)
        provider = harness.connected(connection)
        network = await provider.ensure_network(harness.app, 64)
        deployed = await provider.deploy(instance_spec(harness))
        assert len({*network.addresses, deployed.address}) == 65
        for address in (network.addresses[index] for index in (0, 1, -1)):
            async with await asyncio.start_server(_reply_with_peer_address, address, 0) as server:
                reply = await _read_from(harness, deployed.name, address, server.sockets[0].getsockname()[1])
            assert reply == deployed.address, address
        await provider.remove(deployed.name, 1)
        await provider.release(harness.app, 1)
    assert not _has_route(network)
    assert harness.client.containers(all=True, filters={"label": f"{OWNER_LABEL}={harness.owner}"}) == []


async def test_abandoned_helper_is_replaced(harness: DockerHarness) -> None:
    name = DockerNames(harness.owner).route_container(harness.app)
    harness.client.create_container(IMAGE, name=name, labels={OWNER_LABEL: harness.owner})
    async with relay(harness.url) as engine:
        provider = harness.connected(DockerEngineConnection(f"tcp://127.0.0.1:{engine.port}"))
        assert _has_route(await provider.ensure_network(harness.app, 2))
    assert harness.client.containers(all=True, filters={"name": name}) == []


async def test_unprivileged_node_adds_service_addresses(harness: DockerHarness) -> None:
    if not shutil.which("setpriv"):
        skip_missing("setpriv")
    without_net_admin = ("setpriv", "--bounding-set", "-net_admin", sys.executable, "-c", ENSURE_NETWORK)
    process = await asyncio.create_subprocess_exec(
        *without_net_admin, harness.url, harness.owner, harness.app, stdout=subprocess.PIPE
    )
    assert _has_route(AppNetwork.model_validate_json((await process.communicate())[0]))


@pytest.mark.parametrize("remote", [False, True], ids=["netlink", "container"])
@pytest.mark.parametrize("start", ["restart", "deploy"])
async def test_starting_an_instance_restores_the_route(harness: DockerHarness, remote: bool, start: str) -> None:
    """A restart of the host stops the instances and removes the route."""
    spec = instance_spec(harness, gateway_hosts={"api": 1})
    async with relay(harness.url) as engine:
        connection = DockerEngineConnection(f"tcp://127.0.0.1:{engine.port}" if remote else harness.url)
        provider = harness.connected(connection)
        await provider.deploy(spec)
        network = await provider.ensure_network(harness.app, 2)
        await provider.stop(spec.name)
        _ip("route", "del", "local", f"{network.addresses[1]}/26", "dev", network.bridge)
        with suppress(TimeoutError):  # the event stream ends, as it does with the host
            async with asyncio.timeout(0):
                await anext(provider.events(harness.owner))
        await (provider.restart(spec.name) if start == "restart" else provider.deploy(spec))
    assert _has_route(network)


async def test_too_many_service_addresses_error_explains_how_to_resize(harness: DockerHarness) -> None:
    await harness.provider.ensure_network(harness.app)
    with pytest.raises(InsufficientCapacity, match="has 64 service addresses, but 65") as error:
        await harness.provider.ensure_network(harness.app, 65)
    assert "iarnet apps stop" in error.value.hint


async def test_concurrent_processes_get_the_same_addresses(harness: DockerHarness) -> None:
    networks = await asyncio.gather(*(harness.restarted().ensure_network(harness.app, 2) for _ in range(4)))
    assert len(set(networks)) == len(harness.client.networks(names=[harness.names.network(harness.app)])) == 1


@pytest.mark.parametrize("stale_bridge", [False, True], ids=["free", "stale bridge"])
async def test_concurrent_processes_create_one_network(harness: DockerHarness, stale_bridge: bool) -> None:
    """The other processes see the new bridge before they see its network."""
    preferred = _preferred_subnet(harness)
    with _interface(_stale_bridge(), preferred) if stale_bridge else nullcontext():
        components = ("web", "api", "db", "cache")
        deployed = await asyncio.gather(*(harness.restarted().deploy(instance_spec(harness, c)) for c in components))
    subnet = _subnet(harness)
    assert (subnet == preferred) is not stale_bridge
    assert all(ip_address(each.address or "") in subnet for each in deployed)


async def test_gateway_address_belongs_to_host(harness: DockerHarness) -> None:
    network = await harness.provider.ensure_network(harness.app)
    assert IPv4Network(network.subnet) == _subnet(harness)
    addresses = {address.address for found in psutil.net_if_addrs().values() for address in found}
    assert network.addresses[0] in addresses
    server = await asyncio.start_server(lambda _, writer: writer.close(), network.addresses[0], 0)
    port = server.sockets[0].getsockname()[1]
    deployed = await harness.provider.deploy(instance_spec(harness, gateway_hosts={"api": 0}))
    async with server:
        run = harness.client.exec_create(deployed.id, ["nc", "-w", "5", "api", str(port)])
        await asyncio.to_thread(harness.client.exec_start, run["Id"])
    assert harness.client.exec_inspect(run["Id"])["ExitCode"] == 0


def _has_route(network: AppNetwork) -> bool:
    table = subprocess.run(["ip", "route", "show", "table", "local"], capture_output=True, text=True, check=True)
    return f"local {network.addresses[1]}/26 dev {network.bridge} " in table.stdout


async def _reply_with_peer_address(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Reply with the client's address."""
    writer.write(writer.get_extra_info("peername")[0].encode())
    writer.close()


async def _read_from(harness: DockerHarness, name: str, address: str, port: int) -> str:
    """Connect from the instance and return the reply."""
    container = harness.names.container(name)
    return await asyncio.to_thread(exec_output, harness.client, container, "nc", "-w", "5", address, str(port))


def _preferred_subnet(harness: DockerHarness) -> IPv4Network:
    """Return the subnet that the application would get if the engine's were the only interfaces."""
    configs = [pool for n in harness.client.networks() for pool in n["IPAM"]["Config"] or ()]
    taken = [IPv4Network(pool["Subnet"]) for pool in configs if "." in pool.get("Subnet", "")]
    return next(free_subnets(POOL, harness.names.network(harness.app), taken))


def _subnet(harness: DockerHarness) -> IPv4Network:
    """Return the subnet of the application's network, asserting that there is exactly one."""
    name = harness.names.network(harness.app)
    (network,) = [n for n in harness.client.networks(names=[name]) if n["Name"] == name]
    (pool,) = network["IPAM"]["Config"]
    return IPv4Network(pool["Subnet"])


@contextmanager
def _interface(name: str, subnet: IPv4Network) -> Iterator[None]:
    _ip("link", "add", "name", name, "type", "bridge")
    try:
        _ip("link", "set", "dev", name, "alias", f"{_ALIAS}{os.getpid()}")
        _ip("address", "add", f"{subnet[1]}/{subnet.prefixlen}", "dev", name)
        _ip("link", "set", "dev", name, "up")
        yield
    finally:
        _ip("link", "del", "dev", name)


def _remove_leftover_interfaces() -> None:
    """Remove the interfaces that killed test processes left behind."""
    for link in json.loads(_ip("-json", "link", "show", "type", "bridge") or "[]"):
        alias = link.get("ifalias", "")
        if alias.startswith(_ALIAS) and not psutil.pid_exists(int(alias.removeprefix(_ALIAS))):
            _ip("link", "del", "dev", link["ifname"])


def _ip(*args: str) -> str:
    return subprocess.run(["ip", *args], check=True, capture_output=True, text=True).stdout
