"""A node reports what Kubernetes restores by itself, and restores what Kubernetes does not."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.resources import GIB, MIB
from iarnet.providers.kubernetes.permissions import RULES
from tests.integration.providers.test_kubernetes_access import to_manifests
from tests.support.node.busybox import SERVE, application, server, worker
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.threaded_relay import ThreadedRelay, run_relay
from tests.support.providers.kubernetes_cluster import KubernetesCluster

ON_CLUSTER = "{provider: lab}"
UNSCHEDULABLE = {
    "spec": {
        "strategy": {"type": "Recreate", "rollingUpdate": None},
        "template": {"spec": {"nodeSelector": {"example.com/missing": "true"}}},
    }
}


@dataclass(frozen=True)
class Site:
    """A node with a local engine and a cluster, which it reaches through `relay` with a Role in `namespace`."""

    node: NodeProcess
    cluster: KubernetesCluster
    namespace: str
    relay: ThreadedRelay

    def deploy(self, folder: Path, app: str, *components: tuple[str, str]) -> None:
        self.node.ok("deploy", application(folder / app, *components).url, "--name", app)

    def kubectl(self, *words: str) -> str:
        return self.cluster.kubectl(f"--namespace={self.namespace}", *words)

    def list_objects(self, kind: str, app: str) -> list[Any]:
        found = json.loads(self.kubectl("get", kind, f"--selector=iarnet.app={app}", "-o=json"))["items"]
        return [each for each in found if "deletionTimestamp" not in each["metadata"]]

    def list_instances(self, app: str) -> list[Any]:
        return list(self.node.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"])

    def list_messages(self, app: str, kind: str) -> list[str]:
        events = self.node.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
        return [event["message"] for event in events if event["kind"] == kind]

    def wait_for_status(self, app: str, status: str) -> None:
        path = f"/api/v1/apps/{app}"
        until(lambda: self.node.api("GET", path).json()["status"] == status, f"{app} is {status}", 150)

    def wait_for_provider(self, status: str) -> None:
        until(lambda: self.node.api("GET", "/api/v1/providers/lab").json()["status"] == status, f"lab is {status}")


@pytest.fixture(scope="module")
def site(
    kubernetes_cluster: KubernetesCluster, tmp_path_factory: pytest.TempPathFactory, docker_url: str
) -> Iterator[Site]:
    with (
        kubernetes_cluster.scope() as cluster,
        run_relay(cluster.server.removeprefix("https://")) as relay,
        run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_BUILDS__REGISTRY=cluster.registry) as node,
    ):
        namespace = cluster.create_namespace()
        rules = to_manifests(rule for rule in RULES if not rule.is_cluster_wide)
        cluster_rules = to_manifests(rule for rule in RULES if rule.is_cluster_wide)
        account = cluster.create_service_account(namespace, rules=rules, cluster_rules=cluster_rules)
        document = json.loads(account.kubeconfig.read_text())
        document["clusters"][0]["cluster"]["tls-server-name"] = cluster.node_address
        account.kubeconfig.write_text(json.dumps(document))
        node.ok(
            "providers", "create", "lab", f"https://127.0.0.1:{relay.port}", "--kubeconfig", str(account.kubeconfig)
        )
        yield Site(node, cluster, namespace, relay)


def test_reports_replaced_pod_and_restores_its_controller(site: Site, repositories: Path) -> None:
    app = "kube-replaced"
    site.deploy(repositories, app, server(placement=ON_CLUSTER))
    (before,), (controller,) = site.list_instances(app), site.list_objects("deployments", app)
    name = controller["metadata"]["name"]

    site.kubectl("delete", "pods", f"--selector=iarnet.app={app}", "--wait=false")
    messages = until(lambda: site.list_messages(app, "instance.restarted"), "the new pod is reported")
    assert messages == ["web was restarted by lab: its pod was replaced"]
    (after,), (pod,) = site.list_instances(app), site.list_objects("pods", app)
    assert (after["id"], after["state"]) == (before["id"], "running")
    assert after["address"] == pod["status"]["podIP"] != before["address"]
    assert site.list_objects("deployments", app)[0]["metadata"]["generation"] == controller["metadata"]["generation"]

    site.kubectl("scale", "deployment", name, "--replicas=0")
    until(lambda: len(site.list_messages(app, "instance.restarted")) == 2, "the node starts it again")

    site.kubectl("delete", "deployment", name)
    until(lambda: [i for i in site.list_instances(app) if i["id"] not in ("", before["id"])], "it is recreated")
    site.wait_for_status(app, "running")
    assert [each["status"]["readyReplicas"] for each in site.list_objects("deployments", app)] == [1]


def test_crash_loop_degrades_the_application_until_it_ends(site: Site, repositories: Path) -> None:
    app = "kube-looping"
    # The kubelet mounts the same /dev/shm into each container of a pod, so the count survives restarts.
    command = (
        """sh -c 'trap "exit 0" TERM; until ls /dev/shm/exit* | head -n 1 | xargs rm; do sleep 0.2; done; exit 3'"""
    )
    site.deploy(repositories, app, worker("worker", command, placement=ON_CLUSTER))
    (pod,) = site.list_objects("pods", app)
    site.node.ok("exec", "-a", app, "worker", "touch", *(f"/dev/shm/exit{number}" for number in range(3)))
    site.wait_for_status(app, "degraded")
    messages = until(lambda: site.list_messages(app, "instance.crash-loop"), "the crash loop is reported")
    assert messages == ["worker is in a crash loop; restarting with backoff"]
    site.wait_for_status(app, "running")
    (same,) = site.list_objects("pods", app)
    assert same["metadata"]["uid"] == pod["metadata"]["uid"]
    assert same["status"]["containerStatuses"][0]["restartCount"] == 3
    assert "worker was restarted by lab: it exited with code 3" in site.list_messages(app, "instance.restarted")


def test_retries_and_rolls_back_and_removes_orphans(site: Site, repositories: Path) -> None:
    def list_revisions() -> list[str]:
        return [each["metadata"]["labels"]["iarnet.revision"] for each in site.list_objects("deployments", app)]

    app = "kube-failing"
    site.deploy(repositories, app, server(placement=ON_CLUSTER))
    (good,) = site.list_objects("deployments", app)

    failed = site.node.cli("deploy", app, "--set", "web.command=sh -c 'exit 7'")
    assert (failed.code, "exited with code 7" in failed.err) == (1, True), failed.err
    assert [each["metadata"]["uid"] for each in site.list_objects("deployments", app)] == [good["metadata"]["uid"]]
    site.node.ok("retry", app, "--set", f"web.command={SERVE} second")
    (retried,) = list_revisions()
    assert retried != "1"

    # A restored backup of the cluster brings back what the node has removed.
    metadata = {key: good["metadata"][key] for key in ("name", "namespace", "labels", "annotations")}
    site.cluster.apply({key: good[key] for key in ("apiVersion", "kind", "spec")} | {"metadata": metadata})
    until(lambda: site.node.ok("node", "reconcile") and list_revisions() == [retried], "the orphan is removed")
    assert site.list_messages(app, "reconcile.remove")

    site.node.ok("rollback", app, "--revision", "1")
    assert [instance["state"] for instance in site.list_instances(app)] == ["running"]
    assert retried not in list_revisions()
    assert not site.list_messages(app, "instance.crash-loop")


def test_reports_pod_that_cannot_come_back(site: Site, repositories: Path) -> None:
    app = "kube-evicted"
    site.deploy(repositories, app, worker("worker", placement=ON_CLUSTER))
    name = site.list_objects("deployments", app)[0]["metadata"]["name"]
    site.kubectl("patch", "deployment", name, "--patch", json.dumps(UNSCHEDULABLE))
    (message,) = until(lambda: site.list_messages(app, "instance.unavailable"), "the reason is reported", 150)
    assert site.node.api("GET", f"/api/v1/apps/{app}").json()["status"] == "degraded"
    assert message.startswith("worker is unavailable: Unschedulable")


def test_unreachable_api_server_starts_no_second_singleton(site: Site, repositories: Path) -> None:
    app = "kube-singleton"
    source = application(repositories / app, worker("leader", singleton="true"))
    site.node.ok("deploy", source.url, "--name", app, "--set", "leader.placement.provider=lab")
    site.node.ok("deploy", app, "--set", "leader.placement.provider=")  # the local engine may now run it too
    (before,) = site.list_instances(app)
    assert before["provider_id"] == "lab"
    site.relay.cut()
    try:
        site.wait_for_provider("unreachable")
        site.wait_for_status(app, "degraded")
        until(lambda: "must not run twice" in site.node.cli("apps", "restart", app).err, "a restart is refused")
        assert [i["provider_id"] for i in site.list_instances(app)] == ["lab"]
    finally:
        site.relay.restore()
    site.wait_for_status(app, "running")
    assert [(i["id"], i["state"]) for i in site.list_instances(app)] == [(before["id"], "running")]


def test_an_estimate_has_headroom_and_kills_and_exits_are_reported(site: Site, tmp_path: Path) -> None:
    wait = "until [ -e /tmp/go ]; do sleep 0.1; done"
    quitter = worker("quitter", f"sh -c '{wait}; echo goodbye'", resources="{}", placement=ON_CLUSTER)
    eater = worker("eater", f"sh -c '{wait}; exec tail /dev/zero'", resources="{memory: 64Mi}", placement=ON_CLUSTER)
    site.deploy(tmp_path, "problems", quitter, eater)
    amounts = [pod["spec"]["containers"][0]["resources"] for pod in site.list_objects("pods", "problems")]
    assert {(x["requests"]["memory"], x["limits"]["memory"]) for x in amounts} == {
        (str(64 * MIB), str(64 * MIB)),
        (str(256 * MIB), str(2 * GIB)),
    }
    for name in ("quitter", "eater"):
        site.node.cli("exec", "-a", "problems", name, "touch", "/tmp/go")

    def read_problems() -> dict[str, Any]:
        return {each["code"]: each for each in site.node.api("GET", "/api/v1/apps/problems").json()["problems"]}

    until(lambda: len(read_problems()) == 2, "both are reported")
    assert read_problems()["worker-exit"]["evidence"] == ["goodbye"]
    assert "Its limit is 64Mi" in read_problems()["memory-kill"]["message"]
    assert site.list_messages("problems", "instance.oom-killed")
    site.node.ok("apps", "rm", "problems", "--yes")
