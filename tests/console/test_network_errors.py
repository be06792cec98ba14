"""Recovery from failed requests. Chromium fails them whenever a container starts on the same machine."""

import re
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page, Route, expect

from tests.support.console.browser import BrowserErrors
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess

APP = "interrupted"


@pytest.fixture(autouse=True)
def allow_failed_requests(browser_errors: BrowserErrors) -> None:
    browser_errors.allow_disconnection()


@pytest.fixture(scope="module")
def deployed(node: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    source = application(tmp_path_factory.mktemp(APP) / "source", worker("main", "sh -c 'echo ready; sleep 100000'"))
    node.ok("deploy", source.url, "--name", APP)
    yield node
    node.ok("apps", "rm", APP, "--yes")


def abort_first_requests(page: Page, pattern: str) -> set[str]:
    """Abort the first request for each matching URL, and return the set that collects their paths."""
    aborted: set[str] = set()
    urls: set[str] = set()

    def handle(route: Route) -> None:
        if route.request.url in urls:
            route.fallback()
        else:
            urls.add(route.request.url)
            aborted.add(urlsplit(route.request.url).path)
            route.abort("connectionreset")

    page.route(re.compile(pattern), handle)
    return aborted


def open_tab(page: Page, name: str) -> None:
    page.get_by_role("navigation", name="Application sections").get_by_role("link", name=name).click()


def test_failed_chunks_and_reads_are_retried_without_a_reload(page: Page, deployed: NodeProcess) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text("Overview")
    page.evaluate("window.isSamePage = true")
    aborted = abort_first_requests(page, r"/api/|/assets/(?!editor\.worker).*\.(js|css)$")

    page.get_by_role("navigation").get_by_role("link", name="Applications").click()
    page.get_by_role("group", name=APP).get_by_role("link", name=APP).click()
    open_tab(page, "Logs")
    expect(page.get_by_role("log")).to_contain_text("ready")
    open_tab(page, "Overview")
    page.get_by_role("link", name="Edit components").click()
    expect(page.get_by_role("button", name="Review plan")).to_be_enabled()
    expect(page.locator("[data-component=main]")).to_be_visible()
    expect(page.locator(".react-flow__node").first, "the style sheet applies").to_have_css("position", "absolute")
    page.get_by_role("link", name="Code", exact=True).click()
    page.get_by_role("treeitem").filter(has_text="iarnet.yaml").click()
    expect(page.locator(".view-lines")).to_contain_text("components")

    assert page.evaluate("window.isSamePage")
    for pattern in (r"AppsPage-.*\.js", r"monaco-.*\.js", r"\.css", f"/apps/{APP}", "/logs", "/draft"):
        assert any(re.search(f"{pattern}$", path) for path in aborted), (pattern, aborted)


@pytest.mark.parametrize("pattern", [r"/assets/index-.*\.js", r"/assets/index-.*\.css"])
def test_failed_startup_file_reloads_the_page(page: Page, pattern: str) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text("Overview")
    aborted = abort_first_requests(page, pattern)
    page.goto("/ui/apps", wait_until="commit")
    expect(page.locator("body")).to_have_css("margin", "0px")
    expect(page.get_by_role("heading", level=1)).to_have_text("Applications")
    assert aborted


def test_change_without_a_response_is_not_repeated(page: Page, deployed: NodeProcess) -> None:
    sent: list[int] = []

    def lose_response(route: Route) -> None:
        if route.request.method != "PATCH":
            return route.fallback()
        sent.append(route.fetch().status)
        return route.abort("connectionreset")

    page.goto(f"/ui/apps/{APP}")
    page.route(f"**/api/v1/apps/{APP}", lose_response)
    page.get_by_role("button", name="More actions").click()
    page.get_by_role("menuitem", name="Edit details").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Description").fill("Sent once")
    dialog.get_by_role("button", name="Save").click()
    expect(dialog.get_by_role("alert")).to_contain_text("Check whether the change took effect.")
    expect(dialog.get_by_label("Description")).to_have_value("Sent once")
    assert sent == [200]
