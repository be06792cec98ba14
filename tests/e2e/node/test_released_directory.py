"""This version opens a data directory of version 0.1, and continues its workflows; see CONTRIBUTING.md."""

import json
import os
import secrets
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from iarnet import __version__
from tests.e2e.node.test_crash import release_instance, wait_for_deployment
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.populated_directory import list_runs, list_schedules
from tests.support.node.tasks import get_task, wait_for_end
from tests.support.providers.docker_engine import sweeping_client

pytestmark = [pytest.mark.timeout(1200), pytest.mark.release]

CHECKOUT = Path(__file__).parents[3]
RELEASE = "0.1.0"


@pytest.fixture
def release(tmp_path: Path) -> tuple[Path, Path]:
    """Return the source tree of the release, and an interpreter with its locked dependencies."""
    ref = os.environ.get("IARNET_TEST_RELEASE", f"v{RELEASE}")
    archive = subprocess.run(["git", "archive", ref], cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        assert ref == f"v{__version__}", f"Git has no {ref}. Run `git fetch --tags`."
        return CHECKOUT, Path(sys.executable)
    (tree := tmp_path / "release").mkdir()
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=tree, check=True)
    subprocess.run(["make", "venv"], cwd=tree, check=True)
    return tree, tree / ".venv" / "bin" / "python"


@pytest.fixture
def node(tmp_path: Path, docker_url: str, release: tuple[Path, Path]) -> Iterator[NodeProcess]:
    """Yield a node of this version that has not yet started on the release's directory."""
    (tree, python), made = release, NodeProcess(tmp_path / "node", docker_url, name=f"t{secrets.token_hex(4)}")
    command = [
        str(python),
        "-m",
        "tests.support.node.populated_directory",
        str(made.directory),
        docker_url,
        made.name,
    ]
    with sweeping_client(docker_url, made.name):
        try:
            subprocess.run(command, cwd=tree, check=True)
            yield made
        finally:
            print(made.tail())
            made.cleanup()


def select_known(found: Any, expected: Any) -> Any:
    """Return a response without the fields that the release did not have."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return {key: select_known(value, expected[key]) for key, value in found.items() if key in expected}
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        return [*map(select_known, found, expected)]
    return found


def test_records_are_kept_and_open_workflows_continue(node: NodeProcess, docker_url: str) -> None:
    def is_served() -> bool:
        with suppress(httpx.HTTPError):
            url = f"http://127.0.0.1:{node.extra['IARNET_GATEWAY__HTTP_PORT']}/"
            return HTTP.get(url, headers={"Host": expected["host"]}).text == "ok\n"
        return False

    expected = json.loads((node.directory / "expected.json").read_text())
    app, open_app, task = expected["app"], expected["open_app"], expected["open_task"]
    open_runs = {run for run, status in expected["runs"].items() if status == "RUNNING"}
    assert {run.split(".")[0] for run in open_runs} >= {"watch", "change", "task"}
    assert "COMPLETED" in expected["runs"].values()
    node.extra = expected["settings"]
    node.up()

    for path, record in expected["records"].items():
        assert select_known(node.api("GET", f"/api/v1/{path}").raise_for_status().json(), record) == record, path
    assert node.api("POST", "/api/auth/login", expected["login"]).is_success
    assert node.api("POST", "/api/v1/audit/verify", {}).json()["intact"]
    assert node.instances(app) == expected["instances"]
    assert set(list_schedules(node)) >= set(expected["schedules"])
    until(is_served, "the domain answers")

    with docker.APIClient(docker_url) as engine:
        release_instance(engine, *node.instances(open_app))
        release_instance(engine, get_task(node, task)["attempts"][0]["instance"])
        deployment, finished = wait_for_deployment(node, open_app), wait_for_end(node, task)
        assert (deployment["status"], "{workflow_id} {run_id}".format(**deployment) in open_runs) == (
            "succeeded",
            True,
        )
        assert (finished["state"], len(finished["attempts"])) == ("succeeded", 1)
        engine.remove_container(*expected["instances"].values(), force=True)
    until(lambda: {*node.instances(app).values()} - {"", *expected["instances"].values()}, "the watch heals", 120)
    until(is_served, "the new instance answers")
    wait_for_deployment(node, app)
    shown = node.ok("exec", "-a", app, "web", "--", "sh", "-c", "echo $TOKEN $RELEASE; cat /data/page").out
    assert shown.split() == [expected["secret"], "2", "entry"]
    assert "tock" in node.ok("tasks", "jobs", "trigger", "-a", app, "tick").out

    # A run that had failed could have been replaced by a new one, which would also heal.
    runs = list_runs(node)
    for run, status in expected["runs"].items():
        assert runs[run] in (("RUNNING", "COMPLETED", "CONTINUED_AS_NEW") if run in open_runs else (status,)), run
        workflow_id, run_id = run.split()
        history = node.temporal("workflow", "show", "-w", workflow_id, "-r", run_id, "-o", "json")
        assert (bool(history.json["events"]), "NON_DETERMINISTIC" in history.out) == (True, False), run

    node.ok("rollback", app)
    assert node.ok("exec", "-a", app, "web", "--", "sh", "-c", "echo $TOKEN $RELEASE").out.split() == [
        expected["secret"]
    ]
