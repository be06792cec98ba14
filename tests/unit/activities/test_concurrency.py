"""Races between concurrent port allocations, and between an import and a deployment."""

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from activities.sources import SourceActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.errors import PortTaken
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.component import Component, Port
from iarnet.models.deployment import Deployment
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import AnalyzeRequest, ImportRequest
from iarnet.models.workflow_io import ChangeRequest as Request
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from tests.support.node.busybox import application, render_manifest, worker
from tests.support.stores import new_store

NOW = datetime(2030, 1, 1, tzinfo=UTC)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    yield store
    await store.aclose()


def web(publish: str = "auto", host_port: int | None = None) -> Component:
    port = Port.model_validate({"port": 80, "publish": publish, "host_port": host_port})
    return Component(name="web", kind="web", image="a", ports=(port,))


async def test_concurrent_allocations_get_distinct_ports(store: SqlStore) -> None:
    ports, provider = HostPortAllocator(store.ledger, range(20_000, 20_010)), MemoryProvider()
    chosen = await asyncio.gather(*(ports.allocate(f"app{n}", [web()], provider, set(), False) for n in range(10)))
    assert {port for found, _ in chosen for port in found.values()} == set(range(20_000, 20_010))
    with pytest.raises(PortTaken, match="No free port in the range 20000-20009"):
        await ports.allocate("late", [web()], provider, set(), False)


async def test_only_one_app_gets_contested_port(store: SqlStore) -> None:
    ports, provider = HostPortAllocator(store.ledger, range(20_000, 20_010)), MemoryProvider()
    requests = (ports.allocate(f"app{n}", [web("exact", 9000)], provider, set(), False) for n in range(5))
    results = await asyncio.gather(*requests, return_exceptions=True)
    refused = [result for result in results if isinstance(result, BaseException)]
    assert len(refused) == 4
    assert all(isinstance(each, PortTaken) and "web of application app" in each.message for each in refused)


async def test_concurrent_import_does_not_change_deployed_commit(store: SqlStore, tmp_path: Path) -> None:
    source = application(tmp_path / "repository", worker("one"))
    sources, secrets = (
        GitSourceStore(tmp_path / "objects", allow_file=True),
        EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
    )
    activities = SourceActivities(store, sources, secrets, UnavailableImageBuilder(), lambda: datetime.now(UTC))
    run = ActivityEnvironment().run
    git = GitSource(url=source.url)
    await run(activities.import_source, ImportRequest(app="shop", git=git))
    analyzed = await run(
        AnalysisActivities(store, BuiltInAnalyzer(sources, analyze)).analyze_source, AnalyzeRequest(app="shop")
    )
    source.write("iarnet.yaml", render_manifest(worker("two"))).commit()
    later = await run(activities.import_source, ImportRequest(app="shop"))
    assert later.commit != analyzed.commit
    resolver = RevisionResolver(
        store,
        sources,
        secrets,
        lambda *_: "",
        apply_overrides,
        lambda: NOW,
        BuiltInAnalyzer(sources, analyze),
        ProviderRegistry(node="here", owner="here", secrets=secrets),
    )
    prepare = PrepareChangeInput(
        deployment=deployment(), request=Request(app="shop"), commit=analyzed.commit, dry_run=True
    )
    revision = (await resolver.resolve_target(prepare)).revision
    assert (revision.commit, [c.name for c in revision.components]) == (analyzed.commit, ["one"])


def deployment() -> Deployment:
    return Deployment(
        id="shop.1", app="shop", number=1, epoch=1, cause="deploy", workflow_id="w", run_id="r", started_at=NOW
    )
