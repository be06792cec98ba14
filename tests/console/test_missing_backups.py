"""Data without a backup, in `iarnet status` and in the console, and the node's own schedule."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_tasks import WAIT_MS
from tests.support.console.browser import assert_accessible
from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_restic()
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_BACKUPS__NIGHTLY="false") as made:
        yield made


def test_data_is_reported_until_the_remedy_is_applied(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    def list_missing() -> dict[str, list[str]]:
        return {
            each["name"]: each["volumes"] for each in node.ok("status", "diary", "--json").json["missing_backups"]
        }

    source = application(tmp_path / "diary", worker("web", volumes="{pages: /pages}", stop_grace_period="0s"))
    node.ok("resources", "create", "redis", "drafts")
    node.ok("deploy", source.url, "--name", "diary")
    node.ok("resources", "bind", "-a", "diary", "drafts")
    assert [*list_missing()] == ["diary", "drafts"]
    page.goto("/ui/apps/diary")
    expect(page.get_by_text("Volumes without a backup: web/pages")).to_be_visible()
    expect(warning := page.get_by_text("The resource drafts has no backup")).to_be_visible()
    assert_accessible(page)
    page.get_by_role("button", name="Back up drafts").click()
    page.get_by_role("dialog").get_by_role("button", name="Back up", exact=True).click()
    expect(warning).to_be_hidden(timeout=WAIT_MS)
    page.goto("about:blank")

    node.ok("apps", "stop", "diary")
    assert list_missing() == {"diary": ["web/pages"]}
    for command in re.findall(r"`iarnet\s(backups[^`]+)`", node.ok("status", "diary").out):
        node.ok(*command.split())
    assert list_missing() == {}
    assert "diary" in node.ok("backups", "schedules", "ls").out

    node.ok("apps", "rm", "diary", "--yes", "--delete-data")
    node.ok("deploy", source.url, "--name", "diary")
    assert list_missing() == {"diary": ["web/pages"]}, "the backup is that of another application"


def test_the_nodes_backup_is_scheduled(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    node.ok("backups", "targets", "create", "nas", str(tmp_path / "nas"))
    page.goto("/ui/backups/targets")
    page.get_by_role("button", name="Back up the node to nas").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Interval (hours)").fill("6")
    assert_accessible(page)
    dialog.get_by_role("button", name="Save").click()
    dialog.get_by_role("button", name="Reveal key").click(timeout=WAIT_MS)
    expect(dialog.locator("pre")).to_have_text(node.ok("backups", "targets", "key", "nas", "--node").out.strip())
    dialog.get_by_role("button", name="Done").click()
    expect(page.locator("[data-target=nas]")).to_contain_text("Every 6 hours")
