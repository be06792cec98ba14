"""The Rollouts page."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_apps import click
from tests.console.test_tasks import WAIT_MS, confirm, read_command
from tests.support.console.browser import Inspect
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess

pytestmark = [pytest.mark.e2e, pytest.mark.slow]


def test_rollout_is_promoted_and_switched_back(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "hues", server(rollout="{strategy: blue-green}", stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "hues")
    node.ok("deploy", "hues", "--set", "web.env.COLOR=green")
    page.goto("/ui/rollouts")
    rollout = page.locator('[data-rollout="hues.2"]')
    expect(rollout).to_contain_text("Awaiting approval")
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
    node.ok("apps", "rm", "hues", "--yes")
