"""Preemption and gangs on two nodes with 128Mi each. Both use one engine, and the lender has a GPU."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from tests.e2e.federation.test_peer_provider import Pair
from tests.e2e.tasks.test_allocations import allocate, get_allocation, get_reserved_mib
from tests.support.node.harness import NodeProcess, until
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)
from tests.support.ports import find_free_address
from tests.support.providers.devices import configure_gpus
from tests.support.providers.docker_engine import sweeping_client

# A victim that exits with 0 must not count as a success.
_WAIT = 'trap "echo saved; exit 0" TERM; echo ready; sleep 100000 & wait'
_CLAIMS = "/api/v1/claims"


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Pair]:
    with ExitStack() as stack:

        def start(**extra: str) -> NodeProcess:
            directory = tmp_path_factory.mktemp("node")
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {name: find_free_address() for name in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            extra |= {"IARNET_RESOURCE_LIMITS__MEMORY": "128Mi", "IARNET_GATEWAY__ENABLED": "false"}
            extra |= {"IARNET_SHARING__IMAGES": IMAGE, "IARNET_FAULTS": str(directory)}
            node = NodeProcess(directory, docker_url, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        controller = start()
        token = controller.ok("--json", "network", "create").json["token"]
        lender = start(IARNET_NETWORK__JOIN_TOKEN=token, **configure_gpus(tmp_path_factory.mktemp("devices"), 1))
        yield Pair(controller, lender, stack.enter_context(sweeping_client(docker_url, lender.name)), docker_url)


@pytest.fixture
def pair(network: Pair) -> Iterator[Pair]:
    """Begin with both nodes up, and require that stopping all work frees all capacity."""
    nodes = (network.controller, network.lender)
    for node in (each for each in nodes if each.is_dead):
        node.up()
    network.wait_for_status("active")
    yield network
    alive = [node for node in nodes if not node.is_dead]
    for node in alive:
        for claim in node.api("GET", f"{_CLAIMS}?finished=false").json()["claims"]:
            node.api("POST", f"{_CLAIMS}/{claim['id']}/stop")
        for task in (each for each in node.api("GET", "/api/v1/tasks").json()["tasks"] if not each["finished_at"]):
            node.api("POST", f"/api/v1/tasks/{task['id']}/stop")
    until(lambda: not any(map(get_reserved_mib, alive)), "all capacity is free", 120)


def describe(script: str = _WAIT, *, on: str = LOCAL_PROVIDER_ID, mib: int = 100, **fields: Any) -> dict[str, Any]:
    """Return the spec of a task, by default one that fills its node. An empty `on` allows any provider."""
    resources = {"memory_bytes": mib * MIB} | fields.pop("resources", {})
    return describe_script(script, resources=resources, placement={"providers": [on] if on else []}, **fields)


def start(node: NodeProcess, **fields: Any) -> str:
    (id,) = submit(node, describe(**fields))
    wait_for_output(node, id, "ready")
    return id


def wait_for_reason(node: NodeProcess, task_id: str, text: str) -> None:
    until(lambda: text in get_task(node, task_id)["message"], f"task {task_id} says {text!r}", 120)


def stop(node: NodeProcess, task_id: str) -> None:
    node.api("POST", f"/api/v1/tasks/{task_id}/stop").raise_for_status()


def test_higher_priority_preempts_a_lower_one_across_a_crash_and_never_an_equal_one(pair: Pair) -> None:
    node = pair.controller
    old, young = start(node, mib=60), start(node, mib=60, retries=1)
    (equal,) = submit(node, describe(mib=60))
    wait_for_reason(node, equal, "memory 60 MiB requested")

    (node.directory / "task.preempted").touch()
    urgent_spec = describe(mib=60, priority=1)
    try:
        submit(node, urgent_spec, idempotency_key="urgent")
    except Exception:
        until(lambda: node.is_dead, "only the crash interrupts the request")
    until(lambda: node.is_dead, "the node crashes after it has marked the victim")
    node.up()
    (urgent,) = submit(node, urgent_spec, idempotency_key="urgent")
    wait_for_output(node, urgent, "ready")
    (attempt,) = (victim := get_task(node, young))["attempts"]
    assert (victim["state"], read_output(node, young)) == ("queued", ["ready", "saved"])
    assert attempt["error"]["message"] == f"Preempted by {urgent} of node {node.name}, which has priority 1."
    assert [get_task(node, id)["state"] for id in (old, equal)] == ["running", "queued"]

    # Without retries, a victim does not run again.
    node.ok("run", "--priority", "1", "-m", "60Mi", "--provider", LOCAL_PROVIDER_ID, IMAGE, "true")
    ended = wait_for_end(node, old)
    assert (ended["state"], ended["error"]["code"], len(ended["attempts"])) == ("failed", "Preempted", 1)
    until(lambda: read_output(node, young).count("ready") == 2, "the first victim runs again", 120)


def test_owner_preempts_the_claim_of_a_borrower_but_no_borrower_preempts_the_owner(pair: Pair) -> None:
    borrower, owner, gpu = pair.controller, pair.lender, {"gpu_millis": 1000}

    def create_claim(priority: int) -> str:
        container = describe(on="", mib=16, resources=gpu, priority=priority)
        return str(borrower.api("POST", _CLAIMS, {"spec": {"container": container}}).raise_for_status().json()["id"])

    def wait_for_phase(claim_id: str, phase: str, reason: str = "") -> None:
        def is_reached() -> bool:
            status = borrower.api("GET", f"{_CLAIMS}/{claim_id}").json()["status"]
            return bool(status["phase"] == phase and reason in status["reason"])

        until(is_reached, f"claim {claim_id} is {phase}: {reason}", 120)

    wait_for_phase(low := create_claim(0), "Running")
    wait_for_phase(high := create_claim(5), "Running")
    wait_for_phase(low, "Pending", f"Preempted by {high} of node {borrower.name}")

    (equal,) = submit(owner, describe(mib=16, resources=gpu, priority=5))
    wait_for_reason(owner, equal, "gpu 1 requested")
    stop(owner, equal)
    assert len(borrower.api("GET", f"{_CLAIMS}/{high}").json()["attempts"]) == 1
    own = start(owner, mib=16, resources=gpu, priority=6)
    wait_for_phase(high, "Pending", f"Preempted by {own} of node {owner.name}")

    wait_for_phase(highest := create_claim(1000), "Pending", "gpu 1 requested")
    assert get_task(owner, own)["attempts"][0]["preemption"] is None
    stop(owner, own)
    wait_for_phase(highest, "Running")


def test_preempted_allocation_stops_its_members_and_returns(pair: Pair) -> None:
    borrower, owner = pair.controller, pair.lender
    for node, provider in ((borrower, LOCAL_PROVIDER_ID), (owner, owner.name)):
        allocation = allocate(borrower, "--provider", provider)
        member = start(borrower, on="", mib=16, allocation=allocation["allocation_id"])
        urgent = start(node, priority=1)
        assert f"Preempted by {urgent}" in wait_for_end(borrower, member)["error"]["message"]
        until(lambda a=allocation: get_allocation(borrower, a)["status"] == "pending", "the allocation waits", 120)
        stop(node, urgent)
        until(lambda a=allocation: get_allocation(borrower, a)["status"] == "active", "the allocation returns", 120)
        borrower.ok("providers", "allocations", "release", allocation["allocation_id"])


def test_gangs_of_two_nodes_wait_as_a_whole_and_start_as_a_whole(pair: Pair) -> None:
    first, second = nodes = pair.controller, pair.lender
    refused = first.cli("run", "--count", "3", "--gang", "-m", "100Mi", IMAGE, "true")
    assert "room for 2 of its 3 members" in refused.err

    blocker = start(second)
    script = "echo $IARNET_GANG_RANK/$IARNET_GANG_SIZE $IARNET_GANG_PROVIDERS"
    gangs = [submit(node, describe(script, on="", count=2, gang=True)) for node in nodes]
    for node, members in zip(nodes, gangs, strict=True):
        wait_for_reason(node, members[1], "1 of 2 members fit")
        assert [get_task(node, id)["attempts"] for id in members] == [[], []]
    assert get_reserved_mib(first) == 0

    stop(second, blocker)
    for node, other, members in zip(nodes, reversed(nodes), gangs, strict=True):
        attempts = [attempt for id in members for attempt in wait_for_end(node, id)["attempts"]]
        providers = [attempt["provider_id"] for attempt in attempts]
        assert (set(providers), attempts[0]["assigned_at"]) == (
            {LOCAL_PROVIDER_ID, other.name},
            attempts[1]["assigned_at"],
        )
        assert [read_output(node, id) for id in members] == [[f"{n}/2 {','.join(providers)}"] for n in range(2)]


def test_members_find_each_other_and_fail_and_are_retried_together(pair: Pair) -> None:
    node = pair.controller
    serve = "trap exit TERM; mkdir /www; echo attempt $IARNET_TASK_ATTEMPT > /www/n; httpd -h /www; sleep 1000 & wait"
    fetch = "until wget -qO- http://${IARNET_GANG_HOSTS%,*}/n; do sleep 0.2; done; exit 7"
    script = f'if [ "$IARNET_GANG_RANK" = 0 ]; then {serve}; else {fetch}; fi'
    options = ("--count", "2", "--gang", "--retries", "1", "-m", "16Mi", "--provider", LOCAL_PROVIDER_ID)
    done = node.cli("run", *options, IMAGE, "sh", "-c", script)
    assert (done.code, done.out.splitlines()) == (7, ["task[1] | attempt 1", "task[1] | attempt 2"]), done.err
    assert "[GangMemberFailed]" in done.err
