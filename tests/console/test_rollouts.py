"""Rollouts, on the overview and among an application's deployments."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.console.test_apps import click
from tests.console.test_tasks import WAIT_MS, confirm, read_command
from tests.support.console.browser import Inspect
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess


def test_rollout_is_promoted_and_switched_back(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "hues", server(stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "hues")
    page.goto("/ui/apps/hues/deployments")
    page.get_by_role("link", name="Edit components").click()
    page.locator("[data-component=web]").click()
    page.get_by_role("button", name="Edit").click()
    page.get_by_label("Rollout strategy").select_option("blue-green")
    page.get_by_label("Memory").fill("96Mi")
    click(page, "Save")
    click(page, "Review plan")
    page.get_by_role("button", name="Apply").click()
    page.wait_for_url("**/deployments/*")
    page.goto("/ui/")
    rollout = page.locator('[data-rollout="hues.2"]')
    expect(rollout).to_contain_text("Awaiting approval")
    page.goto("/ui/apps/hues/deployments")
    expect(rollout.get_by_role("link", name="Preview")).to_be_visible()
    inspect(page, "rollouts", "[data-rollout]")

    click(rollout, "Promote")
    assert read_command(page.get_by_role("dialog")) == ["deployments", "rollouts", "promote", "-a", "hues", "hues.2"]
    confirm(page, "Promote r2 of hues?", "Promote")
    expect(rollout.get_by_role("row", name="r2 (new)")).to_contain_text("100%")

    click(rollout, "Roll back")
    confirm(page, "Roll back to r1 of hues?", "Roll back")
    expect(rollout.locator("[data-status=rolled-back]")).to_be_visible(timeout=WAIT_MS)
    assert [*node.instances("hues")] == ["iarnet-hues-web-r1-0"]
    page.close()
    node.ok("apps", "rm", "hues", "--yes")
