"""From a Git URL to a running application."""

from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from tests.support.node.busybox import SERVE
from tests.support.node.engine import list_engine_objects
from tests.support.node.error_assertions import expect_deploy_failure
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import example, repository
from tests.support.providers.docker_engine import IMAGE, exclusive_app_name


@pytest.fixture
def app() -> Iterator[str]:
    with exclusive_app_name("first-try") as name:
        yield name


@pytest.mark.main_path
def test_deploys_updates_stops_and_deletes_from_git_url(
    app: str, running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    source = example("go-hello", repositories)
    running.ok("deploy", source.url, "--name", app)
    first = running.instances(app)
    assert "ello" in httpx.get(running.address(app)).text

    again = running.ok("deploy", app)
    assert again.code == 0
    assert running.instances(app) == first, "nothing changed, nothing is replaced"

    source.replace("main.go", "Hello", "Goodbye").commit()
    running.ok("deploy", app)
    assert "Goodbye" in httpx.get(running.address(app)).text
    assert not set(running.instances(app).values()) & set(first.values())

    running.ok("apps", "stop", app)
    assert running.instances(app) == {}
    running.ok("apps", "start", app)
    assert "Goodbye" in httpx.get(running.address(app)).text
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    assert list_engine_objects(docker_url, app) == []
    assert running.cli("status", app).code == 4


def test_corrects_wrongly_detected_port(running: NodeProcess, repositories: Path) -> None:
    """The observed port replaces an assumed one, and is stored until the user overrides it."""
    app = f"elsewhere-{running.name}"
    manifest = (
        f"components:\n  web:\n    kind: web\n    image: {IMAGE}\n    command: {SERVE.replace('8080', '3000')}\n"
    )
    source = repository(repositories / app, **{"iarnet.yaml": manifest})
    running.ok("apps", "import", source.url, "--name", app)
    progress = running.wait_for_run(running.api("POST", f"/api/v1/apps/{app}/deploy"))
    assert progress["status"] == "succeeded", progress
    assert httpx.get(running.address(app)).text == "ok\n"
    settings = running.api("GET", f"/api/v1/apps/{app}/settings").json()
    assert (settings["values"], settings["observed"]) == ({}, {"web.port": "3000"})

    before = running.instances(app)
    running.ok("deploy", app)
    assert running.instances(app) == before

    error = expect_deploy_failure(running, app, settings={"web.port": "8081"}, on_failure="hold")
    assert (error["code"], error["where"]) == ("WrongPort", "web.port")
    assert "--set web.port=3000" in error["hint"]
    running.ok("deploy", app, "--set", "web.port=")
    assert httpx.get(running.address(app)).text == "ok\n"
    running.ok("apps", "rm", app, "--yes", "--delete-data")
