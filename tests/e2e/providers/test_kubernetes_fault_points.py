"""Kill the node once at every fault point that an application on a cluster passes, as `test_fault_points` does."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest

from iarnet.providers.kubernetes.names import COMPONENT_LABEL, REVISION_LABEL
from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.e2e.node.test_fault_points import APP, Scenario, Stage, assert_no_run_failed, has_ended, run_stage
from tests.support.node.busybox import SERVE, application, server, worker
from tests.support.node.harness import HTTP, until
from tests.support.node.kubernetes_node import CONTROLLERS, count_objects, list_objects, run_cluster_node
from tests.support.node.leftovers import read_column
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(600)

CLAIM = {("Namespace", ""): 1, ("PersistentVolumeClaim", "db"): 1}


@dataclass
class ClusterScenario(Scenario):
    cluster: KubernetesCluster = field(kw_only=True)

    def count(self, *kinds: str) -> Counter[tuple[str, str]]:
        return count_objects(self.cluster, self.node, APP, *kinds)

    def assert_all_succeeded(self) -> None:
        assert_no_run_failed(self)
        assert self.deployments == [(cause, "succeeded") for cause in self.causes], "each change succeeded once"


def assert_serving(scenario: Any, word: str) -> None:
    scenario.assert_all_succeeded()
    controllers = list_objects(scenario.cluster, scenario.node, APP, CONTROLLERS)
    assert {each["metadata"]["uid"] for each in controllers} == set(scenario.node.instances(APP).values())
    expected = {("StatefulSet", "db"): 1, ("Deployment", "web"): 1, ("Pod", "db"): 1, ("Pod", "web"): 1, **CLAIM}
    assert scenario.count(f"{CONTROLLERS},pods,namespaces,persistentvolumeclaims") == expected

    def list_revisions() -> set[tuple[str, str]]:
        found = list_objects(scenario.cluster, scenario.node, APP, f"{CONTROLLERS},replicasets,secrets,configmaps")
        return {
            (labels[COMPONENT_LABEL], labels[REVISION_LABEL]) for labels in (o["metadata"]["labels"] for o in found)
        }

    until(lambda: len(list_revisions()) == 2, "the objects of replaced instances are garbage collected")
    assert sorted(read_column(scenario.node, "leases", "instance", APP)) == sorted(scenario.node.instances(APP))
    assert HTTP.get(scenario.node.address(APP)).text == f"{word}\n"


def deploy_new_commit(scenario: Scenario) -> None:
    scenario.source.replace("iarnet.yaml", "echo one", "echo two").commit()
    scenario.change("deploy")


def assert_stopped(scenario: Any) -> None:
    scenario.assert_all_succeeded()
    until(lambda: scenario.count() == CLAIM, "only the claim and its namespace are left")


def assert_deleted(scenario: Any) -> None:
    assert_no_run_failed(scenario)
    until(lambda: not scenario.count(), "nothing is left in the cluster", 120)
    assert read_column(scenario.node, "leases", "instance", APP) == []
    assert read_column(scenario.node, "ports", "port", APP) == []


STAGES = (
    Stage(
        begin=lambda scenario: scenario.change("deploy"),
        ends=has_ended,
        check=lambda scenario: assert_serving(scenario, "one"),
        points=(
            *("revision.saved", "secret.generated", "capacity.reserved", "prepare_change.done", "serve_app.done"),
            *("instance.intended", "kubernetes.namespace.created", "kubernetes.claim.created"),
            *("kubernetes.controller.created", "kubernetes.secret.applied", "kubernetes.controller.started"),
            *("instance.recorded", "instance.ready", "deploy_instance.done"),
            *("deployment.finished", "revision.running", "finish_change.done"),
        ),
    ),
    Stage(
        begin=deploy_new_commit,
        ends=has_ended,
        check=lambda scenario: assert_serving(scenario, "two"),
        points=(
            *("kubernetes.controller.created", "kubernetes.controller.started"),
            *("instance.drained", "kubernetes.controller.stopped", "remove_instance.done"),
        ),
    ),
    Stage(
        begin=lambda scenario: scenario.change("stop"),
        ends=has_ended,
        check=assert_stopped,
        points=("services.closed", "release_provider.done"),
    ),
    Stage(
        begin=lambda scenario: scenario.change("delete"),
        ends=lambda scenario: scenario.node.api("GET", f"/api/v1/apps/{APP}").status_code == 404,
        check=assert_deleted,
        points=("kubernetes.claim.removed", "app.deleted"),
    ),
)


@pytest.fixture
def scenario(tmp_path_factory: pytest.TempPathFactory, kube: KubernetesCluster) -> Iterator[Scenario]:
    place = tmp_path_factory.mktemp("cluster-life")
    faults = place / "faults"
    faults.mkdir()
    common = {"secrets": "{PASSWORD: db/password}", "stop_grace_period": "1s"}
    db = worker("db", volumes="{data: /data}", **common)
    web = server(command=SERVE.replace("echo ok", "echo one"), needs="[db]", **common)
    source = application(place / "source", db, web)
    with run_cluster_node(place / "node", kube, IARNET_FAULTS=str(faults)) as node:
        node.ok("apps", "import", source.url, "--name", APP)
        yield ClusterScenario(node, source, None, faults, cluster=kube)


@pytest.mark.timeout(900)
def test_recovers_from_a_crash_at_each_fault_point(scenario: Scenario) -> None:
    for stage in STAGES:
        if error := run_stage(scenario, stage):
            raise AssertionError(f"killed at {', '.join(stage.points)}") from error


@pytest.mark.main_path
def test_every_point_of_a_cluster_is_visited() -> None:
    visited = {point for stage in STAGES for point in stage.points}
    visited.add("kubernetes.inputs.copied")  # by test_kubernetes_tasks
    assert {point for point in FAULT_POINTS if point.startswith("kubernetes.")} <= visited <= set(FAULT_POINTS)
