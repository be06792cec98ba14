import os
import secrets
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import pytest

from tests.support.node.harness import NodeProcess, run_node
from tests.support.node.topology import Topology, run_topology


@pytest.fixture(scope="session")
def servers(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Topology | None]:
    """Start Temporal and the store on PostgreSQL if IARNET_TEST_SERVERS=postgresql."""
    if os.environ.get("IARNET_TEST_SERVERS") != "postgresql":
        yield None
        return
    with run_topology(tmp_path_factory.mktemp("servers"), docker_url) as made:
        yield made


@pytest.fixture(scope="module")
def running(
    request: pytest.FixtureRequest,
    tmp_path_factory: pytest.TempPathFactory,
    docker_url: str,
    servers: Topology | None,
) -> Iterator[NodeProcess]:
    """Provide one node, without applications, for all tests of a file. Each test uses its own applications.

    In the system tier, a file has only one or two tests, so the files share a node too.
    """
    if request.config.getoption("tier") != "system":
        with _run_default_node(tmp_path_factory, docker_url, servers) as node:
            yield node
        return

    node = request.getfixturevalue("shared_node")
    yield node
    if node.is_dead:
        node.up()
    _delete_applications(node)


@pytest.fixture(scope="session")
def shared_node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, servers: Topology | None
) -> Iterator[NodeProcess]:
    """Start one node for this pytest process. Tests ask for `running` instead."""
    with _run_default_node(tmp_path_factory, docker_url, servers) as node:
        yield node


@pytest.fixture
def repositories(tmp_path: Path) -> Path:
    folder = tmp_path / "repositories"
    folder.mkdir()
    return folder


def _run_default_node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, servers: Topology | None
) -> AbstractContextManager[NodeProcess]:
    settings = servers.isolated_settings(f"t{secrets.token_hex(4)}") if servers else {}
    return run_node(tmp_path_factory.mktemp("node"), docker_url, **settings)


def _delete_applications(node: NodeProcess) -> None:
    for app in node.api("GET", "/api/v1/apps").json()["apps"]:
        node.ok("apps", "rm", app["name"], "--yes", "--delete-data")
