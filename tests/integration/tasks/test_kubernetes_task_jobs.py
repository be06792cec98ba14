"""The Jobs of tasks in a shared namespace, with only the documented permissions."""

import asyncio
import io
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest

from iarnet.errors import ImageUnavailable, InsufficientCapacity
from iarnet.models.instance import InstanceSpec, LogQuery
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.permissions import RULES
from tests.support.archives import pack_files, unpack_files
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import CLUSTER_TIMEOUT_S, KubernetesHarness, kubernetes_harness
from tests.support.providers.provider_harness import instance_spec

pytestmark = pytest.mark.needs("docker")


@pytest.fixture
async def harness(kube: KubernetesCluster) -> AsyncIterator[KubernetesHarness]:
    namespace = await asyncio.to_thread(kube.create_namespace)
    rules = [{"apiGroups": [r.group], "resources": [r.resource], "verbs": r.verbs} for r in RULES if not r.feature]
    account = await asyncio.to_thread(kube.create_service_account, namespace, rules=rules)
    async with kubernetes_harness(kube, namespace=namespace, storage_class="") as opened:
        opened.kube = replace(kube, kubeconfig=account.kubeconfig)
        opened.provider = opened.restarted()
        yield opened


def build_task(harness: Any, script: str, **changes: Any) -> InstanceSpec:
    fields = {"app": TASK_APP, "kind": "job", "command": ("sh", "-c", script), "ports": (), "health": None}
    resources = Resources(cpu_millis=100, memory_bytes=32 * MIB)
    return instance_spec(harness, "task", **(fields | {"resources": resources} | changes))


async def read_log(harness: KubernetesHarness, name: str) -> list[str]:
    return [line.text async for line in harness.provider.logs(name, LogQuery())]


async def wait_until_empty(harness: KubernetesHarness) -> None:
    watches = [await harness.cluster.watch(kind) for kind in (kinds.JOB, kinds.POD, kinds.NETWORK_POLICY)]
    await harness.cluster.cache.wait_for(lambda: not any(w.list() for w in watches), timeout_s=CLUSTER_TIMEOUT_S)


async def test_stopped_task_keeps_its_result_and_never_starts_again(harness: KubernetesHarness) -> None:
    provider, spec = harness.provider, build_task(harness, "trap 'echo bye; exit 9' TERM; echo hi; sleep 1000 & wait")
    await provider.wait_ready(spec, "started", await provider.deploy(spec))
    async for _ in provider.logs(spec.name, LogQuery(follow=True)):
        assert not await provider.stop(spec.name)
    again = await harness.restarted().deploy(spec)
    assert (again.state, again.exit_code, await read_log(harness, spec.name)) == ("exited", 9, ["hi", "bye"])
    assert [(r.kind, r.name) for r in await provider.list_managed_objects(harness.owner)] == [("instance", spec.name)]

    (pod,) = await harness.client.list(kinds.POD, harness.namespace)
    (policy,) = await harness.client.list(kinds.NETWORK_POLICY, harness.namespace)
    assert policy["spec"]["policyTypes"] == ["Ingress"]
    assert policy["spec"]["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    admitted = policy["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"].items()
    assert admitted <= pod["metadata"]["labels"].items()
    assert not admitted <= harness.names.instance_labels(spec.model_copy(update={"project": "red"})).items()
    await provider.remove(spec.name, TASK_EPOCH)
    await wait_until_empty(harness)


async def test_unschedulable_task_is_withdrawn_and_can_be_deployed_again(harness: KubernetesHarness) -> None:
    with pytest.raises(InsufficientCapacity, match="Insufficient ephemeral-storage"):
        await harness.provider.deploy(build_task(harness, "true", resources=Resources(storage_bytes=2**20 * GIB)))
    spec = build_task(harness, "true")
    await harness.provider.deploy(spec)
    assert (await harness.provider.wait_ready(spec, "completed")).exit_code == 0


async def test_task_with_files_meets_the_restricted_pod_security_standard(harness: KubernetesHarness) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    await harness.client.patch(kinds.NAMESPACE, None, harness.namespace, {"metadata": {"labels": labels}})
    script = "cp $IARNET_INPUT_DIR/a $IARNET_OUTPUT_DIR/b"
    provider, spec = harness.provider, build_task(harness, script, task_files=True, user="1000")
    await provider.stage_files(spec, io.BytesIO(pack_files({"a": b"hi"})))
    await provider.wait_ready(spec, "completed", await provider.deploy(spec))
    assert unpack_files(b"".join([chunk async for chunk in provider.export_outputs(spec.name)])) == {"b": b"hi"}
    await provider.remove(spec.name, TASK_EPOCH)
    await wait_until_empty(harness)


async def test_missing_image_for_the_files_names_its_option(harness: KubernetesHarness) -> None:
    provider = harness.restarted(task_files_image=f"{harness.kube.registry}/missing:1")
    spec = build_task(harness, "true", task_files=True)
    await provider.stage_files(spec, io.BytesIO(pack_files({})))
    with pytest.raises(ImageUnavailable) as raised:
        await provider.deploy(spec)
    assert "task_files_image" in raised.value.hint
    await provider.remove(spec.name, TASK_EPOCH)
    await wait_until_empty(harness)
