"""An application with a database, a scheduled job and a domain moves from Docker to a peer, and then to a cluster.

There it survives a bad commit, the loss of its database's pod, and a stop. Guests keep signing throughout.
"""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from iarnet.providers.kubernetes.names import COMPONENT_LABEL
from tests.support.data.guestbook import CREATE_TABLES, create_guestbook
from tests.support.node.cluster import ClusterNode, start_nodes
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import until
from tests.support.node.kubernetes_node import CONTROLLERS, count_objects, list_objects
from tests.support.node.repository import Repository
from tests.support.node.testbed import Browser, Place, Testbed, create_testbed
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(1800)

APP = "guestbook"
DATABASE = "entries"
DOMAIN = "guestbook.test"
RECOVERY_S = 240


@dataclass
class Guests:
    """Guests who each sign with their own number. `confirmed` has the numbers that the guestbook has accepted."""

    browser: Browser
    confirmed: list[int] = field(default_factory=list)
    _numbers: Iterator[int] = field(default_factory=count)

    def sign(self) -> None:
        number = next(self._numbers)
        status, _ = self.browser.get(f"/cgi-bin/sign?{number}")
        if status == 200:
            self.confirmed.append(number)

    def check_entries(self, within_s: float = 60) -> None:
        """Wait until further guests have signed, and check that no confirmed entry is missing."""
        before = len(self.confirmed)
        until(lambda: len(self.confirmed) > before + 5, "guests can sign", within_s)

        promised = {*self.confirmed}
        status, entries = self.browser.get("/cgi-bin/entries")
        assert status == 200, entries
        assert promised <= {int(number) for number in entries.split()}


def test_change_of_provider(kube: KubernetesCluster, tmp_path: Path) -> None:
    with create_testbed(tmp_path) as testbed:
        node = testbed.node
        source = deploy_guestbook(node, tmp_path / APP)
        guests = Guests(Browser(node, DOMAIN, testbed.local.ingress))

        with repeat(guests.sign, every_s=0.5):
            check_place(node, testbed.local, guests)

            peer = testbed.add_peer()
            move_to(node, peer, guests)
            wait_until_empty(node)

            cluster = add_restricted_namespace(testbed, kube)
            move_to(node, cluster, guests)
            wait_until_empty(*testbed.cluster.nodes)

            roll_back_bad_canary(node, source, guests)
            wait_for_scheduled_job(cluster, guests)
            delete_database_pod(node, kube, guests)
            stop_and_start_database(node, kube, guests)

        delete_everything(node, kube)


def deploy_guestbook(node: ClusterNode, directory: Path) -> Repository:
    """Start the node, and deploy the guestbook on its own engine."""
    source = create_guestbook(
        directory,
        web={"schedules": {"report": {"cron": "* * * * *", "command": "/www/report"}}},
        database={},
        rollout={"strategy": "canary"},
        domains=[{"host": DOMAIN, "component": "web"}],
    )
    start_nodes(node)
    node.ok("deploy", source.url)
    node.ok("tasks", "jobs", "run", "-a", APP, "web", *CREATE_TABLES)
    return source


def check_place(node: ClusterNode, place: Place, guests: Guests) -> None:
    """Check that the domain answers, both components run on the provider, and no entry is missing."""
    guests.browser.wait_for("Welcome")
    for app, component in ((APP, "web"), (DATABASE, "server")):
        mounts = node.ok("exec", "-a", app, component, "cat", "/proc/self/mountinfo").out
        assert place.mount in mounts
    guests.check_entries()


def move_to(node: ClusterNode, place: Place, guests: Guests) -> None:
    """Move the database and the application with the commands of the guide."""
    node.ok("apps", "move", "-a", DATABASE, "server", "--to", place.id, timeout_s=600)
    node.ok("apps", "move", "-a", APP, "web", "--to", place.id, timeout_s=600)

    # The owner changes the DNS record.
    until(lambda: f"IN A {place.ingress}" in node.ok("domains", "ls").out, "the new DNS record is printed")
    guests.browser.address = place.ingress

    check_place(node, place, guests)
    node.ok("volumes", "moves", "confirm", "-a", DATABASE, "--yes")


def wait_until_empty(*nodes: ClusterNode) -> None:
    """Wait until the nodes' engines run nothing. A run of the job may have started there just before the move."""
    until(lambda: not any(node.list_containers() for node in nodes), "the former providers run no container")


def add_restricted_namespace(testbed: Testbed, kube: KubernetesCluster) -> Place:
    """Register a namespace that enforces the strictest Pod Security Standard."""
    namespace = kube.create_namespace()
    kube.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
    return testbed.add_kubernetes(kube, namespace)


def roll_back_bad_canary(node: ClusterNode, source: Repository, guests: Guests) -> None:
    """Deploy a commit that breaks the start page, but not the health check."""
    browser = guests.browser
    stable = node.containers(APP)
    source.write("www/cgi-bin/index.cgi", "#!/bin/sh\nexec /www/respond /missing\n").commit()

    statuses: list[int] = []
    with repeat(lambda: statuses.append(browser.get()[0]), every_s=0.05):
        node.ok("deploy", APP, timeout_s=600)
        rollout = node.cli("deployments", "rollouts", "show", "-a", APP, "--wait")
    assert rollout.code != 0, rollout
    assert "rolled-back" in rollout.out, rollout
    assert "error rate" in rollout.out, rollout

    # Only a minority of the requests reached the canary, and now none does.
    assert {*statuses} == {200, 500}
    assert statuses.count(500) < statuses.count(200)
    assert {browser.get() for _ in range(50)} == {(200, "Welcome")}

    # Neither the deployment nor its rollback has replaced the instance that did not change.
    until(lambda: node.containers(APP) == stable, "only the stable instance is left")


def wait_for_scheduled_job(place: Place, guests: Guests) -> None:
    """Wait until the job, which has moved with the application, stores a report from the provider."""

    def has_report() -> bool:
        _, reports = guests.browser.get("/cgi-bin/reports")
        return place.mount in reports

    until(has_report, f"the job writes a report on {place.id}", 180)


def delete_database_pod(node: ClusterNode, kube: KubernetesCluster, guests: Guests) -> None:
    """Delete the database's pod without a grace period. Its successor has every confirmed entry."""
    (controller,) = list_database_objects(node, kube, CONTROLLERS)
    assert controller["kind"] == "StatefulSet"

    (pod,) = list_database_objects(node, kube, "pods")
    metadata = pod["metadata"]
    kube.kubectl("delete", "pod", metadata["name"], f"--namespace={metadata['namespace']}", "--now")
    guests.check_entries(RECOVERY_S)


def stop_and_start_database(node: ClusterNode, kube: KubernetesCluster, guests: Guests) -> None:
    """Check that a stop removes the database's controller and pod, and that the entries outlast it."""
    node.ok("apps", "stop", DATABASE)
    assert list_database_objects(node, kube, CONTROLLERS) == []

    # A stop waits until the pods have ended. The kubelet deletes their objects a moment later.
    phases = {pod["status"]["phase"] for pod in list_database_objects(node, kube, "pods")}
    assert phases <= {"Succeeded", "Failed"}
    until(lambda: not list_database_objects(node, kube, "pods"), "the kubelet deletes the pod")

    node.ok("apps", "start", DATABASE)
    guests.check_entries(RECOVERY_S)


def delete_everything(node: ClusterNode, kube: KubernetesCluster) -> None:
    """Delete the application and its database. Nothing stays in the cluster, or on the engine that built it."""
    node.ok("apps", "rm", APP, "--yes", "--delete-data")
    node.ok("resources", "rm", DATABASE, "--yes", "--delete-data")

    until(lambda: not count_objects(kube, node, APP), "nothing of the application is left in the cluster", 120)
    until(lambda: not count_objects(kube, node, DATABASE), "nothing of the database is left in the cluster", 120)
    assert list_engine_objects(node.docker_url, APP) == []


def list_database_objects(node: ClusterNode, kube: KubernetesCluster, kinds: str) -> list[Any]:
    """Return the objects of the database's server, without those of a gateway or a volume helper."""
    objects = list_objects(kube, node, DATABASE, kinds)
    return [each for each in objects if each["metadata"]["labels"].get(COMPONENT_LABEL) == "server"]


@contextmanager
def repeat(action: Callable[[], None], *, every_s: float) -> Iterator[None]:
    """Repeat an action in the background until the block ends."""
    done = threading.Event()

    def run() -> None:
        while not done.wait(every_s):
            action()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
