"""Scheduled jobs, one-off commands, `iarnet apps port-forward` and `iarnet down` on a node with Docker."""

import json
import signal
import socket
import subprocess
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from pathlib import Path
from typing import Any

import docker
import pytest

from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.repository import repository

NEVER = "0 0 29 2 *"
KIOSK = f"""
components:
  db:
    kind: database
    image: busybox:stable
    command: sh -c 'echo stock > /data/index.html && exec httpd -f -p 6000 -h /data'
    ports: [6000/tcp]
    volumes: {{data: /data}}
    stop_grace_period: 0s
  web:
    kind: worker
    image: busybox:stable
    command: nc -ll -p 7000 -e cat
    env: {{GREETING: hello}}
    secrets: {{TOKEN: web/token}}
    stop_grace_period: 0s
    needs: [db]
    schedules:
      broken: {{cron: "{NEVER}", command: sh -c 'echo torn; exit 3'}}
      endless: {{cron: "{NEVER}", timezone: Europe/Berlin, command: sleep 600}}
      slow: {{cron: "{NEVER}", command: sleep 600, timeout: 1s}}
"""
REPORTS = {
    "Dockerfile": 'FROM busybox:stable\nCOPY report.sh /\nEXPOSE 8000\nCMD ["httpd", "-f", "-p", "8000"]\n',
    "report_DOT_sh": "echo report written\n",
    "app_DOT_json": json.dumps({"cron": [{"command": "sh /report.sh", "schedule": "* * * * *"}]}),
}


@pytest.fixture(scope="module")
def node(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> NodeProcess:
    """A node with `kiosk`, and with `reports`, whose job runs every minute during the other tests."""
    sources = tmp_path_factory.mktemp("sources")
    running.ok("deploy", repository(sources / "reports", **REPORTS).url, "--name", "reports")
    running.ok("deploy", repository(sources / "kiosk", iarnet_DOT_yaml=KIOSK).url, "--name", "kiosk")
    return running


@pytest.fixture
def forwarded(node: NodeProcess) -> Iterator[tuple[list[tuple[str, int]], "subprocess.Popen[str]"]]:
    """The local addresses of an open and of a closed port of `web`, and the command that listens there."""
    command = [str(PROGRAMS / "iarnet"), "--json", "apps", "port-forward", "-a", "kiosk", "web", ":7000", ":7001"]
    with subprocess.Popen(
        command, env=node.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            assert process.stdout
            addresses = [json.loads(process.stdout.readline())["address"].rpartition(":") for _ in range(2)]
            yield [(host, int(port)) for host, _, port in addresses], process
        finally:
            process.kill()


def list_runs(node: NodeProcess, app: str) -> list[dict[str, Any]]:
    return list(node.api("GET", f"/api/v1/apps/{app}/job-runs").json()["tasks"])


def list_schedule_ids(node: NodeProcess) -> set[str]:
    listed = node.temporal("schedule", "list", "--output", "json").json
    return {each["scheduleId"] for each in listed if not each["scheduleId"].startswith("prune.")}


def list_engine_objects(node: NodeProcess, app: str) -> list[str]:
    with docker.APIClient(base_url=node.docker_url, version="auto", timeout=60) as engine:
        filters = {"label": [f"iarnet.owner={node.owner}", f"iarnet.app={app}"]}
        names = [each["Names"][0] for each in engine.containers(all=True, filters=filters)]
        return names + [each["Name"] for each in engine.networks(filters=filters)]


def get_state(node: NodeProcess, task_id: str) -> str:
    return str(node.api("GET", f"/api/v1/tasks/{task_id}").json()["state"])


def start_run(node: NodeProcess, *words: str) -> str:
    task_id = node.ok("tasks", "jobs", words[0], "--detach", "-a", *words[1:]).out.strip()
    until(lambda: get_state(node, task_id) == "running", f"{task_id} runs")
    return task_id


def test_command_has_the_variables_secrets_network_and_volumes_of_its_component(node: NodeProcess) -> None:
    instances = node.instances("kiosk")
    script = 'echo "$GREETING $TOKEN ${#TOKEN}"; wget -qO- db:6000; echo oops >&2; exit 7'
    done = node.cli("tasks", "jobs", "run", "-a", "kiosk", "web", "--", "sh", "-c", script)
    greeting, token, length, stock = done.out.split()
    assert (done.code, greeting, token, stock) == (7, "hello", "***", "stock"), done.err
    assert int(length) > len(token)
    assert "oops" in done.err
    assert node.ok("tasks", "jobs", "run", "-a", "kiosk", "db", "cat", "/data/index.html").out == "stock\n"
    assert "TOKEN" not in json.dumps(list_runs(node, "kiosk")), "every viewer can read a task"
    assert "oops" not in node.ok("logs", "kiosk").out
    assert node.instances("kiosk") == instances
    assert not [name for name in list_engine_objects(node, "kiosk") if "iarnet-job-" in name]
    assert "Available components: db, web" in node.cli("tasks", "jobs", "run", "-a", "kiosk", "wbe", "true").err


def test_failure_and_timeout_are_reported(node: NodeProcess) -> None:
    done = node.cli("tasks", "jobs", "trigger", "-a", "kiosk", "broken")
    assert (done.code, done.out) == (3, "torn\n"), done.err
    assert node.cli("tasks", "jobs", "trigger", "-a", "kiosk", "slow").code == 124
    events = node.api("GET", "/api/v1/apps/kiosk/events").json()["events"]
    assert sorted(each["data"]["job"] for each in events if each["kind"] == "job.failed") == ["broken", "slow"]
    assert "timed_out" in node.ok("tasks", "jobs", "history", "-a", "kiosk", "slow").out

    instances = node.instances("kiosk")
    node.ok("deploy", "kiosk", "--set", "web.schedules.broken.command=true")
    assert node.instances("kiosk") == instances
    for _ in range(2):
        node.ok("tasks", "jobs", "trigger", "-a", "kiosk", "broken")
    assert node.ok("apps", "events", "kiosk").out.count("of job broken succeeded") == 1


def test_invalid_cron_expression_changes_nothing(node: NodeProcess) -> None:
    refused = node.cli("deploy", "kiosk", "--set", "web.schedules.slow.cron=61 * * * *")
    assert refused.code != 0
    assert "bad minute" in refused.err
    assert {job["cron"] for job in node.ok("--json", "tasks", "jobs", "ls", "kiosk").json["jobs"]} == {NEVER}


def test_port_is_forwarded_with_half_close(forwarded: tuple[list[tuple[str, int]], "subprocess.Popen[str]"]) -> None:
    (echo, closed), process = forwarded
    with socket.create_connection(closed, timeout=60) as refused:
        assert refused.recv(1) == b""
    data = bytes(range(256)) * 400
    with socket.create_connection(echo, timeout=60) as connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        assert b"".join(iter(lambda: connection.recv(65536), b"")) == data
    process.send_signal(signal.SIGTERM)
    assert "does not accept connections on port 7001" in process.communicate(timeout=60)[1]


def test_run_outlives_a_change_unless_it_shares_volumes_and_ends_with_its_application(node: NodeProcess) -> None:
    endless, on_volume = (
        start_run(node, "trigger", "kiosk", "endless"),
        start_run(node, "run", "kiosk", "db", "sleep", "600"),
    )
    assert "RunOverlap" in node.cli("tasks", "jobs", "trigger", "-a", "kiosk", "endless").err
    node.ok("tasks", "jobs", "pause", "-a", "kiosk", "slow")
    node.ok("node", "reconcile")
    assert (get_state(node, endless), get_state(node, on_volume)) == ("running", "running")
    node.ok("apps", "restart", "kiosk")
    assert (get_state(node, endless), get_state(node, on_volume)) == ("running", "stopped")
    active = {"job-schedule.reports.report", "job-schedule.kiosk.broken", "job-schedule.kiosk.endless"}
    until(lambda: list_schedule_ids(node) == active, "Temporal has the active schedules")

    node.ok("apps", "stop", "kiosk")
    assert get_state(node, endless) == "stopped"
    assert not list_engine_objects(node, "kiosk")
    assert [job["status"] for job in node.ok("--json", "tasks", "jobs", "ls", "kiosk").json["jobs"]] == [
        "stopped",
        "stopped",
        "paused",
    ]
    assert "is not running" in node.cli("tasks", "jobs", "trigger", "-a", "kiosk", "broken").err
    assert "is not running" in node.cli("apps", "port-forward", "-a", "kiosk", "web", ":7000").err
    until(
        lambda: list_schedule_ids(node) == {"job-schedule.reports.report"}, "a stopped application has no schedules"
    )
    node.ok("apps", "rm", "kiosk", "--yes", "--delete-data")
    assert node.api("GET", f"/api/v1/tasks/{endless}").status_code == 404


def test_component_without_replicas_is_built_and_runs_its_own_command(node: NodeProcess, tmp_path: Path) -> None:
    blueprint = f'services: [{{type: cron, name: invoices, runtime: docker, schedule: "{NEVER}"}}]'
    dockerfile = 'FROM busybox:stable\nENTRYPOINT ["echo"]\nCMD ["invoices sent"]\n'
    source = repository(tmp_path / "billing", render_DOT_yaml=blueprint, Dockerfile=dockerfile)
    node.ok("deploy", source.url, "--name", "billing")
    assert node.instances("billing") == {}
    assert node.ok("tasks", "jobs", "trigger", "-a", "billing", "invoices").out == "invoices sent\n"
    assert node.ok("tasks", "jobs", "run", "-a", "billing", "invoices", "basename", "/a/b").out == "b\n"
    node.ok("apps", "rm", "billing", "--yes")
    assert not list_engine_objects(node, "billing")


def test_job_runs_once_per_tick_across_a_restart(node: NodeProcess) -> None:
    def list_ticks() -> list[datetime]:
        runs = [run for run in list_runs(node, "reports") if run["state"] == "succeeded"]
        return sorted(datetime.fromisoformat(run["job"]["due_at"]) for run in runs)

    def is_started_by_temporal() -> bool:
        return bool(node.temporal("workflow", "list", "--query", query, "--output", "json").json)

    # The workflow sets the attribute only if it has started a run.
    query = 'WorkflowType = "ScheduledJob" AND IarnetApp = "reports"'
    until(is_started_by_temporal, "Temporal has started a run", 150)
    # A run that is still open at the restart would make the node skip the missed tick.
    until(lambda: all(run["finished_at"] for run in list_runs(node, "reports")), "that run has finished")
    node.kill()
    missed = datetime.now(UTC).replace(second=0, microsecond=0) + timedelta(minutes=1)
    until(lambda: datetime.now(UTC) > missed, "a tick has passed while the node is down", 90)
    node.up()
    extra = ("--type", "ScheduledJob", "--task-queue", "iarnet", "--input", '{"app": "reports", "name": "report"}')
    assert node.temporal("workflow", "execute", *extra).code == 0
    until(lambda: missed in list_ticks(), "the missed tick has run", 120)
    node.ok("tasks", "jobs", "pause", "-a", "reports", "report")
    until(lambda: all(run["finished_at"] for run in list_runs(node, "reports")), "all runs have finished")

    ticks = list_ticks()
    assert len(ticks) == len(list_runs(node, "reports"))
    assert {later - earlier for earlier, later in pairwise(ticks)} == {timedelta(minutes=1)}
    assert node.ok("logs", "reports").out.count("report written") == len(ticks)


def test_down_stops_the_node_and_leaves_applications_running(node: NodeProcess) -> None:
    before = list_engine_objects(node, "reports")
    refused = node.cli("--server", "http://127.0.0.1:1", "down")
    assert "only a local node" in refused.err
    assert node.is_responding
    assert node.ok("--json", "down").json == {"stopped": True}
    assert node.process
    assert node.process.wait(30) == 0
    assert "No node is running" in node.ok("down").out
    node.up()
    assert list_engine_objects(node, "reports") == before
