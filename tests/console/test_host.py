"""The Host page, the host on the overview, and the node's log."""

import re
import socket
from collections.abc import Callable
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.harness import NodeProcess


@pytest.mark.main_path
def test_overview_refreshes_the_host_and_leads_to_its_page(
    node: NodeProcess, page: Page, take_screenshots: Callable[..., None]
) -> None:
    host = page.get_by_role("region", name="Host")
    expect(host.get_by_role("meter")).to_have_count(3)
    with page.expect_response("**/api/v1/host/usage", timeout=60_000):
        pass
    host.get_by_role("link", name="View the host").press("Enter")

    expect(page.get_by_role("group", name="Memory")).to_contain_text(re.compile(r"\d%.*iB of .*iB"))
    expect(page.get_by_role("img", name="Memory")).to_have_accessible_description(re.compile(r"latest [\d.]+ .iB"))
    expect(page.get_by_role("region", name="System")).to_contain_text(socket.gethostname())
    expect(page.get_by_role("region", name="Node")).to_contain_text(node.api("GET", "/api/node").json()["id"])
    expect(page.get_by_role("table", name="Network interfaces")).to_contain_text("127.0.0.1/8")
    assert_accessible(page)
    take_screenshots("host", "/ui/host", lambda page, _: expect(page.locator("canvas")).to_have_count(4))


def test_node_log_follows_filters_and_continues_after_a_restart(
    own_node: NodeProcess,
    open_page: Callable[..., Page],
    browser_errors: BrowserErrors,
    take_screenshots: Callable[..., None],
) -> None:
    page = open_page("/ui/host/log", node=own_node)
    log = page.get_by_role("log", name="Node log")
    expect(log).to_contain_text(re.compile(r"ready\s+role=node"))
    expect(log).not_to_contain_text("method=GET")
    assert_accessible(page)
    take_screenshots(
        "node-log",
        "/ui/host/log?requests=true",
        lambda page, _: expect(page.get_by_role("log")).to_be_visible(),
        own_node,
    )

    page.get_by_role("checkbox", name="API requests").check()
    expect(log).to_contain_text("method=GET")
    own_node.api("GET", "/api/followed")
    expect(log).to_contain_text("path=/api/followed")
    page.get_by_role("checkbox", name="API requests").uncheck()
    expect(log).not_to_contain_text("method=GET")

    browser_errors.allow_disconnection()
    own_node.extra["IARNET_LISTEN_ADDR"] = f"127.0.0.1:{urlsplit(own_node.url).port}"
    own_node.extra["IARNET_RESOURCES__CPU"] = "false"
    own_node.down()
    own_node.up()
    page.get_by_role("searchbox", name="Search logs").fill("role=node")
    page.get_by_role("button", name="Show only matching lines").click()
    page.get_by_role("button", name=re.compile("Follow|Show new lines")).click()
    expect(log.get_by_text("ready")).to_have_count(2)

    page.get_by_label("Lowest level").select_option(label="Errors")
    expect(page.get_by_text("role=")).to_have_count(0)
    page.get_by_role("navigation").get_by_role("link", name="Host").click()
    expect(page.get_by_role("group", name="CPU")).to_contain_text("Not measured")
    assert_accessible(page)
