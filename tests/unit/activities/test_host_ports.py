"""Host port allocation, including ports that move between components of an application."""

from collections.abc import AsyncIterator, Collection
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.errors import PortTaken
from iarnet.models.component import Component, Port
from iarnet.models.source import GitSource
from iarnet.models.traffic import AppNetwork
from iarnet.planning.publish_policy import PublishPolicy
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.sql import SqlStore
from tests.support.stores import new_store


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    yield store
    await store.aclose()


def component(name: str, publish: str = "exact", host_port: int | None = 8080) -> Component:
    port = Port.model_validate({"port": 80, "publish": publish, "host_port": host_port})
    return Component(name=name, kind="web", image="a", ports=(port,))


async def allocate(store: SqlStore, *components: Component, untouched: Collection[str] = ()) -> dict[str, int]:
    """Allocate ports and return them by component, assuming that the application has bound all its claimed ports."""
    provider = MemoryProvider()
    held = set(await store.ledger.list_ports(provider.info.id))
    for host_port in held:
        provider.hold_port(*host_port)
    ports = HostPortAllocator(store.ledger, range(20_000, 20_010))
    found, _ = await ports.allocate("shop", components, provider, held, False, untouched)
    return {key.split("/")[0]: port for key, port in found.items()}


@pytest.mark.parametrize("publish", ["exact", "prefer"])
async def test_component_takes_over_released_port(store: SqlStore, publish: str) -> None:
    await allocate(store, component("web"))
    assert await allocate(store, component("site", publish), component("web", "no")) == {"site": 8080}
    assert await allocate(store, component("web")) == {"web": 8080}, "and back"
    assert await allocate(store, component("renamed", publish)) == {"renamed": 8080}


async def test_components_can_swap_ports(store: SqlStore) -> None:
    await allocate(store, component("web"), component("api", host_port=8081))
    exchanged = await allocate(store, component("web", host_port=8081), component("api"))
    assert exchanged == {"web": 8081, "api": 8080}


async def test_port_still_in_use_is_not_reassigned(store: SqlStore) -> None:
    await allocate(store, component("web", "auto", None))
    with pytest.raises(PortTaken, match="in use by web"):
        await allocate(store, component("web", "auto", None), component("api", host_port=20_000))
    with pytest.raises(PortTaken, match="in use by web"):
        await allocate(store, component("api", host_port=20_000), untouched={"web"})


async def test_port_outside_the_range_of_a_peer_is_not_reported_as_in_use(store: SqlStore) -> None:
    provider = MemoryProvider()
    capabilities = provider.info.capabilities.model_copy(update={"host_port_range": (21_000, 21_999)})
    provider.info = provider.info.model_copy(update={"capabilities": capabilities})
    provider.hold_port(8080, "tcp")  # an owner reports every port outside its range as not free
    ports = HostPortAllocator(store.ledger, range(20_000, 20_010))
    with pytest.raises(PortTaken, match="lets peers publish only 21000-21999"):
        await ports.allocate("shop", [component("web")], provider, set(), False)


async def test_released_port_is_reassigned_only_on_request(store: SqlStore) -> None:
    await allocate(store, component("web", "auto", None))
    assert await allocate(store, component("api", "auto", None)) == {"api": 20_001}, (
        "the old component may still be running"
    )


def dns(publish: str) -> Component:
    both = ({"port": 53, "protocol": each, "publish": publish, "host_port": 53} for each in ("tcp", "udp"))
    return Component(name="dns", kind="api", image="a", ports=tuple(map(Port.model_validate, both)))


@pytest.mark.parametrize("publish", ["exact", "prefer"])
async def test_a_port_can_be_published_for_tcp_and_for_udp(store: SqlStore, publish: str) -> None:
    ports, provider = HostPortAllocator(store.ledger, range(20_000, 20_010)), MemoryProvider()
    for _ in range(2):
        found, notes = await ports.allocate("names", [dns(publish)], provider, set(), False)
        assert (found, notes) == ({"dns/53/tcp": 53, "dns/53/udp": 53}, [])
    with pytest.raises(PortTaken, match="in use by dns of application names"):
        await ports.allocate("other", [dns("exact")], provider, set(), False)


async def test_foreign_udp_port_is_free_for_tcp(store: SqlStore) -> None:
    ports, provider = HostPortAllocator(store.ledger, range(20_000, 20_010)), MemoryProvider()
    provider.hold_port(53, "udp")
    found, _ = await ports.allocate("names", [dns("prefer")], provider, set(), False)
    assert found == {"dns/53/tcp": 53, "dns/53/udp": 20_000}
    with pytest.raises(PortTaken, match="another process"):
        await ports.allocate("names", [dns("exact")], provider, {(53, "tcp")}, False)


class DrainingGatewayProvider(MemoryProvider):
    """A provider whose gateway still has the sockets of removed listeners."""

    draining: Collection[int] = ()

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        is_draining = published and port in self.draining
        return not is_draining and await super().is_host_port_free(port, protocol, published=published)


@pytest.mark.parametrize(("publish", "host_port"), [("auto", None), ("prefer", 20_000), ("exact", 20_000)])
async def test_stopped_application_keeps_a_udp_port_that_the_gateway_has_not_closed(
    store: SqlStore, publish: str, host_port: int | None
) -> None:
    ports = HostPortAllocator(store.ledger, range(20_000, 20_010))
    provider = DrainingGatewayProvider(network=AppNetwork(addresses=("a",), subnet="s"))
    port = Port.model_validate({"port": 53, "protocol": "udp", "publish": publish, "host_port": host_port})
    server = Component(name="dns", kind="api", image="a", ports=(port,))
    await ports.allocate("names", [server], provider, set(), False)
    provider.draining = {20_000, 20_001}
    assert await ports.allocate("names", [server], provider, set(), False) == ({"dns/53/udp": 20_000}, [])
    if publish != "exact":
        provider.hold_port(20_000, "udp")
        found, _ = await ports.allocate("names", [server], provider, set(), False)
        assert found == {"dns/53/udp": 20_002}, "another process has its port, and another gateway may have the next"


async def test_fallback_port_is_kept_with_note(store: SqlStore) -> None:
    ports, provider, web = (
        HostPortAllocator(store.ledger, range(20_000, 20_010)),
        MemoryProvider(),
        component("web", "prefer"),
    )
    provider.hold_port(8080)
    _, notes = await ports.allocate("shop", [web], provider, set(), False)
    assert notes == ["web: port 8080 is in use; published on 20000 instead"]
    found, notes = await ports.allocate("shop", [web], MemoryProvider(), {(20_000, "tcp")}, False)
    assert found == {"web/80/tcp": 20_000}
    assert notes == ["web keeps its current port 20000; use --set web.publish=8080 to move it to 8080"]


async def test_gateway_ports_are_reserved_once_the_node_is_shared(store: SqlStore) -> None:
    policy, git = PublishPolicy(gateway_ports=(8080,)), GitSource(url="https://example.com/a.git")
    ports = HostPortAllocator(store.ledger, range(20_000, 20_010), policy, store.projects)

    async def allocate(app: str) -> int:
        found, _ = await ports.allocate(app, [component("web", "prefer")], MemoryProvider(), set(), False)
        return found["web/80/tcp"]

    await store.apps.create("shop", git)
    assert await allocate("shop") == 8080
    await store.projects.create("blue")
    await store.apps.create("thief", git, project="blue")
    assert (await allocate("shop"), await allocate("thief")) == (8080, 20_000)
    await ports.restore_claims("shop", {})
    for app in ("thief", "shop"):
        with pytest.raises(PortTaken, match="in use by the gateway"):
            await ports.allocate(app, [component("web")], MemoryProvider(), set(), False)


async def test_an_application_gives_up_the_gateways_port_for_its_domains(store: SqlStore) -> None:
    ports = HostPortAllocator(store.ledger, range(20_000, 20_010), PublishPolicy(gateway_ports=(8080,)))
    web, provider = [component("web", "prefer")], MemoryProvider()
    for has_domains, expected in ((False, 8080), (True, 20_000)):
        found, _ = await ports.allocate("shop", web, provider, set(), False, has_domains=has_domains)
        assert found == {"web/80/tcp": expected}
