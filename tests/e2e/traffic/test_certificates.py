"""Domains whose certificates come from a real ACME server, on a node that is killed and restarted."""

import hashlib
import json
import socket
import ssl
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import pytest

from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.ports import find_free_port
from tests.support.traffic.pebble_server import PebbleServer, run_pebble

HOST, LOST = "minted.example.org", "lost.example.org"


@dataclass(frozen=True)
class AcmeNode:
    """A node and an ACME server. Clients trust only that server's root."""

    node: NodeProcess
    pebble: PebbleServer
    https_port: int
    trusting: ssl.SSLContext

    def greeted(self, host: str = HOST) -> tuple[str, str]:
        """The last line of the answer, and the SHA-256 of the certificate."""
        with (
            socket.create_connection(("127.0.0.1", self.https_port), timeout=30) as plain,
            self.trusting.wrap_socket(plain, server_hostname=host) as tls,
        ):
            tls.sendall(f"GET / HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n".encode())
            answer = b"".join(iter(lambda: tls.recv(4096), b"")).decode()
            return answer.splitlines()[-1], hashlib.sha256(tls.getpeercert(binary_form=True) or b"").hexdigest()

    def answers(self, host: str) -> bool:
        """Return False while the TLS handshake for `host` fails."""
        try:
            return self.greeted(host)[0] == "ok"
        except (ssl.SSLError, ConnectionResetError):
            return False

    def domain(self, host: str) -> Any:
        found = self.node.api("GET", "/api/v1/communication/domains").json()["domains"]
        return next((domain for domain in found if domain["host"] == host), None)

    def watch(self, host: str) -> str:
        """The status of its run."""
        told = self.node.temporal("workflow", "describe", "--workflow-id", f"certificate.{host}", "-o", "json")
        return str(json.loads(told.out)["workflowExecutionInfo"]["status"])


@pytest.fixture(scope="module")
async def acme_node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> AsyncIterator[AcmeNode]:
    folder, http_port, https_port = tmp_path_factory.mktemp("node"), find_free_port(), find_free_port()
    async with run_pebble(folder, http_port) as pebble:
        settings = {
            "IARNET_GATEWAY__HTTP_PORT": str(http_port),
            "IARNET_GATEWAY__HTTPS_PORT": str(https_port),
            "IARNET_GATEWAY__ACME__DIRECTORY": pebble.directory,
            "IARNET_GATEWAY__ACME__CA_BUNDLE": str(pebble.ca_bundle),
            "IARNET_GATEWAY__ACME__AGREE": "true",
        }
        with run_node(folder / "node", docker_url, **settings) as running:
            trusting = ssl.create_default_context(cadata=await pebble.root())
            yield AcmeNode(running, pebble, https_port, trusting)


@pytest.fixture(scope="module")
def minted(acme_node: AcmeNode, tmp_path_factory: pytest.TempPathFactory) -> None:
    source = application(tmp_path_factory.mktemp("repository") / "minted", server(publish="false"))
    acme_node.node.ok("deploy", source.url, "--name", "minted")
    added = acme_node.node.ok("domains", "create", "-a", "minted", HOST, "web", "--acme")
    assert added.out.strip().endswith("ready")


async def test_failed_issuance_is_reported_and_isolated(acme_node: AcmeNode, minted: None) -> None:
    await acme_node.pebble.break_dns(LOST)
    refused = acme_node.node.cli("domains", "create", "-a", "minted", LOST, "web", "--acme")
    assert refused.code != 0
    assert LOST in refused.err
    assert "The domain must resolve to this machine" in refused.err
    assert acme_node.domain(LOST)["state"] == "failed"
    assert acme_node.greeted()[0] == "ok"
    await acme_node.pebble.restore_dns(LOST)
    acme_node.node.temporal("workflow", "signal", "-w", f"certificate.{LOST}", "--name", "changed", "--input", "{}")
    until(lambda: acme_node.domain(LOST)["state"] == "ready", "it has a certificate when it is tried again")
    until(lambda: acme_node.answers(LOST), "a moment after that it is used")


async def test_restarted_node_restarts_missing_certificate_watch(acme_node: AcmeNode, minted: None) -> None:
    before = acme_node.greeted()
    acme_node.node.kill()
    acme_node.node.temporal("workflow", "terminate", "--workflow-id", f"certificate.{HOST}")
    assert acme_node.greeted() == before
    acme_node.node.up()
    until(lambda: acme_node.watch(HOST).endswith("RUNNING"), "its certificate is watched again")
    until(lambda: acme_node.greeted() != before, "a new one is in use")
    assert acme_node.greeted()[0] == "ok"


async def test_deleting_application_removes_domains_and_keys(acme_node: AcmeNode, minted: None) -> None:
    acme_node.node.ok("apps", "rm", "minted", "--yes")
    until(lambda: acme_node.watch(HOST).endswith("COMPLETED"), "its watch has ended")
    assert acme_node.domain(HOST) is None
    kept = json.loads(acme_node.node.ok("env", "secrets", "ls", "--json").out)["names"]
    assert [name for name in kept if name.startswith(f"tls/{HOST}")] == []
    assert any(name.startswith("acme/") for name in kept)
