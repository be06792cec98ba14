"""An application that starts but does not work is reported as running with problems."""

import json
import re
import shlex
from pathlib import Path

import pytest

from tests.support.node.broken_site import PROBLEM_CODES, create_broken_site
from tests.support.node.harness import HTTP, NodeProcess
from tests.support.node.other_provider import OtherProvider, run_with_provider
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE


def list_codes(node: NodeProcess, app: str) -> list[str]:
    return [each["code"] for each in node.api("GET", f"/api/v1/apps/{app}").json()["problems"]]


@pytest.mark.main_path
def test_problems_are_reported_until_their_remedy_is_applied(running: NodeProcess, repositories: Path) -> None:
    app, source = f"broken-{running.name}", create_broken_site(repositories / "site")
    deployed = running.ok("deploy", source.url, "--name", app)
    assert f"{app}: running, with problems" in deployed.out
    assert "deploy succeeded" not in deployed.out
    for output in (deployed.out, running.ok("status", app).out):
        assert output.count("GET /site.css: 404") == output.count("| Error: MAIL_HOST is not set") == 1
    assert "running, with problems" in running.ok("apps", "ls").out

    # Deploying again does not hide what only the first lines of the log show.
    again = running.ok("--json", "deploy", app).json
    assert [each["code"] for each in again["result"]["problems"]] == list_codes(running, app) == PROBLEM_CODES

    [remedy] = re.findall(r"`iarnet (deploy [^`]+…)`", deployed.out)
    assert "deploy succeeded" in running.ok(*shlex.split(remedy.replace("…", "mail")), "--strict").out
    assert list_codes(running, app) == []

    # A strict deployment that breaks it again is rolled back.
    failed = running.cli("deploy", app, "--strict", "--set=web.env.MAIL_HOST=")
    assert (failed.code, "[SmokeTestFailed]" in failed.err, "GET /site.css: 404" in failed.out) == (1, True, True)
    assert HTTP.get(f"{running.address(app)}/site.css").status_code == 200
    assert list_codes(running, app) == []

    running.ok("deploy", app, "--strict", "--set=web.smoke_test=false")
    assert HTTP.get(f"{running.address(app)}/site.css").status_code == 404
    assert list_codes(running, app) == []


@pytest.mark.main_path
def test_a_failed_start_shows_its_cause_and_the_warnings(running: NodeProcess, repositories: Path) -> None:
    service = {"image": IMAGE, "ports": ["8080"], "volumes": ["/srv/measurements:/data"]}
    command = ["sh", "-c", "echo \"Error: Cannot find module 'ejs'\"; exit 1"]
    compose = json.dumps({"services": {"web": service | {"command": command}}})
    source = repository(repositories / "site", **{"compose.yaml": compose})
    failed = running.cli("deploy", source.url, "--name", f"exits-{running.name}")
    assert failed.code == 1
    assert "problem: web: The module ejs is not installed." in failed.out
    assert failed.err.count("/srv/measurements") == 1


@pytest.mark.timeout(600)
@pytest.mark.parametrize("kind", ["peer", "kubernetes"])
def test_problems_are_found_on_another_provider(
    request: pytest.FixtureRequest, kind: OtherProvider, tmp_path: Path
) -> None:
    source = create_broken_site(tmp_path / "site", placement="{provider: other}")
    with run_with_provider(request, kind, tmp_path / "nodes") as hub:
        result = hub.ok("--json", "deploy", source.url).json["result"]
        assert [each["code"] for each in result["problems"]] == PROBLEM_CODES, result
        hub.ok("deploy", "site", "--strict", "--set=web.env.MAIL_HOST=mail")
