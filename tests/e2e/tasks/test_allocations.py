"""Allocations and pools on two nodes with 128Mi each. Both use one engine, as different owners."""

from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from tests.e2e.federation.test_peer_provider import Pair
from tests.support.inference.fake_engine import run_fake_engine
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, until
from tests.support.node.tasks import IMAGE, MIB, describe_script, get_task, read_output, submit, wait_for_end
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import sweeping_client

_LENDER_LIMIT_S = 1800


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Pair]:
    with ExitStack() as stack:

        def start(**extra: str) -> NodeProcess:
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {name: find_free_address() for name in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            extra |= {"IARNET_RESOURCE_LIMITS__MEMORY": "128Mi", "IARNET_GATEWAY__ENABLED": "false"}
            node = NodeProcess(tmp_path_factory.mktemp("node"), docker_url, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        controller = start()
        lender = start(
            IARNET_NETWORK__JOIN_TOKEN=controller.ok("--json", "network", "create").json["token"],
            IARNET_SHARING__IMAGES=IMAGE,
            IARNET_SHARING__MAX_ALLOCATION_S=str(_LENDER_LIMIT_S),
            IARNET_SHARING__GPU="1",
            IARNET_DEVICES='[{"id": "gpu0", "kind": "gpu", "model": "A100", "paths": ["/dev/zero"]}]',
        )
        yield Pair(controller, lender, stack.enter_context(sweeping_client(docker_url, lender.name)), docker_url)


@pytest.fixture
def pair(network: Pair) -> Pair:
    for node in (each for each in (network.controller, network.lender) if each.is_dead):
        node.up()
    network.wait_for_status("active")
    return network


def allocate(node: NodeProcess, *options: str) -> Any:
    return node.ok("--json", "providers", "allocations", "create", "-m", "100Mi", "--timeout", "3m", *options).json


def get_allocation(node: NodeProcess, allocation: Any) -> Any:
    return node.api("GET", f"/api/v1/allocations/{allocation['allocation_id']}").raise_for_status().json()


def renew(node: NodeProcess, allocation: Any, seconds: int) -> str:
    path = f"/api/v1/allocations/{allocation['allocation_id']}/renew"
    return str(node.api("POST", path, {"duration_secs": seconds}).raise_for_status().json()["expires_at"])


def get_reserved_mib(node: NodeProcess) -> int:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    return next(s["reserved"]["memory_bytes"] for s in states if s["info"]["id"] == LOCAL_PROVIDER_ID) // MIB


def submit_competitor(node: NodeProcess) -> str:
    """Submit a task that needs the allocated capacity, and return its ID once it waits."""
    here = {"providers": [LOCAL_PROVIDER_ID]}
    (id,) = submit(node, describe_script("true", resources={"memory_bytes": 100 * MIB}, placement=here))
    assert "memory 100 MiB requested" in until(lambda: get_task(node, id)["message"], "the competitor waits")
    return id


def wait_for_assignment(node: NodeProcess, task_id: str) -> datetime:
    return datetime.fromisoformat(wait_for_end(node, task_id)["attempts"][0]["assigned_at"])


def test_allocation_expires_on_time_across_a_restart(pair: Pair) -> None:
    node = pair.controller
    allocation = allocate(node)
    assert (allocation["status"], allocation["node_name"]) == ("active", node.name)
    competitor = submit_competitor(node)
    refused = node.cli(
        "providers", "allocations", "create", "-m", "100Mi", "--provider", LOCAL_PROVIDER_ID, "--timeout", "1s"
    )
    assert (refused.code != 0, "No capacity was found within 1 s" in refused.err) == (True, True), refused.err
    member = ("-m", "64Mi", "--stop-grace-period", "0", "--allocation", allocation["allocation_id"])
    claim = node.ok("--json", "claims", "create", *member, IMAGE, "sleep", "1000").json
    assert (get_allocation(node, allocation)["members"], get_reserved_mib(node)) == ([claim["id"]], 100)
    node.ok("claims", "stop", claim["id"])

    node.kill()
    node.up()
    after = get_allocation(node, allocation)
    assert (after["status"], after["expires_at"], get_reserved_mib(node)) == ("active", allocation["expires_at"], 100)

    expires_at = renew(node, allocation, 10)
    node.kill()
    until(lambda: datetime.now(UTC) > datetime.fromisoformat(expires_at), "it expires while the node is down")
    node.up()
    ended = get_allocation(node, allocation)
    assert (ended["status"], ended["ended_at"]) == ("expired", expires_at)
    assert wait_for_assignment(node, competitor) >= datetime.fromisoformat(expires_at)
    assert wait_for_end(node, allocation["allocation_id"])["finished_at"] == expires_at
    assert get_reserved_mib(node) == 0


def test_owner_runs_members_in_an_allocation_and_expires_it_without_the_borrower(pair: Pair) -> None:
    borrower, owner = pair.controller, pair.lender
    allocation = allocate(borrower, "--gpus", "1", "--ttl", "24h")
    granted_at, expires_at = (datetime.fromisoformat(allocation[key]) for key in ("granted_at", "expires_at"))
    assert (allocation["node_name"], expires_at - granted_at) == (owner.name, timedelta(seconds=_LENDER_LIMIT_S))
    assert [grant["device_id"] for grant in allocation["allocated_resources"]["devices"]] == ["gpu0"]
    competitor = submit_competitor(owner)

    # The owner's own waiting task would keep any other borrowed task off its provider.
    whole = {"memory_bytes": 100 * MIB, "gpu_millis": 1000}
    spec = describe_script("echo ran", resources=whole, allocation=allocation["allocation_id"], count=2)
    for id in submit(borrower, spec):
        (attempt,) = wait_for_end(borrower, id)["attempts"]
        assert (read_output(borrower, id), attempt["devices"]) == (
            ["ran"],
            allocation["allocated_resources"]["devices"],
        )
    assert (get_task(owner, competitor)["state"], get_reserved_mib(owner)) == ("queued", 100)

    last = renew(borrower, allocation, 20)
    borrower.kill()
    assert wait_for_assignment(owner, competitor) >= datetime.fromisoformat(last)
    assert get_reserved_mib(owner) == 0
    borrower.up()
    assert get_allocation(borrower, allocation)["ended_at"] == last


def test_pool_sums_its_nodes_and_restricts_an_application(pair: Pair, repositories: Path) -> None:
    node, app = pair.controller, f"pooled-{pair.controller.name}"
    source = application(repositories / "pooled", worker("job", placement="{pool: far}")).url
    assert "Pool 'far' not found" in node.cli("deploy", source, "--name", app).err
    pool = node.ok(
        "--json", "providers", "pools", "create", "far", "--node", node.name, "--node", pair.lender.name
    ).json
    assert (pool["total_resources"]["memory_bytes"], pool["total_resources"]["gpu_millis"]) == (256 * MIB, 1000)

    node.ok("providers", "pools", "set", "far", "--remove-member", node.name)
    node.ok("deploy", source, "--name", app)
    (instance,) = node.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
    assert instance["provider_id"] == pair.lender.name
    assert f"used by {app}/job" in node.cli("providers", "pools", "rm", "far", "--yes").err
    node.ok("apps", "rm", app, "--yes")
    node.ok("providers", "pools", "rm", "far", "--yes")


@pytest.fixture
def lender_model(pair: Pair) -> Iterator[None]:
    """Serve the model `llama` on the lender, and wait until the controller's placement knows of it."""

    def is_known() -> bool:
        state = pair.controller.api("GET", f"/api/v1/providers/{pair.lender.name}").json()
        return bool(state["info"]["supported_models"] == ["llama"])

    with run_fake_engine(["llama"]) as engine:
        pair.lender.ok("models", "attach", engine.url)
        until(is_known, "the lender's provider has the model")
        yield


@pytest.mark.usefixtures("lender_model")
def test_allocation_is_released_at_its_owner_and_moves_when_that_is_lost(pair: Pair) -> None:
    borrower, owner = pair.controller, pair.lender
    first = allocate(borrower, "--prefer-model", "llama")
    assert (first["node_name"], get_reserved_mib(owner)) == (owner.name, 100)
    assert (first["model"], "iarnet network trust add" in first["model_message"]) == (None, True)
    borrower.ok("network", "trust", "add", owner.name)
    shown = borrower.ok("providers", "allocations", "show", first["allocation_id"]).out
    assert (f"llama on {owner.name}" in shown, f"{borrower.url}/v1" in shown) == (True, True)
    borrower.ok("network", "trust", "rm", owner.name)
    borrower.ok("providers", "allocations", "release", first["allocation_id"])
    assert (get_allocation(borrower, first)["status"], get_reserved_mib(owner)) == ("released", 0)

    second = allocate(borrower, "--prefer-model", "llama")
    assert second["node_name"] == owner.name
    owner.kill()

    def has_moved() -> bool:
        current = get_allocation(borrower, second)
        return (current["status"], current["node_name"]) == ("active", borrower.name)

    until(has_moved, "the allocation moves", 180)
    assert (get_allocation(borrower, second)["expires_at"], get_reserved_mib(borrower)) == (second["expires_at"], 100)
