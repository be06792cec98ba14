"""The CA is rotated on three hosts that run the shop, while the node behind NAT is offline."""

import asyncio
import os
import socket
import sqlite3
import ssl
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import timedelta
from pathlib import Path

import pytest

from iarnet.errors import Unauthorized
from iarnet.federation.adoption.records import open_record
from iarnet.models.control import ControlEntry
from iarnet.network.membership import certificates
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import MembershipFiles
from tests.support.network.member_credentials import now
from tests.support.node.cluster import PEER_PORT, ClusterNode, create_cluster, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tools.cluster import shop
from tools.cluster.supervisor import IARNET_EXECUTABLE
from workers.process.quickstart import update_shop_repository

pytestmark = pytest.mark.timeout(1200)


@pytest.fixture
def nodes(tmp_path: Path, docker_url: str) -> Iterator[list[ClusterNode]]:
    """Start three nodes whose engines have the images of the shop in `tmp_path`."""
    with create_cluster(tmp_path) as cluster:
        builds = {key: value for key, value in os.environ.items() if key.startswith("IARNET_BUILDS__")}
        repository = update_shop_repository(tmp_path / "shop")
        images = asyncio.run(shop.build_images(repository, docker_url, builds, print))
        settings = builds | {"IARNET_SHARING__IMAGES": "*,iarnet/*", "IARNET_NETWORK__TRUST": "node2,node3"}
        hosts = (None, None, cluster.internet.add_host_behind_nat())
        created = [cluster.add_node_with_engine(host, images, **settings) for host in hosts]
        created[2].extra["IARNET_NETWORK__ADVERTISE_ADDR"] = "none"
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
        start_nodes(*created)
        yield created


def test_shop_serves_while_the_ca_is_rotated_and_an_offline_node_catches_up(
    nodes: list[ClusterNode], tmp_path: Path
) -> None:
    first, second, offline = nodes
    created = first.ok("--json", "network", "create").json
    second.ok("network", "join", first.ok("network", "tokens", "create", "--admin").out.strip(), "--timeout", "60s")
    offline.ok("network", "join", created["token"], "--timeout", "60s")
    wait_for_convergence(*nodes)
    until(lambda: len(first.api("GET", "/api/v1/providers").json()["discovered"]) == 2, "the providers are known")
    first.ok(
        "deploy", (tmp_path / "shop").as_uri(), "--name", shop.APP, *(f"--set={each}" for each in shop.PLACEMENT)
    )
    thief = forge_admin(first)
    assert all(is_admitted(thief, node) for node in nodes)
    until(lambda: can_read_record(thief, second), "the old key decrypts the owner's record")
    containers = set(second.engine.docker("ps", "--quiet").split())

    with keep_requesting(first, f"{first.address('shop', 'web').rstrip('/')}/api/products") as statuses:
        offline.down()
        refused = rotate(first, created["recovery_key"])
        assert (bool(refused.returncode), "ConfirmationRequired" in refused.stderr) == (True, True), refused
        rotated = rotate(first, created["recovery_key"], "--keep", "node2")
        assert rotated.returncode == 0, rotated
        assert "pending on: node3" in first.ok("network", "show").out
        assert not any(is_admitted(thief, node) for node in (first, second))

        start_nodes(offline)

        until(lambda: not first.describe_membership()["pending_rotation"], "the offline node has caught up", 120)
        wait_for_convergence(*nodes)
        assert not is_admitted(thief, offline)
        successor = forge_admin(second)
        assert all(is_admitted(successor, node) for node in nodes)
        until(lambda: not any(can_read_record(thief, node) for node in (second, offline)), "new records arrive", 120)
        assert can_read_record(successor, offline)
        until(lambda: first.cli("exec", "-a", "shop", "worker", "--", "true").code == 0, "node3 takes calls", 120)

    assert set(statuses) == {200}
    assert set(second.engine.docker("ps", "--quiet").split()) >= containers
    assert {node.describe_membership()["network_id"] for node in nodes} == {created["network_id"]}
    secret = created["recovery_key"].encode()
    assert not [path for path in first.directory.rglob("*") if path.is_file() and secret in path.read_bytes()]


def rotate(node: ClusterNode, recovery_key: str, *options: str) -> "subprocess.CompletedProcess[str]":
    argv = [IARNET_EXECUTABLE, "network", "rotate-ca", "--yes", *options]
    with node.host.enter():
        return subprocess.run(
            argv, env=node.environment, input=recovery_key, capture_output=True, text=True, timeout=300
        )


def forge_admin(node: ClusterNode) -> Credentials:
    """Create a new identity from everything that an admin node stores."""
    stolen, key = MembershipFiles(node.data / "network").enrollment, certificates.generate_key()
    authority = certificates.load_authority(stolen.authority_key, stolen.authority)
    certificate = authority.issue(key.public_key(), "node1", admin=True, now=now(), lifetime=timedelta(days=1))
    return Credentials(key, stolen.model_copy(update={"certificate": certificate}), now)


def is_admitted(caller: Credentials, node: ClusterNode) -> bool:
    """Return whether the peer port starts HTTP/2 with a caller that accepts any server."""
    (identity := node.directory / "caller.pem").write_bytes(caller.tls.key + caller.tls.certificate)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    context.load_cert_chain(identity)
    with node.host.enter(), socket.create_connection(("127.0.0.1", PEER_PORT), timeout=30) as connection:
        try:
            with context.wrap_socket(connection) as secured:
                return bool(secured.recv(1))
        except (ssl.SSLError, ConnectionError):
            return False


def can_read_record(reader: Credentials, owner: ClusterNode) -> bool:
    with closing(sqlite3.connect(owner.data / "iarnet.db")) as database:
        row = database.execute("SELECT entry FROM app_controls").fetchone()
    try:
        return bool(row and open_record(reader, ControlEntry.model_validate_json(row[0]).record))
    except Unauthorized:
        return False


@contextmanager
def keep_requesting(node: ClusterNode, url: str) -> Iterator[list[int]]:
    """Request a URL from a node's host before, during and after the block, and yield the statuses."""
    statuses: list[int] = []
    done = threading.Event()

    def request() -> None:
        while not done.wait(0.05):
            statuses.append(node.get(url, 30).status_code)

    def wait_for_answers() -> None:
        count = len(statuses) + 20
        until(lambda: len(statuses) >= count or customer.done(), "the shop answers")

    with ThreadPoolExecutor(1) as thread:
        customer = thread.submit(request)
        try:
            wait_for_answers()
            yield statuses
            wait_for_answers()
        finally:
            done.set()
        customer.result()
