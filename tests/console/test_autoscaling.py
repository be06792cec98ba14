"""The autoscaling section of an application's settings."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.console.test_apps import click
from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess


def test_add_edit_and_remove_an_autoscaler(
    node: NodeProcess, page: Page, tmp_path: Path, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(400, "/autoscalers/crunch")
    node.ok("deploy", application(tmp_path / "app", worker("crunch")).url, "--name", "elastic")
    page.goto("/ui/apps/elastic/settings")
    click(page, "Add autoscaler")
    dialog, table = page.get_by_role("dialog"), page.get_by_role("table", name="Autoscaling")
    dialog.get_by_label("CPU (%)").fill("")
    click(dialog, "Save")
    expect(dialog).to_contain_text("needs a schedule, or a target")
    dialog.get_by_label("Memory (%)").fill("80")
    command = "iarnet apps autoscale set -a elastic crunch --min=1 --max=3 --memory=80"
    expect(dialog.locator("[data-command]")).to_have_attribute("data-command", command)
    assert_accessible(page)
    click(dialog, "Save")
    expect(table).to_contain_text("Active", timeout=60_000)

    node.ok("apps", "autoscale", "set", "-a", "elastic", "crunch", "--schedule", "0 8 * * 1-5;10h;1;Asia/Shanghai")
    expect(table).to_contain_text("Asia/Shanghai")
    click(table, "Edit the autoscaler of crunch")
    dialog.get_by_label("Maximum replicas").fill("5")
    click(dialog, "Save")
    expect(table).to_contain_text("1\N{EN DASH}5")
    expect(table).to_contain_text("Asia/Shanghai")
    assert_accessible(page)

    click(table, "Remove the autoscaler of crunch")
    click(dialog, "Remove")
    expect(table).to_have_count(0)
