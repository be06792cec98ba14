"""Sign-in, preferences, navigation and recovery: what all pages of the console share."""

from collections.abc import Callable

import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import PHONE, BrowserErrors, assert_accessible
from tests.support.node.harness import NodeProcess

OpenPage = Callable[..., Page]


def expect_title(page: Page, title: str) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text(title)


@pytest.mark.main_path
def test_sign_in_keeps_the_deep_link_and_sign_out_forgets_the_token(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(401, "/api/auth/me")
    page = open_page("/ui/no/such/page", signed_in=False)
    field = page.get_by_label("Token or sign-in link")
    field.fill("wrong")
    field.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("rejected this token")
    assert_accessible(page)
    field.fill(f"{node.url}/ui/#token={node.token}")
    field.press("Enter")
    expect_title(page, "Page not found")
    assert page.context.cookies() == []
    page.get_by_role("button", name="Sign out").click()
    expect_title(page, "Sign in")
    assert node.token not in page.evaluate("JSON.stringify(localStorage)")


def test_sign_in_links(node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors) -> None:
    browser_errors.allow_status(401)
    browser_errors.allow("WebSocket connection to .* failed")
    page = open_page("/ui/#token=wrong", signed_in=False)
    expect(page.get_by_text("The node rejected the token.")).to_be_visible()
    page.goto(f"/ui/#token={node.token}")
    expect_title(page, "Overview")
    assert page.url == f"{node.url}/ui/"
    with page.expect_response(lambda response: response.status == 401):
        page.goto("/ui/#token=wrong")
    page.reload()
    expect(page.get_by_text("Connected", exact=True)).to_be_visible()


def test_language_and_theme_follow_the_system_until_chosen(open_page: OpenPage) -> None:
    page = open_page(theme="dark", language="zh")
    root = page.locator("html")
    expect_title(page, "概览")
    expect(root).to_have_attribute("lang", "zh-CN")
    expect(root).to_have_css("color-scheme", "dark")
    page.emulate_media(color_scheme="light")
    expect(root).to_have_css("color-scheme", "normal")
    page.get_by_role("button", name="语言").click()
    assert_accessible(page)
    page.get_by_role("menuitemradio", name="English").click()
    page.get_by_role("button", name="Theme").click()
    page.get_by_role("menuitemradio", name="Dark").click()
    page.reload()
    expect_title(page, "Overview")
    expect(page.locator("[data-loading]")).to_have_count(0)
    assert_accessible(page)

    page.route("**/assets/*.js", lambda route: route.fulfill(content_type="text/javascript", body=""))
    page.reload()
    expect(root, "the theme applies before the application runs").to_have_css("color-scheme", "dark")


def test_keyboard_and_palette(page: Page) -> None:
    expect_title(page, "Overview")
    page.keyboard.press("Tab")
    expect(page.get_by_role("button", name="Skip to content")).to_be_in_viewport()
    page.keyboard.press("Enter")
    expect(page.get_by_role("main")).to_be_focused()
    page.keyboard.press("Control+k")
    expect(page.get_by_role("option", name="Network")).to_be_visible()
    assert_accessible(page)
    page.keyboard.type("no such thing")
    expect(page.get_by_text("Nothing matches.")).to_be_visible()
    assert_accessible(page)
    page.keyboard.press("Escape")
    expect(page.get_by_role("main")).to_be_focused()
    page.keyboard.press("Control+k")
    page.get_by_role("combobox").fill("add a provider")
    expect(page.get_by_role("option", selected=True)).to_have_text("Add a provider")
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog", name="Add a provider")).to_be_visible()


def test_phone_navigation(open_page: OpenPage) -> None:
    page = open_page("/ui/missing", width=PHONE)
    page.get_by_role("button", name="Open the navigation").click()
    assert_accessible(page)
    page.get_by_role("link", name="Overview", exact=True).click()
    expect_title(page, "Overview")
    expect(page.get_by_role("dialog")).to_have_count(0)
    expect(page.locator("[data-loading]")).to_have_count(0)
    assert page.evaluate("document.documentElement.scrollWidth") == PHONE
    assert_accessible(page)


def test_page_that_an_upgrade_removed_offers_a_reload(page: Page, browser_errors: BrowserErrors) -> None:
    browser_errors.allow_status(404, "/assets/NetworkPage")
    browser_errors.allow("dynamically imported module")
    expect_title(page, "Overview")
    page.route("**/assets/NetworkPage-*.js", lambda route: route.fulfill(status=404))
    page.get_by_role("link", name="Infrastructure").click()
    page.get_by_role("navigation").get_by_role("link", name="Network").click()
    expect_title(page, "This page could not be loaded")
    assert_accessible(page)
    page.unroute_all()
    page.get_by_role("button", name="Reload").click()
    expect_title(page, "Network")
