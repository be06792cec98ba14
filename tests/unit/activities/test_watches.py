"""Application status updates made by the health watch's activities."""

from datetime import UTC, datetime
from pathlib import Path
from typing import cast

import pytest
from temporalio.client import Client

from activities.watches import WatchActivities
from iarnet.models.activity_io import RestartInput
from iarnet.models.app import AppStatus
from iarnet.models.source import GitSource
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.base import Provider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.stores import new_store


def clock() -> datetime:
    return datetime.now(UTC)


def unexpected_monitor(provider: Provider, _: object) -> ProviderMonitor:
    raise AssertionError(f"unexpected monitor for {provider.info.id}")


@pytest.mark.parametrize(
    ("before", "after"), [("degraded", "running"), ("failed", "failed"), ("stopped", "stopped"), ("idle", "idle")]
)
async def test_recovery_changes_only_degraded_status(tmp_path: Path, before: AppStatus, after: AppStatus) -> None:
    store = await new_store(tmp_path / "iarnet.db", clock)
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    providers = ProviderRegistry(node="here", owner="me", secrets=secrets)
    activities = WatchActivities(
        store, providers, ProviderMonitorRegistry(unexpected_monitor), cast(Client, None), clock
    )
    await store.apps.create("shop", GitSource(url="https://example.org/shop"))
    await store.apps.set_status("shop", before)
    await activities.mark_recovered("shop")
    assert (await store.apps.get("shop")).status == after
    assert [event.kind for event in await store.events.list("shop")] == ["app.recovered"] * (before == "degraded")
    await store.aclose()


@pytest.mark.parametrize(("before", "after"), [("running", "degraded"), ("deploying", "deploying")])
async def test_crash_loop_does_not_hide_a_running_change(tmp_path: Path, before: AppStatus, after: AppStatus) -> None:
    store = await new_store(tmp_path / "iarnet.db", clock)
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    providers = ProviderRegistry(node="here", owner="me", secrets=secrets)
    monitors = ProviderMonitorRegistry(unexpected_monitor)
    await store.apps.create("shop", GitSource(url="https://example.org/shop"))
    await store.apps.set_status("shop", before)
    target = RestartInput(app="shop", component="web", instance="shop-web", provider_id="memory", reason="died")
    await WatchActivities(store, providers, monitors, cast(Client, None), clock).mark_degraded(target)
    assert (await store.apps.get("shop")).status == after
    assert [event.kind for event in await store.events.list("shop")] == ["instance.crash-loop"]
    await store.aclose()
