"""The pages for alerts, their rules, silences and receivers."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_access import follow
from tests.console.test_apps import click
from tests.console.test_tasks import WAIT_MS, confirm, read_command
from tests.support.console.browser import Inspect
from tests.support.monitoring.alert_receivers import run_webhook
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node, until


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = {"IARNET_ALERTS__INTERVAL": "1s", "IARNET_ALERTS__GROUP_WAIT": "0s"}
    with run_node(
        tmp_path_factory.mktemp("node"), docker_url, IARNET_RATE_LIMITS__ENABLED="false", **settings
    ) as made:
        yield made


def test_rule_fires_at_a_receiver_and_is_silenced(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    dialog = page.get_by_role("dialog")
    with run_webhook() as webhook:
        page.goto("/ui/alerts")
        page.get_by_role("link", name="Add a receiver to be notified").click()
        click(page, "Add a receiver")
        dialog.get_by_label("Name").fill("team")
        dialog.get_by_label("URL").fill(webhook.url)
        confirm(page, "Add a receiver", "Save")
        click(page, "Test team")
        expect(page.locator("[data-receiver=team]")).to_contain_text("Working", timeout=WAIT_MS)
        inspect(page, "alert-receivers", "[data-receiver]")

        follow(page, "Rules")
        click(page, "Add a rule")
        dialog.get_by_label("Name").fill("deployed")
        dialog.get_by_text("Event", exact=True).click()
        dialog.get_by_label("Events").fill("change.succeeded")
        command = read_command(dialog)
        confirm(page, "Add a rule", "Save")
        stored = node.api("GET", "/api/v1/alert-rules").json()
        node.ok(*command)
        assert node.api("GET", "/api/v1/alert-rules").json() == stored
        inspect(page, "alert-rules", "[data-rule=deployed]")

        follow(page, "Alerts")
        node.ok("deploy", application(tmp_path / "shop", worker("job")).url, "--name", "shop")
        expect(page.locator("[data-alert=deployed]")).to_contain_text("Firing", timeout=WAIT_MS)
        until(lambda: webhook.list_titles("[FIRING] shop: deployed"), "the receiver has the alert")
        click(page, "Silence deployed")
        confirm(page, "Add a silence", "Save")
        expect(page.locator("[data-alert=deployed]")).to_contain_text("Silenced")
        inspect(page, "alerts", "[data-alert]")

        follow(page, "Silences")
        inspect(page, "alert-silences", "[data-silence]")
        click(page, title := f"End silence {page.locator('[data-silence]').get_attribute('data-silence')}")
        confirm(page, title, "End")
        expect(page.get_by_text("No silences.")).to_be_visible()

        follow(page, "Rules")
        page.get_by_role("switch", name="Enable deployed").click()
        until(lambda: webhook.list_titles("[RESOLVED] shop: deployed"), "disabling the rule resolves its alert")
