"""Project quotas on a real node."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import httpx

from tests.support.node.busybox import application, component, server
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.tasks import MIB

COUNT_STARTS = "sh -c 'printf x >> /data/index.html && exec httpd -f -p 8080 -h /data'"


def read(node: NodeProcess, path: str) -> Any:
    return node.api("GET", f"/api/v1/{path}").raise_for_status().json()


def test_exactly_20_of_50_concurrent_requests_are_admitted(running: NodeProcess) -> None:
    running.ok("admin", "projects", "create", "lab")
    running.ok("admin", "quotas", "set", "lab", "--memory", "160Mi")
    body = {"required_resources": {"cpu_cores": 0.01, "memory_mb": 8}, "timeout_secs": 3600}

    def request(_: int) -> httpx.Response:
        return running.api("POST", "/api/v1/allocations?project=lab", body)

    with ThreadPoolExecutor(50) as threads:
        assert {answer.status_code for answer in threads.map(request, range(50))} == {202}

    def count_results() -> Counter[str]:
        rows = read(running, "allocations?project=lab")["allocations"]
        return Counter("waits" if "quota of project lab" in each["message"] else each["status"] for each in rows)

    until(lambda: not count_results()["pending"], "every request is granted or waits for the quota", 180)
    assert count_results() == {"active": 20, "waits": 30}
    assert running.ok("--json", "admin", "quotas", "show", "lab").json["used"]["memory_bytes"] == 160 * MIB

    running.ok("admin", "quotas", "set", "lab", "--workloads", "18", "--grace-period", "0")
    until(lambda: count_results() == {"active": 18, "waits": 32}, "two allocations are reclaimed", 120)
    assert "18 of 18" in running.ok("admin", "quotas", "ls").out


def test_full_application_is_replaced_but_not_grown_and_is_stopped_with_its_data(
    running: NodeProcess, repositories: Path
) -> None:
    web = server(command=COUNT_STARTS, volumes="{data: /data}")
    source = application(repositories / "budget", web, component("side", "sleep 1000000", health="none"))
    running.ok("admin", "quotas", "set", "default", "--memory", "144Mi", "--workloads", "2", "--grace-period", "0")
    running.ok("deploy", source.url, "--name", "budget")
    running.ok("apps", "restart", "budget")
    containers, revisions = running.containers("budget"), read(running, "apps/budget/revisions")

    for command in ("plan", "deploy"):
        words = (command, "budget", "--set", "side.replicas=2")
        error = expect_cli_error(running, *words, code="QuotaExceeded", status=1)
        assert "memory: 144Mi in use, 16Mi more requested, and the limit is 144Mi" in error["message"]
    assert (running.containers("budget"), read(running, "apps/budget/revisions")) == (containers, revisions)
    assert running.ok("--json", "status", "budget").json["status"] == "running"

    running.ok("admin", "quotas", "set", "default", "--memory", "100Mi")
    until(lambda: not read(running, "projects/default/quota")["used"]["workloads"], "it is reclaimed", 120)
    until(lambda: running.ok("--json", "status", "budget").json["status"] == "stopped", "its stop has ended")
    events = [each for each in read(running, "apps/budget/events")["events"] if each["kind"] == "quota.reclaimed"]
    assert ["144Mi in use, and the limit is 100Mi" in each["message"] for each in events] == [True]
    expect_cli_error(running, "apps", "start", "budget", code="QuotaExceeded", status=1)
    running.ok("admin", "quotas", "rm", "default")
    running.ok("apps", "start", "budget")
    assert HTTP.get(running.address("budget")).text == "xxx"


def test_deployment_that_never_ends_does_not_prevent_reclaiming(running: NodeProcess, repositories: Path) -> None:
    stuck = component("stuck", "sleep 1000000", ports="[8080]", health="{type: tcp, start_period: 1h}")
    source = application(repositories / "stalling", stuck)
    running.ok("admin", "projects", "create", "slow")
    running.ok("--project", "slow", "deploy", source.url, "--name", "stalling", "--detach")
    until(lambda: running.containers("stalling"), "its container exists", 120)
    running.ok("admin", "quotas", "set", "slow", "--workloads", "0", "--grace-period", "0")
    until(lambda: running.ok("--json", "status", "stalling").json["status"] == "stopped", "it is stopped", 120)
    until(lambda: not read(running, "projects/slow/quota")["used"]["workloads"], "its leases are released")
    assert running.containers("stalling") == {}
