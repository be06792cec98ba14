"""The routes for peers, on a real store. `tests/e2e/network/test_peer_commands.py` runs them on a real network."""

from dataclasses import replace
from datetime import timedelta

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.errors import Unauthorized
from iarnet.models.network import NodeLoad
from iarnet.models.resources import GIB, Resources
from tests.support.network.peers import LAST_SEEN, StaticNetwork, build_peer

LOAD = NodeLoad(cpu=0.3, available_memory_bytes=2 * GIB, active_allocations=4)


@pytest.fixture
async def network(app: FastAPI, api_context: ApiContext) -> StaticNetwork:
    network = StaticNetwork(api_context.store)
    app.state.context = replace(api_context, network=network)
    alive = build_peer(
        "a",
        address="[::1]:50052",
        region="west",
        mode="Master",
        resources=Resources(cpu_millis=4000, memory_bytes=8 * GIB, gpu_millis=10**15),
        load=LOAD,
        last_seen=LAST_SEEN + timedelta(microseconds=5),
        rtt_s=0.004,
        is_connected=True,
    )
    others = [
        build_peer("dead", status="dead", address="not an address"),
        build_peer("private", allow_remote_access=False, providers=(), address=""),
        build_peer("revoked", status="revoked"),
    ]
    await api_context.store.peers.record("here", [alive, *others])
    await api_context.store.peers.record("there", [build_peer("unseen")])
    return network


async def test_peer_nodes_has_the_documented_shape(network: StaticNetwork, client: httpx.AsyncClient) -> None:
    found = (await client.get("/peer/nodes")).json()
    assert found["nodes"][0] == {
        "address": "[::1]:50052",
        "status": "active",
        "last_seen": "2025-03-30T01:30:00Z",
        "providers": [{"id": "local-docker", "type": "docker", "status": "active"}],
        **{"id": "id-a", "name": "a", "verified": True},
    }
    rest = [(node["status"], node["providers"]) for node in found["nodes"][1:]]
    assert (rest, found["hint"]) == ([("dead", []), ("active", []), ("revoked", [])], "")


async def test_added_unverified_peer_is_listed_with_the_command_to_join(
    network: StaticNetwork, client: httpx.AsyncClient
) -> None:
    network.listeners["127.0.0.1:9"] = build_peer("new", verified=False)
    added = await client.post("/peer/nodes", json={"address": "127.0.0.1:9"})
    assert (added.status_code, added.json()["providers"][0]["status"]) == (201, "unverified")
    assert (await client.get(added.headers["Location"])).json()["info"]["name"] == "new"
    assert "iarnet network join TOKEN" in (await client.get("/peer/nodes")).json()["hint"]


@pytest.mark.parametrize(
    ("address", "status"), [("no port", 400), ("169.254.169.254:80", 400), ("127.0.0.1:8", 503), ("127.0.0.1:9", 409)]
)
async def test_failure_to_add_is_reported(
    network: StaticNetwork, client: httpx.AsyncClient, address: str, status: int
) -> None:
    network.listeners["127.0.0.1:9"] = Unauthorized("The peer belongs to another network.")
    assert (await client.post("/api/v1/peers", json={"address": address})).status_code == status


async def test_discovery_lists_the_nodes_that_allow_remote_access(
    network: StaticNetwork, client: httpx.AsyncClient
) -> None:
    this_node, alive, dead = (await client.get("/api/discovery/nodes")).json()["nodes"]
    assert (this_node["name"], this_node["status"]) == ("here", "Online")
    assert (dead["status"], dead["health"], dead["address"], dead["port"]) == ("Offline", "unhealthy", "", 0)
    assert len(alive["resources"].pop("gpus")) == 64
    assert alive == {
        **{"id": "id-a", "name": "a", "address": "::1", "port": 50052, "mode": "Master", "verified": True},
        **{"status": "Online", "health": "healthy", "region": "west", "datacenter": "dc1"},
        **{"allow_remote_access": True, "last_seen": "2025-03-30T01:30:00Z"},
        "resources": {
            **{"cpu_cores": 4, "total_memory_mb": 8192, "available_memory_mb": 2048},
            **{"supported_models": [], "current_load": 0.3},
        },
    }
    network.info = network.info.model_copy(update={"allow_remote_access": False})
    assert [node["name"] for node in (await client.get("/api/discovery/nodes")).json()["nodes"]] == ["a", "dead"]


async def test_peer_is_found_by_id_name_or_address(
    network: StaticNetwork, client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    for key in ("id-a", "a", "[::1]:50052"):
        assert (await client.get(f"/api/v1/peers/{key}")).json()["info"]["id"] == "id-a"
    assert (await client.get("/api/v1/peers/unseen")).status_code == 404

    await api_context.store.peers.record("here", [build_peer("a", id="twin"), build_peer("id-a", id="impostor")])
    ambiguous = await client.get("/api/v1/peers/a")
    assert (ambiguous.status_code, "'twin'" in ambiguous.json()["hint"]) == (409, True)
    assert (await client.get("/api/v1/peers/id-a")).json()["info"]["name"] == "a"


async def test_health_check_probes_now(network: StaticNetwork, client: httpx.AsyncClient) -> None:
    silent = (await client.get("/api/v1/peers/a/health")).json()
    assert (silent["reachable"], silent["response_time_ms"], silent["hint"]) == (False, None, "Check its network.")

    network.rtts_s["id-a"] = 0.0125
    health = (await client.get("/api/v1/peers/a/health")).json()
    assert (health["status"], health["reachable"], health["response_time_ms"]) == ("alive", True, 12.5)
    assert (health["active_allocations"], health["load"]) == (4, LOAD.model_dump())
    assert (await client.get("/api/v1/peers/here/health")).json()["reachable"]


async def test_topology_has_round_trip_times(network: StaticNetwork, client: httpx.AsyncClient) -> None:
    network.rtts_s["id-private"] = 0.02
    stored = (await client.get("/api/v1/topology")).json()
    probed = (await client.get("/api/v1/topology?probe=true")).json()

    assert [node["name"] for node in stored["nodes"]] == ["here", "a", "dead", "private", "revoked"]
    assert stored["links"][0] == {"source": "id-here", "target": "id-a", "is_connected": True, "rtt_s": 0.004}
    assert [link["rtt_s"] for link in stored["links"]] == [0.004, None]
    assert [link["rtt_s"] for link in probed["links"]] == [None, 0.02]


async def test_forgetting_never_hides_a_running_peer(
    network: StaticNetwork, client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    for address, peer_id in (("a.test:1", "id-a"), ("dead.test:1", "id-dead"), ("gone.test:1", "id-gone")):
        await api_context.store.peers.add_address("here", address, peer_id)

    assert (await client.delete("/api/v1/peers/a")).json() == {"addresses": ["a.test:1"], "is_listed": True}
    assert (await client.delete("/api/v1/peers/a")).status_code == 409
    assert (await client.delete("/api/v1/peers/dead")).json() == {"addresses": ["dead.test:1"], "is_listed": False}
    assert (await client.delete("/api/v1/peers/gone.test:1")).json()["addresses"] == ["gone.test:1"]

    found = (await client.get("/api/v1/peers")).json()
    assert [peer["info"]["name"] for peer in found["peers"]] == ["a", "private", "revoked"]
    assert found["added_addresses"] == []


async def test_events_and_providers_of_peers_are_separate(
    shop: ApiContext, network: StaticNetwork, client: httpx.AsyncClient
) -> None:
    await shop.store.peers.sync_providers("here")
    providers = (await client.get("/api/v1/providers")).json()
    assert [(found["node_name"], found["status"]) for found in providers["discovered"]] == [("a", "active")]
    assert [state["info"]["id"] for state in providers["providers"]] == ["far", "memory"]

    events = (await client.get("/api/v1/node/events")).json()["events"]
    assert [(event["kind"], event["data"]["node"], event["data"]["peer_name"]) for event in events] == [
        ("peer.joined", "here", "a"),
        ("peer.joined", "here", "private"),
        ("peer.joined", "there", "unseen"),
    ]


@pytest.mark.parametrize("path", ["/peer/nodes", "/api/discovery/nodes", "/api/v1/peers", "/api/v1/topology"])
async def test_follower_does_not_claim_that_there_are_no_peers(client: httpx.AsyncClient, path: str) -> None:
    response = await client.get(path)
    assert (response.status_code, response.json()["where"]) == (409, "leader")
