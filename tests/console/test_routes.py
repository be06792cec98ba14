"""An application's routes."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_apps import click
from tests.console.test_tasks import confirm, read_command
from tests.support.console.browser import BrowserErrors, Inspect
from tests.support.node.busybox import SERVE, application, server
from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.users import add_user_over_http


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node for this file, whose users would change the sign-in page of the shared one."""
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def test_route_is_added_edited_and_removed(
    node: NodeProcess,
    page: Page,
    open_page: Callable[..., Page],
    browser_errors: BrowserErrors,
    inspect: Inspect,
    tmp_path: Path,
) -> None:
    def fetch(**headers: str) -> str:
        return HTTP.get(address, headers=headers).text.strip()

    browser_errors.allow_status(400, "/routes")
    beta = server("beta", SERVE.replace("echo ok", "echo beta"), publish="false")
    node.ok("deploy", application(tmp_path / "app", server(), beta).url, "--name", "routed")
    address = node.address("routed", "web")
    page.goto("/ui/apps/routed/settings")
    click(page, "Add route")
    dialog = page.get_by_role("dialog")
    backend = dialog.get_by_role("group", name="Backend 1")
    backend.get_by_label("Component").select_option("beta")
    backend.get_by_label("Weight").fill("0")
    dialog.get_by_text("More conditions and options").click()
    dialog.get_by_label("Route ID").fill("testers")
    dialog.get_by_label("Headers").fill("tester")
    expect(dialog.get_by_role("button", name="Save")).to_be_disabled()
    dialog.get_by_label("Headers").fill("tester=yes")
    click(dialog, "Save")
    expect(dialog.get_by_role("alert")).to_contain_text("The backend weights add up to 0.")
    expect(dialog.get_by_role("alert")).to_be_in_viewport(ratio=0.9)
    backend.get_by_label("Weight").fill("5")
    inspect(page, "route-add", "main h2")
    command = read_command(dialog)
    confirm(page, "Add route", "Save")
    assert (fetch(), fetch(tester="yes")) == ("ok", "beta")
    expect(page.locator("[data-route]")).to_contain_text("beta:8080 · 100%")
    inspect(page, "routes", "[data-route]")

    token = add_user_over_http(node.url, node.token, "routes-viewer", "viewer", "default")
    viewer = open_page(f"{page.url}#token={token}", signed_in=False)
    expect(viewer.locator("[data-route]")).to_contain_text("tester=yes")
    expect(viewer.get_by_role("button", name=re.compile(r"\broute\b"))).to_have_count(0)
    viewer.close()

    click(page, "Edit route testers")
    click(dialog, "Add backend")
    dialog.get_by_role("group", name="Backend 2").get_by_label("Weight").fill("5")
    confirm(page, "Edit route testers", "Save")
    assert {fetch(tester="yes") for _ in range(40)} == {"ok", "beta"}
    assert {fetch() for _ in range(20)} == {"ok"}

    click(page, "Remove route testers")
    confirm(page, "Remove route testers", "Remove")
    assert {fetch(tester="yes") for _ in range(20)} == {"ok"}
    node.ok(*command)
    assert (fetch(), fetch(tester="yes")) == ("ok", "beta")
