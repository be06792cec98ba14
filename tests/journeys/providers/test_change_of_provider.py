"""An application with a database, a scheduled job and a domain moves from Docker to a peer, and then to a cluster."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pytest

from tests.support.data.guestbook import CREATE_TABLES, create_guestbook
from tests.support.node.cluster import start_nodes
from tests.support.node.harness import until
from tests.support.node.repository import Repository
from tests.support.node.testbed import Browser, Place, create_testbed
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(1800)

APP, DATABASE, DOMAIN = "guestbook", "entries", "guestbook.test"


def test_change_of_provider(kube: KubernetesCluster, tmp_path: Path) -> None:
    source = create_guestbook(
        tmp_path / APP,
        web={"schedules": {"report": {"cron": "* * * * *", "command": "/www/report"}}},
        database={},
        rollout={"strategy": "canary"},
        domains=[{"host": DOMAIN, "component": "web"}],
    )
    with create_testbed(tmp_path) as testbed:
        node = testbed.node
        start_nodes(node)
        node.ok("deploy", source.url)
        node.ok("tasks", "jobs", "run", "-a", APP, "web", *CREATE_TABLES)
        browser, numbers, signed = Browser(node, DOMAIN, testbed.local.ingress), count(), list[int]()

        def sign() -> None:
            if browser.get(f"/cgi-bin/sign?{(number := next(numbers))}")[0] == 200:
                signed.append(number)

        def move_and_check(place: Place) -> None:
            node.ok("apps", "move", "-a", DATABASE, "server", "--to", place.id, timeout_s=600)
            node.ok("apps", "move", "-a", APP, "web", "--to", place.id, timeout_s=600)
            browser.address = place.ingress  # the owner changes the DNS record
            check_place(place, browser, source, signed)
            assert f"IN A {place.ingress}" in node.ok("domains", "ls").out
            node.ok("volumes", "moves", "confirm", "-a", DATABASE, "--yes")

        # Guests keep signing throughout.
        with repeat(sign, every_s=0.5):
            check_place(testbed.local, browser, source, signed)

            move_and_check(testbed.add_peer())
            assert node.list_containers() == []

            namespace = kube.create_namespace()
            kube.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
            move_and_check(testbed.add_kubernetes(kube, namespace))
        assert [each.list_containers() for each in testbed.cluster.nodes] == [[], []]


def check_place(place: Place, browser: Browser, source: Repository, signed: list[int]) -> None:
    """Check that the domain answers, a bad canary is rolled back, the job runs, and no entry is missing."""
    node, before = browser.node, len(signed)
    browser.wait_for("Welcome")

    # A commit breaks the start page, but not the health check.
    source.write("www/cgi-bin/index.cgi", f"#!/bin/sh\nexec /www/respond /missing-on-{place.id}\n").commit()
    statuses: list[int] = []
    with repeat(lambda: statuses.append(browser.get()[0]), every_s=0.05):
        node.ok("deploy", APP, timeout_s=600)
        rollout = node.cli("deployments", "rollouts", "show", "-a", APP, "--wait")
    assert (rollout.code != 0, "rolled-back" in rollout.out, "error rate" in rollout.out) == (True,) * 3, rollout
    assert {*statuses} == {200, 500}
    assert statuses.count(500) < statuses.count(200)
    assert {browser.get() for _ in range(50)} == {(200, "Welcome")}

    for app, component in ((APP, "web"), (DATABASE, "server")):
        assert place.mount in node.ok("exec", "-a", app, component, "cat", "/proc/self/mountinfo").out
    reports = "/cgi-bin/reports"
    until(lambda: place.mount in browser.get(reports)[1], f"the job writes a report on {place.id}", 180)

    until(lambda: len(signed) > before + 5, "guests can sign")
    promised = {*signed}
    status, entries = browser.get("/cgi-bin/entries")
    assert status == 200, entries
    assert promised <= {int(number) for number in entries.split()}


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
