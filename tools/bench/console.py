"""Benchmark: the web console in Chromium. Measures time to interactive, state change to screen, and scrolling.

All times are taken in the page, so they exclude Playwright's round trips.
"""

import asyncio
import math
import random
import statistics
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, expect

from iarnet.models.source import GitSource
from iarnet.store.factory import open_store
from tests.support.console.browser import DESKTOP, TIMEOUT_MS, launch_chromium, run_setup
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node
from tests.support.providers.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

APP = "a-measured"
"""The first application by name, so its card is visible without scrolling."""
APPS, LOG_LINES, CHANGES = 1000, 100_000, 60
INTERACTIVE_GOAL_MS, CHANGE_GOAL_MS = 1000, 300
FRAME_GOAL_MS = 34
"""Two refreshes at 60 Hz: at most one frame in a row is dropped."""
_SCROLL_PX_PER_S = 3000
_SCROLL_STARTS = (0.0, 0.2, 0.4, 0.6, 0.8)
_SCROLL_S = 2.0

# `whenPainted` resolves with `performance.now()` after the first frame in which a condition holds.
_INSTRUMENTATION = """
window.longTasks = [];
new PerformanceObserver((list) => longTasks.push(...list.getEntries())).observe({type: "longtask", buffered: true});
window.whenPainted = (condition) => new Promise((resolve, reject) => {
  setTimeout(() => reject(new Error(`never true: ${condition}`)), 60_000);
  const observer = new MutationObserver(() => {
    if (!condition()) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
  });
  observer.observe(document, {subtree: true, childList: true, characterData: true});
});
window.contentPainted = whenPainted(
  () => document.querySelector("main h1") && !document.querySelector("[data-loading]"),
);
"""
_MEASURE_INTERACTIVE = """async () => {
  const painted = await contentPainted;
  await new Promise((resolve) => setTimeout(resolve, 500));
  return Math.max(painted, ...longTasks.map((task) => task.startTime + task.duration));
}"""
_WATCH_TEXT = """(text) => {
  window.changePainted = whenPainted(() => document.querySelector("main").textContent.includes(text)).then(Date.now);
}"""
_SCROLL = """async (element, {starts, durationMs, pxPerS}) => {
  const nextFrame = () => new Promise(requestAnimationFrame);
  const frames = [];
  let last = await nextFrame();
  longTasks.length = 0;
  for (const start of starts) {
    const [top, began] = [start * element.scrollHeight, last];
    while (last - began < durationMs) {
      if (pxPerS) element.scrollTop = top + ((last - began) * pxPerS) / 1000;
      const now = await nextFrame();
      frames.push(now - last);
      last = now;
    }
  }
  return [frames, longTasks.map((task) => task.duration), element.scrollTop];
}"""


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    results: list[BenchmarkResult] = []

    def record(result: BenchmarkResult) -> None:
        options.log(f"{result.metric}: {result.value}")
        results.append(result)

    run_setup("build")
    apps, lines = max(50, options.scaled(APPS)), max(1000, options.scaled(LOG_LINES))
    script = f'seq {lines} | sed "s/.*/request & GET products status=200 duration=12ms/"; exec sleep 100000'
    source = application(directory / "repository", worker("main", f"sh -c '{script}'"))
    with run_node(directory / "node", engine_url()) as node:
        node.ok("deploy", source.url, "--name", APP)
        with launch_chromium() as browser:
            record(_measure_interactive(browser, node, "1 app", options))
        asyncio.run(_create_apps(node, apps - 1))
        with launch_chromium() as browser:
            record(_measure_interactive(browser, node, f"{apps:,} apps", options))
            with _open_page(browser, node, f"/ui/apps/{APP}") as page:
                record(_measure_changes(page, node, "the app's page", options))
            with _open_page(browser, node, "/ui/apps") as page:
                record(_measure_changes(page, node, f"the list of {apps:,} apps", options))
                expect(page.get_by_role("group", name="All applications")).to_contain_text(f"{apps:,}")
                record(_measure_scrolling(page.locator("html"), f"{apps:,} apps", options))
            with _open_page(browser, node, f"/ui/apps/{APP}/logs?tail={LOG_LINES}") as page:
                expect(page.get_by_text(f"{lines:,} lines", exact=True)).to_be_visible()
                record(_measure_scrolling(page.get_by_role("log"), f"{lines:,} log lines", options))
    return results


async def _create_apps(node: NodeProcess, count: int) -> None:
    """Write the apps to the store, because importing them would take minutes."""
    store = await open_store(f"sqlite:///{node.data / 'iarnet.db'}", partial(datetime.now, UTC))
    try:
        for number in range(count):
            await store.apps.create(f"tenant-{number:04}", GitSource(url="https://example.com/tenant.git"))
    finally:
        await store.aclose()


@contextmanager
def _open_page(browser: Browser, node: NodeProcess, path: str) -> Iterator[Page]:
    """Open a path in a new profile, whose cache is empty, and wait for its content."""
    with browser.new_context(locale="en-US", viewport={"width": DESKTOP, "height": 900}) as context:
        context.set_default_timeout(TIMEOUT_MS)
        context.add_init_script(_INSTRUMENTATION)
        page = context.new_page()
        page.goto(f"{node.url}{path}#token={node.token}")
        page.evaluate("contentPainted")
        yield page


def _measure_interactive(browser: Browser, node: NodeProcess, size: str, options: Options) -> BenchmarkResult:
    ms: list[float] = []
    for _ in range(options.rounds):
        with _open_page(browser, node, "/ui/") as page:
            ms.append(page.evaluate(_MEASURE_INTERACTIVE))
            expect(page.get_by_role("heading", level=1)).to_have_text("Overview")
            expect(page.get_by_role("alert")).to_have_count(0)
    median = statistics.median(ms)
    return BenchmarkResult(
        f"console: time to interactive of the overview with {size} and an empty cache, median of {len(ms)}",
        f"{median:.0f} ms (max {max(ms):.0f} ms)",
        f"≤ {INTERACTIVE_GOAL_MS:,} ms",
        met=median <= INTERACTIVE_GOAL_MS,
    )


def _measure_changes(page: Page, node: NodeProcess, place: str, options: Options) -> BenchmarkResult:
    ms: list[float] = []
    request_ms: list[float] = []
    for _ in range(options.scaled(CHANGES)):
        title = f"Title {time.monotonic_ns()}"
        page.evaluate(_WATCH_TEXT, title)
        # Otherwise each change would have the same phase in the node's polling of its store.
        time.sleep(random.uniform(0.05, 0.15))
        sent_at = time.time()
        node.api("PATCH", f"/api/v1/apps/{APP}", {"title": title}).raise_for_status()
        request_ms.append(1000 * (time.time() - sent_at))
        ms.append(page.evaluate("changePainted") - 1000 * sent_at)
    return BenchmarkResult(
        f"console: from a request until {place} shows the change, {len(ms)} changes",
        _format_times(ms),
        f"p95 ≤ {CHANGE_GOAL_MS} ms",
        f"the request alone: p95 {_p95(request_ms):.0f} ms",
        met=_p95(ms) <= CHANGE_GOAL_MS,
    )


def _measure_scrolling(area: Locator, content: str, options: Options) -> BenchmarkResult:
    duration_ms = 1000 * max(0.2, _SCROLL_S * options.scale)
    idle, _, _ = area.evaluate(_SCROLL, {"starts": [0], "durationMs": duration_ms, "pxPerS": 0})
    arguments = {"starts": _SCROLL_STARTS, "durationMs": duration_ms, "pxPerS": _SCROLL_PX_PER_S}
    frames, long_tasks, top = area.evaluate(_SCROLL, arguments)
    assert top > 0, f"the {content} did not scroll"
    return BenchmarkResult(
        f"console: frame time while scrolling {content}, {len(frames)} frames",
        f"{_format_times(frames)}; {len(long_tasks)} tasks over 50 ms",
        f"p95 ≤ {FRAME_GOAL_MS} ms",
        f"not scrolling: p95 {_p95(idle):.0f} ms",
        met=_p95(frames) <= FRAME_GOAL_MS,
    )


def _p95(ms: Sequence[float]) -> float:
    """Return the 95th percentile by the nearest-rank method."""
    return sorted(ms)[math.ceil(0.95 * len(ms)) - 1]


def _format_times(ms: Sequence[float]) -> str:
    return f"p50 {statistics.median(ms):.0f} ms, p95 {_p95(ms):.0f} ms, max {max(ms):.0f} ms"
