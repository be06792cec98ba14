"""The test cluster has what the other Kubernetes tests rely on."""

import pytest

from tests.contract.docker_engine import IMAGE
from tests.kubernetes_cluster import KubernetesCluster

pytestmark = [pytest.mark.docker, pytest.mark.slow]


def test_a_pod_pulls_from_the_mirror_writes_to_a_volume_and_resolves_names(kube: KubernetesCluster) -> None:
    namespace = kube.create_namespace()
    kube.push_image(IMAGE)
    metadata = {"name": "probe", "namespace": namespace}
    claim = {
        "storageClassName": kube.create_volumes(),
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    }
    container = {
        "name": "probe",
        "image": IMAGE,
        "command": ["sh", "-c", "touch /data/file && nslookup kubernetes.default.svc.cluster.local"],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "probe"}}
    pod = {"restartPolicy": "OnFailure", "containers": [container], "volumes": [volume]}
    kube.apply(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim},
        {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod},
    )
    kube.kubectl("wait", "-n", namespace, "pod/probe", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s")


def test_a_service_account_has_only_the_given_permissions(kube: KubernetesCluster) -> None:
    rule = {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}
    account = kube.create_service_account(kube.create_namespace(), rules=[rule])
    kube.kubectl(f"--kubeconfig={account.kubeconfig}", "get", "pods")
    with pytest.raises(AssertionError, match="Forbidden"):
        kube.kubectl(f"--kubeconfig={account.kubeconfig}", "get", "secrets")
