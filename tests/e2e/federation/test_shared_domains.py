"""Several nodes serve an application's domains and ports, also without their controller."""

import socket
import ssl
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from http.client import HTTPException, HTTPResponse
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.busybox import application, render_manifest, server
from tests.support.node.cluster import ClusterNode, create_cluster, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.node.three_hosts import is_controller, start_three_hosts

# No request may fail while a host is lost, which other tests on the same cores would disturb.
pytestmark = [pytest.mark.timeout(900), pytest.mark.alone]

Network = tuple[ClusterNode, ClusterNode, ClusterNode, Host]


@pytest.fixture
def network(tmp_path: Path, docker_url: str) -> Iterator[Network]:
    with create_cluster(tmp_path / "nodes") as cluster:
        yield (*start_three_hosts(cluster), cluster.internet.add_host())


def test_witnesses_serve_domains_and_ports_through_an_adoption(network: Network, tmp_path: Path) -> None:
    n1, n2, n3, client = network
    nodes = (n1, n2, n3)
    web = server(replicas="1", placement="{provider: n2}", stop_grace_period="1s")
    n1.ok("deploy", application(tmp_path / "shop", web).url, "--set=high_availability=true")
    n1.ok("domains", "create", "-a", "shop", "plain.test", "web", "--http-only")
    printed = n1.ok("domains", "create", "-a", "shop", "shop.test", "web").err
    trusted = ssl.create_default_context(cadata=n1.ok("domains", "ca").out)
    port = int(n1.address("shop").rpartition(":")[2])

    def is_served(node: ClusterNode) -> bool:
        pages = [fetch(client, node, "plain.test"), fetch(client, node, "shop.test", 443, trusted)]
        return [*pages, fetch(client, node, "any", port)] == ["ok\n"] * 3

    # Neither n1 nor n3 has a replica.
    assert all(f"shop.test. IN A {node.host.ip}" in printed for node in nodes), printed
    until(lambda: all(map(is_served, nodes)), "every node serves the domains and the port")

    # A key is only where it is trusted.
    for node in (n2, n3):
        n1.ok("network", "trust", "rm", node.name)
    until(lambda: not fetch(client, n3, "shop.test", 443, trusted), "n3 no longer has the key")
    assert fetch(client, n3, "plain.test") == "ok\n"
    points = n1.api("GET", "/api/v1/apps/shop").json()["single_points_of_failure"]
    (point,) = (each for each in points if each["message"] == "Only n1 serves shop.test.")
    assert "`iarnet network trust add n3`" in point["remedy"]
    for node in (n2, n3):
        n1.ok("network", "trust", "add", node.name)
    until(lambda: all(map(is_served, nodes)), "the remedy works")

    # The end of a change is when the standby is known to have the state.
    n1.ok("deploy", "shop", "--no-fetch")
    until(lambda: "standby" not in n1.ok("status", "shop").out, "the standby is ready")
    n1.kill_host()
    n3.kill_host()
    n3.restart_host()
    until(lambda: is_served(n3), "n3 serves after a reboot")
    until(lambda: is_controller(n2, "shop"), "the standby adopts", 120)
    until(lambda: list_addresses(n2, "shop.test") == {n2.host.ip, n3.host.ip}, "the adopter lists both survivors")
    assert all(map(is_served, (n2, n3)))
    assert "internal CA of n2" in describe(n2, "shop.test")["warning"]
    n2.ok("domains", "create", "-a", "shop", "new.test", "web", "--http-only")
    assert [fetch(client, node, "new.test") for node in (n2, n3)] == ["ok\n"] * 2

    n1.restart_host()
    wait_for_convergence(*nodes)
    until(lambda: fetch(client, n1, "new.test") == "ok\n" and is_served(n1), "the former controller serves", 120)
    assert not is_controller(n1, "shop")
    assert all(map(is_served, nodes)), "the certificate is still the one from the CA of n1"


def test_ordinary_application_keeps_its_domain_without_its_controller(network: Network, tmp_path: Path) -> None:
    n1, n2, n3, client = network
    for node in (n2, n3):
        n1.ok("network", "trust", "rm", node.name)
    api = server("api", publish="false", placement="{provider: n3}")
    n1.ok("deploy", application(tmp_path / "shop", server(placement="{provider: n2}"), api).url)
    n1.ok("domains", "create", "-a", "shop", "app.test", "web", "--http-only")
    assert "network trust add n3" in n1.ok("domains", "create", "-a", "shop", "secret.test", "web").err
    assert list_addresses(n1, "secret.test") == {n1.host.ip}
    trusted = ssl.create_default_context(cadata=n1.ok("domains", "ca").out)
    n1.ok("deploy", "shop", "--no-fetch")

    n1.kill_host()
    assert [fetch(client, node, "app.test") for node in (n2, n3)] == ["ok\n"] * 2
    until(lambda: n2.cli("apps", "adopt", "shop").code == 0, "n2 adopts the application")
    until(lambda: list_addresses(n2, "app.test") == {n2.host.ip, n3.host.ip}, "the adopter lists both survivors")
    until(lambda: fetch(client, n2, "secret.test", 443, trusted) == "ok\n", "the adopter has the certificate")
    assert list_addresses(n2, "secret.test") == {n2.host.ip}
    n2.ok("domains", "rm", "app.test", "--yes")
    assert [fetch(client, node, "app.test") for node in (n2, n3)] == [""] * 2


def test_lost_witness_fails_no_change_and_no_request(
    network: Network, tmp_path: Path, record_property: Callable[[str, object], None]
) -> None:
    n1, n2, n3, client = network
    web = server(placement="{provider: [n2, n3]}", stop_grace_period="1s")
    n1.ok("deploy", application(tmp_path / "pair", web).url, "--set=high_availability=true")
    n1.ok("domains", "create", "-a", "pair", "pair.test", "web", "--http-only")
    source = application(tmp_path / "shop", local := server(replicas="1", placement="{provider: local-docker}"))
    n1.ok("deploy", source.url, "--set=high_availability=true")

    # Nobody has noticed the loss yet when the deployment starts.
    answers: list[tuple[float, str]] = [(time.monotonic(), "ok\n")]
    n3.kill_host()
    source.write("iarnet.yaml", render_manifest(local, server("docs", replicas="1", placement="{provider: n2}")))
    source.commit()
    with ThreadPoolExecutor() as pool:
        deployed = pool.submit(n1.ok, "deploy", "shop")
        while not deployed.done():
            page = fetch(client, n2, "pair.test")
            answers.append((time.monotonic(), page))
            wait([deployed], timeout=0.1)
        deployed.result()
    record_property("longest_gap_s", round(max(b[0] - a[0] for a, b in pairwise(answers)), 1))
    assert {page for _, page in answers} == {"ok\n"}

    n3.restart_host()
    port = int(n1.address("shop", "docs").rpartition(":")[2])
    until(lambda: fetch(client, n3, "any", port) == "ok\n", "the witness publishes the new component", 120)


def fetch(client: Host, node: ClusterNode, host: str, port: int = 80, trusted: ssl.SSLContext | None = None) -> str:
    """Return the page of a host as one node serves it, or "" unless the status is 200."""
    with (
        client.enter(),
        suppress(OSError, HTTPException),
        socket.create_connection((node.host.ip, port), 10) as plain,
    ):
        connection = trusted.wrap_socket(plain, server_hostname=host) if trusted else plain
        with connection, HTTPResponse(connection) as response:
            connection.sendall(f"GET / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
            response.begin()
            return response.read().decode() if response.status == 200 else ""
    return ""


def describe(controller: ClusterNode, host: str) -> Any:
    return next(each for each in controller.ok("--json", "domains", "ls").json["domains"] if each["host"] == host)


def list_addresses(controller: ClusterNode, host: str) -> set[str]:
    return {record["value"] for record in describe(controller, host)["dns_records"]}
