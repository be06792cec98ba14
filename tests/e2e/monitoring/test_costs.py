"""Metering across crashes of a node, advice that is applied, and an owner's records on its borrower."""

import asyncio
import csv
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import httpx
import pytest

from iarnet.models.cost import from_milliseconds, to_milliseconds
from iarnet.models.usage import Usage
from iarnet.store.factory import open_store
from tests.support.monitoring.usage_records import record_history
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import create_cluster, start_network
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import IMAGE, MIB, describe_script, submit, wait_for_end, wait_for_output

APP = "metered"
# Each workload reserves half a core, so its cost is the number of milliseconds for which it has held it.
SETTINGS = {"IARNET_PROVIDER_ATTRIBUTES__CORE_PRICE": "7200000", "IARNET_GATEWAY__ENABLED": "false"}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    with run_node(directory, docker_url, IARNET_FAULTS=str(directory), **SETTINGS) as made:
        yield made


def read_clock_ms() -> int:
    return to_milliseconds(datetime.now(UTC))


def get_cost(node: NodeProcess, start_ms: int, end_ms: int) -> Decimal:
    query = urlencode(
        {"start": from_milliseconds(start_ms).isoformat(), "end": from_milliseconds(end_ms).isoformat()}
    )
    return Decimal(node.api("GET", f"/api/v1/costs?{query}").raise_for_status().json()["total"]["cost"])


def arm(node: NodeProcess, *points: str) -> None:
    for point in points:
        (node.directory / point).touch()


def restart_after(node: NodeProcess, *points: str) -> list[int]:
    """Restart the node after its crash at each of the armed points in turn. Return a time during each outage."""
    outages = []
    for point in points:
        until(lambda: node.is_dead, f"the node crashes at {point}", 120)
        assert not (node.directory / point).exists(), node.tail()
        outages.append(read_clock_ms())
        node.start()
    until(lambda: node.is_responding, "the node is up again", 120)
    return outages


def list_rows(node: NodeProcess, by: str) -> list[Any]:
    return list(node.ok("--json", "admin", "costs", "--by", by, "--since", "2020-01-01").json["rows"])


def test_crashes_around_the_lease_of_a_task(node: NodeProcess) -> None:
    arm(node, *(points := ("task.assigned", "task.removed")))
    before_ms = read_clock_ms()
    with suppress(httpx.TransportError):
        submit(node, describe_script("true"), idempotency_key="once")
    reserved_ms, unreleased_ms = restart_after(node, *points)
    (id,) = submit(node, describe_script("true"), idempotency_key="once")
    task = wait_for_end(node, id)
    after_ms = read_clock_ms()
    node.kill()
    node.up()

    (attempt,) = task["attempts"]
    assigned_ms = to_milliseconds(datetime.fromisoformat(attempt["assigned_at"]))
    assert assigned_ms <= reserved_ms
    assert get_cost(node, before_ms, unreleased_ms) == unreleased_ms - assigned_ms
    assert 0 < get_cost(node, unreleased_ms, after_ms) <= after_ms - unreleased_ms
    assert get_cost(node, after_ms, read_clock_ms()) == 0
    assert [row["workload"] for row in list_rows(node, "task")] == [id]


def test_crashes_around_the_lease_of_an_application(node: NodeProcess, repositories: Path) -> None:
    source = application(repositories / APP, worker("main", resources="{cpu: 0.5, memory: 16Mi}"))
    arm(node, *(points := ("capacity.reserved", "instance.intended")))
    node.cli("deploy", source.url, "--name", "metered", "--detach")
    reserved_ms, _ = restart_after(node, *points)
    until(lambda: node.api("GET", f"/api/v1/apps/{APP}").json()["status"] == "running", "it runs", 120)

    arm(node, *(points := ("container.removed", "remove_instance.done")))
    until(lambda: node.cli("apps", "rm", APP, "--yes", "--detach").code == 0 or node.is_dead, "it is being deleted")
    unreleased_ms, released_ms = restart_after(node, *points)
    until(lambda: node.api("GET", f"/api/v1/apps/{APP}").status_code == 404, "it is deleted", 120)

    assert get_cost(node, reserved_ms, unreleased_ms) == unreleased_ms - reserved_ms
    assert 0 < get_cost(node, unreleased_ms, released_ms) <= released_ms - unreleased_ms
    assert get_cost(node, released_ms, read_clock_ms()) == 0
    exported = csv.DictReader(node.ok("admin", "costs", "export", "--since", "2020-01-01").out.splitlines())
    assert APP in [row["workload"] for row in exported]


def test_commands_of_advice_work(node: NodeProcess, repositories: Path) -> None:
    async def add_history(usage: Usage) -> None:
        store = await open_store(f"sqlite:///{node.data}/iarnet.db", lambda: datetime.now(UTC))
        await record_history(store, datetime.now(UTC), "roomy", "main", 25, usage)
        await store.aclose()

    source = application(repositories / "roomy", worker("main", resources="{cpu: 1, memory: 512Mi}"))
    node.ok("deploy", source.url, "--name", "roomy")
    assert node.ok("--json", "admin", "costs", "advice").json["apps_without_history"] == ["roomy"]
    busy = Usage(cpu_millis=100, memory_bytes=8 * MIB, received_bytes_per_s=0)
    asyncio.run(add_history(busy))
    source.write("iarnet.yaml", "a later commit must not be deployed").commit()

    (advice,) = node.ok("--json", "admin", "costs", "advice").json["advice"]
    assert (advice["kind"], advice["suggested"]["memory_bytes"]) == ("oversized", 128 * MIB)
    assert " ".join(advice["command"]) in node.ok("admin", "costs", "advice").out
    node.ok(*advice["command"][1:])
    reserved = node.api("GET", "/api/v1/providers/local-docker").json()["reserved"]
    assert (reserved["cpu_millis"], reserved["memory_bytes"]) == (advice["suggested"]["cpu_millis"], 128 * MIB)
    assert node.ok("--json", "admin", "costs", "advice").json["advice"] == []

    node.ok("apps", "stop", "roomy")
    stopped_ms = read_clock_ms()
    node.ok("status", "roomy")
    assert get_cost(node, stopped_ms, read_clock_ms()) == 0


def test_borrower_keeps_the_records_of_its_owner(tmp_path: Path, docker_url: str) -> None:
    def list_records(node: NodeProcess) -> list[dict[str, Any]]:
        records = node.ok("--json", "admin", "costs", "records", "--since", "2020-01-01").json["records"]
        return [{key: each[key] for key in ("instance", "start", "end", "is_final", "usage")} for each in records]

    with create_cluster(tmp_path) as cluster:
        owner = cluster.add_node_with_engine(None, [IMAGE], IARNET_SHARING__IMAGES=IMAGE, **SETTINGS)
        borrower = cluster.add_node()
        start_network(borrower, owner)
        until(lambda: "active" in borrower.ok("providers", "ls").out, "the owner's provider is active", 120)
        (id,) = submit(borrower, describe_script("trap exit TERM; echo ready; sleep 1000 & wait"))
        wait_for_output(borrower, id, "ready")
        until(lambda: list_records(borrower), "the borrower has the open record", 120)

        borrower.ok("tasks", "stop", id)
        wait_for_end(borrower, id)
        until(lambda: not owner.ok("--json", "network", "leases", "ls").json["leases"], "the lease has ended", 120)
        assert all(each["is_final"] for each in list_records(owner))
        until(lambda: list_records(borrower) == list_records(owner), "both sides have the same records", 120)
        (lent,) = list_rows(owner, "lease")
        assert list_rows(owner, "project") == []

        owner.kill()
        borrower.kill()
        borrower.up()
        (borrowed,) = list_rows(borrower, "lease")
        assert (lent["direction"], lent["peer_name"]) == ("lent", borrower.name)
        assert (borrowed["direction"], borrowed["peer_name"]) == ("borrowed", owner.name)
        assert (borrowed["project"], borrowed["owner_usage"]) == ("default", lent["usage"])
        assert min(Decimal(each["usage"]["cost"]) for each in (lent, borrowed)) > 0
        assert (
            owner.name
            in borrower.ok("admin", "costs", "--by", "peer").out + borrower.ok("admin", "costs", "records").out
        )
