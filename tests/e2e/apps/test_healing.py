"""Instances that exit, hang or disappear are restored automatically."""

import io
import signal
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import httpx
import psutil
import pytest

from tests.support.node.busybox import application, component, render_manifest, server, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import sweeping_client


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


def started_at(engine: docker.APIClient, name: str) -> str:
    """Return the container's last start time, or "" if it is not running."""
    try:
        id = find_container(engine, name)
        state = engine.inspect_container(id)["State"] if id else {"Running": False}
    except docker.errors.NotFound:
        return ""
    return str(state["StartedAt"]) if state["Running"] else ""


def wait_for_restart(engine: docker.APIClient, name: str, before: str) -> Any:
    return until(lambda: (now := started_at(engine, name)) != before and now, f"{name} is restarted")


def events_of_kind(node: NodeProcess, app: str, kind: str) -> list[Any]:
    events = node.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
    return [e for e in events if e["kind"] == kind]


def directory_archive(name: str) -> bytes:
    """Return a tar archive with one empty directory."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        entry = tarfile.TarInfo(name)
        entry.type = tarfile.DIRTYPE
        archive.addfile(entry)
    return packed.getvalue()


def deploy(node: NodeProcess, folder: Path, app: str, *components: tuple[str, str]) -> dict[str, str]:
    source = application(folder / app, *components)
    node.ok("deploy", source.url, "--name", app)
    return node.instances(app)


@pytest.mark.main_path
def test_restarts_killed_container_in_place(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    before = deploy(running, repositories, "killed", server())
    name = "iarnet-killed-web-r1-0"
    first = started_at(engine, name)
    engine.kill(find_container(engine, name))
    wait_for_restart(engine, name, first)
    assert running.instances("killed") == before, "the same container"
    events = until(lambda: events_of_kind(running, "killed", "instance.restarted"), "the event is recorded")
    assert "137" in events[-1]["message"]
    assert httpx.get(running.address("killed")).text == "ok\n"


@pytest.mark.main_path
def test_recreates_removed_container(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    before = deploy(running, repositories, "gone", server(), worker("other"))
    engine.remove_container(find_container(engine, "iarnet-gone-web-r1-0"), force=True)
    until(lambda: started_at(engine, "iarnet-gone-web-r1-0"), "it is there again")
    until(lambda: running.api("GET", "/api/v1/apps/gone").json()["status"] == "running", "the change has ended")
    after = running.instances("gone")
    assert after.keys() == before.keys()
    assert after["iarnet-gone-web-r1-0"] != before["iarnet-gone-web-r1-0"]
    assert after["iarnet-gone-other-r1-0"] == before["iarnet-gone-other-r1-0"]
    causes = [d["cause"] for d in running.api("GET", "/api/v1/apps/gone/deployments").json()["deployments"]]
    assert causes == ["heal", "deploy"]
    assert httpx.get(running.address("gone")).text == "ok\n"


def test_healing_does_not_deploy_newer_commit(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "older", server())
    running.ok("deploy", source.url, "--name", "older")
    source.replace("iarnet.yaml", "echo ok", "echo newer").commit()
    running.ok("apps", "import", source.url, "--name", "older")
    engine.remove_container(find_container(engine, "iarnet-older-web-r1-0"), force=True)
    until(lambda: started_at(engine, "iarnet-older-web-r1-0"), "revision 1 is there again")
    until(lambda: running.api("GET", "/api/v1/apps/older").json()["status"] == "running", "the change has ended")
    assert httpx.get(running.address("older")).text == "ok\n"


@pytest.mark.parametrize("how", ["stopped", "failing"])
def test_restarts_unresponsive_instance(
    running: NodeProcess, repositories: Path, engine: docker.APIClient, how: str
) -> None:
    app = f"hang-{how}"
    # Failures count only after `start_period`, because the instance has not yet been seen healthy.
    health = "{path: /index.html, interval: 1s, timeout: 1s, start_period: 5s}"
    before = deploy(running, repositories, app, server(health=health))
    name = f"iarnet-{app}-web-r1-0"
    first = started_at(engine, name)
    until(lambda: httpx.get(running.address(app)).is_success, "it answers")
    if how == "stopped":
        first_process = psutil.Process(engine.inspect_container(find_container(engine, name))["State"]["Pid"])
        for process in (first_process, *first_process.children(recursive=True)):
            process.send_signal(signal.SIGSTOP)
    else:
        engine.exec_start(engine.exec_create(find_container(engine, name), ["rm", "/tmp/pages/index.html"])["Id"])
    wait_for_restart(engine, name, first)
    assert running.instances(app) == before
    events = until(lambda: events_of_kind(running, app, "instance.restarted"), "the event is recorded")
    assert "health check failed" in events[-1]["message"]
    until(lambda: httpx.get(running.address(app)).text == "ok\n", "it receives traffic again")
    journal = (running.data / "gateway" / "health.log").read_text().splitlines()
    assert [line for line in journal if f'"{app}/web/' in line and "eject_unhealthy" in line], "the gateway found it"


def test_crash_loop_degrades_application_and_recovers(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """The component starts once, then exits on every restart until a directory exists."""
    dies_later = "sh -c 'test -e /tmp/once -a ! -e /tmp/cured && exit 3; touch /tmp/once; exec sleep 1000000'"
    deploy(running, repositories, "loop", worker("poor", dies_later), server())
    engine.kill(find_container(engine, "iarnet-loop-poor-r1-0"))
    until(lambda: events_of_kind(running, "loop", "instance.crash-loop"), "the event is recorded")
    state = running.api("GET", "/api/v1/apps/loop").json()
    assert state["status"] == "degraded"
    tries = len(events_of_kind(running, "loop", "instance.restarted")) + len(
        events_of_kind(running, "loop", "instance.restart-failed")
    )
    assert tries == 5, "the budget"
    assert len(events_of_kind(running, "loop", "instance.crash-loop")) == 1
    assert not started_at(engine, "iarnet-loop-poor-r1-0")
    assert httpx.get(running.address("loop")).text == "ok\n", "the others go on"

    engine.put_archive(find_container(engine, "iarnet-loop-poor-r1-0"), "/tmp", directory_archive("cured"))
    until(lambda: started_at(engine, "iarnet-loop-poor-r1-0"), "it comes back by itself")

    running.ok("apps", "stop", "loop")
    running.ok("apps", "start", "loop")
    assert started_at(engine, "iarnet-loop-poor-r1-0"), "a change is another chance, here with a new container"
    assert running.api("GET", "/api/v1/apps/loop").json()["status"] == "running"


def test_pending_change_does_not_block_healing(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    source = application(repositories / "waits", server(), worker("other"))
    running.ok("deploy", source.url, "--name", "waits")
    never = component("slow", "sleep 1000000", kind="web", ports="[9000]", health="{type: tcp, start_period: 10m}")
    source.write("iarnet.yaml", render_manifest(server(), worker("other"), never)).commit()
    running.ok("deploy", "waits", "--detach")
    until(lambda: started_at(engine, "iarnet-waits-slow-r2-0"), "the new component starts")

    first = started_at(engine, "iarnet-waits-other-r1-0")
    engine.kill(find_container(engine, "iarnet-waits-other-r1-0"))
    wait_for_restart(engine, "iarnet-waits-other-r1-0", first)
    change = running.api("GET", "/api/v1/apps/waits").json()["deployment"]
    assert change["status"] == "running", "the change still waits"
    running.ok("deployments", "cancel", "waits")
    until(lambda: running.api("GET", "/api/v1/apps/waits").json()["status"] == "running", "it is rolled back")
    assert sorted(running.instances("waits")) == ["iarnet-waits-other-r1-0", "iarnet-waits-web-r1-0"]


def test_heals_failures_that_happened_while_node_was_down(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    before = deploy(running, repositories, "down", server(), worker("gone"), worker("well"))
    well = started_at(engine, "iarnet-down-well-r1-0")
    running.kill()
    engine.kill(find_container(engine, "iarnet-down-web-r1-0"))
    engine.remove_container(find_container(engine, "iarnet-down-gone-r1-0"), force=True)
    running.up()
    until(lambda: started_at(engine, "iarnet-down-web-r1-0"), "it is restarted")
    until(lambda: started_at(engine, "iarnet-down-gone-r1-0"), "it is recreated")
    until(lambda: running.api("GET", "/api/v1/apps/down").json()["status"] == "running", "the change has ended")
    assert running.instances("down").keys() == before.keys()
    assert running.instances("down")["iarnet-down-web-r1-0"] == before["iarnet-down-web-r1-0"]
    assert started_at(engine, "iarnet-down-well-r1-0") == well
    assert httpx.get(running.address("down")).text == "ok\n"


def test_completed_job_is_not_restarted(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    job = component("migrate", "sh -c 'echo done'", kind="job", health="none")
    deploy(running, repositories, "jobs", job, worker("after", needs="[migrate]"))
    ended = engine.inspect_container(find_container(engine, "iarnet-jobs-migrate-r1-0"))["State"]
    assert (ended["Running"], ended["ExitCode"]) == (False, 0)
    first = started_at(engine, "iarnet-jobs-after-r1-0")
    engine.kill(find_container(engine, "iarnet-jobs-after-r1-0"))
    wait_for_restart(engine, "iarnet-jobs-after-r1-0", first)
    until(lambda: running.api("GET", "/api/v1/apps/jobs").json()["status"] == "running", "the restart is recorded")
    assert engine.inspect_container(find_container(engine, "iarnet-jobs-migrate-r1-0"))["State"] == ended


def test_pruned_job_is_not_rerun(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    """`docker system prune` removes exited containers."""
    job = component("seed", "sh -c 'echo seeded'", kind="job", health="none")
    before = deploy(running, repositories, "pruned", job, worker("after", needs="[seed]"))
    engine.remove_container(find_container(engine, "iarnet-pruned-seed-r1-0"))
    assert running.cli("--json", "node", "reconcile").json["providers"][0]["findings"] == []
    running.ok("deploy", "pruned")
    assert find_container(engine, "iarnet-pruned-seed-r1-0") == ""
    assert running.instances("pruned") == before
