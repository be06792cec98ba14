"""The notice that the node is overloaded."""

from pathlib import Path
from uuid import uuid4

from playwright.sync_api import Page, expect

from tests.support.node.busybox import application, worker
from tests.support.node.cpu_quota import limit_cpu
from tests.support.node.harness import NodeProcess, until


def test_application_page_says_why_the_node_is_slow(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    source = application(tmp_path / "starved", worker("main", stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "starved")
    page.goto("/ui/apps/starved")
    expect(page.get_by_role("heading", name="starved")).to_be_visible()
    notice = page.get_by_text("The node is overloaded")

    def is_shown_after_a_change() -> bool:
        """Keep the node busy, because an idle one stays within the quota. The page reads each change."""
        node.api("PATCH", "/api/v1/apps/starved", {"description": uuid4().hex}).raise_for_status()
        return notice.is_visible()

    with limit_cpu(node, 0.05):
        until(is_shown_after_a_change, "the page says that the node is overloaded", 120)
    expect(notice).to_be_hidden(timeout=120_000)
    page.goto("/ui/apps")
    node.ok("apps", "rm", "starved", "--yes")
