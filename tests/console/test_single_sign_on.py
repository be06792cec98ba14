"""Single sign-on in Chromium, against a real OpenID Connect provider."""

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors
from tests.support.node.harness import NodeProcess, run_node
from tests.support.oidc_provider import CLIENT_ID, CLIENT_SECRET, OidcProvider, run_oidc_provider

OpenPage = Callable[..., Page]


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OidcProvider]:
    with run_oidc_provider(tmp_path_factory.mktemp("provider")) as running:
        running.set_account("u1", preferred_username="ada", groups=["robotics"])
        running.set_account("u2", preferred_username="bob")
        yield running


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, provider: OidcProvider) -> Iterator[NodeProcess]:
    oidc = {"ISSUER": provider.issuer, "CLIENT_ID": CLIENT_ID, "CLIENT_SECRET": CLIENT_SECRET, "NAME": "Example"}
    settings = {f"IARNET_AUTH__OIDC__{key}": value for key, value in oidc.items()}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=NodeProcess, **settings) as made:
        yield made


@pytest.fixture(autouse=True)
def allow_provider(browser_errors: BrowserErrors, provider: OidcProvider) -> None:
    browser_errors.allow(f"request to another host: {re.escape(provider.issuer)}/")


def leave_for_provider(page: Page) -> None:
    page.get_by_role("button", name="Sign in with Example").click()
    expect(page).to_have_title("Test provider")


def choose_account(page: Page, subject: str) -> None:
    page.get_by_label("Account").fill(subject)
    page.get_by_role("button", name="Continue").click()


def test_user_signs_in_and_gets_the_roles_of_its_group(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    page = open_page("/ui/apps", node=node, signed_in=False)
    leave_for_provider(page)
    with page.expect_response("**/api/auth/oidc/token") as exchange:
        choose_account(page, "u1")
    tokens = exchange.value.json()
    expect(page.get_by_text("You have no role yet")).to_be_visible()
    assert page.url == f"{node.url}/ui/apps"

    node.api("PUT", "/api/v1/projects/default/role-bindings/group/robotics", {"role": "viewer"}).raise_for_status()
    page.reload()
    expect(page.get_by_role("heading", level=1)).to_have_text("Applications")
    expect(page.get_by_role("button", name="Account: oidc:ada")).to_be_visible()

    browser_errors.allow_status(401)
    browser_errors.allow_disconnection()
    node.ok("admin", "users", "disable", "oidc:ada")
    expect(page.get_by_text("Your session has ended.")).to_be_visible()
    log = node.log.read_text(errors="replace")
    assert [each for each in (tokens["access_token"], tokens["refresh_token"], CLIENT_SECRET) if each in log] == []


def test_response_of_the_provider_is_useless_in_another_browser(
    node: NodeProcess, open_page: OpenPage, provider: OidcProvider, browser_errors: BrowserErrors
) -> None:
    started = node.api("POST", "/api/auth/oidc/start", {}).json()
    foreign_callback = provider.sign_in(started["authorization_url"], "u2")
    page = open_page(foreign_callback, node=node, signed_in=False)
    expect(page.get_by_text("was not started in this browser tab")).to_be_visible()

    leave_for_provider(page)
    browser_errors.allow_status(401, "/api/auth/oidc/token")
    page.goto(foreign_callback)
    expect(page.get_by_text("was started by another client")).to_be_visible()


def test_cli_signs_in_through_the_browser(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors, tmp_path: Path
) -> None:
    browser_errors.allow(r"request to another host: http://127\.0\.0\.1:\d+/(callback|favicon)")
    # The CLI has no icon, and may have exited by the time the browser asks for one.
    browser_errors.allow(r"Failed to load resource: .*/favicon\.ico$")
    iarnet = [sys.executable, "-m", "iarnet", "--context", "lab"]
    environment = node.environment | {"IARNET_CONTEXTS_FILE": str(tmp_path / "contexts.json")}
    argv = [*iarnet, "login", node.url, "--sso", "--no-browser"]
    with subprocess.Popen(argv, env=environment, stderr=subprocess.PIPE, text=True) as login:
        try:
            assert login.stderr
            url = next(line.strip() for line in login.stderr if line.startswith("http"))
            choose_account(page := open_page(url, node=node, signed_in=False), "u2")
            page.get_by_role("link", name="Sign in on the command line").click()
            assert login.wait(120) == 0, login.stderr.read()
        finally:
            login.kill()
    shown = subprocess.run(
        [*iarnet, "context", "show", "--json"], env=environment, capture_output=True, timeout=120, check=True
    )
    assert json.loads(shown.stdout)["name"] == "oidc:bob"
