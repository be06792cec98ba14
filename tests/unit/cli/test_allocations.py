"""`iarnet providers allocations` and `iarnet providers pools`, against a node whose queue is not dispatched."""

import json
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest
from typer.testing import Result

from iarnet.models.pool import Pool
from iarnet.store.factory import open_store
from tests.unit.cli.conftest import RunningNode
from tests.unit.scheduling.queue.test_scale_out import PROBLEM, build_pool
from tests.unit.scheduling.queue.test_task_queue import NOW

Call = Callable[..., Result]


def run(call: Call, command: str) -> Any:
    done = call("--json", *command.split())
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)


def refuse(call: Call, command: str) -> str:
    done = call(*command.split())
    assert done.exit_code != 0, done.output
    return " ".join(done.stderr.split())


def test_request_is_idempotent_and_bounds_its_members_until_it_is_released(call: Call) -> None:
    create = (
        "providers allocations create -d -m 64Mi --cpu 1.25 --prefer-model llama --task-type inference "
        "--idempotency-key k"
    )
    tasks = [task["id"] for task in run(call, "tasks ls")["tasks"]]  # other files share the node
    allocation = run(call, f"{create} --ttl 2h")
    id, held = allocation["allocation_id"], allocation["allocated_resources"]
    assert (allocation["status"], allocation["duration_secs"]) == ("pending", 7200)
    assert (held["cpu_cores"], held["memory_mb"], allocation["placement"]["data"]) == (1.25, 64, ["llama"])
    assert run(call, f"{create} --ttl 2h")["allocation_id"] == id
    assert "different request" in refuse(call, f"{create} --ttl 3h")
    assert [task["id"] for task in run(call, "tasks ls")["tasks"]] == tasks

    assert "memory 256Mi requested, 64Mi allocated" in refuse(call, f"run -d --allocation {id} busybox")
    assert "placement does not apply" in refuse(call, f"run -d --allocation {id} --region far busybox")
    (member,) = run(call, f"run -d -m 64Mi --allocation {id} busybox")["tasks"]
    assert "claim does not fit" in refuse(call, f"claims create -d --allocation {id} busybox")
    assert member["id"] in call("providers", "allocations", "show", id).stdout
    assert "not found" in refuse(call, f"providers allocations release {member['id']}")
    assert "is pending" in refuse(call, f"providers allocations renew {id}")

    assert run(call, f"providers allocations release {id}")["status"] == "released"
    assert "has ended as released" in refuse(call, f"run -d -m 64Mi --allocation {id} busybox")
    assert (
        run(call, "providers allocations ls")["allocations"],
        id in call("providers", "allocations", "ls", "--all").stdout,
    ) == ([], True)


def test_impossible_request_is_refused_with_advice(call: Call) -> None:
    assert "Request at most" in refuse(call, "providers allocations create -m 1Ti")
    assert "no GPU is requested" in refuse(call, "providers allocations create --gpu-memory 8Gi")
    assert "iarnet providers pools create absent" in refuse(call, "providers allocations create --pool absent")


def test_pool_is_created_changed_and_deleted_once_unused(call: Call) -> None:
    assert "needs a member" in refuse(call, "providers pools create fast")
    assert "Node 'absent' not found" in refuse(call, "providers pools create fast --node absent")
    pool = run(call, "providers pools create fast --provider memory")
    (member,) = pool["members"]
    assert pool["total_resources"] == member["total_resources"]
    assert pool["free_resources"]["memory_bytes"] > 0

    assert [
        node["name"] for node in run(call, "providers pools set fast --node here --description Quick")["nodes"]
    ] == ["here"]
    assert run(call, "providers pools set fast --remove-member here")["nodes"] == []
    assert (
        "Quick" in call("providers", "pools", "ls").stdout,
        "memory" in call("providers", "pools", "show", "fast").stdout,
    ) == (True, True)
    assert "has no member" in refuse(call, "providers pools set fast --remove-member here")

    (task,) = run(call, "run -d --pool fast busybox")["tasks"]
    assert f"used by task {task['id']}" in refuse(call, "providers pools rm fast --yes")
    run(call, f"tasks stop {task['id']}")
    run(call, "providers pools rm fast --yes")
    assert "Pool 'fast' not found" in refuse(call, "run -d --pool fast busybox")


@pytest.fixture
async def failing_pool(node: RunningNode) -> AsyncIterator[Pool]:
    """Store a pool whose last machine the vendor has refused."""
    pool = build_pool("refused", problem=PROBLEM)
    store = await open_store(f"sqlite:///{node.data_dir / 'iarnet.db'}", lambda: NOW)
    await store.pools.create(pool)
    yield pool
    await store.pools.delete(pool.name)
    await store.aclose()


def test_pool_shows_its_problem_until_its_cloud_settings_change(call: Call, failing_pool: Pool) -> None:
    shown = call("providers", "pools", "show", failing_pool.name)
    assert f"{PROBLEM.message} {PROBLEM.hint}" in shown.stderr

    assert run(call, f"providers pools set {failing_pool.name} --description Overflow")["problem"]
    assert run(call, f"providers pools set {failing_pool.name} --max-machines 2")["problem"] is None
