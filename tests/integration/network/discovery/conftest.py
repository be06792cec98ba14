"""Fixtures of the discovery tests."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from tests.integration.network.discovery.harness import Logs, find_program
from tests.support.node.hosts import Internet, create_internet


@pytest.fixture
def logs() -> Iterator[Logs]:
    with capture_logs() as captured:
        yield captured


@pytest.fixture
def internet() -> Iterator[Internet]:
    with create_internet() as network:
        yield network


@pytest.fixture
def consul() -> Path:
    return find_program("consul")


@pytest.fixture
def etcd() -> Path:
    return find_program("etcd")


@pytest.fixture
def coredns() -> Path:
    return find_program("coredns")
