"""Two APIs and two workers on one Temporal and one store, both on PostgreSQL, as in `docker-compose.temporal.yml`."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.e2e.node.test_crash import SLOW, containers, is_running, release_instance, wait_for_deployment
from tests.support.node.busybox import SERVE, application, component, server, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.node.topology import Api, Topology, Worker, run_processes, run_topology
from tests.support.traffic.http_backend import run_backend
from tests.support.users import bearer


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
    assert (found["status"], found["provider_id"]) == ("ready", "local-docker")
    cluster.other.ok("resources", "rm", "sessions", "--yes", "--delete-data")
    assert cluster.one.api("GET", "/api/v1/resources/sessions").status_code == 404
    assert cluster.one.api("GET", "/api/v1/volumes?app=sessions").json()["volumes"] == []


def test_apis_share_state(cluster: Cluster, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "spread", server(command=SERVE.replace("'", "'echo it serves; ", 1)))
    cluster.one.ok("deploy", source.url, "--name", "spread")
    assert httpx.get(cluster.other.address("spread")).text == "ok\n"
    [instance] = cluster.other.api("GET", "/api/v1/apps/spread/instances").json()["instances"]
    assert instance["provider_id"] == "local-docker"
    for api in (cluster.one, cluster.other):
        text = api.api("GET", "/api/v1/apps/spread/logs").json()
        assert (text["lines"][0]["text"], text["problems"]) == ("it serves", [])
    cluster.other.ok("apps", "rm", "spread", "--yes")
    assert list_engine_objects(docker_url, "spread") == []


def test_apis_share_the_service_registry(cluster: Cluster, repositories: Path) -> None:
    cluster.one.ok("deploy", application(repositories / "listed", server()).url, "--name", "listed")
    assert cluster.one.ok("services", "call", "listed.web").out == "ok\n"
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


def test_only_the_leader_polls_the_task_queue(cluster: Cluster) -> None:
    queue = json.loads(cluster.topology.cli("task-queue", "describe", "--task-queue", "iarnet", "--output", "json"))
    assert cluster.host.process
    pollers = {poller["identity"].rpartition("-")[0] for poller in queue["pollers"]}
    assert pollers == {f"{cluster.host.name}@{cluster.host.process.pid}"}


@pytest.mark.parametrize(
    ("variable", "difference"),
    [("IARNET_TEMPORAL__ADDRESS", "another Temporal server"), ("IARNET_SECRETS__KEY_FILE", "another encryption key")],
)
def test_process_with_other_servers_is_refused(
    cluster: Cluster, tmp_path: Path, variable: str, difference: str
) -> None:
    section = variable.partition("__")[0]
    settings = {key: value for key, value in cluster.topology.shared.items() if not key.startswith(section)}
    stranger = NodeProcess(tmp_path, "none", extra=settings)
    stranger.start()
    try:
        until(lambda: stranger.is_dead, "it is refused")
        assert difference in " ".join(stranger.tail().split())
    finally:
        stranger.cleanup()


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


def test_deployment_resumes_when_the_leader_restarts(
    cluster: Cluster, repositories: Path, engine: docker.APIClient
) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", publish="true")
    source = application(repositories / "patient", slow, worker("second", needs="[web]"))
    cluster.other.ok("deploy", source.url, "--name", "patient", "--detach")
    until(lambda: is_running(engine, "iarnet-patient-web-r1-0"), "the slow one starts")
    before = containers(engine, "patient")
    cluster.host.kill()
    release_instance(engine, "iarnet-patient-web-r1-0")
    cluster.host.up()
    until(lambda: cluster.other.is_responding, "the API finds the leader")
    assert wait_for_deployment(cluster.other, "patient")["status"] == "succeeded"
    after = containers(engine, "patient")
    assert {name: after[name] for name in before} == before, "no second container, none restarted"


def test_local_engine_is_unreachable_until_its_process_leads_again(cluster: Cluster, repositories: Path) -> None:
    def find_health() -> Any:
        found = cluster.other.api("GET", "/api/v1/providers/local-docker")
        return found.json()["health"] if found.is_success and found.json()["status"] == "unreachable" else None

    cluster.other.ok("deploy", application(repositories / "absent", server()).url, "--name", "absent")
    address = cluster.other.address("absent")
    cluster.host.kill()
    assert "does not lead the node" in until(find_health, "the other worker takes over")["problem"]
    assert cluster.topology.find_leader() == cluster.runner.name
    assert httpx.get(address).text == "ok\n"
    cluster.host.up()
    until(lambda: cluster.topology.find_leader() == cluster.host.name, "the lead returns to the engine")
    until(lambda: cluster.other.is_responding and not find_health(), "the engine is reachable")
    cluster.other.ok("apps", "stop", "absent")
    assert not cluster.runner.is_dead
