"""The work and the imports of an idle node, as counts (decision 0351)."""

import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

import pytest

from iarnet.runtime.controllers import IDLE_S
from tests.support.node.busybox import application, server
from tests.support.node.controller_rounds import Round, RoundNode, count_round
from tests.support.node.counts import list_history_events
from tests.support.node.harness import NodeProcess, run_node

pytestmark = pytest.mark.main_path

UNUSED_PACKAGES = {
    *("acme", "apprise", "asyncpg", "dns", "graphql", "kubernetes", "libcloud", "mcp", "numpy", "opentelemetry.sdk"),
    *("paramiko", "prometheus_client", "pycdlib", "pynvml", "qemu", "scipy", "strawberry", "websockets"),
}
# A node imports these when it first migrates its store, reads a repository, or starts its gateway.
LATE_PACKAGES = {"alembic", "envoy", "git", "iarnet.analysis.engine"}
APPS = ("idle-a", "idle-b", "idle-c")


class IdleNode(NamedTuple):
    node: NodeProcess
    with_one_app: Round
    with_all_apps: Round


@pytest.fixture(scope="module")
def idle(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[IdleNode]:
    url, rounds = application(tmp_path_factory.mktemp("idle") / "repository", server()).url, []
    with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=RoundNode) as node:
        for apps in (APPS[:1], APPS[1:]):
            for app in apps:
                node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": url, "name": app}))
                deployed = node.wait_for_run(node.api("POST", f"/api/v1/apps/{app}/deploy", {"fetch": False}))
                assert deployed["status"] == "succeeded", deployed
            rounds.append(count_round(node))
        yield IdleNode(node, *rounds)


def test_statements_do_not_grow_with_the_applications(idle: IdleNode) -> None:
    few, many = idle.with_one_app.statements, idle.with_all_apps.statements
    assert few.total() <= 170, few
    assert many.total() <= few.total(), many - few


def test_engine_is_asked_only_for_the_usage_and_the_last_line_of_each_instance(idle: IdleNode) -> None:
    few, many = idle.with_one_app.engine_calls, idle.with_all_apps.engine_calls
    assert few.total() <= 14, few
    # Usage takes two samples if the previous one is as recent as here.
    per_instance = Counter({"GET /containers/*/logs": 1, "GET /containers/*/stats": 2, "GET /containers/*/json": 1})
    assert many - few <= per_instance + per_instance
    assert many["GET /containers/*/logs"] == len(APPS)


def test_few_controllers_poll(idle: IdleNode) -> None:
    pauses_s = idle.with_all_apps.pauses_s
    assert sum(IDLE_S / each for each in pauses_s.values()) <= 400, f"passes per minute; pauses: {pauses_s}"


def test_no_workflow_waits_for_a_timer(idle: IdleNode) -> None:
    for workflow_id in (f"watch.{APPS[0]}", "provider.local-docker", f"gossip.{idle.node.name}"):
        events = list_history_events(idle.node, workflow_id)
        kinds = Counter(each["eventType"].removeprefix("EVENT_TYPE_") for each in events)
        assert kinds["TIMER_STARTED"] == kinds["TIMER_FIRED"] + kinds["TIMER_CANCELED"], workflow_id
        assert len(events) <= 40, (workflow_id, kinds)


def test_unused_features_are_not_imported(idle: IdleNode) -> None:
    assert UNUSED_PACKAGES.intersection(idle.with_all_apps.modules) == set()


def test_startup_imports_and_builds_little() -> None:
    program = """
import gc, sys
import workers.node, api.app
from fastapi.routing import APIRoute
from iarnet.models.base import Value
objects = gc.get_objects()
print(sum(type(each) is APIRoute for each in objects))
print(sum(type(each) is type(Value) and issubclass(each, Value) and each.__pydantic_complete__ for each in objects))
print(*sys.modules)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    routes, models, *modules = done.stdout.split()
    assert (UNUSED_PACKAGES | LATE_PACKAGES).intersection(modules) == set()
    assert int(routes) == 0
    assert int(models) <= 150
    assert len(modules) <= 2900
