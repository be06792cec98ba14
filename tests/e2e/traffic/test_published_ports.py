"""Published ports listen where they were declared, within the operator's limits."""

import json
from pathlib import Path
from urllib.parse import urlsplit

import httpx
import psutil

from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

SERVER = {"image": IMAGE, "command": "sh -c 'echo ok > /tmp/index.html && exec httpd -f -p 8080 -h /tmp'"}


def compose(**services: dict[str, list[str]]) -> str:
    return json.dumps({"services": {name: SERVER | fields for name, fields in services.items()}})


def list_listen_addresses(url: str) -> set[str]:
    listening = (each for each in psutil.net_connections("tcp") if each.status == psutil.CONN_LISTEN)
    return {each.laddr.ip for each in listening if each.laddr and each.laddr.port == urlsplit(url).port}


def test_port_listens_on_its_declared_address(running: NodeProcess, repositories: Path) -> None:
    source = repository(repositories / "narrow", compose_DOT_yaml=compose(web={"ports": ["8080"]}))
    deployed = running.ok("deploy", source.url, "--name", "narrow").out
    url = running.address("narrow")
    assert list_listen_addresses(url) == {"0.0.0.0"}
    assert f"{url} (all interfaces)" in deployed
    assert "all interfaces" in running.ok("status", "narrow").out

    source.write("compose.yaml", compose(web={"ports": ["127.0.0.1::8080"]})).commit()
    url = url.replace("localhost", "127.0.0.1")
    for output in (running.ok("deploy", "narrow").out, running.ok("status", "narrow").out):
        assert url in output
        assert "all interfaces" not in output
    until(lambda: list_listen_addresses(url) == {"127.0.0.1"}, "it listens on loopback only")
    assert httpx.get(url).text == "ok\n"

    source.write("compose.yaml", compose(web={"expose": ["8080"]})).commit()
    assert running.ok("--json", "deploy", "narrow").json["result"]["addresses"] == {}
    until(lambda: not list_listen_addresses(url), "it is no longer published")
    running.ok("apps", "rm", "narrow", "--yes")


def test_cache_on_a_port_outside_the_range_is_moved_with_warnings(running: NodeProcess, repositories: Path) -> None:
    cache = json.dumps({"services": {"store": {"image": "redis:7", "ports": ["16380:6379"]}}})
    source = repository(repositories / "ranged", compose_DOT_yaml=cache)
    outputs = running.ok("deploy", source.url, "--name", "ranged").out, running.ok("plan", "ranged").out
    port = urlsplit(running.address("ranged")).port or 0
    first, last = map(int, running.environment["IARNET_DOCKER__PUBLISH_PORTS"].split("-"))
    assert first <= port <= last
    for output in (" ".join(each.split()) for each in outputs):
        assert "warning: store: port 16380 is outside docker.publish_ports" in output
        assert f"warning: store, a cache, is published on port {port} of all interfaces" in output
    running.ok("apps", "rm", "ranged", "--yes")
