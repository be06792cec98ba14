"""A deployed application on another port of the same host can neither use nor obtain the console's credentials."""

from collections.abc import Iterator
from dataclasses import dataclass
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.support.console.browser import TIMEOUT_MS
from tests.support.node import busybox
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.users import add_user_over_http

APP = "hostile-page"
READ_STORAGE = "JSON.stringify([{...localStorage}, {...sessionStorage}, document.cookie, document.referrer, name])"


@dataclass(frozen=True)
class Tabs:
    """Two tabs of one browser profile: the console, signed in, and the application's page."""

    console: Page
    hostile: Page


@pytest.fixture(scope="module")
def hostile_url(node: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    node.ok("deploy", busybox.application(tmp_path_factory.mktemp("apps") / APP, busybox.server()).url)
    yield f"http://{urlsplit(node.url).hostname}:{urlsplit(node.address(APP)).port}/"
    node.ok("apps", "rm", APP, "--yes")


@pytest.fixture
def tabs(browser: Browser, node: NodeProcess, hostile_url: str) -> Iterator[Tabs]:
    with browser.new_context() as context:
        context.set_default_timeout(TIMEOUT_MS)
        console, hostile = context.new_page(), context.new_page()
        # The API documentation sets the node's only cookie.
        assert context.request.get(f"{node.url}/docs", params={"token": node.token}).ok
        console.goto(f"{node.url}/ui/#token={node.token}")
        until(lambda: node.token in console.evaluate(READ_STORAGE), "the console has stored the token")
        hostile.goto(hostile_url)
        yield Tabs(console, hostile)


def test_storage_and_cookies_reveal_no_credential(tabs: Tabs, node: NodeProcess) -> None:
    assert node.token not in tabs.console.url
    assert node.token not in tabs.hostile.evaluate(READ_STORAGE)
    response = tabs.hostile.reload()
    assert response
    received = response.request.all_headers()
    assert node.token not in str(received)
    assert HTTP.get(f"{node.url}/api/v1/apps", headers={"Cookie": received["cookie"]}).status_code == 401


def test_requests_are_refused(tabs: Tabs, node: NodeProcess) -> None:
    stop = f"{node.url}/api/v1/apps/{APP}/stop"
    attempt = (
        "([url, options]) => fetch(url, {credentials: 'include', ...options}).then((r) => r.type, () => 'error')"
    )
    assert tabs.hostile.evaluate(attempt, [f"{node.url}/api/v1/apps", {}]) == "error"
    assert tabs.hostile.evaluate(attempt, [f"{node.url}/ui/", {"mode": "no-cors"}]) == "error"
    tabs.hostile.evaluate(attempt, [stop, {"method": "POST", "mode": "no-cors"}])
    post = """(action) => document.body.appendChild(
      Object.assign(document.createElement("form"), {action, method: "post", enctype: "text/plain"})).submit()"""
    with tabs.hostile.expect_response(stop) as posted:
        tabs.hostile.evaluate(post, stop)
    assert posted.value.status == 403
    assert [each["cause"] for each in node.api("GET", f"/api/v1/apps/{APP}/deployments").json()["deployments"]] == [
        "deploy"
    ]


def test_websockets_are_refused_even_with_the_token(tabs: Tabs, node: NodeProcess) -> None:
    connect = """([url, token]) => new Promise((resolve) => {
      const encoded = btoa(token).replaceAll("=", "").replaceAll("+", "-").replaceAll("/", "_");
      const socket = new WebSocket(url, ["iarnet.v1", `iarnet.token.${encoded}`]);
      socket.onopen = () => resolve("open");
      socket.onerror = () => resolve("refused");
    })"""
    for path in ("changes", f"apps/{APP}/components/web/exec"):
        url = f"{node.url.replace('http', 'ws', 1)}/api/v1/{path}"
        assert tabs.console.evaluate(connect, [url, node.token]) == "open"
        assert tabs.console.evaluate(connect, [url, ""]) == "refused"
        assert tabs.hostile.evaluate(connect, [url, node.token]) == "refused"


def test_console_cannot_be_framed(tabs: Tabs, node: NodeProcess) -> None:
    frame = """(src) => new Promise((onload) =>
      document.body.append(Object.assign(document.createElement("iframe"), {src, onload: () => onload()})))"""
    tabs.hostile.evaluate(frame, f"{node.url}/ui/")
    [child] = tabs.hostile.main_frame.child_frames
    until(lambda: child.evaluate("location.protocol") == "chrome-error:", "the frame shows an error page")


def test_opened_console_is_cut_off_from_its_opener(tabs: Tabs, node: NodeProcess) -> None:
    with tabs.hostile.context.expect_page() as opened:
        tabs.hostile.evaluate("(url) => { window.popup = open(url); }", f"{node.url}/ui/")
    expect(opened.value.get_by_role("heading", level=1)).to_be_visible()
    assert opened.value.evaluate("opener") is None
    until(lambda: tabs.hostile.evaluate("popup.closed"), "the opener has lost its handle")


def test_link_with_a_wrong_token_does_not_sign_the_user_out(tabs: Tabs, node: NodeProcess) -> None:
    with tabs.hostile.expect_response(lambda response: response.status == 401):
        tabs.hostile.evaluate("(url) => { location = url; }", f"{node.url}/ui/#token=wrong")
    expect(tabs.hostile.get_by_role("navigation", name="Main")).to_be_visible()
    assert node.token in tabs.hostile.evaluate(READ_STORAGE)


@pytest.mark.parametrize("accepts", [False, True])
def test_link_switches_the_account_only_after_a_confirmation(page: Page, node: NodeProcess, accepts: bool) -> None:
    token = add_user_over_http(node.url, node.token, "mallory", "viewer")
    expect(page.get_by_role("navigation", name="Main")).to_be_visible()
    page.on("dialog", lambda dialog: dialog.accept() if accepts else dialog.dismiss())
    with page.expect_event("dialog", lambda dialog: "signs you in as mallory" in dialog.message):
        page.goto(f"/ui/#token={token}")
    if accepts:
        expect(page.get_by_role("button", name="Account: mallory")).to_be_visible()
    page.reload()
    assert (token if accepts else node.token) in page.evaluate(READ_STORAGE)
    page.close()
    node.api("DELETE", "/api/v1/users/mallory").raise_for_status()
