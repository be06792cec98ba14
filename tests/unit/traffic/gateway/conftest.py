"""Fixtures: a real Envoy, and backend servers for it on loopback addresses."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from tests.unit.traffic.gateway.backends import Backends
from tests.unit.traffic.gateway.file_envoy import FileEnvoy


@pytest.fixture
async def envoy(tmp_path: Path) -> AsyncIterator[FileEnvoy]:
    file_envoy = FileEnvoy(tmp_path)
    yield file_envoy
    await file_envoy.stop()


@pytest.fixture
async def backends() -> AsyncIterator[Backends]:
    """Start backend servers that are closed when the test ends."""
    async with AsyncExitStack() as stack:
        yield Backends(stack)
