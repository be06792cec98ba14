"""The address of a replicated resource on three hosts. Its members are BusyBox servers whose roles the test sets."""

import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.cluster import Cluster, ClusterNode, create_cluster
from tests.support.node.harness import PROGRAMS, until
from tests.support.node.three_hosts import start_three_hosts
from tests.support.providers.docker_engine import IMAGE

ROLES = {"member-1": "primary", "member-2": "replica", "member-3": "replica"}
STATUS = {
    "members": [{"name": name, "role": role, "state": "running", "is_current": True} for name, role in ROLES.items()],
    "has_quorum": True,
    "accepts_writes": True,
}
# The server greets with its name. A file in /tmp/roles makes the check of that name pass.
TYPE = f"""
name: ledger
settings: {{memory: {{default: 32Mi}}}}
component:
  image: {IMAGE}
  command: [nc, -ll, -p, "5000", -e, sh, -c, "echo single; exec cat"]
  ports: [5000/tcp]
  volumes: {{data: /data}}
  health: {{type: tcp, interval: 1s}}
  stop_grace_period: 0s
binding:
  port: 5000
  env: {{LEDGER: "{{{{host}}}} {{{{port}}}}"}}
replication:
  dockerfile: FROM {{{{image}}}}
  command:
    - sh
    - -c
    - mkdir /tmp/roles; cd /tmp/roles; touch health; [ $IARNET_MEMBER = member-1 ] && touch primary || touch replica;
      httpd -p 8008; exec nc -ll -p 5000 -e sh -c 'echo $IARNET_MEMBER; exec cat'
  ports: [8008]
  health: {{path: /health, port: 8008, interval: 1s}}
  check_port: 8008
  primary_path: /primary
  replica_path: /replica
  read_port: 5001
  status: [echo, '{json.dumps(STATUS)}']
  wait: ["true"]
  step_down: ["true"]
  leave: ["true"]
  promote: ["true"]
"""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with create_cluster(tmp_path) as made:
        yield made
        for node in made.nodes:
            print(node.name, node.tail(60), sep="\n")


def find_container(nodes: tuple[ClusterNode, ...], app: str, component: str) -> tuple[ClusterNode, str]:
    labels = (f"--filter=label=iarnet.app={app}", f"--filter=label=iarnet.component={component}")
    (found,) = ((node, id) for node in nodes for id in node.engine.docker("ps", "--quiet", *labels).split())
    return found


def run_script(container: tuple[ClusterNode, str], script: str) -> str:
    return container[0].engine.docker("exec", container[1], "sh", "-c", f"{script}; true").strip()


@contextmanager
def forward_ports(node: ClusterNode, *ports: str) -> Iterator[list[socket.socket]]:
    command = [str(PROGRAMS / "iarnet"), "--json", "apps", "port-forward", "-a", "roles-book", "server", *ports]
    with node.host.enter():
        process = subprocess.Popen(command, env=node.environment, text=True, stdout=subprocess.PIPE)
    with process:
        try:
            assert process.stdout
            addresses = [json.loads(process.stdout.readline())["address"].rpartition(":") for _ in ports]
            with node.host.enter():
                connections = [socket.create_connection((host, int(port)), timeout=60) for host, _, port in addresses]
            yield connections
            for connection in connections:
                connection.close()
        finally:
            process.terminate()


@pytest.mark.timeout(900)
def test_bound_address_follows_the_primary_while_no_node_runs(cluster: Cluster, tmp_path: Path) -> None:
    (types := tmp_path / "types").mkdir()
    (types / "ledger.yaml").write_text(TYPE)
    nodes = n1, _, _ = start_three_hosts(cluster, IARNET_RESOURCES__TYPE_DIR=str(types))
    n1.ok("resources", "create", "ledger", "roles-book", "--provider=local-docker")
    source = application(tmp_path / "clerk", worker("clerk", placement="{provider: n3}", stop_grace_period="0s"))
    n1.ok("deploy", source.url, "--name", "roles-clerk")
    n1.ok("resources", "bind", "-a", "roles-clerk", "roles-book")
    client = find_container(nodes, "roles-clerk", "clerk")

    def greet() -> str:
        return run_script(client, "sleep 0.5 | timeout 40 nc $LEDGER")

    def open_idle_connection() -> None:
        run_script(client, "rm -f /tmp/idle")
        script = "exec nc $LEDGER -e sh -c 'cat > /tmp/idle; echo closed >> /tmp/idle'"
        client[0].engine.docker("exec", "--detach", client[1], "sh", "-c", script)
        until(lambda: run_script(client, "cat /tmp/idle").startswith("member"), "the idle connection is open")

    until(lambda: greet() == "single", "the client reaches the single server")

    # The client keeps its container, and with it the address.
    n1.ok("resources", "set", "roles-book", "--replicas=3")
    until(lambda: greet() == "member-1", "the client reaches the primary")
    members = {name: find_container(nodes, "roles-book", name) for name in ROLES}
    for member in members.values():
        script = f"for name in {' '.join(members)}; do sleep 0.5 | nc $name 5000; done"
        assert run_script(member, script).split() == [*members]
    assert run_script(members["member-1"], "sleep 0.5 | nc server 5001") in ("member-2", "member-3")
    with forward_ports(n1, ":5000", ":5001") as (write, read):
        assert write.recv(100) == b"member-1\n"
        assert read.recv(100) in (b"member-2\n", b"member-3\n")
    view = n1.api("GET", "/api/v1/apps/roles-book").json()
    assert (view["status"], {each["state"] for each in view["components"]}) == ("running", {"running"})
    endpoints = n1.api("GET", "/api/v1/communication/endpoints?app=roles-book").json()["endpoints"]
    assert sorted((each["component"], each["health"]) for each in endpoints) == [
        (name, "healthy") for name in members
    ]
    assert n1.api("GET", "/api/v1/services/roles-book.resource").json()["status"] == "healthy"

    open_idle_connection()
    for node in nodes:
        node.kill()
    assert run_script(client, "cat /tmp/idle") == "member-1"
    remote = next(name for name, (node, _) in members.items() if node not in (n1, client[0]))
    run_script(members["member-1"], "mv /tmp/roles/primary /tmp/roles/replica")
    until(lambda: "closed" in run_script(client, "cat /tmp/idle"), "the demoted primary's connection is closed")
    run_script(members[remote], "mv /tmp/roles/replica /tmp/roles/primary")
    assert greet() == remote

    open_idle_connection()
    members[remote][0].kill_host()
    until(lambda: "closed" in run_script(client, "cat /tmp/idle"), "the connection to the silent host is closed")
    run_script(members["member-1"], "mv /tmp/roles/replica /tmp/roles/primary")
    until(lambda: greet() == "member-1", "the client reaches the next primary")
