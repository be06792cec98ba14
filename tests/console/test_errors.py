"""Errors: their next steps as buttons, their Chinese summaries, and the pages that show them."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_access import follow
from tests.console.test_apps import click
from tests.console.test_deployments import expect_status, start_deployment
from tests.console.test_tasks import expect_state
from tests.console.test_variables import paste
from tests.support.console.browser import BrowserErrors, Inspect
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.users import add_user_over_http


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node for this file, whose users would change the sign-in page of the shared one."""
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def test_next_step_retries_with_its_setting(
    node: NodeProcess, page: Page, open_page: Callable[..., Page], inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "app", server(resources="{memory: 9000Gi}"))
    page.goto(start_deployment(node, "steps-retry", source.url))
    expect_status(page, 1, "Failed")
    failure = page.get_by_role("region", name="Failure")
    retry = failure.get_by_role("button", name="Retry with web.memory=")
    expect(retry).to_be_visible()
    expect(failure).not_to_contain_text("iarnet retry")
    inspect(page, "next-step", "[role=alert]")

    token = add_user_over_http(node.url, node.token, "steps-viewer", "viewer", "default")
    viewer = open_page(f"{page.url}#token={token}", signed_in=False, language="zh")
    alert = viewer.get_by_role("alert").filter(has_text="InsufficientCapacity")
    expect(alert).to_contain_text("没有满足要求的可用容量")
    expect(alert).to_contain_text("iarnet retry")
    expect(alert.get_by_role("button")).to_have_count(0)
    viewer.close()

    retry.click()
    page.get_by_role("dialog").get_by_label("Value").fill("64Mi")
    click(page.get_by_role("dialog"), "Retry")
    expect_status(page, 2, "Succeeded")
    assert HTTP.get(node.address("steps-retry", "web")).text == "ok\n"


def test_conflicting_change_is_viewed_and_cancelled(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, inspect: Inspect, tmp_path: Path
) -> None:
    app = "steps-conflict"
    browser_errors.allow_status(409, "/env")
    stuck = server("web", "sleep 1000000", health="{type: tcp, start_period: 10m}", stop_grace_period="1s")
    start_deployment(node, app, application(tmp_path / "app", stuck).url)
    until(lambda: node.instances(app), "the instance starts", 180)
    page.goto(f"/ui/apps/{app}/variables")
    paste(page, "MODE=fast")
    click(page, "Apply changes")
    conflict = page.get_by_role("alert").filter(has_text="ChangeInProgress")
    expect(conflict).not_to_contain_text(re.compile("iarnet |http"))
    inspect(page, "conflict", "main h2")
    conflict.get_by_role("link", name="View the change").click()
    expect(page.get_by_test_id("deployment-status")).to_have_text("Deployment #1In progress")

    page.go_back()
    click(page, "Apply changes")
    click(conflict, "Cancel the change")
    click(page, "Cancel and roll back")
    path = f"/api/v1/apps/{app}"
    until(lambda: node.api("GET", path).json()["deployment"]["status"] == "cancelled", "it is cancelled", 120)
    assert node.instances(app) == {}
    click(page, "Apply changes")
    expect(page.get_by_role("row", name="MODE")).to_contain_text("Pending")
    assert [each["value"] for each in node.api("GET", f"{path}/env").json()["variables"]] == ["fast"]


def test_failure_of_a_resource_stays_on_its_pages_until_it_is_repaired(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "app", worker("main"))
    node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": source.url, "name": "bystander"}))
    page.goto("/ui/resources")
    click(page, "Create resource")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name", exact=True).fill("oversized")
    dialog.get_by_label("memory", exact=True).fill("9000Gi")
    click(dialog, "Create resource")
    notice = page.get_by_role("alert").filter(has=page.get_by_role("button", name="Dismiss"))
    expect(notice).to_contain_text("Could not create oversized")

    follow(page, "Backups")
    expect(page.get_by_role("heading", level=1)).to_have_text("Backups")
    expect(notice).to_have_count(0)
    follow(page, "Applications")
    page.get_by_role("link", name="bystander", exact=True).click()
    page.get_by_role("main").get_by_role("link", name="Data", exact=True).click()
    expect(page.get_by_role("heading", name="Volumes")).to_be_visible()
    expect(notice).to_have_count(0)

    follow(page, "Data")
    page.get_by_role("link", name="oversized", exact=True).click()
    expect_state(page, "failed")
    expect(notice).to_contain_text("Could not create oversized")
    inspect(page, "resource-failed", "main h2")
    notice.get_by_role("link", name="Change settings").click()
    dialog.get_by_label("memory", exact=True).fill("256Mi")
    dialog.locator("[type=submit]").click()
    expect_state(page, "ready")
    expect(notice).to_have_count(0)
