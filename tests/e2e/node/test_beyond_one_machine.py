"""Two APIs and two workers on one Temporal and one store, both on PostgreSQL, as in `docker-compose.temporal.yml`."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import docker
import httpx
import pytest

from tests.e2e.node.test_crash import SLOW, containers, is_running, release_instance, wait_for_deployment
from tests.support.node.busybox import SERVE, application, component, server, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import until
from tests.support.node.topology import Api, Topology, Worker, run_processes, run_topology
from tests.support.traffic.http_backend import run_backend
from tests.support.users import bearer

pytestmark = [pytest.mark.slow, pytest.mark.e2e, pytest.mark.docker]


@dataclass(frozen=True)
class Cluster:
    """`host` has the engine, which the API `one` can query too until a test kills it."""

    topology: Topology
    host: Worker
    runner: Worker
    one: Api
    other: Api


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Cluster]:
    with run_topology(tmp_path_factory.mktemp("shared"), docker_url) as made:
        host = made.worker("host", docker_url)
        parts = host, made.worker("runner"), made.api("one", beside=host), made.api("other")
        with run_processes(docker_url, *parts):
            yield Cluster(made, *parts)


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    client = docker.APIClient(base_url=docker_url, version="auto")
    yield client
    client.close()


def test_resource_is_created_and_deleted_through_different_apis(cluster: Cluster) -> None:
    cluster.one.ok("resources", "create", "redis", "sessions")
    found = cluster.other.api("GET", "/api/v1/resources/sessions").json()
    assert (found["status"], found["provider_id"]) == ("ready", f"docker-{cluster.host.name}")
    cluster.other.ok("resources", "rm", "sessions", "--yes", "--delete-data")
    assert cluster.one.api("GET", "/api/v1/resources/sessions").status_code == 404
    assert cluster.one.api("GET", "/api/v1/volumes?app=sessions").json()["volumes"] == []


def test_apis_share_state(cluster: Cluster, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "spread", server(command=SERVE.replace("'", "'echo it serves; ", 1)))
    cluster.one.ok("deploy", source.url, "--name", "spread")
    assert httpx.get(cluster.other.address("spread")).text == "ok\n"
    [instance] = cluster.other.api("GET", "/api/v1/apps/spread/instances").json()["instances"]
    assert instance["provider_id"] == f"docker-{cluster.host.name}"
    text = cluster.one.api("GET", "/api/v1/apps/spread/logs").json()
    assert (text["lines"][0]["text"], text["problems"]) == ("it serves", [])
    [problem] = cluster.other.api("GET", "/api/v1/apps/spread/logs").json()["problems"]
    assert instance["provider_id"] in problem["message"]
    cluster.other.ok("apps", "rm", "spread", "--yes")
    assert list_engine_objects(docker_url, "spread") == []


def test_apis_share_the_service_registry(cluster: Cluster, repositories: Path) -> None:
    cluster.one.ok("deploy", application(repositories / "listed", server()).url, "--name", "listed")
    assert cluster.one.ok("services", "call", "listed.web").out == "ok\n"
    # The other API cannot know that the worker's `localhost` is its own.
    assert "cannot be called" in cluster.other.cli("services", "call", "listed.web").err
    cluster.one.ok("apps", "rm", "listed", "--yes")
    with run_backend() as backend:
        cluster.one.ok("services", "create", "shared", backend.url)
        assert cluster.other.ok("services", "call", "shared").json["port"] == backend.port
        url, headers = f"{cluster.other.url}/api/v1/services/shared/config?follow=true", bearer(cluster.other.token)
        with httpx.stream("GET", url, headers=headers, timeout=60) as stream:
            events = (json.loads(line[5:]) for line in stream.iter_lines() if line.startswith("data:"))
            assert next(events)["version"] == 0
            cluster.one.api("PUT", "/api/v1/services/shared/config", {"values": {"size": 2}})
            assert next(events)["values"] == {"size": 2}
        cluster.other.ok("services", "rm", "shared", "--yes")


def test_both_workers_poll_the_task_queue(cluster: Cluster) -> None:
    queue = json.loads(cluster.topology.cli("task-queue", "describe", "--task-queue", "iarnet", "--output", "json"))
    pollers = {poller["identity"].split("@")[0] for poller in queue["pollers"]}
    assert pollers == {cluster.host.name, cluster.runner.name}


def test_registered_provider_has_one_home_node_and_every_api_can_query_it(cluster: Cluster, docker_url: str) -> None:
    """The provider is added and removed through APIs that have no worker."""
    same = {"id": "again", "name": "The engine again", "type": "docker", "url": docker_url}
    added = cluster.other.api("POST", "/api/v1/providers", {**same, "config": {"gateway": "false"}})
    assert added.status_code == 201, added.text

    def taken() -> str:
        found = cluster.one.api("GET", "/api/v1/providers/again")
        return found.json()["info"]["home"] if found.is_success and found.json()["status"] == "active" else ""

    assert until(taken, "a worker claims it") in {cluster.host.name, cluster.runner.name}

    def attached() -> int:
        logs = [process.log.read_text() for process in (cluster.host, cluster.runner)]
        return sum(text.count('"event": "provider attached", "provider": "again"') for text in logs)

    assert until(attached, "it is logged") == 1
    for api in (cluster.one, cluster.other):
        until(
            lambda api=api: api.api("POST", "/api/v1/providers/again/test").json().get("reachable"), "it is reachable"
        )
    assert cluster.one.api("DELETE", "/api/v1/providers/again").status_code == 204

    def let_go() -> bool:
        logs = [process.log.read_text() for process in (cluster.host, cluster.runner)]
        gone = cluster.other.api("GET", "/api/v1/providers/again").status_code == 404
        return gone and any('"event": "provider removed", "provider": "again"' in text for text in logs)

    until(let_go, "its worker detaches it")


def test_deployment_survives_loss_of_api_and_worker(
    cluster: Cluster, repositories: Path, engine: docker.APIClient
) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", publish="true")
    source = application(repositories / "orphaned", slow, worker("second", needs="[web]"))
    cluster.one.ok("apps", "import", source.url, "--name", "orphaned")
    begun = cluster.one.api("POST", "/api/v1/apps/orphaned/deploy", {})
    until(lambda: is_running(engine, "iarnet-orphaned-web-r1-0"), "the slow one starts")
    cluster.one.kill()
    cluster.runner.kill()
    release_instance(engine, "iarnet-orphaned-web-r1-0")
    assert cluster.other.wait_for_run(begun)["status"] == "succeeded"
    assert httpx.get(cluster.other.address("orphaned") + "/go").is_success
    assert cluster.other.api("GET", "/api/v1/apps/orphaned").json()["status"] == "running"
    cluster.runner.up()


def test_node_specific_work_resumes_when_the_node_returns(
    cluster: Cluster, repositories: Path, engine: docker.APIClient
) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", publish="true")
    source = application(repositories / "patient", slow, worker("second", needs="[web]"))
    cluster.other.ok("deploy", source.url, "--name", "patient", "--detach")
    until(lambda: is_running(engine, "iarnet-patient-web-r1-0"), "the slow one starts")
    before = containers(engine, "patient")
    cluster.host.kill()
    release_instance(engine, "iarnet-patient-web-r1-0")
    assert cluster.other.api("GET", "/api/v1/apps/patient").json()["status"] == "deploying"
    cluster.host.up()
    assert wait_for_deployment(cluster.other, "patient")["status"] == "succeeded"
    after = containers(engine, "patient")
    assert {name: after[name] for name in before} == before, "no second container, none restarted"


def test_unreachable_node_is_named_in_the_error(cluster: Cluster, repositories: Path) -> None:
    source = application(repositories / "absent", worker("alone"))
    cluster.other.ok("deploy", source.url, "--name", "absent")
    cluster.host.kill()
    done = cluster.other.cli("--json", "apps", "stop", "absent")
    assert done.code != 0
    failure = cluster.other.api("GET", "/api/v1/apps/absent").json()["deployment"]["failure"]
    assert failure["code"] == "NodeUnreachable", failure
    assert cluster.host.name in failure["message"], failure
    cluster.host.up()
    cluster.other.ok("apps", "stop", "absent")
