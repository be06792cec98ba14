"""Deployments and events record who caused them."""

import json
from pathlib import Path

import docker

from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, until

COMPONENT = worker("idle", stop_grace_period="1s")


def list_actors(node: NodeProcess, app: str) -> list[tuple[str, str]]:
    """Return the cause and actor of each finished deployment, oldest first."""
    found = node.api("GET", f"/api/v1/apps/{app}/deployments").json()["deployments"]
    return [(each["cause"], each["actor"]) for each in reversed(found) if each["status"] != "running"]


def list_event_actors(node: NodeProcess, app: str, kind: str) -> list[str]:
    found = node.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
    return [each["actor"] for each in found if each["kind"] == kind]


def test_changes_record_their_actor(running: NodeProcess, repositories: Path, docker_url: str) -> None:
    running.ok("deploy", application(repositories / "acted", COMPONENT).url, "--name", "acted")
    assert running.api("POST", "/api/v1/apps/acted/deploy", {"actor": "system"}).status_code == 400

    with docker.APIClient(base_url=docker_url, version="auto") as engine:
        engine.remove_container(next(iter(running.instances("acted").values())), force=True)
    until(lambda: len(list_actors(running, "acted")) == 2, "the instance is recreated", 180)

    def deploy_directly(**fields: str) -> int:
        return running.temporal(
            *("workflow", "execute", "--type", "DeployApp", "--task-queue", "iarnet"),
            *("--workflow-id", "change.acted", "--id-conflict-policy", "Fail"),
            *("--input", json.dumps({"app": "acted", **fields})),
        ).code

    until(lambda: deploy_directly(cause="heal") == 0, "the previous run has closed")
    assert deploy_directly(actor="local-admin") != 0
    running.ok("retry", "acted")

    expected = [("deploy", "local-admin"), ("heal", "system"), ("heal", "temporal-client"), ("retry", "local-admin")]
    assert list_actors(running, "acted") == expected
    assert list_event_actors(running, "acted", "change.started") == [actor for _, actor in expected]
    assert "temporal-client" in running.ok("deployments", "ls", "acted").out
    assert "change.started  system" in running.ok("apps", "events", "acted").out
    assert "retry succeeded (local-admin)" in running.ok("status", "acted").out


def test_volume_deletion_records_its_actor(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "stored", worker("idle", stop_grace_period="1s", volumes="{data: /data}"))
    running.ok("deploy", source.url, "--name", "stored")
    running.ok("apps", "stop", "stored")
    assert running.api("DELETE", "/api/v1/volumes/stored/idle/data?force=true").status_code == 204
    assert list_event_actors(running, "stored", "reconcile.remove") == ["local-admin"]
