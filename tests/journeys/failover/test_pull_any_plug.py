"""A team asks for high availability on three machines. Each loses power in turn, and nobody runs a command."""

import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.client import HTTPException, HTTPResponse
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import cycle, pairwise
from pathlib import Path

import pytest

from tests.support.node.cluster import ClusterNode, create_cluster, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.node.repository import repository
from tests.support.node.three_hosts import is_controller, start_three_hosts
from tests.support.providers.docker_engine import IMAGE

pytestmark = pytest.mark.timeout(1800)

DOMAIN, REPORT_PORT = "shop.test", 8099
DECLARATION = """
high_availability: true
components:
  web:
    kind: web
    build: .
    ports: [8080]
    needs: [api]
    stop_grace_period: 1s
    schedules:
      report: {{cron: "* * * * *", command: "sh /report.sh {client}:{port}"}}
  api:
    kind: api
    build: .
    ports: [8080]
    publish: false
    stop_grace_period: 1s
domains:
  - {{host: {domain}, component: web}}
autoscalers:
  api: {{min_replicas: 2, max_replicas: 3, cpu_percent: 90}}
"""
DOCKERFILE = f"""FROM {IMAGE}
COPY index.html /www/
COPY page.sh /www/cgi-bin/page
COPY report.sh /
RUN chmod +x /www/cgi-bin/page
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
"""
PAGE = """#!/bin/sh
products=$(timeout 10 wget -qO- http://api:8080/) || { printf 'Status: 502\\r\\n\\r\\n'; exit; }
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$products"
"""
REPORT = 'wget -qO /dev/null http://api:8080/ && wget -qO- "http://$1/$IARNET_JOB_DUE_AT"\n'


@dataclass
class Visits:
    """What a customer has seen: the page of each visit with its time, and the errors of visits without one."""

    pages: list[tuple[float, str]] = field(default_factory=list)
    failures: list[list[str]] = field(default_factory=list)

    def wait_for_more(self, page: str) -> None:
        seen = len(self.pages)
        until(lambda: [text for _, text in self.pages[seen:]][-10:] == [page] * 10, f"the domain answers {page!r}")


def test_pull_any_plug(tmp_path: Path, docker_url: str, record_property: Callable[[str, object], None]) -> None:
    with create_cluster(tmp_path / "nodes") as cluster:
        n1, n2, n3 = nodes = start_three_hosts(cluster)
        client = cluster.internet.add_host()
        files = {"Dockerfile": DOCKERFILE, "index.html": "apples", "page.sh": PAGE, "report.sh": REPORT}
        files["iarnet.yaml"] = DECLARATION.format(domain=DOMAIN, client=client.ip, port=REPORT_PORT)
        source = repository(tmp_path / "shop", **files)

        # One setting gives both tiers two replicas, and the domain an address on each machine.
        n1.ok("deploy", source.url)
        wait_until_redundant(nodes)
        addresses = [node.host.ip for node in nodes]
        until(lambda: all(ip in n1.ok("domains", "ls").out for ip in addresses), "all DNS records are printed")
        trusted = ssl.create_default_context(cadata=n1.ok("domains", "ca").out)

        with keep_visiting(client, addresses, trusted) as visits, collect_reports(client) as reports:
            visits.wait_for_more("apples")
            # In this order, each has replicas when it fails, and control moves to n2 and back.
            for lost in (n1, n3, n2):
                survivors = [node for node in nodes if node is not lost]
                lost.kill_host()
                began, reported = time.monotonic(), len(reports)

                controller = until(lambda: find_controller(survivors), "a survivor is the controller", 180)  # noqa: B023
                record_property(f"controller_without_{lost.name}_s", round(time.monotonic() - began, 1))
                until(lambda: is_spread(survivors), "both survivors run both tiers", 180)  # noqa: B023
                until(lambda: is_autoscaled(controller), "the autoscaler measures both replicas", 120)  # noqa: B023
                until(lambda: len(reports) > reported, "the job runs", 180)  # noqa: B023
                visits.wait_for_more("apples")

                lost.restart_host()
                wait_for_convergence(*nodes)
                wait_until_redundant(nodes)

            # The application is an ordinary one on its third controller.
            source.write("index.html", "pears").commit()
            until(lambda: find_controller(nodes), "there is one controller").ok("deploy", "shop")
            visits.wait_for_more("pears")

        times = sorted(at for at, _ in visits.pages)
        record_property("longest_gap_s", round(max(b - a for a, b in pairwise(times)), 1))
        assert visits.failures == []
        assert len(reports) == len(set(reports)), "a tick has run twice"


def find_controller(nodes: Sequence[ClusterNode]) -> ClusterNode | None:
    found = [node for node in nodes if is_controller(node, "shop")]
    return found[0] if len(found) == 1 else None


def wait_until_redundant(nodes: Sequence[ClusterNode]) -> None:
    """Wait until the status names no single point of failure, and the surplus replicas are gone."""
    controller = until(lambda: find_controller(nodes), "there is one controller", 120)

    def list_remaining() -> list[object]:
        app = controller.api("GET", "/api/v1/apps/shop").json()
        counts = [len(each["instances"]) for each in app["components"]]
        return [app["status"], counts, *app["single_points_of_failure"]]

    with suppress(AssertionError):
        until(lambda: list_remaining() == ["running", [2, 2]], "the application is redundant", 180)
    assert list_remaining() == ["running", [2, 2]], controller.cli("apps", "events", "shop").out


def is_spread(nodes: Sequence[ClusterNode]) -> bool:
    return all([name.split("-")[2] for name in node.list_containers("shop")] == ["api", "web"] for node in nodes)


def is_autoscaled(controller: ClusterNode) -> bool:
    found = controller.api("GET", "/api/v1/apps/shop/autoscalers").json()["autoscalers"]
    return [(each["status"]["condition"], each["status"]["replicas"]) for each in found] == [("active", 2)]


@contextmanager
def keep_visiting(client: Host, addresses: Sequence[str], trusted: ssl.SSLContext) -> Iterator[Visits]:
    """Start five visits a second. Like a browser, each tries the domain's next address if one fails."""
    visits, done = Visits(), threading.Event()

    def visit(first: int) -> None:
        errors = []
        for address in (*addresses[first:], *addresses[:first]):
            try:
                page = fetch_page(address, trusted)
                visits.pages.append((time.monotonic(), page))
                return
            except (OSError, HTTPException) as error:
                errors.append(f"{time.strftime('%T')} {address}: {error!r}")
        visits.failures.append(errors)

    def run() -> None:
        with client.enter(), ThreadPoolExecutor(100) as visitors:  # their threads are on the client's host too
            for first in cycle(range(len(addresses))):
                if done.wait(0.2):
                    return
                visitors.submit(visit, first)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield visits
    finally:
        done.set()
        thread.join()


def fetch_page(address: str, trusted: ssl.SSLContext) -> str:
    with socket.create_connection((address, 443), timeout=1) as plain:
        plain.settimeout(15)
        with trusted.wrap_socket(plain, server_hostname=DOMAIN) as connection, HTTPResponse(connection) as response:
            connection.sendall(f"GET /cgi-bin/page HTTP/1.1\r\nHost: {DOMAIN}\r\nConnection: close\r\n\r\n".encode())
            response.begin()
            if response.status != 200:
                raise HTTPException(f"status {response.status}")
            return response.read().decode()


@contextmanager
def collect_reports(client: Host) -> Iterator[list[str]]:
    """Yield the ticks that the scheduled job reports to the client's machine."""
    reports: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            reports.append(self.path)
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            """Log nothing."""

    with client.enter():
        server = HTTPServer((client.ip, REPORT_PORT), Handler)
    with server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield reports
        finally:
            server.shutdown()
