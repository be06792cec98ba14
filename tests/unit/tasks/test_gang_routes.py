"""Which machines a node finds reachable, and to which it lets a borrower's gang send traffic."""

import asyncio
from ipaddress import IPv4Address

import pytest

from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer
from iarnet.models.provider import ProviderInfo
from iarnet.network.advertised_address import detect_host
from iarnet.network.calls import NodePeerCalls
from iarnet.tasks.gang_routes import GangMachines, GangRoutes
from tests.unit.scheduling.queue.test_gangs import change_info
from tests.unit.scheduling.queue.test_task_queue import NOW, build_provider


def describe_peer(name: str, address: str, *engines: str, **fields: object) -> Peer:
    providers = tuple(AdvertisedProvider(id="engine", type="docker", host=host) for host in engines)
    info = NodeInfo(id=name, name=name, address=address, providers=providers)
    return Peer.model_validate({"info": info, "status": "alive", "last_seen": NOW} | fields)


@pytest.mark.parametrize(
    ("address", "is_known"),
    [
        *((f"192.0.2.{n}", True) for n in (1, 2, 3, 4)),
        *((f"192.0.2.{n}", False) for n in (5, 6, 7)),
        *((each, False) for each in ("169.254.169.254", "127.0.0.53", "224.0.0.1")),
    ],
)
async def test_borrower_can_name_only_the_machines_of_members(address: str, is_known: bool) -> None:
    peers = [
        describe_peer("member", "192.0.2.2:50051", "192.0.2.3"),
        describe_peer("revoked", "192.0.2.5:50051", status="revoked"),
        describe_peer("stranger", "192.0.2.6:50051", verified=False),
        describe_peer("hostile", "169.254.169.254:80", "127.0.0.53", "224.0.0.1"),
    ]
    machines = GangMachines(lambda: "192.0.2.1:50051", lambda: peers, NodePeerCalls(), detect_host)
    own = [ProviderInfo(id="rack", name="rack", type="docker", host="192.0.2.4")]
    assert (await machines.find_unknown([IPv4Address(address)], own) is None) == is_known


async def test_zones_of_remote_engines_and_of_a_peer_without_an_address() -> None:
    infos = {
        "own": {"machine": "local"},
        "rack": {"host": "10.0.0.2"},
        "server": {"host": "192.88.99.1"},  # global, and never connected to
        "socket": {"host": "localhost"},
        "nat": {"machine": "local", "node_id": "nat"},
        "lent": {"host": "10.0.0.3", "node_id": "nat"},
    }
    states = [change_info(build_provider(id, 100), **changes) for id, changes in infos.items()]
    changed, peers = asyncio.Event(), [describe_peer("nat", "")]
    routes = GangRoutes(
        GangMachines(lambda: "10.0.0.1:50051", lambda: peers, NodePeerCalls(), detect_host), changed.set
    )
    assert routes.list_routes(states) is None
    while (found := routes.list_routes(states)) is None:
        await changed.wait()
        changed.clear()
    await routes.aclose()
    assert {id: (route.zone, route.address) for id, route in found.items()} == {
        "own": ("direct", "10.0.0.1"),
        "rack": ("direct", "10.0.0.2"),
        "server": ("outer", "192.88.99.1"),
        "socket": ("", ""),
        "nat": ("", ""),
        "lent": ("engines of nat", "10.0.0.3"),
    }
