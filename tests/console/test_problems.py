"""The problems of a running application in the console."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.support.console.browser import assert_accessible
from tests.support.node.broken_site import create_broken_site
from tests.support.node.harness import NodeProcess


def test_problems_are_shown_until_they_are_fixed(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    node.ok("deploy", create_broken_site(tmp_path / "site").url, "--name", "site")
    for path in ("/ui/apps/site/deployments/site.1", "/ui/apps/site"):
        page.goto(path)
        expect(badge := page.get_by_text("Running, with problems")).to_be_visible()
        expect(evidence := page.get_by_text("GET /site.css: 404")).to_be_visible()
        expect(page.get_by_text("iarnet deploy site --set web.env.MAIL_HOST=")).to_be_visible()
        assert_accessible(page)
    node.ok("deploy", "site", "--set=web.env.MAIL_HOST=mail")
    expect(evidence).to_be_hidden()
    expect(badge).to_be_hidden()
