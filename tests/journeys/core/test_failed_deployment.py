"""A deployment fails because a dependency is down. Its owner reads why in Temporal's web UI, and presses Reset."""

import json
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import ip_network
from pathlib import Path

import docker
import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import TIMEOUT_MS, launch_chromium
from tests.support.console.temporal_ui import run_in_terminal
from tests.support.node.harness import HTTP, InstalledNode, NodeProcess, run_node
from tests.support.node.repository import repository
from tests.support.node.temporal_cli import Workstation
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import engine_url

COMPOSE = """
services:
  ledger:
    build: .
    command: [sh, /ledger.sh]
    init: true
    expose: ["8080"]
    volumes: ["data:/data"]
  web:
    build: .
    command: [sh, /web.sh]
    init: true
    ports: ["8080"]
    depends_on: [ledger]
    environment: {{RATES: "http://{rates}/euro"}}
volumes:
  data:
"""
# The ledger counts in memory, so its entries show a restart as well as a loss.
LEDGER = """
(n=0; while :; do n=$((n + 1)); echo $n >> /data/entries; sleep 0.2; done) &
exec httpd -f -p 8080 -h /data
"""
WEB = """
wget -qO /tmp/index.html "$RATES" || { echo "fatal: the exchange rates are unreachable" >&2; exit 1; }
wget -qO /tmp/entries http://ledger:8080/entries
exec httpd -f -p 8080 -h /tmp
"""


@pytest.fixture
def node(tmp_path: Path) -> Iterator[NodeProcess]:
    with run_node(tmp_path / "node", engine_url(), kind=InstalledNode) as made:
        yield made


@pytest.fixture
def page() -> Iterator[Page]:
    with launch_chromium() as browser, browser.new_context(viewport={"width": 1600, "height": 1000}) as profile:
        profile.set_default_timeout(TIMEOUT_MS)
        yield profile.new_page()


def test_failed_deployment(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    host, port = find_bridge_address(), find_free_port()
    source = repository(
        tmp_path / "shop",
        compose_DOT_yaml=COMPOSE.format(rates=f"{host}:{port}"),
        Dockerfile="FROM busybox:stable\nCOPY *.sh /\n",
        ledger_DOT_sh=LEDGER,
        web_DOT_sh=WEB,
    )

    # The deployment fails, and its link shows the component and the cause.
    (link,) = re.findall(r"http://\S+key=[\w.-]+", run_in_terminal(node, "deploy", source.url))
    page.goto(link)
    failure = page.get_by_text(re.compile("InstanceExited: web.*the exchange rates are unreachable", re.DOTALL))
    expect(failure.first).to_be_visible()
    expect(page.get_by_text("ledger: deploy iarnet-shop-ledger").first).to_be_visible()
    expect(page.locator("body")).not_to_contain_text(re.compile(r"Encoded failure|\.py\W+line \d"))
    assert "iarnet_temporal_" not in page.url
    written = node.ok("exec", "-a", "shop", "ledger", "cat", "/data/entries").out.split()
    ledger = node.containers("shop")["ledger"]

    with serve_rates(host, port, tmp_path / "rates"):
        # With the dependency back, Reset completes the deployment around the running ledger.
        press_reset(page)
        laptop = Workstation(tmp_path)
        laptop.set_up(node.url, node.token)
        shop = laptop.temporal("workflow", "result", "-w", "change.shop", "-o", "json").json["result"]
        assert HTTP.get(shop["addresses"]["web"]).text == "1.08"
        entries = HTTP.get(f"{shop['addresses']['web']}/entries").text.split()
        assert entries == [str(number + 1) for number in range(len(entries))]
        assert len(entries) > len(written) > 0
        assert node.containers("shop")["ledger"] == ledger

        # Temporal's CLI deploys a Git URL, and prints the address.
        request = json.dumps({"app": "outlet", "git": {"url": source.url}})
        start = ("--type", "DeployApp", "--task-queue", "iarnet", "-w", "change.outlet", "--input", request)
        (address,) = re.findall(r'"web":"(http://[^"]+)"', laptop.temporal("workflow", "execute", *start).out)
        assert HTTP.get(address).text == "1.08"

    # Every history replays: the failure, its reset, the retry, and the CLI's deployment.
    runs = laptop.temporal("workflow", "list", "--query", "WorkflowType = 'DeployApp'", "-o", "json").json
    assert len(runs) == 4
    for run in runs:
        node.ok("deployments", "replay", run["execution"]["workflowId"], "--run-id", run["execution"]["runId"])


def press_reset(page: Page) -> None:
    page.get_by_role("button", name="Reset").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("button").filter(has=page.locator("#reset-event-id")).click()
    page.get_by_role("option").last.click()
    with page.expect_response(lambda response: "/reset" in response.url) as reset:
        dialog.get_by_role("button", name="Confirm").click()
    assert reset.value.ok, reset.value.text()


def find_bridge_address() -> str:
    """Return an address of this machine that its containers reach."""
    with docker.APIClient(base_url=engine_url(), version="auto") as engine:
        return str(next(ip_network(engine.inspect_network("bridge")["IPAM"]["Config"][0]["Subnet"]).hosts()))


@contextmanager
def serve_rates(host: str, port: int, directory: Path) -> Iterator[None]:
    directory.mkdir()
    (directory / "euro").write_text("1.08")
    with ThreadingHTTPServer((host, port), partial(SimpleHTTPRequestHandler, directory=str(directory))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
