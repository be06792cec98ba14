"""Host monitoring, `iarnet node top` and the node's log, on real nodes."""

import json
import os
import pty
import select
import signal
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.support.node.harness import HTTP, PROGRAMS, NodeProcess, run_node, until
from tests.support.node.tasks import MIB, describe_script, submit, wait_for_end

SETTINGS = {"IARNET_RESOURCES__INTERVAL": "1s", "IARNET_RESOURCES__DISK": "false", "IARNET_AGENT__REGION": "north"}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """Run a node without Docker."""
    process = NodeProcess(tmp_path_factory.mktemp("host"), "none", extra=dict(SETTINGS))
    try:
        process.up()
        yield process
    finally:
        process.cleanup()


@pytest.mark.main_path
def test_documented_routes_describe_the_node_and_its_host(node: NodeProcess) -> None:
    identity = node.api("GET", "/api/node").json()
    (advertised,) = node.api("GET", "/api/discovery/nodes").json()["nodes"]
    assert (identity["id"], identity["name"]) == (advertised["id"], node.name)
    assert (identity["address"], identity["port"]) == ("127.0.0.1", urlsplit(node.url).port)
    assert (identity["region"], identity["datacenter"]) == ("north", "dc1")

    host = node.api("GET", "/api/resources").json()
    assert (host["hostname"], host["cpu"]["cores"], host["disks"]) == (socket.gethostname(), os.cpu_count(), None)
    assert isinstance(host["resources"], list)
    assert any("127.0.0.1/8" in each["addresses"] for each in host["network_interfaces"])

    first = node.api("GET", "/api/resources/usage").json()
    assert (first["disk"], first["memory"]["total_bytes"]) == (None, host["memory"]["total_bytes"])

    def has_counted_requests() -> bool:
        later = node.api("GET", "/api/resources/usage").json()["network"]["interfaces"]["lo"]
        return later["sent_bytes"] > first["network"]["interfaces"]["lo"]["sent_bytes"] and later["sent_bytes_per_s"]

    until(has_counted_requests, "a later measurement has the traffic of these requests")
    path = "/api/resources/usage/history?range=15m"
    until(lambda: any(node.api("GET", path).json()["memory_bytes"]), "the history has a value")
    assert set(node.api("GET", path).json()["disk_bytes"]) == {None}


@pytest.mark.main_path
def test_log_is_filtered_redacted_and_followed(node: NodeProcess) -> None:
    assert " info    ready  role=node" in node.ok("node", "logs", "--search", "ROLE=node").out
    assert " ready " not in node.ok("node", "logs", "--level", "warning").out
    assert "method=GET" not in node.ok("node", "logs").out

    token = (node.data / "token").read_text().strip()
    query = {"follow": True, "requests": True, "tail": 0, "search": "/api/leak"}
    headers = {"Authorization": f"Bearer {token}"}
    with HTTP.stream("GET", f"{node.url}/api/v1/node/logs", params=query, headers=headers) as stream:
        node.api("GET", f"/api/leak/{token}")
        entry = json.loads(next(line for line in stream.iter_lines() if line.startswith("data:"))[5:])
    assert (entry["fields"]["path"], entry["fields"]["status"]) == ("/api/leak/***", "404")


@pytest.mark.main_path
def test_top_redraws_in_a_terminal_and_restores_it(node: NodeProcess) -> None:
    terminal, child = pty.openpty()
    environment = node.environment | {"TERM": "xterm", "CI": "", "COLUMNS": "100", "LINES": "30"}
    command = [str(PROGRAMS / "iarnet"), "node", "top", "--interval", "1"]
    screen = bytearray()

    def count(text: bytes) -> int:
        while select.select([terminal], [], [], 0)[0]:
            screen.extend(os.read(terminal, 65536))
        return screen.count(text)

    with subprocess.Popen(command, env=environment, stdout=child, stderr=child) as top:
        try:
            until(lambda: count(b"last 15 minutes") >= 2, "the view is drawn twice", 120)
            top.send_signal(signal.SIGINT)
            until(lambda: count(b"\x1b[?1049l"), "the alternate screen is left")
            assert top.wait(60) == 130
        finally:
            top.kill()
            os.close(terminal)
            os.close(child)


def test_running_task_shows_with_its_usage_and_reservation(tmp_path: Path, docker_url: str) -> None:
    with run_node(tmp_path, docker_url) as node:
        (id,) = submit(node, describe_script("while :; do :; done", name="spin", resources={"cpu_millis": 100}))

        def is_measured() -> bool:
            return any(task["usage"]["cpu_millis"] for task in node.api("GET", "/api/v1/usage/tasks").json()["tasks"])

        until(is_measured, "the task's CPU is measured", 180)
        (workload,) = json.loads(node.ok("node", "top", "--once", "--json").out)["workloads"]
        assert (workload["kind"], workload["task_id"]) == ("task", id)
        assert 0 < workload["usage"]["memory_bytes"] <= 32 * MIB
        assert f"spin ({id})" in node.ok("node", "top", "--once").out
        path = f"/api/v1/workloads?provider={workload['provider_id']}"
        (reservation,) = node.api("GET", path).json()["tasks"]
        assert (reservation["task_id"], reservation["resources"]["cpu_millis"]) == (id, 100)

        node.api("POST", f"/api/v1/tasks/{id}/stop").raise_for_status()
        wait_for_end(node, id)
        assert node.api("GET", path).json()["tasks"] == node.api("GET", "/api/v1/usage/tasks").json()["tasks"] == []
