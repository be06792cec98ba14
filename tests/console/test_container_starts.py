"""The console in a Chromium that notices containers, and then fails its pending requests with ERR_NETWORK_CHANGED.

Whether a request is pending at that moment is chance. `test_network_errors.py` makes each kind of request fail.
"""

import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Error, Page, expect

from tests.support.console.browser import BrowserErrors, launch_chromium
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, until


@pytest.fixture(scope="module")
def browser(built_console: None) -> Iterator[Browser]:
    """Run Chromium as users do, so that it notices containers."""
    with launch_chromium(hide_network_changes=False) as launched:
        yield launched


def test_pages_open_while_containers_start(
    node: NodeProcess, open_page: Callable[..., Page], browser_errors: BrowserErrors, tmp_path: Path
) -> None:
    def open_overview() -> Page | None:
        """Return the page once its script has run. Until then, only the browser could retry."""
        with suppress(Error):
            opened = open_page(node=node)
            return None if opened.evaluate("location.hash") else opened
        return None

    browser_errors.allow("ERR_NETWORK_CHANGED|WebSocket connection to .* failed")
    app = "interrupting"
    source = application(tmp_path / "source", *(worker(f"part{number}") for number in range(6)))
    page = until(open_overview, "the console starts")
    assert page
    node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": source.url, "name": app}))
    page.get_by_role("navigation").get_by_role("link", name="Applications").click()
    page.get_by_role("group", name=app).get_by_role("link", name=app).click()
    tabs = page.get_by_role("navigation", name="Application sections")
    with ThreadPoolExecutor() as pool:
        run = pool.submit(node.wait_for_run, node.api("POST", f"/api/v1/apps/{app}/deploy", {}))
        until(lambda: node.instances(app), "the first container exists")
        for name in cycle(("Deployments", "Logs", "Metrics", "Variables", "Data", "Jobs", "Settings")):
            tabs.get_by_role("link", name=name).click()
            expect(tabs.get_by_role("link", name=name)).to_have_attribute("aria-current", "page")
            expect(page.locator("[data-loading]")).to_have_count(0)
            assert not page.get_by_text(re.compile("ConnectionFailed|could not be loaded")).count()
            if run.done() and name == "Settings":
                break
    assert run.result()["status"] == "succeeded"
    page.close()
    node.ok("apps", "rm", app, "--yes")
