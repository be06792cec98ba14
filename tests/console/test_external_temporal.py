"""The Temporal of `docker-compose.temporal.yml` is closed to everyone, except to administrators through the node."""

import socket
import ssl
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest
from playwright.sync_api import Browser, expect

from tests.support.console.browser import TIMEOUT_MS
from tests.support.console.temporal_ui import start_workflow
from tests.support.node.harness import HTTP
from tests.support.node.temporal_cli import Workstation
from tests.support.node.topology import Topology, run_processes, run_topology, run_ui_server
from tests.support.ports import find_free_port

pytestmark = pytest.mark.timeout(2400)


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Topology]:
    with run_topology(tmp_path_factory.mktemp("servers"), docker_url) as made:
        yield made


def test_every_port_requires_a_client_certificate(topology: Topology) -> None:
    listeners = [each for each in psutil.net_connections("tcp") if each.status == psutil.CONN_LISTEN]
    (pid,) = (each.pid for each in listeners if "{}:{}".format(*each.laddr) == topology.temporal_address)
    addresses = [each.laddr for each in listeners if each.pid == pid and each.laddr]
    assert len(addresses) >= 8, "gRPC, HTTP and membership ports"
    context = ssl.create_default_context(cafile=topology.shared["IARNET_TEMPORAL__TLS__CA_FILE"])
    context.set_alpn_protocols(["h2"])
    for address in addresses:
        with (
            socket.create_connection(address, 30) as plain,
            context.wrap_socket(plain, server_hostname="temporal") as secured,
            pytest.raises(ssl.SSLError, match="CERTIFICATE_REQUIRED"),
        ):
            secured.recv(1)


def test_ui_and_cli_work_only_through_the_node(topology: Topology, browser: Browser, tmp_path: Path) -> None:
    api, port, ui_port = topology.api("api"), find_free_port(), find_free_port()
    upstream = f"http://127.0.0.1:{ui_port}"
    api.extra |= {"IARNET_TEMPORAL__PORT": str(port), "IARNET_TEMPORAL__UI_UPSTREAM": upstream}
    with (
        run_processes(topology.docker_url, api, topology.worker("runner")),
        run_ui_server(tmp_path, ui_port, f"127.0.0.1:{port}"),
        browser.new_context() as context,
    ):
        direct = f"{upstream}/api/v1/namespaces/iarnet/workflows"
        assert HTTP.get(direct).status_code == 403
        assert HTTP.post(f"{direct}/prune.1", json={}, headers={"Authorization": "Bearer guess"}).status_code == 403

        context.set_default_timeout(TIMEOUT_MS)
        page = context.new_page()
        page.goto(api.ok("node", "temporal", "ui").out.strip())
        start_workflow(page, "AnalyzeApp", "analyze.absent.1", {"app": "absent"})
        page.goto(api.ok("node", "temporal", "ui", "analyze.absent.1").out.strip())
        expect(page.get_by_role("textbox", name="Input")).to_contain_text('"app": "absent"')
        (record,) = api.api("GET", "/api/v1/audit?action=workflow").json()["records"]
        assert (record["actor"], record["target"]) == ("local-admin", "analyze.absent.1")

        workstation = Workstation(tmp_path)
        workstation.set_up(api.url, api.token)
        assert "AnalyzeApp" in workstation.temporal("workflow", "describe", "-w", "analyze.absent.1").out
