"""The audit log and the rate limits of a real node, across a crash."""

import json
from collections.abc import Iterator
from typing import Any

import grpc
import httpx
import pytest

from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, submit, wait_for_end
from tests.support.node.temporal_cli import Workstation


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    settings = {
        "IARNET_FAULTS": str(directory),
        "IARNET_TRUSTED_PROXIES": "127.0.0.2",
        "IARNET_RATE_LIMITS__FAILED_AUTHENTICATIONS": "1/hour",
        "IARNET_GRPC__ANALYSIS_LISTEN_ADDR": "127.0.0.1:0",
    }
    with run_node(directory, docker_url, **settings) as made:
        yield made


def list_records(node: NodeProcess, query: str) -> list[Any]:
    return node.api("GET", f"/api/v1/audit?{query}").raise_for_status().json()["records"][::-1]


def test_only_a_trusted_proxy_names_the_source(node: NodeProcess) -> None:
    statuses = []
    for address in ("127.0.0.1", "127.0.0.2"):
        with httpx.Client(transport=httpx.HTTPTransport(local_address=address), timeout=60) as client:
            for claimed in ("192.0.2.1", "192.0.2.1, 192.0.2.2"):
                response = client.get(f"{node.url}/api/v1/apps", headers={"X-Forwarded-For": claimed})
                statuses.append(response.status_code)
    assert statuses == [401, 429, 401, 401]
    assert int(HTTP.get(f"{node.url}/api/v1/apps").headers["retry-after"]) > 0
    file = node.data / "grpc_address"
    address = until(lambda: file.exists() and file.read_text(), "the gRPC server listens")
    with grpc.insecure_channel(address) as channel, pytest.raises(grpc.RpcError) as refused:
        channel.unary_unary("/CodeAnalysisService/AnalyzeCode")(b"", timeout=60)
    assert refused.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    sources = [record["source"] for record in list_records(node, "outcome=denied")]
    assert sources == ["127.0.0.1", "127.0.0.1", "192.0.2.1", "192.0.2.2", "127.0.0.1", "127.0.0.1"]


def test_every_change_is_recorded_across_a_crash(node: NodeProcess) -> None:
    checkpoint = node.directory / "checkpoint.json"
    checkpoint.write_text(node.ok("admin", "audit", "checkpoint").out)
    (node.directory / "app.created").touch()
    with pytest.raises(httpx.TransportError):
        node.api("POST", "/api/v1/apps", {"name": "audited", "url": f"file://{node.directory}/missing"})
    until(lambda: node.is_dead, "the node crashes")
    node.up()

    (submitted,) = submit(node, describe_script("true"))
    request = json.dumps({"id": "byhand", "spec": describe_script("true")})
    options = ("--type", "RunTask", "-t", "iarnet", "--workflow-id", "task.byhand", "--input", request)
    workstation = Workstation(node.directory)
    workstation.set_up(node.url, node.token)
    workstation.temporal("workflow", "start", *options)
    until(lambda: node.api("GET", "/api/v1/tasks/byhand").is_success, "the task is submitted")
    for task_id in (submitted, "byhand"):
        wait_for_end(node, task_id)

    (crashed,) = until(lambda: list_records(node, "outcome=unknown"), "the intent is sealed", within_s=180)
    assert (crashed["actor"], crashed["action"], crashed["project"]) == ("local-admin", "app.create", "default")
    found = [(record["actor"], record["action"], record["target"]) for record in list_records(node, "")]
    assert ("local-admin", "task.run", submitted) in found
    assert ("local-admin", "workflow.start", "task.byhand") in found
    actions = sorted(record["action"] for record in list_records(node, "action=resource"))
    assert actions == ["resource.allocate"] * 2 + ["resource.release"] * 2
    node.ok("admin", "audit", "verify", "--checkpoint", str(checkpoint))
