"""The Kubernetes client, capacity, logs and exec against a real API server and kubelet."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import Conflict, InsufficientCapacity, NotFound, ProviderRefused, ProviderUnavailable
from iarnet.models.instance import ExecResult, LogQuery
from iarnet.models.resources import GIB, MIB
from iarnet.providers.base import ExecSession
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.kubernetes.api_errors import PermissionMissing
from iarnet.providers.kubernetes.capacity import CapacityReader
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.credentials import TrustedKubeconfig
from iarnet.providers.kubernetes.exec import open_exec_session
from iarnet.providers.kubernetes.health import HealthReader
from iarnet.providers.kubernetes.kinds import CONFIG_MAP, POD, RESOURCE_QUOTA, Kind, Object
from iarnet.providers.kubernetes.logs import get_container_status, stream_logs
from iarnet.providers.kubernetes.names import CONTAINER_NAME
from iarnet.providers.kubernetes.usage import UsageReader
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import TIMEOUT_S, KubernetesCluster
from tests.support.providers.provider_harness import eventually

pytestmark = pytest.mark.needs("docker")


@asynccontextmanager
async def connect(kubeconfig: Path, namespace: str) -> AsyncIterator[Cluster]:
    client = KubernetesClient("test", TrustedKubeconfig(kubeconfig, "").load_configuration)
    async with aclosing(Cluster(client, namespace, KubernetesOptions(namespace=namespace))) as cluster:
        yield cluster


@pytest.fixture(scope="module")
async def cluster(kubernetes_cluster: KubernetesCluster) -> AsyncIterator[Cluster]:
    with kubernetes_cluster.scope() as kube:
        kube.push_image(IMAGE)
        async with connect(kube.kubeconfig, kube.create_namespace()) as connected:
            yield connected


@pytest.fixture(scope="module")
async def pod(cluster: Cluster) -> Object:
    return await run_pod(cluster, "idle", "exec sleep 3600")


def build(cluster: Cluster, kind: Kind, name: str, **fields: Any) -> Object:
    labels = cluster.names.selector("shop", "web", instance=name)
    metadata = {"name": name, "namespace": cluster.options.namespace, "labels": labels}
    return {"apiVersion": kind.api_version, "kind": kind.name, "metadata": metadata, **fields}


def build_pod(cluster: Cluster, name: str, script: str, memory: str = "32Mi") -> Object:
    container = {
        "name": CONTAINER_NAME,
        "image": IMAGE,
        "command": ["sh", "-c", script],
        "resources": {"requests": {"memory": memory}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    spec = {"containers": [container], "volumes": [{"name": "data"}], "terminationGracePeriodSeconds": 0}
    return build(cluster, POD, name, spec=spec)


async def run_pod(cluster: Cluster, name: str, script: str, *, state: str = "running", restarts: int = 0) -> Object:
    await cluster.client.apply(build_pod(cluster, name, script))
    pods = await cluster.watch(POD)

    def find() -> Object | None:
        found = pods.get(cluster.options.namespace, name)
        status = get_container_status(found) if found else {}
        return found if state in status.get("state", {}) and status["restartCount"] >= restarts else None

    return await pods.wait_for(find, timeout_s=TIMEOUT_S)


async def read_log(cluster: Cluster, pod: Object, **query: Any) -> list[str]:
    return [line.text async for line in stream_logs(cluster.client, pod, "web", LogQuery(**query))]


async def read_until(session: ExecSession, expected: bytes) -> None:
    output = b""
    while expected not in output:
        data = (await asyncio.wait_for(session.read(), TIMEOUT_S)).data
        assert data, output
        output += data


async def test_writes_are_visible_and_preconditions_hold(cluster: Cluster) -> None:
    client, namespace, watch = cluster.client, cluster.options.namespace, await cluster.watch(CONFIG_MAP)
    for value in "122":
        await client.apply(build(cluster, CONFIG_MAP, "a", data={"key": value}))
        assert [found["data"] for found in watch.list()] == [{"key": value}]
    with pytest.raises(Conflict, match="UID in the precondition"):
        await client.delete(CONFIG_MAP, namespace, "a", uid="other")
    with pytest.raises(ProviderRefused, match="RFC 1123"):
        await client.apply(build(cluster, CONFIG_MAP, "No_Name"))
    assert await client.delete(CONFIG_MAP, namespace, "a", uid=watch.list()[0]["metadata"]["uid"])
    assert (watch.list(), await client.get(CONFIG_MAP, namespace, "a")) == ([], None)


async def test_capacity_counts_the_requests_on_each_node(cluster: Cluster, pod: Object) -> None:
    capacity = await CapacityReader(cluster).read_capacity()
    assert capacity.total.cpu_millis >= 1000
    assert sum(bool(machine.requested) for machine in capacity.machines) >= 1
    assert capacity.requested
    assert capacity.used.memory_bytes >= capacity.requested.memory_bytes >= 32 * MIB
    assert await UsageReader(cluster).read_usage() == []


async def test_namespaced_account_gets_its_quota_and_reasons(kube: KubernetesCluster, pod: Object) -> None:
    namespace = kube.create_namespace()
    rules = [{"apiGroups": [""], "resources": ["pods", "resourcequotas"], "verbs": ["*"]}]
    account = kube.create_service_account(namespace, rules=rules)
    async with connect(account.kubeconfig, namespace) as cluster:
        reader = CapacityReader(cluster)
        assert "memory_bytes" in (await reader.read_capacity()).unknown
        quotas = await cluster.watch(RESOURCE_QUOTA)
        await cluster.client.apply(build(cluster, RESOURCE_QUOTA, "q", spec={"hard": {"requests.memory": "1Gi"}}))
        await quotas.wait_for(lambda: quotas.list()[0]["status"].get("used"), timeout_s=TIMEOUT_S)
        assert (await reader.read_capacity()).available.memory_bytes == GIB
        with pytest.raises(InsufficientCapacity, match="exceeded quota: q"):
            await cluster.client.apply(build_pod(cluster, "large", "true", "2Gi"))
        with pytest.raises(PermissionMissing, match='resource "pods/exec"'):
            await open_exec_session(cluster.client, pod, ["true"])
        assert (await HealthReader(cluster).read_health()).reachable
    account.kubeconfig.write_text(account.kubeconfig.read_text().replace(account.token, "expired"))
    async with connect(account.kubeconfig, namespace) as cluster:
        assert "Unauthorized" in (await HealthReader(cluster).read_health()).problem


async def test_log_has_tail_since_and_follow(cluster: Cluster) -> None:
    script = "echo one; sleep 0.1; echo two; until [ -e /data/go ]; do sleep 0.1; done; echo three; exec sleep 3600"
    pod = await run_pod(cluster, "talker", script)
    async with aclosing(stream_logs(cluster.client, pod, "web", LogQuery(follow=True))) as lines:
        first, second = await anext(lines), await anext(lines)
        await collect_exec_result(await open_exec_session(cluster.client, pod, ["touch", "/data/go"]))
        assert [first.text, second.text, (await anext(lines)).text] == ["one", "two", "three"]
    assert await read_log(cluster, pod, tail=1) == ["three"]
    assert await read_log(cluster, pod, tail=0) == []
    assert await read_log(cluster, pod, since=second.time) == ["two", "three"]


async def test_log_includes_the_crashed_run(cluster: Cluster) -> None:
    script = "if [ -e /data/ran ]; then echo again; exec sleep 3600; fi; touch /data/ran; echo a; echo b; exit 1"
    pod = await run_pod(cluster, "restarted", script, restarts=1)

    async def is_complete() -> bool:
        return await read_log(cluster, pod) == ["a", "b", "again"]

    await eventually(is_complete, "the lines of both runs")
    assert await read_log(cluster, pod, tail=2) == ["b", "again"]


async def test_log_of_a_container_that_has_not_started_is_empty(cluster: Cluster) -> None:
    manifest = build_pod(cluster, "blocked", "true")
    manifest["spec"]["volumes"] = [{"name": "data", "configMap": {"name": "absent"}}]
    await cluster.client.apply(manifest)
    pods, key = await cluster.watch(POD), (cluster.options.namespace, "blocked")
    await pods.wait_for(lambda: get_container_status(pods.get(*key) or {}), timeout_s=TIMEOUT_S)
    pod = pods.get(*key) or {}
    assert await read_log(cluster, pod) == []
    with pytest.raises(Conflict, match="not running"):
        await open_exec_session(cluster.client, pod, ["true"])


async def test_exec_separates_streams_and_reports_the_exit_code(cluster: Cluster, pod: Object) -> None:
    script = 'echo "$0" >&2; read line; echo "$line"; cat; exit 7'
    session = await open_exec_session(cluster.client, pod, ["sh", "-c", script, "a&b=ü +%20"], stdin=True)
    assert await session.read() == ("stderr", "a&b=ü +%20\n".encode())
    await session.write(b"line\n")
    assert await session.read() == ("stdout", b"line\n")
    await session.close_stdin()
    assert await collect_exec_result(session) == ExecResult(exit_code=7)
    with pytest.raises(OSError, match="has exited"):
        await session.write(b"late")


async def test_exec_streams_more_than_the_buffers_hold(cluster: Cluster, pod: Object) -> None:
    session, data = await open_exec_session(cluster.client, pod, ["cat"], stdin=True), bytes(range(256)) * 20_000

    async def give() -> None:
        await session.write(data)
        await session.close_stdin()

    writing, received = asyncio.create_task(give()), bytearray()
    while chunk := (await session.read()).data:
        received += chunk
    await writing
    assert (received == data, await session.exit_code()) == (True, 0)
    session.close()


async def test_exec_resizes_its_tty(cluster: Cluster, pod: Object) -> None:
    script = 'until [ "$(stty size 2>&1)" = "31 101" ]; do sleep 0.05; done; echo resized; read line; exit 3'
    session = await open_exec_session(cluster.client, pod, ["sh", "-c", script], stdin=True, tty=True)
    await session.resize(101, 31)
    await read_until(session, b"resized\r\n")
    await session.write(b"\n")
    assert (await collect_exec_result(session)).exit_code == 3


async def test_exec_failures_have_reasons(cluster: Cluster, pod: Object) -> None:
    result = await collect_exec_result(await open_exec_session(cluster.client, pod, ["absent"]))
    assert (result.exit_code, "executable file not found" in result.output) == (127, True)
    with pytest.raises(NotFound, match='pods "gone" not found'):
        await open_exec_session(cluster.client, pod | {"metadata": pod["metadata"] | {"name": "gone"}}, ["true"])


async def test_closed_exec_ends_reading_without_an_exit_code(cluster: Cluster, pod: Object) -> None:
    session = await open_exec_session(cluster.client, pod, ["sleep", "60"])
    reading = asyncio.create_task(session.read())
    session.close()
    assert (await asyncio.wait_for(reading, 30)).data == b""
    with pytest.raises(ProviderUnavailable, match="lost before it exited"):
        await session.exit_code()


async def test_dependent_of_another_owner_is_replaced(cluster: Cluster) -> None:
    """The garbage collector may be about to delete it, and names it by its UID."""

    async def apply_dependent(owner_name: str) -> str:
        owner = await cluster.apply_owned(build(cluster, CONFIG_MAP, owner_name))
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": owner_name, "uid": owner["metadata"]["uid"]}
        dependent = build(cluster, CONFIG_MAP, "dependent")
        dependent["metadata"]["ownerReferences"] = [reference]
        return str((await cluster.apply_owned(dependent))["metadata"]["uid"])

    assert await apply_dependent("first") == await apply_dependent("first") != await apply_dependent("second")
