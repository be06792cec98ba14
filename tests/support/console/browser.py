"""Chromium, and pages of the console that record what goes wrong in them. See README.md in this directory."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, BrowserContext, ConsoleMessage, Page, ViewportSize, expect, sync_playwright

from tests.conftest import skip_missing
from tests.support.tiers import require

ROOT = Path(__file__).parents[3]
TIMEOUT_MS = 60_000
LOCALES = {"en": "en-US", "zh": "zh-CN"}
DESKTOP, PHONE = 1440, 390
LAPTOP: ViewportSize = {"width": 1280, "height": 720}
_AXE = ROOT / "web" / "node_modules" / "axe-core" / "axe.min.js"
_REPORT_VIOLATIONS = """document.addEventListener("securitypolicyviolation", (event) =>
  console.error(`CSP violation: ${event.violatedDirective} blocked ${event.blockedURI} in ${event.sourceFile}`));"""
# Contrast is measured wrongly while something fades in.
_RUN_AXE = """async () => {
  const finite = document.getAnimations().filter((each) => each.effect.getComputedTiming().endTime !== Infinity);
  await Promise.allSettled(finite.map((each) => each.finished));
  return (await axe.run(document, {resultTypes: ["violations"], preload: false})).violations;
}"""

Inspect = Callable[[Page, str, str], None]
"""The fixture `inspect`: it takes a page, a name for its screenshots, and a selector to wait for."""


def run_setup(command: str) -> None:
    """Run a command of `tools/setup/console.py`, and fail the test with its output if it fails."""
    argv = [sys.executable, ROOT / "tools" / "setup" / "console.py", command]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=900, check=False)
    if "Node.js is missing" in done.stderr:
        skip_missing("Node.js")
    if done.returncode:
        pytest.fail(done.stdout + done.stderr, pytrace=False)


@contextmanager
def launch_chromium(*, hide_network_changes: bool = True, program: str | None = None) -> Iterator[Browser]:
    """Run the system's Chromium. Playwright occupies this thread's event loop until the block ends.

    With `hide_network_changes`, containers that start on this machine do not make its requests fail.
    """
    require("browser")
    program = program or shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
    if not program:
        skip_missing("Chromium")
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        # Chromium refuses to use its sandbox as root.
        browser = playwright.chromium.launch(
            executable_path=Path(__file__).with_name("chromium_launcher.py") if hide_network_changes else program,
            env={**os.environ, "IARNET_TEST_CHROMIUM": program},
            chromium_sandbox=os.geteuid() != 0,
            args=["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP node.test 127.0.0.1"],
        )
        try:
            yield browser
        finally:
            browser.close()


class BrowserErrors:
    """Console errors, uncaught exceptions, CSP violations and requests to other hosts, except the expected ones."""

    def __init__(self) -> None:
        self._found: list[str] = []
        self._allowed: list[str] = []

    def allow_status(self, status: int, path: str = "") -> None:
        """Accept responses with this status from URLs that contain `path`. Chromium logs them as errors."""
        self.allow(rf"responded with a status of {status} .*{re.escape(path)}")

    def allow_disconnection(self) -> None:
        """Accept failed connections, in a test that stops the node."""
        self.allow(r"net::ERR_|WebSocket connection to .* failed")

    def allow(self, pattern: str) -> None:
        """Accept the errors that match a regular expression."""
        self._allowed.append(pattern)

    def list_unexpected(self) -> list[str]:
        return [error for error in self._found if not any(re.search(each, error) for each in self._allowed)]

    def watch(self, context: BrowserContext, base_url: str) -> None:
        def check_host(url: str) -> None:
            if urlsplit(url).netloc not in ("", urlsplit(base_url).netloc):
                self._found.append(f"request to another host: {url}")

        context.add_init_script(_REPORT_VIOLATIONS)
        context.on("console", self._record_message)
        context.on("weberror", lambda event: self._found.append(f"uncaught: {event.error.stack or event.error}"))
        context.on("request", lambda request: check_host(request.url))
        context.on("page", lambda page: page.on("websocket", lambda socket: check_host(socket.url)))

    def _record_message(self, message: ConsoleMessage) -> None:
        if message.type == "error":
            self._found.append(f"console error: {message.text} at {message.location['url']}")


def assert_accessible(page: Page) -> None:
    """Fail if axe-core finds a violation in the page as it is now."""
    if not page.evaluate("'axe' in window"):
        # A script element would violate the CSP.
        page.evaluate(f"() => {{ {_AXE.read_text()} }}")
    lines = [
        f"{violation['id']}: {violation['help']}\n  {node['html'][:300]}\n  {node.get('failureSummary', '')}"
        for violation in page.evaluate(_RUN_AXE)
        for node in violation["nodes"][:5]
    ]
    assert not lines, f"accessibility violations at {page.url}:\n" + "\n".join(lines)
