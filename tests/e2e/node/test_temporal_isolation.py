"""Nobody but the node's user reaches the embedded Temporal server.

Each intruder tries to register a namespace of its own name on every port, so the server shows which calls arrived.
"""

import base64
import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import docker
import httpx
import psutil
import pytest
from google.protobuf.duration_pb2 import Duration
from temporalio.api.workflowservice.v1 import RegisterNamespaceRequest

from tests.conftest import skip_missing
from tests.support.console.browser import launch_chromium
from tests.support.node.busybox import application, server
from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.restricted_node import RestrictedNode
from tests.support.node.tasks import describe_script, read_output, submit, wait_for_end
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE, sweeping_client
from tests.support.providers.process_harness import create_public_directory, require_sandbox
from workers.temporal.embedded_server import find_temporal_processes

CreateNode = Callable[..., RestrictedNode]

NODE_UID, OTHER_UID = 65534, 1
SCRIPTED = ("user", "container", "task")
FETCH_ALL = """([ports, body]) => Promise.allSettled(ports.map((port) => fetch(
    `http://127.0.0.1:${port}/api/v1/namespaces`,
    {method: "POST", mode: "no-cors", credentials: "include", body, signal: AbortSignal.timeout(10000)},
))).then(() => {})"""


@pytest.fixture
def create_node(docker_url: str) -> Iterator[CreateNode]:
    if os.geteuid():
        skip_missing("root, to act as several users")
    with create_public_directory() as directory, ExitStack() as stack:

        def create(uid: int = 0, may_unshare: bool = True, **extra: str) -> RestrictedNode:
            node = RestrictedNode(directory / "node", docker_url, extra=extra, uid=uid, may_unshare=may_unshare)
            # The sockets must be private even if the data directory is not.
            node.data.mkdir(mode=0o755, parents=True)
            os.chown(node.data, uid, uid)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            return node

        yield create


def read_record(node: NodeProcess) -> dict[str, Any]:
    with suppress(FileNotFoundError):
        return dict(json.loads((node.data / "temporal" / "temporal.json").read_text()))
    return {}


def list_ports(node: NodeProcess) -> list[int]:
    """Return the TCP ports of the node and its servers, in whichever network namespace they listen."""
    own, ports = psutil.Process(node.pid), set[int]()
    for process in (own, *own.children(recursive=True), *find_temporal_processes(node.data)):
        with suppress(FileNotFoundError, ProcessLookupError):
            root = Path(f"/proc/{process.pid}")
            files = set()
            for descriptor in (root / "fd").iterdir():
                with suppress(FileNotFoundError):
                    files.add(os.readlink(descriptor))
            rows = [row.split() for table in root.glob("net/tcp*") for row in table.read_text().splitlines()[1:]]
            ports |= {int(row[1][-4:], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in files}
    return sorted(ports)


def build_body(name: str) -> str:
    return json.dumps({"namespace": name, "workflowExecutionRetentionPeriod": "86400s"})


def build_http_request(name: str) -> bytes:
    """Return a request for the HTTP API. Its headers also pass the CSRF check of the web UI."""
    headers = "Host: localhost\r\nConnection: close\r\nCookie: _csrf=x\r\nX-CSRF-Token: x\r\n"
    body = build_body(name)
    return f"POST /api/v1/namespaces HTTP/1.1\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def build_grpc_request(name: str) -> bytes:
    """Return the HTTP/2 frames of one call (RFC 9113), so that an intruder needs only `nc`."""

    def frame(kind: int, flags: int, stream: int, data: bytes) -> bytes:
        return len(data).to_bytes(3) + bytes((kind, flags)) + stream.to_bytes(4) + data

    path = "/temporal.api.workflowservice.v1.WorkflowService/RegisterNamespace"
    headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost"}
    headers |= {"content-type": "application/grpc", "te": "trailers"}
    block = "".join(f"\0{chr(len(key))}{key}{chr(len(value))}{value}" for key, value in headers.items()).encode()
    request = RegisterNamespaceRequest(namespace=name, workflow_execution_retention_period=Duration(seconds=86400))
    message = request.ByteSize().to_bytes(5) + request.SerializeToString()
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + frame(1, 4, 1, block) + frame(0, 1, 1, message)


def build_script(node: NodeProcess, intruder: str, ports: list[int]) -> str:
    """Return a script that calls every port, and prints the sockets that it may open, followed by `tried`."""
    requests = (build_http_request(f"{intruder}-http"), build_grpc_request(f"{intruder}-grpc"))
    return f"""
        for request in {" ".join(base64.b64encode(each).decode() for each in requests)}; do
            for port in {" ".join(map(str, ports))}; do
                (echo $request | base64 -d; sleep 3) | timeout 8 busybox nc 127.0.0.1 $port >/dev/null 2>&1 &
            done
        done
        for directory in {node.data}/temporal /proc/*/cwd /proc/*/fd/*/temporal; do
            for name in grpc.sock ui.sock; do test -w $directory/$name && echo $directory/$name; done
        done
        wait; echo tried"""


def intrude(node: RestrictedNode) -> set[str]:
    """Start the node, let every intruder try every port, and return the calls that reached Temporal."""
    require_sandbox()
    node.extra |= {
        "IARNET_TASKS__PROCESS__ENABLED": "true",
        "IARNET_TASKS__PROCESS__WORK_DIR": str(node.directory / "tasks"),
        "IARNET_TASKS__PROCESS__READ_ONLY_PATHS": json.dumps([str(node.directory.parent)]),
    }
    node.up(180)
    source = application(node.directory / "hostile-page", server())
    subprocess.run(["chown", "-R", str(node.uid), node.directory / "hostile-page"], check=True)
    node.ok("deploy", source.url, "--name", "hostile-page")
    ports = list_ports(node)
    assert urlsplit(node.url).port in ports
    assert len(ports) > 7, "Temporal alone has seven"

    (task,) = submit(node, describe_script(build_script(node, "task", ports), type="process", image=""))
    command = ["sh", "-c", build_script(node, "user", ports)]
    assert subprocess.check_output(command, user=OTHER_UID, group=OTHER_UID, extra_groups=[], cwd="/") == b"tried\n"
    # The host's network is more than any application gets.
    container = ["docker", "--host", node.docker_url, "run", "--rm", "--network=host", IMAGE, "sh", "-c"]
    assert subprocess.check_output([*container, build_script(node, "container", ports)]) == b"tried\n"
    with launch_chromium() as browser:
        page = browser.new_page()
        page.goto(node.address("hostile-page"))
        page.evaluate(FETCH_ALL, [ports, build_body("page-http")])
    wait_for_end(node, task)
    assert read_output(node, task) == ["tried"]

    listed = node.temporal("operator", "namespace", "list", "-o", "json").json
    return {each["namespaceInfo"]["name"] for each in listed} - {"default", "iarnet", "temporal-system"}


@pytest.mark.main_path
@pytest.mark.parametrize(
    ("uid", "isolation"),
    [(0, "namespace"), (NODE_UID, "namespace"), (NODE_UID, "container")],
    ids=["root", "ordinary-user", "container-fallback"],
)
def test_no_intruder_reaches_temporal(create_node: CreateNode, uid: int, isolation: str) -> None:
    node = create_node(uid, may_unshare=isolation == "namespace")
    assert intrude(node) == set()
    assert read_record(node)["isolation"] == isolation
    assert "DNS load balancing" not in node.log.read_text()
    with httpx.Client(transport=httpx.HTTPTransport(uds=str(node.temporal_sockets.ui))) as ui:
        assert ui.get("http://localhost/api/v1/namespaces/iarnet").is_success


@pytest.mark.main_path
def test_every_intruder_reaches_an_unisolated_server(create_node: CreateNode) -> None:
    node = create_node(IARNET_TEMPORAL__ISOLATED="false")
    assert intrude(node) == {"page-http", *(f"{who}-{how}" for who in SCRIPTED for how in ("http", "grpc"))}
    assert "not isolated: every local user" in node.log.read_text()
    assert "none: every local user" in node.cli("--json", "doctor").out

    sockets = psutil.Process(read_record(node)["pid"]).net_connections()
    ports = {each.laddr.port for each in sockets if each.status == psutil.CONN_LISTEN}
    services = ({"name": "loop", "endpoints": [f"http://127.0.0.1:{port}"]} for port in ports)
    assert {node.api("POST", "/api/v1/services", each).json().get("code") for each in services} == {"InvalidUrl"}

    node.kill()
    del node.extra["IARNET_TEMPORAL__ISOLATED"]
    node.up()
    assert read_record(node)["isolation"] == "namespace", "an exposed server is not adopted"


@pytest.mark.main_path
def test_refuses_to_start_without_isolation(create_node: CreateNode) -> None:
    node = create_node(may_unshare=False, IARNET_DOCKER__HOST="none", IARNET_TASKS__PROCESS__ENABLED="true")
    node.start()
    until(lambda: node.is_dead, "the node exits")
    output = " ".join(node.log.read_text().split())
    for expected in ("cannot be isolated", "Operation not permitted", "temporal.isolated", "every local user"):
        assert expected in output
    assert "Traceback" not in output
    assert not find_temporal_processes(node.data)


@pytest.mark.parametrize("isolation", ["namespace", "container"])
def test_server_is_adopted_restarted_and_removed(create_node: CreateNode, isolation: str) -> None:
    node = create_node(NODE_UID, may_unshare=isolation == "namespace")
    node.directory /= "too-long-for-a-socket-" * 5
    node.up()
    first = read_record(node)
    node.kill()
    assert node.temporal("workflow", "list").code == 0
    node.up()
    assert read_record(node) == first | {"isolation": isolation}

    def replace_by_killing(index: int) -> None:
        process = psutil.Process(read_record(node)["pid"])
        (process, *process.children())[index].kill()
        until(lambda: read_record(node).get("pid", process.pid) != process.pid, "another server runs")
        until(lambda: node.is_responding, "the node is healthy")
        assert len(find_temporal_processes(node.data)) == 2

    replace_by_killing(0)  # the server
    replace_by_killing(1)  # the relay
    with docker.APIClient(node.docker_url) as engine:
        ours = {"volume": str(node.data / "temporal")}
        assert len(engine.containers(all=True, filters=ours)) == (isolation == "container")
        assert node.down() == 0
        until(lambda: not engine.containers(all=True, filters=ours), "the container is removed")
    assert not find_temporal_processes(node.data)


def test_replaces_a_server_that_was_started_with_open_ports(create_node: CreateNode) -> None:
    node, port = create_node(), str(find_free_port())
    (database := node.data / "temporal" / "temporal.db").parent.mkdir()
    program = str(PROGRAMS / "temporal")
    old = subprocess.Popen([program, "server", "start-dev", "--headless", "-p", port, "--db-filename", str(database)])
    until(lambda: not subprocess.call([program, "workflow", "list", "--address", f"localhost:{port}"]), "it is up")
    node.up()
    assert old.poll() is not None
    assert read_record(node)["isolation"] == "namespace"
