"""The overview follows deployments and failures without a reload, also across a restart of the node."""

import re
from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlsplit

from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import NodeProcess


def test_overview_stays_live_across_a_restart(
    own_node: NodeProcess,
    open_page: Callable[..., Page],
    browser_errors: BrowserErrors,
    take_screenshots: Callable[..., None],
    tmp_path: Path,
) -> None:
    page = open_page(node=own_node)
    health, deployments = page.get_by_role("region", name="Health"), page.get_by_role("region", name="Deployments")
    running = page.get_by_role("group", name="Running applications")
    expect(page.get_by_text("Deploy your first application")).to_be_visible()
    expect(health).to_contain_text("Everything is healthy")
    capacity = page.get_by_role("region", name="Capacity")
    expect(capacity.get_by_role("meter", name="Memory")).to_have_attribute("aria-valuenow", re.compile(r"\d+"))
    assert_accessible(page)
    page.evaluate("window.isSamePage = true")

    own_node.ok("deploy", application(tmp_path / "wiki", server(), worker("indexer")).url, "--name", "overview-wiki")
    expect(deployments.get_by_role("link", name="overview-wiki #1")).to_contain_text("Succeeded")
    broken = application(tmp_path / "mailer", server(command="sh -c 'exit 3'"))
    own_node.cli("deploy", broken.url, "--name", "overview-mailer")
    code = own_node.api("GET", "/api/v1/deployments/overview-mailer.1").json()["failure"]["code"]
    failure = page.get_by_role("region", name="Recent failures").get_by_role("link")
    expect(failure).to_contain_text(f"{code} · web")
    expect(failure).to_have_attribute("href", "/ui/apps/overview-mailer/deployments/overview-mailer.1")
    expect(health.get_by_role("link")).to_contain_text(["overview-mailer"])
    expect(running).to_contain_text("1 / 2")
    assert_accessible(page)
    take_screenshots("overview", "/ui/", wait_until_loaded, own_node)

    browser_errors.allow_disconnection()
    own_node.extra["IARNET_LISTEN_ADDR"] = f"127.0.0.1:{urlsplit(own_node.url).port}"
    own_node.down()
    banner = page.get_by_text("The node is unreachable or restarting.")
    expect(banner).to_be_visible()
    expect(health).to_contain_text("Health is unknown")
    expect(deployments).to_contain_text("overview-wiki")
    assert_accessible(page)
    own_node.up()
    expect(banner).to_be_hidden()

    page.keyboard.press("Control+k")
    page.get_by_role("combobox").fill("stop wiki")
    expect(page.get_by_role("option", selected=True)).to_contain_text("overview-wiki")
    page.keyboard.press("Enter")
    expect(page.get_by_role("button", name="Cancel")).to_be_focused()
    page.get_by_role("dialog").get_by_role("button", name="Stop").click()
    expect(deployments.get_by_role("link", name="overview-wiki #2")).to_contain_text("Succeeded")
    expect(running).to_contain_text("0 / 2")
    assert page.evaluate("window.isSamePage")


def wait_until_loaded(page: Page, language: str) -> None:
    expect(page.get_by_role("meter").first).to_be_visible()
    expect(page.locator("[data-loading]")).to_have_count(0)
