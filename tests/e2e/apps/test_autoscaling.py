"""Autoscaling, session affinity and trusted proxies on a node, with Docker and Envoy."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.load import generate_load

SERVE_HOST_NAME = "sh -c 'mkdir -p /tmp/w && hostname > /tmp/w/index.html && exec httpd -f -p 8080 -h /tmp/w'"
ECHO_REQUEST = 'printf "HTTP/1.0 200 OK\\r\\n\\r\\n"; while read -r line && [ ${#line} -gt 1 ]; do echo "$line"; done'
ALWAYS = "* * * * *;1h"


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = {"IARNET_GATEWAY__TRUSTED_PROXIES": '["127.0.5.1"]'}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as node:
        yield node


def list_scalings(node: NodeProcess, app: str, kind: str = "autoscaler.scaled") -> list[tuple[int, int]]:
    events = node.api("GET", f"/api/v1/apps/{app}/events?limit=1000").json()["events"]
    return [(each["data"]["from"], each["data"]["to"]) for each in events if each["kind"] == kind]


def wait_for_replicas(node: NodeProcess, app: str, count: int, within_s: float = 120) -> None:
    """Wait until the autoscaler reports that it has scaled to a count."""
    until(lambda: [to for _, to in list_scalings(node, app)][-1:] == [count], f"{count} replicas", within_s)
    assert len(node.instances(app)) == count


def get_app(node: NodeProcess, app: str) -> Any:
    return node.api("GET", f"/api/v1/apps/{app}").json()


def test_a_load_ramp_scales_up_and_down_without_flapping(running: NodeProcess, repositories: Path) -> None:
    node = running
    node.ok("deploy", application(repositories / "ramp", server(command=SERVE_HOST_NAME)).url, "--name", "ramp")
    first, port = node.instances("ramp"), httpx.URL(node.address("ramp")).port or 0
    node.ok("apps", "autoscale", "set", "-a", "ramp", "web", "--max", "3", "--requests", "8", "--down-window", "20s")
    with generate_load(port, per_s=2) as steady:
        with ExitStack() as ramp:
            lower = ramp.enter_context(generate_load(port, per_s=12))
            wait_for_replicas(node, "ramp", 2)
            upper = ramp.enter_context(generate_load(port, per_s=16))
            wait_for_replicas(node, "ramp", 3)
            until(lambda: len(upper.answers) == 3, "every replica serves")
        wait_for_replicas(node, "ramp", 1)
    assert list_scalings(node, "ramp") in ([(1, 2), (2, 3), (3, 2), (2, 1)], [(1, 2), (2, 3), (3, 1)])
    assert steady.failures + lower.failures + upper.failures == []
    assert node.instances("ramp") == first


def test_scaling_leaves_the_commit_and_the_rollback_target_alone(running: NodeProcess, repositories: Path) -> None:
    node, source = running, application(repositories / "seasons", server())
    node.ok("deploy", source.url, "--name", "seasons")
    oldest = get_app(node, "seasons")["commit"]
    deployed = source.write("note", "two").commit()
    node.ok("deploy", "seasons")
    source.write("note", "three").commit()
    node.ok("apps", "import", source.url, "--name", "seasons")

    node.ok("apps", "autoscale", "set", "-a", "seasons", "web", "--max", "3", "--schedule", f"{ALWAYS};2")
    node.kill()
    node.up()
    wait_for_replicas(node, "seasons", 2)
    assert get_app(node, "seasons")["commit"] == deployed
    assert "iarnet apps autoscale rm -a seasons web" in node.cli("scale", "-a", "seasons", "web=1").err
    assert "At least 2 replicas" in node.ok("apps", "autoscale", "ls", "seasons").out

    node.ok("rollback", "seasons")
    assert (get_app(node, "seasons")["commit"], len(node.instances("seasons"))) == (oldest, 2)
    node.ok("deploy", "seasons", "--set", "web.env.SEASON=winter")
    assert len(node.instances("seasons")) == 2
    assert list_scalings(node, "seasons") == [(1, 2)]

    node.ok("apps", "autoscale", "rm", "-a", "seasons", "web")
    node.ok("scale", "-a", "seasons", "web=1")
    assert len(node.instances("seasons")) == 1


def test_a_cookie_keeps_a_visitor_on_one_replica(running: NodeProcess, repositories: Path) -> None:
    node, source = running, application(repositories / "sticky", server(command=SERVE_HOST_NAME, replicas="2"))
    node.ok("deploy", source.url, "--name", "sticky")
    instances, url = node.instances("sticky"), node.address("sticky")
    with httpx.Client() as visitor:
        assert len({visitor.get(url).text for _ in range(30)}) == 2
        node.ok("deploy", "sticky", "--set", "web.session_affinity=cookie")
        assert len({visitor.get(url).text for _ in range(30)}) == 1
    assert node.instances("sticky") == instances


def test_a_program_learns_the_scheme_from_a_trusted_proxy(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "fronted", server(command="nc -ll -p 8080 -e sh -c 'eval $ECHO'"))
    running.ok("deploy", source.url, "--name", "fronted", "--set", f"web.env.ECHO={ECHO_REQUEST}")
    url = httpx.URL(running.address("fronted")).copy_with(host="127.0.0.1")
    headers = {"X-Forwarded-Proto": "https", "X-Forwarded-For": "198.51.100.7"}
    for address, scheme, client in (("127.0.5.1", "https", "198.51.100.7"), ("127.0.6.1", "http", "127.0.6.1")):
        with httpx.Client(transport=httpx.HTTPTransport(local_address=address)) as http:
            seen = http.get(url, headers=headers).text.splitlines()
        assert {f"x-forwarded-proto: {scheme}", f"x-forwarded-for: {client}"} <= {*seen}
