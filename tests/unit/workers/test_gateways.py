"""Gateway behavior before Envoy has started, and when it is disabled."""

import asyncio
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.config.settings import Settings
from iarnet.errors import GatewayUnavailable, PrerequisiteMissing
from iarnet.models.source import GitSource
from iarnet.models.traffic import Service
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.lazy import LazyGateway
from tests.support.stores import new_store
from workers.adapters.gateways import NodeGateways, open_local_gateway


async def is_needed() -> bool:
    return True


async def test_refresh_times_out_during_slow_start() -> None:
    async def never() -> Gateway:
        await asyncio.Event().wait()
        raise AssertionError

    gateway = LazyGateway(never, is_needed)
    with pytest.raises(GatewayUnavailable, match="failed to start: It has not responded yet"):
        await gateway.refresh("shop", 0.01)
    assert (await gateway.circuit_breakers(), await gateway.health_check_results()) == ([], {})
    await gateway.aclose()


async def test_reports_why_start_failed() -> None:
    async def missing() -> Gateway:
        raise PrerequisiteMissing("Envoy is not installed", where="gateway.binary")

    gateway = LazyGateway(missing, is_needed)
    with pytest.raises(GatewayUnavailable, match="Envoy is not installed"):
        await gateway.refresh("shop", 0.1)
    await gateway.aclose()


async def test_fails_immediately_when_envoy_is_missing() -> None:
    """Queries raise instead of returning nothing, and removals still succeed."""

    async def missing() -> Gateway:
        raise PrerequisiteMissing("Envoy is not installed", hint="Install it.")

    gateway = LazyGateway(missing, is_needed)
    location = {"provider_id": "local", "address": "10.0.0.1", "subnet": "10.0.0.0/8"}
    async with asyncio.timeout(5):
        with pytest.raises(GatewayUnavailable, match="Envoy is not installed") as raised:
            await gateway.serve("shop", "local", [Service(app="shop", component="web", port=80, **location)])
        assert raised.value.hint.startswith("Install it.")
        for query in (
            gateway.traffic_stats,
            gateway.ingress_bind_errors,
            gateway.domain_errors,
            gateway.health_check_results,
            gateway.circuit_breakers,
        ):
            with pytest.raises(GatewayUnavailable, match="Envoy is not installed"):
                await query()
        await gateway.drain_endpoint("iarnet-shop-web-r1-0", 10)
        await gateway.serve("shop", "local", ())
    await gateway.aclose()


async def test_disabled_gateway_deletes_stored_services(tmp_path: Path) -> None:
    """This lets a user clean up by disabling a gateway that could never start."""
    settings = Settings.model_validate({"data_dir": tmp_path, "gateway": {"enabled": False}})
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    await store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    location = {"address": "10.210.8.1", "subnet": "10.210.8.0/26"}
    for provider_id in ("local-docker", "far"):
        left = Service(app="shop", component="web", port=8080, provider_id=provider_id, **location)
        await store.traffic.set_services("shop", provider_id, [left])
    async with open_local_gateway(settings, store, EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)) as local:
        await local.serve("shop", "local-docker", ())
    await NodeGateways(store.traffic).get("far").serve("shop", "far", ())
    assert await store.traffic.list_services("shop") == []
    await store.aclose()
