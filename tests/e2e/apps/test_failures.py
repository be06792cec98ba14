"""Failed deployments report one clear error, leak nothing, and can be retried once the cause is fixed."""

import json
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from uuid import uuid4

import docker
import httpx
import psutil
import pytest

from tests.support.node.busybox import SERVE, application, component, render_manifest, server, worker
from tests.support.node.command_line import CommandResult
from tests.support.node.engine import find_container
from tests.support.node.error_assertions import expect_cli_error, expect_deploy_failure, parse_cli_error
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.leftovers import find_leaks
from tests.support.node.repository import repository
from tests.support.node.socket_proxy import proxy_docker_socket
from tests.support.providers.docker_engine import IMAGE, sweeping_client

SLOW = "sh -c 'while ! test -e /tmp/go; do sleep 0.1; done; exec httpd -f -p 8080 -h /tmp'"


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


def held_port() -> socket.socket:
    """Occupy a port as a foreign process would."""
    listener = socket.socket()
    listener.bind(("0.0.0.0", 0))
    listener.listen()
    return listener


def states(running: NodeProcess) -> set[str]:
    return {p["status"] for p in running.api("GET", "/api/v1/providers").json()["providers"]}


def test_build_failure(running: NodeProcess, repositories: Path) -> None:
    broken = f"FROM {IMAGE}\nRUN echo the reason is here && exit 7\nCMD sleep 1000000\n"
    built = "web", "  web: {build: ., dockerfile: Dockerfile, kind: worker, health: none}\n"
    source = application(repositories / "build", built, worker("other"), Dockerfile=broken)
    error = expect_cli_error(running, "deploy", source.url, "--name", "build", code="BuildFailed", status=1)
    assert error["component"] == "web"
    assert error["where"] == "Dockerfile"
    assert "exit 7" in error["message"]
    assert "the reason is here" in "\n".join(error["log"])
    assert "the reason is here" in running.ok("logs", "build", "-c", "web", "--build").out
    assert find_leaks(running, "build") == []
    assert expect_deploy_failure(running, "build")["code"] == "BuildFailed"

    kept = running.instances("build")
    source.replace("Dockerfile", "exit 7", "exit 0").commit()
    running.ok("deploy", "build")
    after = running.instances("build")
    assert {name: id for name, id in after.items() if name in kept} == kept
    assert "iarnet-build-web-r2-0" in after


def test_failure_is_shown_at_once_and_cancels_builds(
    running: NodeProcess, engine: docker.APIClient, repositories: Path
) -> None:
    def touch(name: str, path: str) -> None:
        instance = f"iarnet-early-{name}-r1-0"
        until(lambda: running.instances("early").get(instance), f"{instance} starts")
        engine.exec_start(engine.exec_create(find_container(engine, instance), ["touch", path])["Id"])

    def find_build_steps() -> list[psutil.Process]:
        return [each for each in psutil.process_iter(["cmdline"]) if each.info["cmdline"] == ["sleep", "7654"]]

    fails = SLOW.replace("do ", "do test -e /tmp/no && echo no luck && exit 3; ")
    source = application(
        repositories / "early",
        server(command=fails),
        server("slow", command=SLOW),
        ("built", "  built: {build: ., dockerfile: Dockerfile, kind: worker, health: none}\n"),
        Dockerfile=f"FROM {IMAGE}\nRUN sleep 7654 || echo {uuid4()}\nCMD sleep 1000000\n",
    )
    running.ok("apps", "import", source.url, "--name", "early")
    accepted = running.api("POST", "/api/v1/apps/early/deploy", {})
    until(find_build_steps, "the build runs")
    touch("slow", "/tmp/index.html")
    touch("web", "/tmp/no")

    until(lambda: not find_build_steps(), "the build ends on the engine")
    status = running.ok("status", "early").out
    assert "deploying" in status, "slow is still starting"
    assert "web exited with code 3 during startup." in status
    assert "| no luck" in status

    touch("slow", "/tmp/go")
    progress = running.wait_for_run(accepted)
    assert (progress["status"], progress["failure"]["code"]) == ("failed", "InstanceExited")
    phases = {row["component"]: row["phase"] for row in progress["components"]}
    assert phases == {"web": "failed", "slow": "healthy", "built": "cancelled"}
    assert find_leaks(running, "early") == []

    accepted = running.api("POST", "/api/v1/apps/early/retry", {})
    touch("web", "/tmp/go")
    until(find_build_steps, "the retry builds again")[0].kill()
    assert running.wait_for_run(accepted)["status"] == "succeeded"


def test_component_never_becomes_ready(running: NodeProcess, repositories: Path) -> None:
    says = component(
        "web",
        "sh -c 'echo waiting for nothing; exec sleep 1000000'",
        kind="web",
        ports="[8080]",
        publish="true",
        health="{path: /index.html, start_period: 2s}",
    )
    source = application(repositories / "never", says, worker("other"))
    error = expect_cli_error(running, "deploy", source.url, "--name", "never", code="NotReady", status=1)
    assert error["component"] == "web"
    assert "did not become ready within 2 s" in error["message"]
    assert "refused" in error["message"].lower()
    assert error["log"] == ["waiting for nothing"]
    assert list(running.instances("never")) == ["iarnet-never-other-r1-0"], "the healthy one stays for the retry"
    assert find_leaks(running, "never") == []
    assert expect_cli_error(running, "retry", "never", code="NotReady", status=1)["component"] == "web"

    source.write("iarnet.yaml", render_manifest(server(), worker("other"))).commit()
    kept = running.instances("never")
    running.ok("deploy", "never")
    assert httpx.get(running.address("never")).text == "ok\n"
    assert running.instances("never")["iarnet-never-other-r1-0"] == kept["iarnet-never-other-r1-0"]


def test_component_exits_at_startup(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "ends", server(command="sh -c 'echo no such luck; exit 3'"))
    error = expect_cli_error(running, "deploy", source.url, "--name", "ends", code="InstanceExited", status=1)
    assert "exited with code 3" in error["message"]
    assert error["log"] == ["no such luck"]
    assert running.instances("ends") == {}
    assert find_leaks(running, "ends") == []


def test_host_port_is_taken(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "port", server())
    with closing(held_port()) as listener:
        port = listener.getsockname()[1]
        words = ("deploy", source.url, "--name", "port", "--set", f"web.publish={port}")
        error = expect_cli_error(running, *words, code="PortTaken", status=5)
        assert f"Port {port}" in error["message"]
        assert "another process" in error["message"]
        assert "web.publish=auto" in error["hint"]
        assert find_leaks(running, "port") == []
        assert expect_deploy_failure(running, "port", settings={"web.publish": str(port)})["code"] == "PortTaken"
    running.ok("retry", "port", "--set", f"web.publish={port}")
    assert running.address("port").endswith(f":{port}")

    second = application(repositories / "port-too", server())
    words = ("deploy", second.url, "--name", "port-too", "--set", f"web.publish={port}")
    assert "web of application port" in expect_cli_error(running, *words, code="PortTaken", status=5)["message"]
    assert find_leaks(running, "port-too") == []


def test_preferred_port_outside_the_range_falls_back_with_a_note(running: NodeProcess, repositories: Path) -> None:
    with closing(held_port()) as listener:
        port = listener.getsockname()[1]
        served = f'services:\n  web:\n    image: {IMAGE}\n    command: {SERVE}\n    ports: ["{port}:8080"]\n'
        source = repository(repositories / "prefer", **{"compose.yaml": served})
        result = running.ok("--json", "deploy", source.url, "--name", "prefer").json["result"]
        assert any(f"port {port} is outside docker.publish_ports" in note for note in result["notes"]), result
        assert httpx.get(running.address("prefer")).text == "ok\n"


def test_image_pull_failure(running: NodeProcess, repositories: Path) -> None:
    missing = worker("web", image="registry.invalid/nobody/nothing:1")
    source = application(repositories / "image", missing)
    error = expect_cli_error(running, "deploy", source.url, "--name", "image", code="ImageUnavailable", status=1)
    assert "registry.invalid/nobody/nothing:1" in error["message"]
    assert error["component"] == "web"
    assert running.instances("image") == {}
    assert find_leaks(running, "image") == []
    assert expect_deploy_failure(running, "image")["code"] == "ImageUnavailable"

    source.write("iarnet.yaml", render_manifest(worker("web"))).commit()
    running.ok("deploy", "image")


def test_database_keeps_running_when_new_image_is_unavailable(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "mistagged", worker("db", volumes="{data: /data}"))
    running.ok("deploy", source.url, "--name", "mistagged")
    before = running.instances("mistagged")
    source.replace("iarnet.yaml", IMAGE, "registry.invalid/nobody/nothing:2").commit()
    error = expect_cli_error(running, "deploy", "mistagged", code="ImageUnavailable", status=1)
    assert error["component"] == "db"
    assert running.instances("mistagged") == before, "the same container"


def test_docker_stops_in_the_middle(
    tmp_path: Path, repositories: Path, docker_url: str, engine: docker.APIClient
) -> None:
    slow = component("web", SLOW, kind="web", ports="[8080]", publish="true", needs="[first]")
    source = application(repositories / "cut", worker("first"), slow)
    with (
        proxy_docker_socket(docker_url) as proxy,
        run_node(tmp_path / "node", docker_url, IARNET_DOCKER__HOST=proxy.url) as cut,
    ):
        begun = json.loads(cut.ok("--json", "deploy", source.url, "--name", "cut", "--detach").out)
        web = "iarnet-cut-web-r1-0"
        until(lambda: engine.containers(filters={"label": f"iarnet.name={web}"}), "the second one starts")
        first = cut.instances("cut")["iarnet-cut-first-r1-0"]
        proxy.cut()

        def progress() -> dict[str, object]:
            found: dict[str, object] = cut.api("GET", begun["follow"]).json()
            return found if found["status"] != "running" else {}

        def retried() -> CommandResult | None:
            """The watch may already be migrating the application; the retry then has to wait."""
            done = cut.cli("--json", "retry", "cut")
            return done if done.code != 5 else None

        failed = until(progress, "the change ends", within_s=120)
        assert failed["status"] == "failed"
        failure_report = failed["failure"]
        assert isinstance(failure_report, dict)
        assert failure_report["code"] == "ProviderUnavailable"
        assert "Docker" in failure_report["message"]
        assert "Docker" in failure_report["hint"]
        assert cut.cli("providers", "test", "local-docker").code == 1
        assert {web, "iarnet-cut-first-r1-0"} >= set(cut.instances("cut")) >= {"iarnet-cut-first-r1-0"}
        assert find_leaks(cut, "cut") == [], "what could not be undone is shown"
        until(lambda: states(cut) == {"unreachable"}, "the node knows")
        assert (
            "Docker engine is unreachable"
            in parse_cli_error(until(retried, "a retry is accepted"), "ProviderUnavailable", 1)["message"]
        )

        proxy.restore()
        until(lambda: cut.cli("providers", "test", "local-docker").code == 0, "it is back")
        # Now it may be healing.
        until(lambda: cut.cli("retry", "cut", "--detach").code in (0, 5), "a change starts")

        def has_succeeded() -> bool:
            """The second component may have been recreated, so release it again."""
            with suppress(docker.errors.DockerException):
                engine.exec_start(engine.exec_create(find_container(engine, web), ["touch", "/tmp/go"])["Id"])
            return bool(cut.api("GET", "/api/v1/apps/cut").json()["status"] == "running")

        until(has_succeeded, "the change succeeds")
        assert cut.instances("cut")["iarnet-cut-first-r1-0"] == first, "what was done is not done again"
        assert find_leaks(cut, "cut") == []


def test_failed_replica_leaves_the_other_reachable(
    running: NodeProcess, engine: docker.APIClient, repositories: Path
) -> None:
    def do(replica: int, *command: str) -> None:
        name = f"iarnet-uneven-web-r1-{replica}"
        until(lambda: running.instances("uneven").get(name), f"{name} starts")
        engine.exec_start(engine.exec_create(find_container(engine, name), [*command])["Id"])

    def row() -> tuple[str, str]:
        (web,) = running.api("GET", "/api/v1/apps/uneven").json()["components"]
        return web["phase"], web["detail"]

    serves = "sh -c 'until cd /tmp/go; do test -e /tmp/no && exit 3; sleep 0.1; done; exec httpd -f -p 8080 -h /etc'"
    source = application(repositories / "uneven", server(command=serves, replicas="2"))
    running.ok("apps", "import", source.url, "--name", "uneven")
    accepted = running.api("POST", "/api/v1/apps/uneven/deploy", {})
    do(0, "mkdir", "/tmp/go")
    until(lambda: row() == ("starting", "new, 1 of 2 done"), "one of them is healthy")
    do(1, "touch", "/tmp/no")
    assert running.wait_for_run(accepted)["failure"]["message"] == "web exited with code 3 during startup."
    assert row() == ("failed", "web exited with code 3 during startup.")
    assert httpx.get(f"{running.address('uneven')}/hostname").status_code == 200
