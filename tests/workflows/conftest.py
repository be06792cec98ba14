from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from temporalio.client import Client
from temporalio.common import SearchAttributeKey
from temporalio.testing import WorkflowEnvironment

from workers.payload_converter import DATA_CONVERTER
from workers.temporal.embedded_server import DYNAMIC_CONFIG, find_temporal_binary
from workers.temporal.search_attributes import SEARCH_ATTRIBUTE_TYPES


@pytest.fixture(scope="session")
async def client() -> AsyncIterator[Client]:
    """Client of a shared Temporal server that has no workers."""
    async with _temporal() as client:
        yield client


@pytest.fixture
async def isolated_client() -> AsyncIterator[Client]:
    """Client of a Temporal server that no other test uses."""
    async with _temporal() as client:
        yield client


@pytest.fixture
async def continue_as_new_client() -> AsyncIterator[Client]:
    """Client of a Temporal server that suggests continue-as-new at every step."""
    async with _temporal("limit.historyCount.suggestContinueAsNew=1") as client:
        yield client


@pytest.fixture
async def short_history_client() -> AsyncIterator[Client]:
    """Client of a Temporal server that suggests continue-as-new after a few steps."""
    async with _temporal("limit.historyCount.suggestContinueAsNew=15") as client:
        yield client


@asynccontextmanager
async def _temporal(*values: str) -> AsyncIterator[Client]:
    """Start a Temporal server tuned like a node's embedded one, with extra dynamic configuration `values`."""
    keyword, number = SearchAttributeKey.for_keyword, SearchAttributeKey.for_int
    async with await WorkflowEnvironment.start_local(
        dev_server_existing_path=find_temporal_binary(""),
        data_converter=DATA_CONVERTER,
        search_attributes=[
            number(name) if kind == "Int" else keyword(name) for name, kind in SEARCH_ATTRIBUTE_TYPES.items()
        ],
        dev_server_extra_args=[
            part for value in (*DYNAMIC_CONFIG, *values) for part in ("--dynamic-config-value", value)
        ],
    ) as environment:
        yield environment.client
