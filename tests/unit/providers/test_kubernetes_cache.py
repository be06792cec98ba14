"""The Kubernetes client and its watch cache: errors, renewal, expiry, stale answers, outages and recovery."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from iarnet.errors import IarnetError, ProviderError, ProviderUnavailable
from iarnet.providers.kubernetes import client
from iarnet.providers.kubernetes.api_errors import PermissionMissing, ResourceVersionExpired
from iarnet.providers.kubernetes.cache import Change, Watch
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.health import HealthReader
from iarnet.providers.kubernetes.kinds import CONFIG_MAP, POD, Object
from tests.support.providers.kubernetes_api_server import (
    FAST_RETRIES,
    NAMESPACE,
    FakeApiServer,
    build_object,
    build_status,
)
from tests.support.providers.provider_harness import TIMEOUT_S, eventually

TOO_LARGE = build_status(504, "Timeout", "Too large resource version", causes=[{"reason": "ResourceVersionTooLarge"}])


@pytest.fixture
async def cluster(api_server: FakeApiServer) -> AsyncIterator[Cluster]:
    async with api_server.connect() as connected:
        yield connected


def config_map(name: str, value: str = "") -> Object:
    return build_object(CONFIG_MAP, name, data={"key": value})


def read_values(watch: Watch) -> dict[str, str]:
    return {found["metadata"]["name"]: found["data"]["key"] for found in watch.list()}


async def take(changes: AsyncIterator[Change], count: int) -> list[tuple[str, str]]:
    taken = [await asyncio.wait_for(anext(changes), TIMEOUT_S) for _ in range(count)]
    return [(change.type, change.object["metadata"]["name"]) for change in taken]


async def wait_for_watches(server: FakeApiServer, count: int) -> None:
    async def is_reached() -> bool:
        return server.count("watch") >= count

    await eventually(is_reached, f"{count} watch requests")


async def wait_for_health(health: HealthReader, *, reachable: bool) -> None:
    async def is_reached() -> bool:
        return (await health.read_health()).reachable == reachable

    await eventually(is_reached, f"reachable is {reachable}")


async def test_callers_share_one_paged_list_and_watch(api_server: FakeApiServer, cluster: Cluster) -> None:
    api_server.page_size = 2
    for name in "abc":
        api_server.put(config_map(name))
    first, second = await asyncio.gather(cluster.cache.watch(CONFIG_MAP), cluster.cache.watch(CONFIG_MAP))
    assert first is second
    assert [found["kind"] for found in first.list()] == ["ConfigMap"] * 3
    assert [request.verb for request in api_server.requests] == ["list", "list", "watch"]
    # With a resource version, even 0, the server may answer from an outdated cache.
    assert "resourceVersion" not in api_server.requests[0].query


async def test_netrc_of_the_node_is_ignored(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "netrc").write_text("default login ann password hunter2")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    assert await cluster.client.get_version() == "v1.34.0"


@pytest.mark.parametrize("bypassed", ["", "127.0.0.1"])
async def test_proxy_variables_apply(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, bypassed: str) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", bypassed)
    with nullcontext() if bypassed else pytest.raises(ProviderUnavailable, match=r"127\.0\.0\.1:1 "):
        await cluster.client.get_version()


def test_missing_permission_has_a_code_that_clients_know() -> None:
    assert PermissionMissing("denied").details()["code"] == "ProviderRefused"


async def test_renewal_continues_from_a_bookmark(api_server: FakeApiServer, cluster: Cluster) -> None:
    watch = await cluster.cache.watch(CONFIG_MAP)
    api_server.put(build_object(POD, "unrelated"))
    api_server.compact()
    api_server.send("BOOKMARK", {"metadata": {"resourceVersion": str(api_server.version)}})
    api_server.end_watches()
    await wait_for_watches(api_server, 2)
    api_server.put(config_map("a"))
    await watch.wait_for(watch.list, timeout_s=TIMEOUT_S)
    assert (read_values(watch), api_server.count("list")) == ({"a": ""}, 1)
    assert api_server.requests[-1].query["allowWatchBookmarks"] == "true"


async def test_expired_watch_delivers_what_it_missed(api_server: FakeApiServer, cluster: Cluster) -> None:
    for name in ("same", "changed", "deleted", "recreated"):
        api_server.put(config_map(name))
    watch = await cluster.cache.watch(CONFIG_MAP)
    with watch.subscribe() as changes:
        api_server.is_lagging = True
        api_server.remove(config_map("deleted"))
        api_server.remove(config_map("recreated"))
        for name in ("changed", "recreated", "added"):
            api_server.put(config_map(name, "new"))
        api_server.compact()
        api_server.end_watches()
        assert await take(changes, 5) == [
            *(("DELETED", "deleted"), ("DELETED", "recreated")),
            *(("MODIFIED", "changed"), ("ADDED", "recreated"), ("ADDED", "added")),
        ]
    assert read_values(watch) == {"same": "", "changed": "new", "recreated": "new", "added": "new"}


async def test_stale_events_do_not_turn_the_cache_back(api_server: FakeApiServer, cluster: Cluster) -> None:
    api_server.version = 7  # so that the versions differ in length
    old, gone = api_server.put(config_map("a", "old")), api_server.put(config_map("gone"))
    api_server.remove(gone)
    api_server.put(config_map("a", "new"))
    watch = await cluster.cache.watch(CONFIG_MAP)
    api_server.send("MODIFIED", old)
    api_server.send("ADDED", gone)
    await cluster.client.apply(config_map("last"))
    assert read_values(watch) == {"a": "new", "last": ""}


async def test_server_cache_that_stays_behind_is_reported(api_server: FakeApiServer, cluster: Cluster) -> None:
    api_server.failures["watch", "configmaps"] = TOO_LARGE
    with pytest.raises(ResourceVersionExpired, match="Too large resource version"):
        await cluster.cache.watch(CONFIG_MAP)
    api_server.failures.clear()
    await cluster.cache.wait_for(lambda: cluster.cache.failure is None, timeout_s=TIMEOUT_S)


@pytest.mark.parametrize("is_lagging", [False, True])
async def test_reads_see_own_writes(api_server: FakeApiServer, is_lagging: bool) -> None:
    async with api_server.connect(replace(FAST_RETRIES, catch_up_s=0.05 if is_lagging else TIMEOUT_S)) as cluster:
        watch = await cluster.cache.watch(CONFIG_MAP)
        await cluster.cache.watch(CONFIG_MAP, labels={"other": "objects"})
        api_server.is_lagging = is_lagging
        await cluster.client.apply(config_map("a", "1"))
        assert read_values(watch) == {"a": "1"}
        assert await cluster.client.delete(CONFIG_MAP, NAMESPACE, "a")
        assert read_values(watch) == {}
        assert not await cluster.client.delete(CONFIG_MAP, NAMESPACE, "a")
        assert api_server.count("list") == (4 if is_lagging else 2)


async def test_outage_fails_readers_and_recovers(api_server: FakeApiServer, cluster: Cluster) -> None:
    health, watch = HealthReader(cluster), await cluster.cache.watch(CONFIG_MAP)
    assert (await health.read_health()).version == "v1.34.0"
    with watch.subscribe() as changes:
        waiting = asyncio.create_task(watch.wait_for(watch.list, timeout_s=TIMEOUT_S))
        await api_server.stop()
        for reader in (waiting, take(changes, 1), cluster.client.get(POD, NAMESPACE, "a")):
            with pytest.raises(ProviderUnavailable, match=r"API server at http://127\.0\.0\.1:\d+ is unreachable"):
                await reader
    assert "reconnects automatically" in (await health.read_health()).hint
    api_server.put(config_map("meanwhile"))
    await api_server.start()
    await wait_for_health(health, reachable=True)
    assert read_values(await cluster.cache.watch(CONFIG_MAP)) == {"meanwhile": ""}


async def test_error_tells_a_new_outage_from_a_lasting_one(api_server: FakeApiServer, cluster: Cluster) -> None:
    async def fail() -> float:
        with pytest.raises(ProviderUnavailable) as raised:
            await cluster.client.list(CONFIG_MAP)
        return raised.value.answered_at

    await api_server.stop()
    first = await fail()
    assert await fail() == first
    await api_server.start()
    await cluster.client.list(CONFIG_MAP)
    await api_server.stop()
    assert await fail() > first


async def test_error_of_a_watch_tells_of_a_new_outage(api_server: FakeApiServer, cluster: Cluster) -> None:
    watch, health = await cluster.cache.watch(CONFIG_MAP), HealthReader(cluster)

    async def fail() -> float:
        await api_server.stop()
        await eventually(is_failing, "the watch cannot connect")
        with pytest.raises(ProviderUnavailable) as raised:
            watch.list()
        return raised.value.answered_at

    async def is_failing() -> bool:
        return watch.failure is not None

    first = await fail()
    await api_server.start()
    await wait_for_health(health, reachable=True)
    assert await fail() > first


async def test_rotated_token_is_loaded_without_an_error(api_server: FakeApiServer, cluster: Cluster) -> None:
    watch = await cluster.cache.watch(CONFIG_MAP)
    api_server.token = api_server.client_token = "second"
    await cluster.client.apply(config_map("a"))
    assert (read_values(watch), api_server.count("watch")) == ({"a": ""}, 1)


async def test_expired_token_is_reported_until_renewed(api_server: FakeApiServer, cluster: Cluster) -> None:
    health = HealthReader(cluster)
    assert (await health.read_health()).reachable
    api_server.token = "second"
    with pytest.raises(ProviderUnavailable, match="could not apply ConfigMap a in namespace apps: Unauthorized"):
        await cluster.client.apply(config_map("a"))
    failed = await health.read_health()
    assert (failed.reachable, "has expired" in failed.hint) == (False, True)
    api_server.client_token = "second"
    await wait_for_health(health, reachable=True)


async def test_frozen_server_is_unreachable_after_a_request(api_server: FakeApiServer, cluster: Cluster) -> None:
    health = HealthReader(cluster)
    assert (await health.read_health()).reachable
    api_server.is_frozen, cluster.client.timeout_s = True, 0.1
    with pytest.raises(ProviderUnavailable, match="timed out"):
        await cluster.client.get(POD, NAMESPACE, "a")
    assert "timed out" in (await health.read_health()).problem
    api_server.is_frozen, cluster.client.timeout_s = False, 1.0
    await wait_for_health(health, reachable=True)


async def test_forbidden_watch_is_retried_only_on_demand(api_server: FakeApiServer, cluster: Cluster) -> None:
    api_server.forbid("configmaps")
    with pytest.raises(PermissionMissing, match='cannot list resource "configmaps"') as error:
        await cluster.cache.watch(CONFIG_MAP)
    assert "iarnet providers test fake" in error.value.hint
    assert (await HealthReader(cluster).read_health()).reachable
    api_server.failures.clear()
    await cluster.cache.watch(CONFIG_MAP)
    assert api_server.count("list", "configmaps") == 2


async def test_denial_right_after_an_outage_is_retryable(
    api_server: FakeApiServer, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    await api_server.stop()
    with pytest.raises(ProviderUnavailable, match="unreachable"):
        await cluster.client.list(CONFIG_MAP)
    api_server.forbid("configmaps")
    await api_server.start()
    monkeypatch.setattr(client, "STARTUP_GRACE_S", 3600)
    with pytest.raises(ProviderUnavailable, match="cannot list"):
        await cluster.client.list(CONFIG_MAP)
    monkeypatch.setattr(client, "STARTUP_GRACE_S", 0)
    with pytest.raises(PermissionMissing):
        await cluster.client.list(CONFIG_MAP)


async def test_throttled_request_is_retried_a_few_times(api_server: FakeApiServer, cluster: Cluster) -> None:
    api_server.failures["get", "pods"] = build_status(429, "TooManyRequests", "slow down")
    with pytest.raises(ProviderError, match="slow down"):
        await cluster.client.get(POD, NAMESPACE, "a")
    assert api_server.count("get") == 4


@pytest.mark.parametrize(
    ("status", "code"),
    [
        (build_status(403, "Forbidden", "is terminating", causes=[{"reason": "NamespaceTerminating"}]), "Conflict"),
        (build_status(403, "Forbidden", 'violates PodSecurity "restricted"'), "ProviderRefused"),
        (build_status(500, "InternalError", "failed calling webhook"), "ProviderError"),
        (build_status(503, "ServiceUnavailable", "shutting down"), "ProviderUnavailable"),
    ],
)
async def test_error_keeps_the_reason(api_server: FakeApiServer, cluster: Cluster, status: Object, code: str) -> None:
    api_server.failures["patch", "configmaps"] = status
    with pytest.raises(IarnetError, match=status["message"]) as error:
        await cluster.client.apply(config_map("a"))
    assert (error.value.code, error.value.where, bool(error.value.hint)) == (code, "provider fake", True)


@pytest.mark.parametrize(("namespace", "name"), [("apps", ""), ("", "a"), ("apps", "..")])
def test_path_never_widens_to_a_collection(namespace: str, name: str) -> None:
    with pytest.raises(ValueError, match="invalid namespace"):
        POD.build_path(namespace, name)
