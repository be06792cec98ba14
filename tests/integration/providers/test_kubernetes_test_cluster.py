"""The test cluster has what the other Kubernetes tests rely on."""

import json
import socket
import subprocess
from pathlib import Path

import psutil
import pytest

from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.ingress_controller import run_ingress_controller
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tools.cluster.hosts import run_program
from tools.cluster.kubernetes.init import KUBELET_SYSCTLS
from tools.cluster.kubernetes.supervisor import ensure_cluster, is_running

pytestmark = pytest.mark.needs("docker")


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


def test_the_ingress_controller_routes_a_host_and_publishes_its_address(kube: KubernetesCluster) -> None:
    namespace = f"--namespace={kube.create_namespace()}"
    server = ("httpd", "-f", "-p", "8080", "-h", "/etc")
    kube.kubectl(
        "run", "web", namespace, f"--image={kube.push_image(IMAGE)}", "--port=8080", "--expose", "--", *server
    )
    with run_ingress_controller(kube) as ingress:
        rule = "--rule=web.example.org/*=web:8080"
        kube.kubectl("create", "ingress", "web", namespace, f"--class={ingress.ingress_class}", rule)
        assert ingress.get_when_served("http://web.example.org/hostname").text.strip() == "web"
        status = until(lambda: kube.get("ingress/web", namespace)["status"]["loadBalancer"], "it has a status")
        assert status == {"ingress": [{"ip": ingress.address}]}


def test_a_service_account_has_only_the_given_permissions(kube: KubernetesCluster) -> None:
    rule = {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}
    account = kube.create_service_account(kube.create_namespace(), rules=[rule])
    kube.kubectl(f"--kubeconfig={account.kubeconfig}", "get", "pods")
    with pytest.raises(AssertionError, match="Forbidden"):
        kube.kubectl(f"--kubeconfig={account.kubeconfig}", "get", "secrets")


def test_a_cluster_leaves_nothing_behind_when_its_owner_is_killed(kube: KubernetesCluster, tmp_path: Path) -> None:
    """It runs beside the shared cluster, and changes no setting of the machine."""
    sysctls = [Path("/proc/sys") / name for name in KUBELET_SYSCTLS]
    before = [file.read_text() for file in sysctls]
    rule_count = run_program("iptables-save").count("KUBE-")
    with subprocess.Popen(["sleep", "infinity"]) as owner:
        try:
            running = ensure_cluster(tmp_path, kube.programs, owner_pid=owner.pid)
            cluster = KubernetesCluster(running.kubeconfig, running.registry, kube.programs)
            assert cluster.node_address != kube.node_address
            cluster.kubectl("run", "sleeper", f"--image={cluster.push_image(IMAGE)}", "--", "sleep", "1000")
            cluster.kubectl("wait", "pod/sleeper", "--for=condition=Ready", "--timeout=120s")
            processes = psutil.Process(int((tmp_path / "supervisor.lock").read_text())).children(recursive=True)
            assert ["sleep", "1000"] in [
                each.info["cmdline"] for each in psutil.process_iter(["cmdline"]) if each in processes
            ]
            (link,) = json.loads(run_program("ip", "-json", "route", "get", cluster.node_address))
            index = socket.if_nametoindex(link["dev"])
            assert run_program("iptables-save").count("KUBE-") == rule_count
        finally:
            owner.kill()

    until(lambda: not is_running(tmp_path), "the supervisor has ended")
    until(lambda: not any(process.is_running() for process in processes), "all processes have ended")
    until(lambda: index not in dict(socket.if_nameindex()), "the link is gone")
    assert not running.data.exists()
    assert not list(Path("/sys/fs/cgroup").glob(f"*/{running.data.name}"))
    assert [file.read_text() for file in sysctls] == before
