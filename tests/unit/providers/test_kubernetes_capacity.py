"""A cluster's capacity and usage, with and without permissions, quotas and the Metrics API."""

from typing import Any

import pytest

from iarnet.models.devices import MAX_DEVICES
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.providers.kubernetes.capacity import CapacityReader, describe_cluster, list_devices, sum_pod_requests
from iarnet.providers.kubernetes.kinds import NODE, POD, POD_METRICS, RESOURCE_QUOTA, Object
from iarnet.providers.kubernetes.names import CONTAINER_NAME, NAME_ANNOTATION, KubernetesNames
from iarnet.providers.kubernetes.usage import UsageReader
from tests.support.providers.kubernetes_api_server import OWNER, FakeApiServer, build_object, build_status

METRICS = "pods.metrics.k8s.io"


def node(name: str, labels: dict[str, str] | None = None, ready: str = "True", gpus: int = 0, **spec: Any) -> Object:
    status = {
        "allocatable": {"cpu": "2", "memory": "4Gi", "nvidia.com/gpu": str(gpus)},
        "conditions": [{"type": "Ready", "status": ready}],
    }
    labels = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", **(labels or {})}
    return build_object(NODE, name, labels=labels, spec=spec, status=status)


def container(memory: str, cpu: str = "0", **fields: Any) -> Object:
    return {"resources": {"requests": {"memory": memory, "cpu": cpu}}, **fields}


def pod(name: str, on: str, memory: str = "1Gi", *, owner: str = OWNER, phase: str = "Running") -> Object:
    return build_object(
        POD,
        name,
        labels=KubernetesNames(owner).selector("shop", name, instance=name),
        metadata={"annotations": {NAME_ANNOTATION: f"instance-{name}"}},
        spec={"nodeName": on, "containers": [container(memory, "250m")]},
        status={"phase": phase, "containerStatuses": [{"name": CONTAINER_NAME, "state": {"running": {}}}]},
    )


def quota(name: str, hard: dict[str, str], used: dict[str, str], **spec: Any) -> Object:
    return build_object(RESOURCE_QUOTA, name, spec={"hard": hard, **spec}, status={"used": used})


async def read_capacity(server: FakeApiServer, *objects: Object, **options: Any) -> Capacity:
    for each in objects:
        server.put(each)
    async with server.connect(**options) as cluster:
        capacity = await CapacityReader(cluster).read_capacity()
    assert capacity.total == capacity.used + capacity.available
    return capacity


async def test_capacity_is_allocatable_minus_requests_per_node(api_server: FakeApiServer) -> None:
    capacity = await read_capacity(
        api_server,
        *(node("a"), node("b", gpus=2), pod("web", "a"), pod("other", "b", "1536Mi", owner="there")),
        *(pod("done", "a", phase="Succeeded"), pod("pending", "")),
    )
    own = Resources(cpu_millis=250, memory_bytes=GIB)
    assert capacity.total == Resources(cpu_millis=4000, memory_bytes=8 * GIB, gpu_millis=2000)
    assert (capacity.used, capacity.requested) == (Resources(cpu_millis=500, memory_bytes=2560 * MIB), own)
    assert [(each.allocatable.memory_bytes, each.requested) for each in capacity.machines] == [
        (4 * GIB, {"shop/web": own}),
        (2560 * MIB, {}),
    ]


@pytest.mark.parametrize(
    ("candidate", "options", "is_eligible"),
    [
        (node("n", unschedulable=True), {}, False),
        (node("n", ready="Unknown"), {}, False),
        (node("n", {"kubernetes.io/os": "windows"}), {}, False),
        (node("n", {"disk": "hdd"}), {"node_selector": {"disk": "ssd"}}, False),
        (node("n", {"disk": "ssd"}), {"node_selector": {"disk": "ssd"}}, True),
        (node("n", taints=[{"key": "k", "effect": "PreferNoSchedule"}]), {}, True),
        (node("n", taints=[{"key": "k", "effect": "NoSchedule"}]), {}, False),
        (node("n", taints=[{"key": "k", "effect": "NoSchedule"}]), {"tolerations": ("k",)}, True),
        (node("n", taints=[{"key": "k", "effect": "NoExecute"}]), {"tolerations": ("k:NoSchedule",)}, False),
        (node("n", taints=[{"key": "k", "value": "a", "effect": "NoSchedule"}]), {"tolerations": ("k=b",)}, False),
    ],
)
async def test_only_eligible_nodes_count(
    api_server: FakeApiServer, candidate: Object, options: dict[str, Any], is_eligible: bool
) -> None:
    capacity = await read_capacity(api_server, candidate, **options)
    assert capacity.total.memory_bytes == (4 * GIB if is_eligible else 0)


async def test_mixed_cluster_counts_one_architecture(api_server: FakeApiServer) -> None:
    arm = {"kubernetes.io/arch": "arm64"}
    assert len((await read_capacity(api_server, node("a", arm), node("b", arm), node("c"))).machines) == 1
    assert len((await read_capacity(api_server, node_selector=arm)).machines) == 2


@pytest.mark.parametrize(
    ("gpus", "options", "expected"),
    [
        (0, {}, ("arm64", False)),
        (1, {}, ("arm64", True)),
        (None, {}, ("amd64", True)),
        (None, {"node_selector": {"kubernetes.io/arch": "arm64"}}, ("arm64", True)),
    ],
)
async def test_architecture_and_gpus_come_from_visible_nodes(
    api_server: FakeApiServer, gpus: int | None, options: dict[str, Any], expected: tuple[str, bool]
) -> None:
    api_server.put(node("a", {"kubernetes.io/arch": "arm64"}, gpus=gpus or 0))
    if gpus is None:
        api_server.forbid("nodes")
    async with api_server.connect(**options) as cluster:
        nodes = await CapacityReader(cluster).list_nodes()
    info = describe_cluster(ProviderInfo(id="k", name="k", type="kubernetes"), nodes, cluster.options)
    assert (info.architecture, info.capabilities.gpu) == expected


@pytest.mark.parametrize(
    ("spec", "memory"),
    [
        ({"containers": [container("1k"), container("2e3"), {}]}, 3000),
        ({"containers": [container("1")], "initContainers": [container("5"), container("3")]}, 5),
        ({"containers": [container("2")], "initContainers": [container("3", restartPolicy="Always")]}, 5),
        ({"containers": [{}], "initContainers": [container("3", restartPolicy="Always"), container("4")]}, 7),
        ({"containers": [container("1")], **container("8"), "overhead": {"memory": "1500m"}}, 10),
    ],
)
def test_pod_requests_follow_the_scheduler(spec: Object, memory: int) -> None:
    assert sum_pod_requests({"spec": spec}, "nvidia.com/gpu").memory_bytes == memory


async def test_quota_caps_the_nodes(api_server: FakeApiServer) -> None:
    scoped = quota("scoped", {"cpu": "0"}, {}, scopes=["Terminating"])
    capacity = await read_capacity(api_server, node("a"), quota("q", {"memory": "3Gi"}, {"memory": "1Gi"}), scoped)
    assert capacity.available == Resources(cpu_millis=2000, memory_bytes=2 * GIB)


async def test_without_nodes_only_quotas_are_known(api_server: FakeApiServer) -> None:
    api_server.forbid("nodes")
    limited = quota("q", {"requests.memory": "3Gi"}, {"requests.memory": "1Gi"})
    capacity = await read_capacity(api_server, node("a"), pod("web", "a"), limited)
    assert (capacity.available, capacity.machines) == (Resources(memory_bytes=2 * GIB), ())
    assert capacity.unknown == ("cpu_millis", "gpu_millis", "storage_bytes")


def test_devices_are_the_extended_resources_that_others_leave() -> None:
    nodes, fpga = [node("a"), node("b")], "example.com/fpga"
    nodes[0]["status"]["allocatable"][fpga] = "3"
    others = [pod("placed", "a"), pod("pending", ""), pod("elsewhere", "cordoned")]
    for each in others:
        each["spec"]["containers"][0]["resources"]["requests"][fpga] = "1"
    devices = list_devices(nodes, others, {"fpga": fpga, "tpu": "example.com/tpu"})
    assert [(each.id, each.kind, each.model) for each in devices] == [(f"fpga-{n}", "fpga", fpga) for n in (0, 1)]
    nodes[1]["status"]["allocatable"][fpga] = "1k"
    assert len(list_devices(nodes, others, {"fpga": fpga})) == MAX_DEVICES


async def test_usage_comes_from_the_metrics_api(api_server: FakeApiServer) -> None:
    api_server.failures.clear()
    async with api_server.connect() as cluster:
        usage = UsageReader(cluster)
        assert (await usage.read_usage(), api_server.count("list", METRICS)) == ([], 0)
        labels = (await cluster.client.apply(pod("web", "a")))["metadata"]["labels"]
        measured = {"cpu": "12345678n", "memory": "2048Ki"}
        containers = [{"name": name, "usage": measured} for name in ("sidecar", CONTAINER_NAME)]
        for name in ("web", "deleted"):
            api_server.put(
                build_object(
                    POD_METRICS, name, labels=labels, timestamp="2026-01-01T00:00:00Z", containers=containers
                )
            )
        [sample] = await usage.read_usage()
        assert (sample.instance, sample.cpu_millis, sample.memory_bytes) == ("instance-web", 13, 2 * MIB)
        api_server.failures["list", METRICS] = build_status(503, "ServiceUnavailable")
        assert await usage.read_usage() == []
        assert (cluster.cache.failure, api_server.count("list", "pods")) == (None, 1)


async def test_missing_features_are_tried_again_when_pods_change(api_server: FakeApiServer) -> None:
    api_server.forbid("nodes")
    async with api_server.connect() as cluster:
        usage, capacity = UsageReader(cluster), CapacityReader(cluster)
        for count, name in enumerate(("web", "db"), 1):
            await cluster.client.apply(pod(name, "a"))
            for _ in range(3):
                assert (await usage.read_usage(), await capacity.list_nodes()) == ([], None)
            assert (api_server.count("list", METRICS), api_server.count("list", "nodes")) == (count, count)
        assert usage.source == "none"
        api_server.failures.pop(("list", METRICS))
        await usage.detect_source()
        assert str(usage.source) == "metrics-api"
