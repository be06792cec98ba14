"""A node that is started in a stranger's repository, on all interfaces and without TLS."""

import json
import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

import psutil
import pytest

from tests.support.node.command_line import run_cli
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository

MIB = 1024 * 1024


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    clone = repository(
        tmp_path_factory.mktemp("node") / "site",
        index_DOT_html="<p>hello</p>",
        config_DOT_yaml="git: {binary: ./tool.sh}",
        tool_DOT_sh='#!/bin/sh\ntouch "$(dirname "$0")/MARKER"\nexec git "$@"\n',
    )
    (clone.path / "tool.sh").chmod(0o755)
    with run_node(clone.path, docker_url, IARNET_LISTEN_ADDR="0.0.0.0:0") as running:
        running.ok("apps", "import", clone.url)
        yield running


def test_repository_does_not_choose_the_program(node: NodeProcess) -> None:
    assert "uncommitted changes" in node.ok("deploy", ".", "--ref=HEAD").err
    assert "Ignoring git.binary" in node.log.read_text()
    assert not (node.directory / "MARKER").exists()


def test_startup_and_doctor_name_the_plaintext_listeners(node: NodeProcess) -> None:
    address = f"0.0.0.0:{urlsplit(node.url).port}"
    assert f"Listening on: {address}" in node.log.read_text()
    assert f"warning: Passwords and tokens travel unencrypted to {address} (API)" in node.log.read_text()
    done = run_cli(("doctor", "--json"), node.environment | {"IARNET_LISTEN_ADDR": ""}, node.directory, 120)
    check = next(each for each in json.loads(done.out)["checks"] if each["name"] == "exposure")
    assert (check["state"], address in check["message"]) == ("warn", True)
    assert f"0.0.0.0:{(node.data / 'temporal_port').read_text()} (Temporal)" in check["message"]


def test_unfinished_requests_hold_bounded_memory_and_are_closed(node: NodeProcess) -> None:
    node.api("PUT", "/api/v1/apps/site/push", {}).raise_for_status()
    process, address = psutil.Process(node.pid), ("127.0.0.1", urlsplit(node.url).port)
    headers = f"Host: localhost\r\nContent-Length: {5 * MIB}\r\nX-Event-Key: push\r\nX-Hub-Signature: 0\r\n\r\n"
    memory, descriptors = process.memory_info().rss, process.num_fds()
    with ExitStack() as stack:
        for app in ("nothing", "site"):
            for _ in range(60):
                held = stack.enter_context(socket.create_connection(address))
                with suppress(ConnectionError):
                    held.sendall(f"POST /api/v1/webhooks?app={app} HTTP/1.1\r\n{headers}".encode() + bytes(5_242_000))
        assert node.api("GET", "/api/v1/apps").is_success
        assert process.memory_info().rss - memory < 128 * MIB
        for port in (address[1], int((node.data / "temporal_port").read_text())):
            for _ in range(400):
                stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        assert node.api("GET", "/api/v1/apps").is_success
        until(lambda: process.num_fds() < descriptors + 10, "the node closes the connections", 300)
    assert "Traceback" not in node.log.read_text()
