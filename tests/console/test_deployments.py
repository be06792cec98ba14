"""The deployment history and the page of a deployment."""

import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import SERVE, application, server, worker
from tests.support.node.harness import HTTP, NodeProcess
from tests.support.providers.docker_engine import IMAGE

DEPLOY_TIMEOUT_MS = 240_000
API_SCRIPT = f"""echo "loading the configuration"
[ -n "$QUEUE_URL" ] || {{ printf '\\033[31mfatal\\033[0m: QUEUE_URL is not set\\n' >&2; exit 3; }}
exec {SERVE}
"""


def start_deployment(node: NodeProcess, app: str, url: str) -> str:
    """Create and deploy an application, and return the path that follows the run."""
    node.api("POST", "/api/v1/apps", {"url": url, "name": app}).raise_for_status()
    run = node.api("POST", f"/api/v1/apps/{app}/deploy").raise_for_status().json()
    return f"/ui/apps/{app}/deployments/{run['run_id']}"


def expect_status(page: Page, number: int, status: str) -> None:
    """Wait for the page to show that a deployment has ended, and check how."""
    shown = page.get_by_test_id("deployment-status")
    expect(shown).to_have_text(re.compile(rf"#{number}(?!In progress)"), timeout=DEPLOY_TIMEOUT_MS)
    assert shown.text_content() == f"Deployment #{number}{status}", page.get_by_role("main").inner_text()


def find_operation(page: Page, label: str) -> Locator:
    return page.get_by_role("region", name="Timeline").get_by_role("button").filter(has_text=label)


def wait_for_timeline(page: Page, language: str) -> None:
    expect(page.locator("details").first).to_be_visible()
    expect(page.get_by_role("img", name=re.compile("Loading|加载中"))).to_have_count(0)


@pytest.mark.main_path
def test_failure_before_planning_is_shown_and_replays(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    # The repository disappears after the import, because a failed first import discards the application.
    source = application(tmp_path / "absent", worker("queue"))
    node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": source.url, "name": "runs-absent"}))
    shutil.rmtree(tmp_path / "absent")
    run = node.api("POST", "/api/v1/apps/runs-absent/deploy").raise_for_status().json()
    page.goto(f"/ui/apps/runs-absent/deployments/{run['run_id']}")
    expect_status(page, 1, "Failed")
    expect(page).to_have_url(re.compile(r"/deployments/runs-absent\.1$"))
    code = node.api("GET", "/api/v1/deployments/runs-absent.1").json()["failure"]["code"]
    expect(page.get_by_role("region", name="Failure")).to_contain_text(code)
    expect(find_operation(page, "Fetch the source")).to_have_attribute("data-state", "failed")
    assert_accessible(page)

    page.get_by_role("button", name="Replay").click()
    expect(page.get_by_role("dialog")).to_contain_text("The replay matches the recorded history.")
    page.keyboard.press("Escape")
    page.get_by_role("button", name="Retry", exact=True).click()
    expect_status(page, 2, "Failed")


def test_change_without_deployment_shows_its_error(
    page: Page, node: NodeProcess, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(404, "/api/v1/apps/runs-unknown")
    started = node.temporal(
        *("workflow", "start", "--type", "DeployApp", "--workflow-id", "change.runs-unknown", "--output", "json"),
        *("--task-queue", node.api("GET", "/api/v1/node").json()["task_queue"], "--input", '{"app": "runs-unknown"}'),
    )
    requests: list[str] = []
    page.on("request", lambda request: requests.append(request.url))
    page.goto(f"/ui/apps/runs-unknown/deployments/{started.json['runId']}")
    expect(page.get_by_role("heading", name="The change could not start")).to_be_visible()
    expect(page.get_by_role("region", name="Failure")).to_contain_text("NotFound")
    assert_accessible(page)
    assert sum(started.json["runId"] in url and url.endswith("/events") for url in requests) == 1


def test_broken_component_is_diagnosed_and_fixed(
    page: Page, node: NodeProcess, tmp_path: Path, take_screenshots: Callable[..., None]
) -> None:
    name, text = server("api", "sh /api.sh", needs="[queue]", publish="false")
    files = {"Dockerfile": f"FROM {IMAGE}\nCOPY api.sh /\nRUN echo compiled $((6 * 7)) modules # {node.owner}\n"}
    source = application(
        tmp_path / "source",
        worker("queue"),
        (name, text.replace(f"image: {IMAGE}", "build: .")),
        server("web", needs="[api]"),
        **files | {"api.sh": API_SCRIPT},
    )
    page.goto(start_deployment(node, "runs-fixed", source.url))
    expect_status(page, 1, "Failed")
    failure = page.get_by_role("region", name="Failure")
    expect(failure).to_contain_text("InstanceExited · api")
    expect(failure).to_contain_text("Next step")
    expect(failure.get_by_role("log")).to_contain_text("fatal: QUEUE_URL is not set")
    expect(page.get_by_role("log", name="Build output")).to_contain_text("compiled 42 modules")
    expect(find_operation(page, "Build api")).to_contain_text(re.compile(r"\d(s|ms|m)$"))
    expect(find_operation(page, "Start web")).to_have_attribute("data-state", "skipped")
    find_operation(page, "Start api").click()
    expect(page.get_by_role("region", name="Timeline").get_by_role("status")).to_contain_text("Build api")
    first = page.get_by_role("region", name="Components and placement").locator("details").first
    expect(first).to_contain_text("apiFailed")
    first.locator("summary").click()
    expect(first.get_by_text("Chosen")).to_be_visible()
    assert_accessible(page)
    take_screenshots("deployment-failed", "/ui/apps/runs-fixed/deployments/runs-fixed.1", wait_for_timeline)

    page.get_by_role("button", name="Retry with changes").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name").fill("QUEUE_URL")
    dialog.get_by_label("Value").fill("amqp://queue")
    command = dialog.get_by_role("button", name="Copy as CLI command").get_attribute("data-command") or ""
    assert shlex.split(command)[1:] == [
        "retry",
        "runs-fixed",
        "--set",
        "api.env.QUEUE_URL=amqp://queue",
        "--no-fetch",
    ]
    assert_accessible(page)
    dialog.get_by_role("button", name="Retry").click()
    expect_status(page, 2, "Succeeded")
    expect(page.get_by_text("Revision r2 is running.")).to_be_visible()
    assert HTTP.get(node.address("runs-fixed", "web")).text == "ok\n"
    run_id = node.api("GET", "/api/v1/deployments/runs-fixed.2").json()["run_id"]
    expect(page.get_by_role("link", name="Open in Temporal")).to_have_attribute(
        "href", re.compile(rf"=change\.runs-fixed&run_id={run_id}$")
    )
    take_screenshots("deployment", "/ui/apps/runs-fixed/deployments/runs-fixed.2", wait_for_timeline)

    page.get_by_role("link", name="Deployments", exact=True).click()
    rows = page.get_by_role("table", name="Deployment history").locator("tbody tr")
    expect(rows).to_contain_text(["#2 RetrySucceeded", "#1 DeployFailed"])
    assert_accessible(page)
    take_screenshots("deployments", page.url, lambda shown, _: shown.get_by_role("table").first.wait_for())
    page.get_by_label("Status").select_option("failed")
    expect(rows).to_have_count(1)
    rows.get_by_role("link", name="#1").click()
    expect(page.get_by_text("A later change has replaced this deployment.")).to_be_visible()
    expect(page.get_by_role("button", name="Retry")).to_have_count(0)


def test_running_deployment_is_cancelled(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    stuck = server("web", "sleep 1000000", health="{type: tcp, interval: 1s, start_period: 10m}")
    source = application(tmp_path / "source", stuck, worker("mail", needs="[web]"))
    page.goto(start_deployment(node, "runs-cancelled", source.url))
    expect(find_operation(page, "Start web")).to_have_attribute("data-state", "running", timeout=DEPLOY_TIMEOUT_MS)
    expect(find_operation(page, "Start mail")).to_have_attribute("data-state", "waiting")
    assert_accessible(page)

    page.get_by_role("button", name="Cancel deployment").click()
    page.get_by_role("button", name="Cancel and roll back").click()
    expect_status(page, 1, "Cancelled")
    expect(find_operation(page, "Start web")).to_have_attribute("data-state", "cancelled")
    expect(find_operation(page, "Roll back")).to_have_attribute("data-state", "succeeded")
    assert node.instances("runs-cancelled") == {}


def test_written_files_are_confirmed_and_kept_in_a_volume(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    app = "runs-files"
    node.ok("deploy", application(tmp_path / "files", worker("main")).url, "--name", app)
    node.ok("exec", "-a", app, "main", "--", "sh", "-c", "mkdir /scans; truncate -s 101M /scans/a")
    page.goto(f"/ui/apps/{app}/deployments/{node.api('POST', f'/api/v1/apps/{app}/restart').json()['run_id']}")
    page.get_by_role("button", name="Keep the containers and continue").click()
    expect(page.get_by_role("row").filter(has_text="/scans")).to_contain_text("In a stopped container")
    expect_status(page, 3, "Succeeded")
    assert_accessible(page)

    page.goto(f"/ui/apps/{app}/data")
    page.get_by_role("button", name="Keep in a volume").click()
    page.get_by_role("button", name="Keep in a volume").click()
    expect_status(page, 4, "Succeeded")
    assert node.ok("exec", "-a", app, "main", "--", "ls", "/scans").out.split() == ["a"]
