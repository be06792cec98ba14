"""Access control: the API needs the token, and containers cannot reach the node."""

import json
from collections.abc import Iterator
from pathlib import Path
from socket import AF_INET
from urllib.parse import urlsplit

import docker
import psutil
import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.providers.docker_engine import exec_output, sweeping_client


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.mark.main_path
@pytest.mark.parametrize(
    ("headers", "status", "code", "where"),
    [
        ({}, 401, "Unauthorized", "Authorization"),
        ({"Authorization": "Bearer wrong"}, 401, "Unauthorized", "Authorization"),
        ({"Authorization": "Bearer"}, 401, "Unauthorized", "Authorization"),
        ({"Authorization": "Basic TOKEN"}, 401, "Unauthorized", "Authorization"),
        ({"Authorization": "Bearer TOKEN", "Host": "evil.example"}, 403, "Forbidden", "Host"),
        ({"Authorization": "Bearer TOKEN", "Origin": "https://evil.example"}, 403, "Forbidden", "Origin"),
        ({"Authorization": "Bearer TOKEN", "Origin": "null"}, 403, "Forbidden", "Origin"),
    ],
)
def test_rejects_requests_without_token_or_from_foreign_origins(
    running: NodeProcess, headers: dict[str, str], status: int, code: str, where: str
) -> None:
    arguments = {name: value.replace("TOKEN", running.token) for name, value in headers.items()}
    for method, path in (("GET", "/api/v1/apps"), ("POST", "/api/v1/apps"), ("GET", "/application/apps")):
        answer = HTTP.request(
            method, f"{running.url}{path}", headers=arguments, json={} if method == "POST" else None
        )
        assert answer.status_code == status
        assert answer.headers["content-type"] == "application/problem+json"
        problem = answer.json()
        assert (problem["code"], problem["where"]) == (code, where)
        assert problem["hint"]
        assert running.token not in answer.text


@pytest.mark.main_path
def test_cli_reports_invalid_token(running: NodeProcess) -> None:
    refused = running.cli("--json", "--token", "wrong", "apps", "ls")
    assert refused.code == 3
    assert json.loads(refused.err)["error"]["code"] == "Unauthorized"


@pytest.mark.main_path
def test_container_cannot_reach_node_ports(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """No host address exposes the API, Temporal or its UI to a container. Envoy exposes only served ports."""
    source = application(repositories / "within", server())
    running.ok("deploy", source.url, "--name", "within")
    name = find_container(engine, "iarnet-within-web-r1-0")
    published = urlsplit(running.address("within")).port
    assert process_ports(running.data / "gateway" / "process.json") == {8080, published}
    assert running.process
    ports = listening(running.process.pid)
    assert urlsplit(running.url).port in ports

    def answers(host: str, port: int | None) -> bool:
        """Whether anything listens there for the container."""
        made = engine.exec_create(name, ["nc", "-w", "3", host, str(port), "-e", "true"])["Id"]
        engine.exec_start(made)
        return bool(engine.exec_inspect(made)["ExitCode"] == 0)

    hosts = addresses(engine, name)
    assert all(answers(host, published) for host in hosts), (
        "the host is reachable at each address, so the next check is meaningful"
    )
    assert [f"{host}:{port}" for host in hosts for port in ports if answers(host, port)] == []


def test_container_needs_token_when_node_listens_on_all_addresses(
    docker_url: str, tmp_path: Path, engine: docker.APIClient
) -> None:
    wide = {"IARNET_LISTEN_ADDR": ":0", "IARNET_INSECURE_LISTEN": "true", "IARNET_ALLOWED_HOSTS": '["node.example"]'}
    with run_node(tmp_path / "wide", docker_url, **wide) as open_node:
        source = application(tmp_path / "outward", worker("asks"))
        open_node.ok("deploy", source.url, "--name", "outward")
        name, port = find_container(engine, "iarnet-outward-asks-r1-0"), urlsplit(open_node.url).port

        def told(host: str, path: str, **headers: str) -> str:
            arguments = [word for key, value in headers.items() for word in ("--header", f"{key}: {value}")]
            return exec_output(engine, name, "wget", "-S", "-O", "-", *arguments, f"http://{host}:{port}{path}")

        for host in addresses(engine, name):
            ours = {"Host": "node.example"}
            assert " 200 OK" in told(host, "/api/health"), "the node is reachable"
            assert " 401 " in told(host, "/api/v1/apps", **ours)
            assert " 401 " in told(host, "/api/v1/apps", **ours, Authorization="Bearer wrong")
            right = {"Authorization": f"Bearer {open_node.token}"}
            assert " 403 " in told(host, "/api/v1/apps", **right), "the Host header is checked too"
            assert '"outward"' in told(host, "/api/v1/apps", **ours, **right)


def addresses(engine: docker.APIClient, container: str) -> list[str]:
    """Return the host addresses that a container could try, except other applications' short-lived bridges."""
    network = next(iter(engine.inspect_container(container)["NetworkSettings"]["Networks"].values()))
    stay = {name: found for name, found in psutil.net_if_addrs().items() if not name.startswith("br-")}
    own = {a.address for found in stay.values() for a in found if a.family == AF_INET}
    return sorted({network["Gateway"], *own} - {"127.0.0.1"})


def process_ports(record: Path) -> set[int]:
    return listening(json.loads(record.read_text())["pid"])


def listening(pid: int) -> set[int]:
    found = psutil.Process(pid).net_connections("tcp")
    return {each.laddr.port for each in found if each.status == psutil.CONN_LISTEN}
