"""The checks of the browser fixtures can fail, and Playwright leaves the event loop usable."""

import asyncio
from collections.abc import Callable

import pytest
from playwright.sync_api import Page

from tests.support.console.browser import BrowserErrors, assert_accessible, launch_chromium
from tests.support.node.harness import NodeProcess, until


def test_detects_errors_and_releases_the_event_loop(built_console: None, node: NodeProcess) -> None:
    errors = BrowserErrors()
    with launch_chromium() as browser:
        context = browser.new_context()
        errors.watch(context, node.url)
        page = context.new_page()
        page.goto(f"{node.url}/ui/")
        has_reported = _create_check(page, errors)
        page.evaluate("setTimeout(() => { throw new Error('thrown'); })")
        until(lambda: has_reported("uncaught: Error: thrown"), "the exception is reported")
        page.evaluate("document.head.append(Object.assign(document.createElement('script'), {text: 'ran = 1'}))")
        until(lambda: has_reported("CSP violation: script-src"), "the inline script is reported")
        assert not page.evaluate("'ran' in window")
        page.evaluate("fetch('/api/v1/node')")
        until(lambda: has_reported("status of 401"), "the refused request is reported")
        errors.allow_status(401, "/api/v1/node")
        assert not has_reported("status of 401")
        page.evaluate("document.body.append(document.createElement('button'))")
        with pytest.raises(AssertionError, match="button-name"):
            assert_accessible(page)
        page.goto(f"{node.url.replace('localhost', '127.0.0.1')}/api/health")
        assert has_reported("request to another host")
    assert asyncio.run(asyncio.sleep(0, "usable")) == "usable"


def _create_check(page: Page, errors: BrowserErrors) -> Callable[[str], bool]:
    def has_reported(text: str) -> bool:
        page.evaluate("0")  # Playwright delivers events only during a call
        return any(text in error for error in errors.list_unexpected())

    return has_reported
