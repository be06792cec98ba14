"""Schemathesis tests of the API against its OpenAPI schema, with single requests and sequences.

`HYPOTHESIS_PROFILE=deep` runs all phases, which takes several minutes.
"""

import asyncio
import os
import subprocess
import sys
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
import uvicorn
from fastapi import FastAPI
from temporalio.client import Client
from temporalio.common import SearchAttributeKey
from temporalio.testing import WorkflowEnvironment

from api.context import ApiContext
from iarnet.errors import NotFound
from iarnet.models.analysis import Analysis
from iarnet.models.provider import ProviderHealth, ProviderRegistration, ProviderState
from iarnet.network.membership.service import Membership
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.hypothesis_settings import DEEP, SEARCH_TIMEOUT_S
from tests.unit.api.conftest import DB, EDGES, TOKEN, TREE, WEB
from tests.unit.api.stub_workflows import StubActivities, create_stub_worker
from workers.payload_converter import DATA_CONVERTER
from workers.temporal.embedded_server import find_temporal_binary
from workers.temporal.search_attributes import SEARCH_ATTRIBUTE_TYPES

pytestmark = pytest.mark.release

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
# Fixed seed. The timeout is long because starting a workflow can be slow on a busy machine.
ALWAYS = ["--seed=1", "--request-timeout=60", "--generation-database=none", "--warnings=off", "--no-color"]
# A schema-valid request can still conflict with stored state; `schema_checks` tells the two apart.
CHECKS = ["--exclude-checks=positive_data_acceptance"]
DEPTH = (
    ["--phases=examples,coverage,fuzzing,stateful", "--max-examples=100", "--continue-on-failure"]
    if DEEP
    else ["--phases=fuzzing,stateful", "--max-examples=2", "--no-shrink"]
)


@pytest.fixture
async def temporal() -> AsyncIterator[Client]:
    keyword, number = SearchAttributeKey.for_keyword, SearchAttributeKey.for_int
    async with await WorkflowEnvironment.start_local(
        dev_server_existing_path=find_temporal_binary(""),
        data_converter=DATA_CONVERTER,
        search_attributes=[
            number(name) if kind == "Int" else keyword(name) for name, kind in SEARCH_ATTRIBUTE_TYPES.items()
        ],
    ) as environment:
        yield environment.client


@pytest.fixture
async def address(app: FastAPI, shop: ApiContext, temporal: Client, membership: Membership) -> AsyncIterator[str]:
    """Serve an API whose dependencies all work, so that any 5xx is a bug, and yield its URL."""
    attached = InMemoryProviderRegistry(shop)
    node = {"temporal": temporal, "namespace": temporal.namespace, "authority": _authority}
    reach = {"providers": attached, "add_provider": attached.add, "remove_provider": attached.remove}
    app.state.context = api_context = replace(shop, membership=membership, **node, **reach)
    facts = StubActivities(shop.store, Analysis(tree=TREE, components=(WEB, DB), edges=EDGES), shop.clock)
    app.openapi()  # Schemathesis waits only 10 s for the document, and the first build can take longer under load
    server = uvicorn.Server(uvicorn.Config(app, port=0, access_log=False, lifespan="off", log_level="warning"))
    async with create_stub_worker(temporal, api_context.task_queue, facts, shop.secrets):
        await temporal.start_workflow("HealthWatch", id="watch.shop", task_queue=api_context.task_queue)
        serving = asyncio.create_task(server.serve())
        async with asyncio.timeout(60):
            while not server.started:
                assert not serving.done()
                await asyncio.sleep(0.01)
        yield f"http://127.0.0.1:{server.servers[0].sockets[0].getsockname()[1]}"
        server.should_exit = True
        await serving


class InMemoryProviderRegistry:
    """Provider registry that accepts every registration as an in-memory provider."""

    def __init__(self, api_context: ApiContext) -> None:
        self._services = api_context
        self._providers: dict[str, Provider] = {"memory": api_context.providers.get("memory")}

    def get(self, provider_id: str) -> Provider:
        if provider_id not in self._providers:
            raise NotFound(f"there is no provider {provider_id}")
        return self._providers[provider_id]

    def all(self) -> list[Provider]:
        return list(self._providers.values())

    async def add(self, registration: ProviderRegistration) -> ProviderHealth:
        rows, provider = self._services.store.providers, MemoryProvider(registration.id)
        await rows.register(registration)
        self._providers[registration.id] = provider
        capacity, health = await provider.capacity(), await provider.check_health()
        state = {"info": provider.info, "status": "active", "capacity": capacity, "health": health}
        await rows.save_state(ProviderState.model_validate(state | {"seen_at": self._services.clock()}))
        return health

    async def remove(self, provider_id: str) -> None:
        self.get(provider_id)
        del self._providers[provider_id]
        await self._services.store.providers.unregister(provider_id)


async def _authority() -> str:
    return "-----BEGIN CERTIFICATE-----\n"


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
async def test_api_conforms_to_openapi_schema(address: str, tmp_path: Path) -> None:
    """Check for no 5xx, documented responses, and correct validation and authentication."""
    schemathesis = Path(sys.executable).parent / "schemathesis"
    arguments = [
        "run",
        f"{address}/openapi.json",
        f"--header=Authorization: Bearer {TOKEN}",
        *ALWAYS,
        *CHECKS,
        *DEPTH,
    ]
    environ = os.environ | {"SCHEMATHESIS_HOOKS": "tests.unit.api.schema_checks", "PYTHONPATH": str(ROOT)}
    process = await asyncio.create_subprocess_exec(
        *(schemathesis, f"--config-file={HERE / 'schemathesis.toml'}", *arguments),
        cwd=tmp_path,  # it writes to its working directory
        env=environ,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    try:
        output, _ = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
    report = output.decode()
    print(report)
    assert process.returncode == 0, report
