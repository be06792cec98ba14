"""An idle cluster costs no API request beyond watch renewals."""

import asyncio
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.component import HealthCheck
from iarnet.models.source import GitSource
from iarnet.models.traffic import PENDING_ADDRESS, Service
from iarnet.monitoring import provider_monitor
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.providers.kubernetes import gateway as kubernetes_gateway
from iarnet.providers.kubernetes.cache import WatchTiming
from iarnet.providers.kubernetes.permissions import list_rules
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import kubernetes_harness
from tests.support.providers.provider_harness import PORT, PlainSecrets, eventually, instance_spec
from tests.support.stores import new_store

pytestmark = pytest.mark.needs("docker")


@pytest.fixture
def urls(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the URL of every request to an API server."""
    from kubernetes.aio.client import ApiClient

    sent, send = [], ApiClient.call_api

    async def record(api: ApiClient, method: str, url: str, *args: Any, **kwargs: Any) -> Any:
        sent.append(url)
        return await send(api, method, url, *args, **kwargs)

    monkeypatch.setattr(ApiClient, "call_api", record)
    return sent


async def test_monitored_provider_only_renews_its_watches(
    kube: KubernetesCluster, urls: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(provider_monitor, "_CHECK_INTERVAL_S", 0.2)
    monkeypatch.setattr(kubernetes_gateway, "_RECHECK_INTERVAL_S", 0.2)
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    async with kubernetes_harness(kube, storage_class="") as harness:
        # The cluster has no Metrics API, and the documented permissions do not include the kubelets.
        rules = [
            {"apiGroups": [rule.group], "resources": [rule.resource], "verbs": list(rule.verbs)}
            for rule in list_rules(harness.options)
        ]
        provider = harness.connect_as(kube.create_service_account("default", cluster_rules=rules).kubeconfig)
        provider.cluster.cache.timing = WatchTiming(renewal_s=1)
        spec = instance_spec(harness, health=HealthCheck(type="tcp", port=PORT, interval_s=1))
        await store.apps.create(spec.app, GitSource(url="https://example.org/shop.git"))
        await store.instances.record_intent(spec, provider.info.id)
        await provider.deploy(spec)
        instance = await provider.wait_ready(spec, "healthy")
        await store.instances.record(instance)
        gateway = kubernetes_gateway.KubernetesGateway(provider.cluster, store, PlainSecrets())
        pending = {"address": PENDING_ADDRESS, "subnet": PENDING_ADDRESS, "is_native": True}
        service = Service(app=spec.app, component=spec.component, port=PORT, provider_id=provider.info.id, **pending)
        await gateway.serve(spec.app, provider.info.id, [service])
        monitor = ProviderMonitor(provider, store, harness.owner, lambda: datetime.now(UTC), gateway)
        await monitor.measure()
        urls.clear()
        tasks = [asyncio.create_task(monitor.run()), asyncio.create_task(gateway.run())]

        async def has_renewed_often() -> bool:
            await gateway.refresh(harness.app)
            assert await provider.list_instances(harness.owner) == [instance]
            return sum("/nodes?" in url for url in urls) >= 4

        try:
            await eventually(has_renewed_often, "four renewals of one watch")
            assert [url for url in urls if "watch=true" not in url] == []
            assert not any(task.done() for task in tasks)
            [state] = await store.providers.list_states()
            assert (state.status, state.managed_usage) == ("active", spec.resources)
        finally:
            await monitor.aclose()
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            await store.aclose()
