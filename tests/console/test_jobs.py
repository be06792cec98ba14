"""The page for scheduled jobs."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.support.console.browser import Inspect
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository

ALMANAC = """
components:
  clerk:
    image: busybox:stable
    replicas: 0
    schedules:
      leap-day: {cron: "0 0 29 2 *", timezone: Europe/Berlin, command: echo one more day}
"""


def test_job_is_paused_resumed_and_run(node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path) -> None:
    node.ok("deploy", repository(tmp_path / "almanac", iarnet_DOT_yaml=ALMANAC).url, "--name", "almanac")
    page.goto("/ui/tasks/schedules")
    row = page.locator("[data-job='almanac/leap-day']")
    expect(row).to_contain_text("Europe/Berlin")
    row.get_by_role("link", name="almanac/leap-day").click()
    expect(page.get_by_role("link", name="Jobs", exact=True)).to_have_attribute("aria-current", "page")

    row.get_by_role("button", name="Pause almanac/leap-day").click()
    expect(row).to_contain_text("Paused")
    row.get_by_role("button", name="Resume almanac/leap-day").click()
    expect(row).not_to_contain_text("Paused")

    row.get_by_role("button", name="Run almanac/leap-day now").click()
    expect(row.locator("[data-status=succeeded]")).to_be_visible()
    inspect(page, "jobs", "[data-task]")
    page.locator("[data-task]").get_by_role("link").click()
    expect(page.get_by_text("one more day")).to_be_visible()
    expect(page.get_by_role("link", name="Run again")).to_have_count(0)
    page.close()  # the run is deleted with its application
    node.ok("apps", "rm", "almanac", "--yes")
