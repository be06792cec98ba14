"""A borrower that attacks the owner through its specs and images, on a real Docker engine."""

import asyncio
import io
import tarfile
from collections.abc import AsyncIterator
from contextlib import aclosing, closing
from pathlib import Path

import docker
import pytest
from temporalio.client import Client

from iarnet.errors import IarnetError, PortTaken, ProviderRefused, SpecMismatch
from iarnet.federation.sharing import leases
from iarnet.models.component import HealthCheck, Volume
from iarnet.models.container import ContainerOptions
from iarnet.models.instance import InstanceSpec, LogQuery, PortBinding
from iarnet.models.resources import MIB
from iarnet.providers.docker.borrowed_images import name_borrowed_image
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.workflows.owner_node import OwnerNode, build_spec, open_owner, until

pytestmark = pytest.mark.needs("docker")


@pytest.fixture
async def node(client: Client, tmp_path: Path) -> AsyncIterator[OwnerNode]:
    async with open_owner(client, tmp_path) as opened:
        ports = opened.settings.docker.model_copy(update={"publish_ports": "30600-32701"})
        gateway = opened.settings.gateway.model_copy(update={"enabled": True, "https_port": 32_701})
        opened.settings = opened.settings.model_copy(update={"docker": ports, "gateway": gateway})
        async with opened.run():
            yield opened


async def test_cannot_reach_or_shadow_a_service_on_the_owners_loopback(node: OwnerNode) -> None:
    scope, port, connections = await node.get_scope(), find_free_port(), []

    def accept(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(writer)
        writer.close()

    # Without a network, the engine does not bind the published port.
    isolated = build_spec(
        ports=(PortBinding(port=80, host_port=port),),
        container=ContainerOptions(network="none", stop_grace_period_s=0),
    )
    await scope.deploy(isolated, {})
    async with await asyncio.start_server(accept, "127.0.0.1", port):
        assert not (await scope.provider.probe(isolated.name, HealthCheck(type="http", path="/admin"))).ready
        assert connections == []
        await scope.provider.remove(isolated.name, 1)

        with pytest.raises(PortTaken):
            await scope.deploy(build_spec(ports=(PortBinding(port=80, host_port=port, host_ip="127.0.0.2"),)), {})
    assert await node.store.ledger.list_leases() == []


async def test_cannot_publish_a_gateway_port(node: OwnerNode) -> None:
    with pytest.raises(ProviderRefused, match="reserved for the gateway"):
        await (await node.get_scope()).deploy(build_spec(ports=(PortBinding(port=80, host_port=32_701),)), {})


async def test_cannot_add_a_name_server_through_dns_options(node: OwnerNode) -> None:
    scope = await node.get_scope()
    options = ContainerOptions(dns_search=("a\nnameserver 127.0.0.1",), stop_grace_period_s=0)
    with pytest.raises(ProviderRefused, match="DNS"):
        await scope.deploy(build_spec(container=options), {})


async def test_hash_collision_does_not_shrink_a_reservation(node: OwnerNode, monkeypatch: pytest.MonkeyPatch) -> None:
    # The hash has 64 bits, so a collision takes about 2**32 attempts.
    monkeypatch.setattr(InstanceSpec, "spec_hash", "0" * 16)
    scope = await node.get_scope()
    await scope.deploy(build_spec(memory_mib=512), {})
    with pytest.raises(SpecMismatch):
        await scope.deploy(build_spec(memory_mib=8), {})
    assert [each.resources.memory_bytes for each in await node.store.ledger.list_leases()] == [512 * MIB]


async def test_endless_log_line_is_not_held_in_memory(node: OwnerNode) -> None:
    scope = await node.get_scope()
    command = ("sh", "-c", "head -c 2000000 /dev/zero | tr '\\0' x; echo; sleep 600")
    spec = build_spec(command=command, container=ContainerOptions(tty=True, stop_grace_period_s=0))
    await scope.deploy(spec, {})
    async with aclosing(scope.partition.provider.logs(spec.name, LogQuery(tail=1000, follow=True))) as lines:  # type: ignore[type-var]
        assert 0 < len((await anext(lines)).text) <= 128 * 1024


async def test_hanging_command_in_an_image_escapes_neither_the_ledger_nor_an_eviction(
    node: OwnerNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leases, "_IDLE_WAIT_S", 0.2)
    scope, volume = await node.get_scope(), Volume(name="data", path="/data", seed="directory")
    with closing(docker.APIClient(engine_url(), version="auto")) as engine:
        _create_image(engine, name_borrowed_image(scope.owner, "hostile"))
        await scope.deploy(build_spec(image="hostile", volumes=(volume,)), {})
        # For another user, the image's `chown` runs on the delivered files.
        second = build_spec(name="iarnet-shop-web-r2-0", image="hostile", volumes=(volume,), user="1000")
        deployment = asyncio.create_task(scope.deploy(second, {}))

        async def count_running() -> int:
            return len(await asyncio.to_thread(engine.containers, filters={"label": f"iarnet.owner={scope.owner}"}))

        async def is_hanging() -> bool:
            return await count_running() == 2

        await until(is_hanging)
        expiries = [each.expires_at for each in await node.store.ledger.list_leases()]
        (lease,) = await node.store.peer_leases.list()
        status = await node.leases.evict(lease.id, "admin")
        assert (expiries, status.is_cleaned_up, await count_running()) == ([None, None], True, 0)
        with pytest.raises(IarnetError):
            await deployment


def _create_image(engine: docker.APIClient, tag: str) -> None:
    """Create an image with a file in `/data`, whose `chown` hangs."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as files:
        for name, content in (("data/file", b""), ("usr/local/sbin/chown", b"#!/bin/sh\nsleep 100\n")):
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            files.addfile(entry, io.BytesIO(content))
    container = engine.create_container(IMAGE, "true")["Id"]
    try:
        engine.put_archive(container, "/", archive.getvalue())
        engine.commit(container, *tag.split(":"))
    finally:
        engine.remove_container(container)
