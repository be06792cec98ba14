"""Deploy on push, in an application's settings."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import HTTP, NodeProcess
from tests.support.webhooks import build_push

pytestmark = pytest.mark.main_path


def test_enable_a_webhook_and_see_its_deliveries(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    node.ok("apps", "import", application(tmp_path / "app", worker("idle")).url, "--name", "pushed", "--ref", "main")
    page.goto("/ui/apps/pushed/settings")
    page.get_by_role("button", name="Configure", exact=True).click()
    page.get_by_role("button", name="Save", exact=True).click()
    secret = page.get_by_text("whsec_").inner_text()
    webhook = build_push("gitea", secret, branch="other")
    url = page.get_by_text("/api/v1/webhooks?app=pushed").inner_text()
    assert HTTP.post(url, headers=webhook.headers, content=webhook.body).status_code == 202
    expect(page.get_by_role("table", name="Recent deliveries")).to_contain_text("The application follows main.")
    assert_accessible(page)

    page.get_by_role("button", name="Configure", exact=True).click()
    page.get_by_label("Accept webhooks").uncheck()
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_text("New commits are deployed only on request.")).to_be_visible()
    assert not node.api("GET", "/api/v1/apps/pushed/push").json()["enabled"]
