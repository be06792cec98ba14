"""What the watch of an application says of it."""

from datetime import UTC, datetime
from pathlib import Path
from typing import cast

import pytest
from temporalio.client import Client

from activities.watches import Watching
from iarnet.gateway.noop import Direct
from iarnet.models.app import AppStatus
from iarnet.models.source import GitSource
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import NodeMonitors
from iarnet.providers.base import Provider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.sealed import MemoryRows, SealedSecrets
from tests.stores import new_store
from workers.wiring.gateways import NodeGateways


def clock() -> datetime:
    return datetime.now(UTC)


def unwatched(provider: Provider) -> ProviderMonitor:
    raise AssertionError(f"nobody watches {provider.info.id}")


@pytest.mark.parametrize(
    ("before", "after"), [("degraded", "running"), ("failed", "failed"), ("stopped", "stopped"), ("idle", "idle")]
)
async def test_what_kept_failing_and_is_well_again_runs(tmp_path: Path, before: AppStatus, after: AppStatus) -> None:
    store = await new_store(tmp_path / "iarnet.db", clock)
    secrets = SealedSecrets(MemoryRows(), b"k" * 32)
    providers = ProviderRegistry(node="here", owner="me", secrets=secrets)
    gateways = NodeGateways(Direct())
    watching = Watching(store, providers, NodeMonitors(unwatched), gateways, cast(Client, None), secrets, clock)
    await store.apps.create("shop", GitSource(url="https://example.org/shop"))
    await store.apps.set_status("shop", before)
    await watching.mark_recovered("shop")
    assert (await store.apps.get("shop")).status == after
    assert [event.kind for event in await store.facts.events("shop")] == ["app.recovered"] * (before == "degraded")
    await store.aclose()
