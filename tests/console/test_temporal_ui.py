"""Temporal's web UI works from one link, for administrators only."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.support.console.browser import TIMEOUT_MS
from tests.support.console.temporal_ui import run_in_terminal, start_workflow
from tests.support.node import busybox
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.users import add_user_over_http, bearer

HOST = "node.test"
FAILING = "components:\n  once: {kind: web, image: busybox:stable, command: 'false', ports: [8081]}\n"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("temporal-ui")
    with run_node(directory, docker_url, IARNET_ALLOWED_HOSTS=HOST) as made:
        made.ok("deploy", busybox.application(directory / "site", busybox.server()).url)
        yield made


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    """Open an empty page in a new browser profile."""
    with browser.new_context(viewport={"width": 1600, "height": 1000}) as context:
        context.set_default_timeout(TIMEOUT_MS)
        yield context.new_page()


def create_link(node: NodeProcess, token: str, workflow_id: str = "") -> str:
    """Return the link that a user on another machine gets."""
    headers = bearer(token) | {"Host": HOST}
    return str(node.api("POST", "/api/v1/temporal/link", {"workflow_id": workflow_id}, headers).json()["url"])


def test_log_of_a_failed_deployment_has_a_command_instead_of_a_key(
    node: NodeProcess, page: Page, tmp_path: Path
) -> None:
    url = repository(tmp_path / "broken", iarnet_DOT_yaml=FAILING).url
    logged = node.cli("deploy", url).err
    assert "iarnet_temporal_" not in logged + node.log.read_text()
    (command,) = re.findall(r"`iarnet (node temporal ui .*)`", logged)
    opened = tmp_path / "opened.html"
    run_in_terminal(node, *command.split(), HOME=str(tmp_path), BROWSER=f"curl --silent --output {opened} %s")
    page.goto(opened.as_uri(), wait_until="commit")
    expect(page.get_by_text(command.split()[-1]).first).to_be_visible()


@pytest.mark.parametrize("path", ["", "apps/site/deployments/site.1"])
def test_console_opens_it_with_one_click(node: NodeProcess, page: Page, path: str) -> None:
    page.goto(f"http://{HOST}:{urlsplit(node.url).port}/ui/{path}#token={node.token}")
    with page.context.expect_page() as opened:
        page.get_by_role("link", name="Open in Temporal").click()
    expect(opened.value.get_by_role("heading" if path else "link", name="change.site").first).to_be_visible()
    assert urlsplit(opened.value.url).hostname == HOST


def test_start_signal_query_and_cancel(node: NodeProcess, page: Page) -> None:
    token = add_user_over_http(node.url, node.token, "ada", "administrator", None)
    page.goto(create_link(node, token))
    spec = {"image": "busybox:stable", "command": ["sleep", "600"]}
    start_workflow(page, "RunTask", "task.nap", {"id": "nap", "spec": spec})
    until(lambda: node.api("GET", "/api/v1/tasks/nap").is_success, "the task is submitted")

    page.goto(create_link(node, token, "task.nap"))
    page.get_by_role("button", name="Request Cancellation").click()
    page.get_by_role("dialog").get_by_role("button", name="Confirm").click()
    expect(page.get_by_text("Canceled", exact=True).first).to_be_visible()

    page.goto(create_link(node, token, "watch.site"))
    page.get_by_role("tab", name="Queries").click()
    page.get_by_role("button", name="Run Query").click()
    expect(page.get_by_text('"holds"').first).to_be_visible()
    page.get_by_role("button", name="More Actions").click()
    page.get_by_role("menuitem", name="Send a Signal").click()
    page.get_by_role("dialog").get_by_role("button", name="Select a signal").click()
    page.get_by_role("option", name="end", exact=True).click()
    page.get_by_role("dialog").get_by_role("button", name="Submit").click()
    assert "COMPLETED" in node.temporal("workflow", "result", "-w", "watch.site").out

    records = node.api("GET", "/api/v1/audit?actor=ada&action=workflow").json()["records"]
    assert sorted((each["action"], each["target"]) for each in records) == [
        ("workflow.cancel", "task.nap"),
        ("workflow.signal", "watch.site"),
        ("workflow.start", "task.nap"),
    ]


def test_new_link_replaces_a_key_that_has_ended(node: NodeProcess, page: Page) -> None:
    old_link = create_link(node, add_user_over_http(node.url, node.token, "bob", "administrator", None))
    page.goto(old_link)
    expect(page.get_by_role("link", name="change.site").first).to_be_visible()
    bookmark = page.url
    page.goto("about:blank")
    add_user_over_http(node.url, node.token, "successor", "administrator", None)
    node.ok("admin", "users", "disable", "bob")
    for url in (bookmark, old_link):
        page.goto(url)
        expect(page.get_by_text("run `iarnet node temporal ui`")).to_be_visible()
    page.goto(create_link(node, node.token))
    expect(page.get_by_role("link", name="change.site").first).to_be_visible()


def test_deployed_application_gets_no_key_and_cannot_act(node: NodeProcess, page: Page) -> None:
    page.goto(create_link(node, node.token))
    expect(page.get_by_role("link", name="change.site").first).to_be_visible()
    port, path = urlsplit(page.url).port, "api/v1/namespaces/iarnet/workflows"
    response = page.goto(f"http://{HOST}:{urlsplit(node.address('site')).port}/")
    assert response
    received = response.request.all_headers()
    assert "authorization" not in received
    assert HTTP.get(f"http://localhost:{port}/{path}", headers={"Cookie": received["cookie"]}).status_code == 403

    attempt = "([url, options]) => fetch(url, {credentials: 'include', ...options}).then(r => r.type, () => 'error')"
    url, token = f"http://{HOST}:{port}/{path}", received["cookie"].removeprefix("_csrf=")
    start = {
        "method": "POST",
        "body": json.dumps({"workflowType": {"name": "Prune"}, "taskQueue": {"name": "iarnet"}}),
    }
    assert page.evaluate(attempt, [url, {}]) == "error"
    for options in ({"mode": "no-cors"}, {"headers": {"X-CSRF-Token": token}}):
        assert page.evaluate(attempt, [f"{url}/prune.hostile", start | options]) == "error"
    assert "not found" in node.temporal("workflow", "describe", "-w", "prune.hostile").err
