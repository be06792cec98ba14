"""Fixtures for browser tests of the console. See README.md in this directory."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Literal

import pytest
from playwright.sync_api import Browser, BrowserContext, Page, expect

from tests.support.console.browser import (
    DESKTOP,
    LOCALES,
    PHONE,
    TIMEOUT_MS,
    BrowserErrors,
    Inspect,
    assert_accessible,
    launch_chromium,
    run_setup,
)
from tests.support.node.harness import NodeProcess, run_node, until

SCREENSHOT_VARIANTS = (
    ("light", "en", DESKTOP),
    ("dark", "en", DESKTOP),
    ("light", "zh", DESKTOP),
    ("dark", "zh", PHONE),
    ("light", "en", PHONE),
)


@pytest.fixture(scope="session")
def built_console() -> None:
    """Build the console if its sources have changed, and install axe-core."""
    run_setup("install")
    run_setup("build")


@pytest.fixture(scope="package")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start one node for the tests of this directory. Each test uses its own applications."""
    viewer = "https://traces.example.org/trace/{trace_id}"
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_TELEMETRY__VIEWER_URL=viewer) as made:
        yield made


@pytest.fixture
def own_node(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node for a test that needs an empty one, or that stops it."""
    with run_node(tmp_path / "node", docker_url) as made:
        yield made


def _choose_browser_scope(fixture_name: str, config: pytest.Config) -> Literal["package", "module"]:
    """Share Chromium between files only in the system tier. Some slow tests start one with other options."""
    return "package" if config.getoption("tier") == "system" else "module"


@pytest.fixture(scope=_choose_browser_scope)
def browser(built_console: None) -> Iterator[Browser]:
    """Run Chromium. It must end with this directory, because Playwright's event loop breaks asyncio tests."""
    with launch_chromium() as launched:
        yield launched


@pytest.fixture
def browser_errors() -> BrowserErrors:
    """Collect the errors of the test's pages. Any that the test has not allowed fails it."""
    return BrowserErrors()


@pytest.fixture
def open_page(
    request: pytest.FixtureRequest, browser: Browser, browser_errors: BrowserErrors
) -> Iterator[Callable[..., Page]]:
    """Return a function that opens a page in a new browser profile, by default signed in to the shared node."""
    contexts: list[BrowserContext] = []

    def open_console(
        path: str = "/ui/",
        *,
        node: NodeProcess | None = None,
        theme: str = "light",
        language: str = "en",
        width: int = DESKTOP,
        signed_in: bool = True,
    ) -> Page:
        target: NodeProcess = node or request.getfixturevalue("node")
        context = browser.new_context(
            base_url=target.url,
            color_scheme="dark" if theme == "dark" else "light",
            locale=LOCALES[language],
            viewport={"width": width, "height": 844 if width == PHONE else 900},
            permissions=["clipboard-read", "clipboard-write"],
        )
        contexts.append(context)
        context.set_default_timeout(TIMEOUT_MS)
        browser_errors.watch(context, target.url)
        page = context.new_page()
        page.goto(f"{path}#token={target.token}" if signed_in else path)
        return page

    yield open_console
    for context in contexts:
        context.close()
    assert not browser_errors.list_unexpected(), "\n".join(browser_errors.list_unexpected())


@pytest.fixture
def page(node: NodeProcess, open_page: Callable[..., Page]) -> Page:
    """Open the overview, signed in to `node`. `page.goto("/ui/apps")` takes a path."""
    return open_page(node=node)


@pytest.fixture
def take_screenshots(open_page: Callable[..., Page]) -> Callable[..., None]:
    """Return a function that saves a path in each variant, if IARNET_TEST_SCREENSHOTS names a directory.

    `prepare` receives each page and its language, waits for the content and may open a dialog.
    """

    def take(name: str, path: str, prepare: Callable[[Page, str], object], node: NodeProcess | None = None) -> None:
        directory = os.environ.get("IARNET_TEST_SCREENSHOTS")
        for theme, language, width in SCREENSHOT_VARIANTS if directory else ():
            page = open_page(path, node=node, theme=theme, language=language, width=width)
            prepare(page, language)
            page.screenshot(path=f"{directory}/{name}-{theme}-{language}-{width}.png", animations="disabled")
            page.context.close()

    return take


@pytest.fixture
def inspect(take_screenshots: Callable[..., None]) -> Inspect:
    """Return a function that checks a page's accessibility and its width on a phone, and saves its screenshots."""

    def inspect_page(page: Page, name: str, selector: str) -> None:
        def wait(shown: Page, _language: str) -> None:
            shown.locator(selector).first.wait_for()
            expect(shown.locator("[data-loading]")).to_have_count(0)

        wait(page, "en")
        assert_accessible(page)
        page.set_viewport_size({"width": PHONE, "height": 844})
        until(lambda: page.evaluate("document.documentElement.scrollWidth") == PHONE, f"{name} fits a phone")
        page.set_viewport_size({"width": DESKTOP, "height": 900})
        if directory := os.environ.get("IARNET_TEST_SCREENSHOTS"):
            # The variants are new pages, which lack this one's dialog and input.
            page.screenshot(path=f"{directory}/{name}.png", animations="disabled")
        take_screenshots(name, page.url, wait)

    return inspect_page
