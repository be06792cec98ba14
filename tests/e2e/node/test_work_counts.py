"""Bounds on the work of a deployment and of a task (decision 0352).

The counts do not depend on the speed of the machine: each attempt of an activity is counted by itself, and what it
does while it waits is left out. Raise a bound only for work that every deployment or task needs.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from tests.support.node.busybox import SERVE, application, component
from tests.support.node.counts import (
    Call,
    Counts,
    count_calls,
    list_history_events,
    run_counting_node,
    summarize_calls,
)
from tests.support.node.harness import NodeProcess
from tests.support.node.tasks import describe_script, submit, wait_for_end

pytestmark = pytest.mark.main_path


class Bound(NamedTuple):
    fixed: int = 0
    per_component: int = 0


# By activity type. One that is not listed may make no calls. Statements include the BEGIN of each transaction.
STATEMENTS = {
    "begin_change": Bound(18),
    "import_source": Bound(10),
    "get_analyzed_commit": Bound(8),
    "analyze_source": Bound(10),
    "prepare_change": Bound(138, 2),
    "serve_app": Bound(50, 1),
    "deploy_instance": Bound(29),
    "execute_batch": Bound(0, 29),
    "run_smoke_test": Bound(30, 2),
    "finish_change": Bound(70),
    "prepare_task_attempt": Bound(8),
    "run_task_attempt": Bound(19),
}
ENGINE_CALLS = {
    "prepare_change": Bound(8),
    "serve_app": Bound(2),
    "deploy_instance": Bound(11),
    "execute_batch": Bound(1, 10),
    "verify_instances": Bound(0, 1),
    "run_smoke_test": Bound(0, 2),
    "prepare_task_attempt": Bound(12),
    "run_task_attempt": Bound(8),  # 5 if the container has already exited
}
MAX_DEPLOYMENT_STEPS = 13
MAX_ASSIGNMENT_STATEMENTS = 18

WAITS = {
    "poll_until_ready",
    "DockerNetworks._create",  # another node on the engine may take the subnet first
    "DockerNetworks._wait_for_creation",
    "TaskRunner._await_unless_stopped",
    "TaskRunner._enforce_limits",
    "OwnVolumeKeeper.copy_periodically",
    "watch_devices",
    "watch_disk_usage",
    "watch_gang",
}
EVENT_HANDLERS = ("ProviderMonitor._consume_events", "BandwidthLimiter.")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node, and its gateway with a first deployment."""
    with run_counting_node(tmp_path_factory.mktemp("node"), docker_url) as started:
        deploy(started, import_app(started, tmp_path_factory.mktemp("first"), "counted-first", 1))
        yield started


@pytest.mark.parametrize("components", [1, MIN_BATCH_SIZE])
def test_work_of_a_deployment(node: NodeProcess, tmp_path: Path, components: int) -> None:
    app = import_app(node, tmp_path, f"counted-{components}", components)
    with count_calls(node) as counts:
        deploy(node, app)

    assert_bounded(counts, f"change.{app}", components)
    steps = list_steps(node, f"change.{app}")
    assert len(steps) <= MAX_DEPLOYMENT_STEPS, steps
    reactions = [call for call in counts.engine_calls if call.origin.startswith(EVENT_HANDLERS)]
    # The event of an earlier deployment's last start may be late.
    assert len(reactions) <= components + 1, summarize_calls(reactions)


def test_work_of_a_task(node: NodeProcess) -> None:
    wait_for_end(node, submit(node, describe_script("true"))[0])  # creates the network
    with count_calls(node) as counts:
        (id,) = submit(node, describe_script("true"))
        assert wait_for_end(node, id)["state"] == "succeeded"
        assert node.temporal("workflow", "result", "--workflow-id", f"task.{id}").code == 0

    assert_bounded(counts, f"task.{id}")
    assignment = [call for call in drop_pragmas(counts.statements) if "SqlTaskRepository.assign_all" in call.callers]
    assert 0 < len(assignment) <= MAX_ASSIGNMENT_STATEMENTS, summarize_calls(assignment)
    assert list_steps(node, f"task.{id}") == ["prepare_task_attempt", "run_task_attempt"]


def import_app(node: NodeProcess, directory: Path, app: str, count: int) -> str:
    keys = {"kind": "web", "ports": "[8080]", "publish": "false"}
    # On a busy machine, fewer retries could restart an instance.
    specs = (
        component(f"c{n}", SERVE, health="{type: tcp, interval: 1s, retries: 100}", **keys) for n in range(count)
    )
    request = {"url": application(directory / app, *specs).url, "name": app}
    assert node.wait_for_run(node.api("POST", "/api/v1/apps", request))["status"] == "succeeded"
    return app


def deploy(node: NodeProcess, app: str) -> None:
    progress = node.wait_for_run(node.api("POST", f"/api/v1/apps/{app}/deploy", {}))
    assert progress["status"] == "succeeded", progress


def assert_bounded(counts: Counts, workflow_id: str, components: int = 0) -> None:
    excess = [
        *list_excess(drop_pragmas(counts.statements), STATEMENTS, workflow_id, components),
        *list_excess(counts.engine_calls, ENGINE_CALLS, workflow_id, components),
    ]
    assert not excess, "\n".join(excess)


def drop_pragmas(statements: Sequence[Call]) -> list[Call]:
    """Leave out the changes of SQLite's `synchronous`, which depend on whose write came before."""
    return [call for call in statements if not call.text.startswith("PRAGMA")]


def list_excess(
    calls: Sequence[Call], bounds: Mapping[str, Bound], workflow_id: str, components: int
) -> Iterator[str]:
    attempts: dict[tuple[str, str], list[Call]] = defaultdict(list)
    for call in calls:
        if call.attempt.startswith(f"{workflow_id}/") and WAITS.isdisjoint(call.callers):
            attempts[call.origin, call.attempt].append(call)
    assert attempts, f"no call of {workflow_id} was recorded"
    for (activity, _), made in attempts.items():
        fixed, per_component = bounds.get(activity, Bound())
        if len(made) > (limit := fixed + per_component * components):
            yield f"{activity} made {len(made)} calls instead of at most {limit}:\n{summarize_calls(made)}"


def list_steps(node: NodeProcess, workflow_id: str) -> list[str]:
    """Name each event that a workflow has asked for. The rest of a history are their results, tasks and signals.

    Timeouts add nothing: a repeated activity counts once, and planning only as the local activity.
    """
    steps: dict[str, str] = {}
    for event in list_history_events(node, workflow_id):
        kind = event["eventType"].removeprefix("EVENT_TYPE_")
        if scheduled := event.get("activityTaskScheduledEventAttributes"):
            if (name := scheduled["activityType"]["name"]) != "prepare_change":
                steps[f"{name} {scheduled['input']}"] = name
        elif not kind.startswith(("ACTIVITY_TASK_", "WORKFLOW_TASK_", "WORKFLOW_EXECUTION_")):
            steps[event["eventId"]] = kind
    return list(steps.values())
