"""What a plan refuses because of the rules of a real namespace. No test here starts a pod."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from iarnet.errors import ProviderRefused
from iarnet.models.container import ContainerOptions
from iarnet.models.resources import MIB, Resources
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import KubernetesHarness, kubernetes_harness
from tests.support.providers.provider_harness import instance_spec

pytestmark = pytest.mark.needs("docker")


@pytest.fixture(scope="module")
async def harness(kubernetes_cluster: KubernetesCluster) -> AsyncIterator[KubernetesHarness]:
    """Provide a namespace with Pod Security `restricted`, in which a container may have half a core."""
    with kubernetes_cluster.scope() as cluster:
        namespace = cluster.create_namespace()
        cluster.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

        metadata = {"name": "small", "namespace": namespace}
        limits = {"limits": [{"type": "Container", "max": {"cpu": "500m"}}]}
        cluster.apply({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": limits})

        async with kubernetes_harness(cluster, namespace=namespace, storage_class="") as opened:
            yield opened


@pytest.mark.parametrize(
    ("changes", "message", "hint"),
    [
        pytest.param(
            {"resources": Resources(cpu_millis=800, memory_bytes=64 * MIB)},
            "LimitRange small allows at most 500m",
            "--set web.cpu=500m",
            id="request",
        ),
        pytest.param(
            {"container": ContainerOptions(cpu_limit_millis=800)},
            "LimitRange small allows at most 500m",
            "--set web.cpu_limit=500m",
            id="limit",
        ),
        pytest.param({"user": "0"}, "as root", "--set web.user=1000", id="root"),
    ],
)
async def test_declared_value_that_violates_a_rule_is_refused(
    harness: Any, changes: dict[str, Any], message: str, hint: str
) -> None:
    allowed = instance_spec(harness, user="1000")
    await harness.provider.check_admission(allowed, None)

    with pytest.raises(ProviderRefused, match=message) as error:
        await harness.provider.check_admission(allowed.model_copy(update=changes), None)
    assert hint in error.value.hint


@pytest.mark.parametrize("option", ["service_account", "priority_class"])
async def test_missing_object_is_refused(harness: Any, option: str) -> None:
    provider = harness.restarted(**{option: "absent"})

    with pytest.raises(ProviderRefused) as error:
        await provider.check_admission(instance_spec(harness, user="1000"), None)

    assert f"correct the provider's `{option}`" in error.value.hint
    assert not harness.kube.get("all", "-n", harness.namespace)["items"]
