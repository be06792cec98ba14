"""Invalid requests get one clear error, start nothing, and succeed once the cause is fixed."""

import json
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.error_assertions import expect_cli_error, expect_deploy_failure
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.leftovers import find_leaks
from tests.support.node.repository import repository

ALLOWED = {"IARNET_GIT__ALLOW_HTTP": "true", "IARNET_GIT__ALLOW_PRIVATE_HOSTS": "true"}


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **ALLOWED) as made:
        yield made


@contextmanager
def run_git_server(status: int) -> Iterator[str]:
    """Run a Git server that always responds with `status`, and yield its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(status)
            self.send_header("WWW-Authenticate", "Basic realm=x")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as served:
        thread = threading.Thread(target=served.serve_forever, daemon=True)
        thread.start()
        yield f"http://127.0.0.1:{served.server_address[1]}/group/code.git"
        served.shutdown()
        thread.join()


def test_missing_repository(running: NodeProcess, repositories: Path) -> None:
    path = repositories / "later"
    error = expect_cli_error(
        running, "deploy", path.as_uri(), "--name", "nowhere", code="RepositoryNotFound", status=4
    )
    assert "Repository not found" in error["message"]
    assert "Check the URL" in error["hint"]
    assert find_leaks(running, "nowhere") == []

    application(path, worker("one"))
    running.ok("deploy", path.as_uri(), "--name", "nowhere")
    assert list(running.instances("nowhere")) == ["iarnet-nowhere-one-r1-0"]


@pytest.mark.parametrize(("status", "code", "exit_code"), [(401, "AccessDenied", 3), (404, "RepositoryNotFound", 4)])
def test_git_server_denies_access(running: NodeProcess, status: int, code: str, exit_code: int) -> None:
    app = f"denied{status}"
    with run_git_server(status) as url:
        error = expect_cli_error(running, "deploy", url, "--name", app, code=code, status=exit_code)
        assert "credential" in error["hint"]
        started = running.api("POST", "/api/v1/apps", {"url": url, "name": f"{app}-api"})
        progress = running.wait_for_run(started)
        assert progress["failure"]["code"] == code
    assert find_leaks(running, app) == []


def test_missing_branch(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "branch", worker("one"))
    words = ("deploy", source.url, "--name", "branch", "--ref", "release")
    error = expect_cli_error(running, *words, code="RefNotFound", status=4)
    assert "no branch or tag 'release'" in error["message"]
    assert "main" in error["hint"]
    assert find_leaks(running, "branch") == []

    source._git("branch", "release")
    running.ok(*words)
    assert list(running.instances("branch")) == ["iarnet-branch-one-r1-0"]


def test_a_repository_with_nothing_to_run(running: NodeProcess, repositories: Path) -> None:
    source = repository(repositories / "empty", **{"notes.txt": "nothing here"})
    error = expect_cli_error(running, "deploy", source.url, "--name", "empty", code="NothingToRun", status=3)
    assert "No components" in error["message"]
    assert "iarnet.yaml" in error["hint"]
    assert expect_deploy_failure(running, "empty")["code"] == "NothingToRun"
    assert find_leaks(running, "empty") == []

    source.write("iarnet.yaml", render_manifest(worker("one"))).commit()
    running.ok("deploy", "empty")
    assert list(running.instances("empty")) == ["iarnet-empty-one-r1-0"]


def test_dependency_cycle(running: NodeProcess, repositories: Path) -> None:
    circle = (worker("a", needs="[b]"), worker("b", needs="[c]"), worker("c", needs="[a]"))
    source = application(repositories / "circle", *circle)
    error = expect_cli_error(running, "deploy", source.url, "--name", "circle", code="DependencyCycle", status=3)
    for name in "abc":
        assert name in error["message"].split("cycle: ")[1]
    assert "Remove one" in error["hint"]
    assert expect_deploy_failure(running, "circle")["code"] == "DependencyCycle"
    assert find_leaks(running, "circle") == []

    source.write("iarnet.yaml", render_manifest(worker("a", needs="[b]"), worker("b"))).commit()
    running.ok("deploy", "circle")


def test_invalid_manifest(running: NodeProcess, repositories: Path) -> None:
    source = repository(repositories / "typo", **{"iarnet.yaml": "components:\n  web:\n    imgae: busybox\n"})
    error = expect_cli_error(running, "deploy", source.url, "--name", "typo", code="InvalidComponent", status=3)
    assert error["where"] == "iarnet.yaml:3"
    assert "'image'" in error["hint"]
    assert find_leaks(running, "typo") == []


def test_insufficient_capacity(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "huge", server())
    words = ("deploy", source.url, "--name", "huge", "--set", "web.memory=900Gi")
    error = expect_cli_error(running, *words, code="InsufficientCapacity", status=1)
    assert "local-docker: memory 900.0 GiB requested" in error["message"]
    assert error["component"] == "web"
    assert "memory=" in error["hint"]
    assert find_leaks(running, "huge") == []
    assert expect_deploy_failure(running, "huge", settings={"web.memory": "900Gi"})["code"] == "InsufficientCapacity"

    running.ok("retry", "huge", "--set", "web.memory=16Mi")
    assert list(running.instances("huge")) == ["iarnet-huge-web-r1-0"]


def test_a_second_change_during_the_first(running: NodeProcess, repositories: Path) -> None:
    slow = worker("slow", kind="web", ports="[9]", health="{type: tcp}")
    source = application(repositories / "twice", slow)
    first = json.loads(running.ok("--json", "deploy", source.url, "--name", "twice", "--detach").out)
    error = expect_cli_error(running, "deploy", "twice", "--detach", code="ChangeInProgress", status=5)
    assert error["where"] == f"change.twice/{first['run_id']}"
    assert "`iarnet status twice`" in error["hint"]
    assert "cancel" in error["hint"]
    for verb in ("deploy", "stop", "retry"):
        answer = running.api("POST", f"/api/v1/apps/twice/{verb}")
        assert (answer.status_code, answer.json()["code"]) == (409, "ChangeInProgress")
    running.ok("deployments", "cancel", "twice")
    until(lambda: running.api("GET", first["follow"]).json()["status"] == "cancelled", "it is rolled back")
    assert running.api("GET", "/api/v1/apps/twice").json()["status"] == "stopped"
    assert find_leaks(running, "twice") == []
    source.write("iarnet.yaml", render_manifest(worker("slow"))).commit()
    running.ok("deploy", "twice")


def test_no_provider_at_all(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "bare", worker("one"))
    with run_node(tmp_path / "node", docker_url, IARNET_DOCKER__HOST="none") as bare:
        error = expect_cli_error(bare, "deploy", source.url, "--name", "bare", code="InsufficientCapacity", status=1)
        assert error["message"] == "No provider is available for one."
        assert "iarnet providers create" in error["hint"]
        assert expect_deploy_failure(bare, "bare")["code"] == "InsufficientCapacity"
        assert find_leaks(bare, "bare") == []
        assert bare.down() == 0
        shutil.rmtree(bare.data / "temporal")  # its database may be lost while no change runs
        bare.ok("node", "temporal", "rebuild")
        bare.extra["IARNET_DOCKER__HOST"] = docker_url
        bare.up()
        bare.ok("deploy", "bare")
        assert list(bare.instances("bare")) == ["iarnet-bare-one-r1-0"]
