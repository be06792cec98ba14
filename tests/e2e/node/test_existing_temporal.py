"""A node with an external Temporal server and its store on PostgreSQL."""

import asyncio
import json
import secrets
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import psutil
import pytest

from iarnet.config.settings import load_settings
from iarnet.errors import IarnetError, PrerequisiteMissing
from tests.support import postgres
from tests.support.node.busybox import application, server
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import PROGRAMS, NodeProcess, run_node, until
from tests.support.node.threaded_relay import run_relay
from tests.support.ports import find_free_port
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls
from workers.temporal.client import connect_temporal

OPT_OUT = {"ALLOW_UNAUTHENTICATED": "true"}
ATTRIBUTES = {"IarnetApp", "IarnetNode", "IarnetCause", "IarnetRevision"}


@dataclass(frozen=True)
class Server:
    """An external Temporal server."""

    process: subprocess.Popen[bytes]
    port: int

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def cli(self, *words: str) -> Any:
        command = [str(PROGRAMS / "temporal"), *words, "--address", self.address, "--output", "json"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout) if done.stdout.startswith(("{", "[")) else done.stdout


@pytest.fixture(scope="module")
def temporal(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    port, ui_port = find_free_port(), find_free_port()
    log = tmp_path_factory.mktemp("temporal") / "log"
    with log.open("wb") as output:
        command = ["server", "start-dev", "--ip", "127.0.0.1", "--port", str(port), "--ui-port", str(ui_port)]
        process = subprocess.Popen(
            [PROGRAMS / "temporal", *command, "--log-level", "error"],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
    made = Server(process, port)
    try:
        until(lambda: healthy(made), f"Temporal answers: {log.read_text()}")
        yield made
    finally:
        process.terminate()
        process.wait(20)


@pytest.fixture(scope="module")
def postgresql() -> Iterator[str]:
    with postgres.temporary_cluster() as url:
        yield url


@contextmanager
def run_external_node(directory: Path, docker_url: str, postgresql: str, **temporal: str) -> Iterator[NodeProcess]:
    """`temporal`: keys of that section, in the form of variables."""
    database = f"iarnet_{secrets.token_hex(4)}"
    postgres.execute_sql(postgresql, f"CREATE DATABASE {database}")
    with run_node(
        directory, docker_url, IARNET_DATABASE_URL=f"{postgresql}/{database}", **variables(temporal)
    ) as running:
        yield running


def test_creates_namespace_and_leaves_server_running(
    tmp_path: Path, repositories: Path, docker_url: str, temporal: Server, postgresql: str
) -> None:
    with run_external_node(tmp_path, docker_url, postgresql, ADDRESS=temporal.address, **OPT_OUT) as running:
        found = temporal.cli("operator", "namespace", "describe", "--namespace", "iarnet")
        assert retention_days(found) == 30
        known = temporal.cli("operator", "search-attribute", "list", "--namespace", "iarnet")
        assert set(known["customAttributes"]) >= ATTRIBUTES, known
        doctor = {c["name"]: c for c in running.cli("doctor", "--json").json["checks"]}
        assert doctor["temporal"]["state"] == doctor["database"]["state"] == "ok", doctor
        check_life_cycle(running, repositories, docker_url, "guest")
        runs = temporal.cli("workflow", "list", "--namespace", "iarnet", "--query", 'IarnetApp="guest"')
        assert {"DeployApp", "DeleteApp"} <= {run["type"]["name"] for run in runs}
        assert running.down() == 0
        assert not (running.data / "temporal").exists()
        assert not (running.data / "iarnet.db").exists()
    assert temporal.process.poll() is None
    assert healthy(temporal)


def test_over_tls_with_a_client_certificate(
    tmp_path: Path, repositories: Path, docker_url: str, temporal: Server, postgresql: str
) -> None:
    """The namespace already exists, with one day of retention."""
    temporal.cli("operator", "namespace", "create", "--namespace", "theirs", "--retention", "24h")
    authority = CertificateAuthority()
    files = certificates(tmp_path, authority)
    with run_relay(temporal.address, server_tls_context(tmp_path, authority)) as secured:
        settings = {"ADDRESS": f"127.0.0.1:{secured.port}", "NAMESPACE": "theirs", **files}
        with run_external_node(tmp_path / "node", docker_url, postgresql, **settings) as running:
            check_life_cycle(running, repositories, docker_url, "sealed")
    assert retention_days(temporal.cli("operator", "namespace", "describe", "--namespace", "theirs")) == 30


def test_node_exits_when_temporal_is_unreachable(tmp_path: Path) -> None:
    never = NodeProcess(tmp_path, "none", extra=variables({"ADDRESS": "127.0.0.1:1", **OPT_OUT}))
    done = never.cli("--json", "up", timeout_s=60)
    assert done.code == 1
    error = json.loads(done.err.splitlines()[-1])["error"]
    assert (error["code"], error["where"]) == ("PrerequisiteMissing", "temporal.address")
    assert error["message"] == "Cannot connect to Temporal at 127.0.0.1:1: connection refused."


@pytest.mark.parametrize("tls", [{}, {"TLS__ENABLED": "true"}, {"TLS__CERT_FILE": "a.pem", "TLS__KEY_FILE": "a.key"}])
def test_node_refuses_a_server_without_credentials(tmp_path: Path, tls: dict[str, str]) -> None:
    done = NodeProcess(tmp_path, "none", extra=variables({"ADDRESS": "127.0.0.1:1", **tls})).cli("--json", "up")
    error = json.loads(done.err.splitlines()[-1])["error"]
    assert (error["code"], "temporal.allow_unauthenticated" in error["message"]) == ("InvalidConfig", True)


async def test_classifies_connection_errors(tmp_path: Path, temporal: Server) -> None:
    """A server that never responds must hit our own timeout."""
    ours, theirs = certificates(tmp_path / "ours", CertificateAuthority()), CertificateAuthority()
    right = certificates(tmp_path / "theirs", theirs)
    with (
        run_relay(temporal.address, server_tls_context(tmp_path, theirs)) as secured,
        socket.create_server(("", 0)) as silent,
    ):
        tls = f"127.0.0.1:{secured.port}"
        nobody = f"127.0.0.1:{silent.getsockname()[1]}"
        cases: list[tuple[dict[str, str], str]] = [
            ({"ADDRESS": "no.invalid:7233"}, "host not found"),
            ({"ADDRESS": nobody}, "connection timed out"),
            ({"ADDRESS": tls}, "the server closed the connection"),
            ({"ADDRESS": tls, **ours}, "its certificate is not trusted"),
            (
                {"ADDRESS": tls, **right, "TLS__SERVER_NAME": "else.example"},
                "its certificate is for another host name",
            ),
            ({"ADDRESS": temporal.address, **right}, "the server does not use TLS"),
        ]
        errors = await asyncio.gather(*(get_connection_error(tmp_path, case) for case, _ in cases))
    assert [error.message.split(": ", 1)[1] for error in errors] == [f"{why}." for _, why in cases]
    assert all(isinstance(error, PrerequisiteMissing) and error.hint for error in errors)


async def test_reports_unreadable_certificate(tmp_path: Path, temporal: Server) -> None:
    settings = {"ADDRESS": temporal.address, "TLS__ENABLED": "true", "TLS__CA_FILE": "/no/ca.pem"}
    error = await get_connection_error(tmp_path, settings)
    assert (error.code, error.where) == ("InvalidConfig", "temporal.tls.ca_file")


def check_life_cycle(running: NodeProcess, repositories: Path, docker_url: str, app: str) -> None:
    """Deploy, use and delete an application, and check that nothing is left."""
    source = application(repositories / app, server())
    running.ok("deploy", source.url, "--name", app)
    assert httpx.get(running.address(app)).text == "ok\n"
    running.ok("apps", "rm", app, "--yes")
    assert list_engine_objects(docker_url, app) == []


async def get_connection_error(directory: Path, temporal: dict[str, str]) -> IarnetError:
    environ = {**variables(temporal | OPT_OUT), "IARNET_DATA_DIR": str(directory)}
    settings = load_settings(None, environ, {}).settings
    with pytest.raises(IarnetError) as refused:
        async with connect_temporal(settings, "test@1"):
            pass
    return refused.value


def variables(temporal: dict[str, str]) -> dict[str, str]:
    return {f"IARNET_TEMPORAL__{key}": value for key, value in temporal.items()}


def certificates(directory: Path, authority: CertificateAuthority) -> dict[str, str]:
    """Write a client certificate and return the settings that use it."""
    directory.mkdir(parents=True, exist_ok=True)
    certificate, key = authority.issue("node")
    files = {"CA_FILE": authority.pem, "CERT_FILE": certificate, "KEY_FILE": key}
    for name, text in files.items():
        (directory / f"{name}.pem").write_text(text)
    return {"TLS__ENABLED": "true", **{f"TLS__{name}": str(directory / f"{name}.pem") for name in files}}


def server_tls_context(directory: Path, authority: CertificateAuthority) -> ssl.SSLContext:
    """Return a server TLS context that offers HTTP/2 for gRPC."""
    folder = directory / "server"
    folder.mkdir()
    context = mutual_tls(authority, folder)
    context.set_alpn_protocols(["h2"])
    return context


def retention_days(namespace: Any) -> float:
    """Return the namespace's retention in days."""
    kept = namespace["config"]["workflowExecutionRetentionTtl"]
    return float(str(kept).removesuffix("s")) / 86400


def healthy(server: Server) -> bool:
    command = [str(PROGRAMS / "temporal"), "operator", "cluster", "health", "--address", server.address]
    assert psutil.pid_exists(server.process.pid)
    return subprocess.run(command, capture_output=True, timeout=60, check=False).returncode == 0
