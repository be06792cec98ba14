"""The Metrics tab and the Status page."""

import asyncio
import math
import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import docker
import httpx
import pytest
from playwright.sync_api import Locator, Page, expect

from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import MIB, Resources
from iarnet.models.usage import InstanceReading, TrafficReading, Usage, UsageReport
from iarnet.store.base import Store
from iarnet.store.factory import open_store
from tests.contract.store.builders import GIT, ManualClock, instance, provider_state, spec
from tests.support.console.browser import assert_accessible
from tests.support.node import busybox
from tests.support.node.harness import NodeProcess, run_node, until

APP = "usage-live"
APP_COUNT = 1000


@pytest.mark.main_path
def test_status_refreshes_at_the_chosen_interval(page: Page) -> None:
    page.clock.install()
    page.goto("/ui/status?refresh=never")
    expect(page.get_by_role("group", name="Total instances")).to_be_visible()
    expect(page.get_by_role("figure").get_by_text("This node")).to_be_visible()
    assert_accessible(page)
    page.get_by_label("Auto-refresh").select_option(label="Every minute")
    expect(page).to_have_url(re.compile(r"refresh=60$"))
    with page.expect_response("**/api/status?logs=0", timeout=50_000):
        page.clock.fast_forward(61_000)
    page.get_by_label("Auto-refresh").select_option(label="Never")
    with page.expect_response("**/api/status?logs=0"):
        page.get_by_role("button", name="Refresh now").click()


def test_measures_a_running_application_and_operates_it(
    node: NodeProcess, page: Page, docker_url: str, tmp_path: Path
) -> None:
    page.goto(f"/ui/status?refresh=never&q={APP}")
    source = busybox.application(tmp_path / APP, busybox.server(), busybox.worker("jobs"))
    node.ok("deploy", source.url, "--name", APP)
    row = page.get_by_role("row").filter(has_text=APP)
    expect(row).to_contain_text(re.compile("Running.*local"))  # pushed, because the page does not poll

    address = node.address(APP)

    def has_measured_requests() -> bool:
        with suppress(httpx.TransportError):
            httpx.get(address, timeout=10)
        total = node.api("GET", f"/api/v1/apps/{APP}/usage").json()["total"]
        return bool(total["mean_s"] and total["sent_bytes_per_s"])

    until(has_measured_requests, "requests and network usage are recorded", 150)
    page.get_by_role("button", name="Refresh now").click()
    expect(row.get_by_role("meter")).to_have_count(2)
    expect(row).to_contain_text("B/s")
    _choose(row, "View metrics")
    for name in ("CPU", "Memory", "Network", "Requests", "Error rate", "Latency"):
        expect(page.get_by_role("img", name=name, exact=True)).to_have_accessible_description(
            re.compile("web.*latest")
        )
    assert_accessible(page)
    page.get_by_role("combobox", name="Component").select_option("jobs")
    expect(page.get_by_role("figure", name="Memory").get_by_role("button")).to_have_text(re.compile("^jobs-0"))
    provider = node.api("GET", "/api/v1/providers/local-docker/usage").json()
    assert provider["machine"]["memory_bytes"] > provider["applications"]["memory_bytes"] > 0

    engine = docker.DockerClient(docker_url)
    try:
        (jobs,) = engine.containers.list(filters={"name": f"iarnet-{APP}-jobs-r1-0.{node.owner}"})
        jobs.kill()
    finally:
        engine.close()
    cells = page.get_by_role("row").filter(has_text="jobs-r1-0").get_by_role("cell")
    expect(cells.nth(4)).to_have_text("1")
    expect(cells.nth(1)).to_have_text("Running")
    assert re.search(r"jobs +worker +running +1/1 +\w+s +1 +local", node.ok("status", APP).out)
    assert re.search(
        r"web-r1-0 +local-docker +running +\w+s +0 +\d+m +[\d.]+ [KM]iB", node.ok("apps", "metrics", APP).out
    )

    page.go_back()
    expect(row).to_contain_text("1 restart")
    _choose(row, "Restart")
    page.get_by_role("dialog").get_by_role("button", name="Restart").click()
    expect(row).not_to_contain_text("1 restart")
    expect(row).to_contain_text("Running")
    _choose(row, "Stop")
    page.get_by_role("dialog").get_by_role("button", name="Stop").click()
    expect(row).to_contain_text("Stopped")
    expect(row.get_by_role("meter")).to_have_count(0)
    _choose(row, "View logs")
    expect(page).to_have_url(re.compile(f"/apps/{APP}/logs"))


@pytest.fixture(scope="module")
def large_node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Run a node whose store has the records of many applications, which are too many to really deploy."""
    with run_node(tmp_path_factory.mktemp("large"), docker_url) as node, ThreadPoolExecutor() as pool:
        pool.submit(asyncio.run, _fill_store(node)).result()
        yield node


def test_status_renders_only_the_visible_rows_of_many_applications(
    large_node: NodeProcess, open_page: Callable[..., Page], take_screenshots: Callable[..., None]
) -> None:
    page = open_page("/ui/status", node=large_node)
    for tile, count in (("Running", "980"), ("Warning", "10"), ("Error", "10"), ("Total instances", "990")):
        expect(page.get_by_role("group", name=tile).get_by_text(count, exact=True)).to_be_visible()
    table = page.get_by_role("table", name="Application status")
    expect(table).to_have_attribute("aria-rowcount", str(APP_COUNT + 1))
    table.locator("..").press("End")
    expect(table.get_by_role("link", name="app-999")).to_be_in_viewport()
    assert table.get_by_role("row").count() < 50
    assert_accessible(page)
    page.get_by_label("Filter by status").select_option("error")
    expect(table.get_by_text("The instance exited with code 1.")).to_have_count(10)
    page.get_by_role("searchbox").fill("app-000")
    page.get_by_role("link", name="Clear filters").click()
    expect(table).to_have_attribute("aria-rowcount", str(APP_COUNT + 1))
    take_screenshots("status", "/ui/status", lambda p, _: p.get_by_role("meter").first.wait_for(), large_node)


def test_chart_shows_gaps_and_works_by_keyboard(
    large_node: NodeProcess, open_page: Callable[..., Page], take_screenshots: Callable[..., None]
) -> None:
    page = open_page("/ui/apps/app-000/metrics", node=large_node)
    figure = page.get_by_role("figure", name="Memory")
    plot = figure.get_by_role("img")
    plot.press("Home")
    expect(figure.get_by_role("status")).to_contain_text(re.compile(r"web[\d.]+ MiB"))
    page.get_by_role("radio", name="1h").click()
    expect(page).to_have_url(re.compile("range=1h"))
    until(lambda: plot.press("Home") or "web—" in figure.get_by_role("status").text_content(), "the gap is read")
    expect(page.get_by_role("figure", name="Network")).to_contain_text("Not measured")
    assert_accessible(page)
    figure.get_by_role("button", name="web").click()
    expect(figure.get_by_role("button", name="web")).to_have_attribute("aria-pressed", "false")
    page.set_viewport_size({"width": 390, "height": 844})
    until(lambda: plot.locator("canvas").evaluate("canvas => canvas.clientWidth") < 390, "the chart is resized")
    assert page.evaluate("document.documentElement.scrollWidth") == 390
    path = "/ui/apps/app-000/metrics"
    take_screenshots("metrics", path, lambda p, _: p.locator(".u-over").first.hover(), large_node)


def _choose(row: Locator, item: str) -> None:
    row.get_by_role("button", name="Actions for").click()
    row.page.get_by_role("menuitem", name=item).click()


async def _fill_store(node: NodeProcess) -> None:
    """Store the applications. Of each hundred, one has exited and one runs after a failed deployment."""
    store = await open_store(f"sqlite:///{node.data}/iarnet.db", _now)
    try:
        info = ProviderInfo(id="rack", name="Rack", type="docker", home="elsewhere")
        await store.providers.save_state(provider_state(ManualClock()).model_copy(update={"info": info}))
        readings = []
        for number in range(APP_COUNT):
            app = f"app-{number:03}"
            await store.apps.create(app, GIT)
            await store.apps.set_status(app, "failed" if number % 100 == 2 else "running")
            identity = {"name": f"iarnet-{app}-web-r1-0", "app": app}
            await store.instances.record_intent(spec(**identity, resources=Resources(memory_bytes=128 * MIB)), "rack")
            state = {"state": "exited", "exit_code": 1} if number % 100 == 4 else {}
            started_at = _now() - timedelta(minutes=137 * (number + 1))
            await store.instances.record(instance(**identity, **state, provider_id="rack", started_at=started_at))
            usage = Usage(cpu_millis=number * 173 % 900, memory_bytes=(40 + number * 29 % 80) * MIB)
            readings.append(InstanceReading(**identity, component="web", replica=0, usage=usage))
        await _record_history(store)
        # Dated ahead, so that it is current for eleven minutes and leaves the recorded history as it is.
        time = _now() + timedelta(minutes=5)
        report = UsageReport(kind="provider", source="rack", time=time, over_s=120, instances=readings)
        await store.usage.record(report)
    finally:
        await store.aclose()


async def _record_history(store: Store) -> None:
    """Record 20 minutes of the first application, without network usage."""
    for step in range(80):
        wave, when = 1.2 + math.sin(step / 5), {"time": _now() - timedelta(seconds=15 * (79 - step)), "over_s": 15}
        readings = [
            InstanceReading(name=name, app="app-000", component=name, replica=0, usage=usage)
            for name, usage in (
                ("web", Usage(cpu_millis=120 * wave, memory_bytes=(50 + step / 4) * MIB)),
                ("db", Usage(cpu_millis=30 + step % 7 * 4, memory_bytes=90 * MIB)),
            )
        ]
        requests = Usage(requests_per_s=20 * wave, error_share=wave / 200, mean_s=wave / 90, p95_s=wave / 30)
        traffic = [TrafficReading(app="app-000", component="web", usage=requests)]
        await store.usage.record(UsageReport(kind="provider", source="rack", instances=readings, **when))
        await store.usage.record(UsageReport(kind="gateway", source="elsewhere", traffic=traffic, **when))


def _now() -> datetime:
    return datetime.now(UTC)
