import os
import secrets
from collections.abc import Iterator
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
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, servers: Topology | None
) -> Iterator[NodeProcess]:
    """Start one node for all tests of a file. Each test uses its own applications."""
    settings = servers.isolated_settings(f"t{secrets.token_hex(4)}") if servers else {}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made


@pytest.fixture
def repositories(tmp_path: Path) -> Path:
    folder = tmp_path / "repositories"
    folder.mkdir()
    return folder
