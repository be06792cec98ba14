"""The Environments tab of an application."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_tasks import WAIT_MS
from tests.support.console.browser import Inspect, assert_accessible
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, run_node
from tests.support.ports import find_free_port


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    ports = {"IARNET_GATEWAY__HTTP_PORT": str(find_free_port()), "IARNET_GATEWAY__HTTPS_PORT": str(find_free_port())}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **ports) as made:
        yield made


def test_a_preview_is_created_promoted_and_deleted(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "staged", server(stop_grace_period="1s"))
    node.ok("apps", "import", source.url, "--name", "staged")
    values = {"web.env.TITLE": "Shop", "web.env.DB_URL": "production"}
    node.api("PATCH", "/api/v1/apps/staged/settings", {"values": values}).raise_for_status()
    page.goto("/ui/apps/staged/environments")
    dialog = page.get_by_role("dialog")

    def submit(label: str) -> None:
        assert_accessible(page)
        dialog.get_by_role("button", name=label, exact=True).click()
        expect(dialog).to_be_hidden()

    page.get_by_role("button", name="New environment").click()
    dialog.get_by_label("Name", exact=True).fill("test")
    dialog.get_by_label("Inherited variables").fill("*")
    submit("Create")
    page.get_by_role("button", name="Preview settings").click()
    dialog.get_by_label("Parent domain").fill("preview.localhost")
    dialog.get_by_label("Inherit variables from").select_option("staged-test")
    dialog.get_by_label("Inherited variables").fill("TITLE")
    dialog.get_by_label("Databases").select_option("empty")
    submit("Save")
    policy = node.ok("--json", "environments", "preview-policy", "set", "staged").json
    assert (policy["inherit_from"], policy["databases"]) == ("staged-test", "empty")

    page.get_by_role("button", name="New preview").click()
    dialog.get_by_label("Branch").fill("main")
    submit("Deploy")
    preview = page.get_by_role("row").filter(has=page.get_by_role("link", name="br-main", exact=True))
    expect(preview.locator("[data-status=running]")).to_be_visible(timeout=WAIT_MS)
    expect(preview.get_by_text("Withheld: DB_URL", exact=True)).to_be_visible()
    expect(preview).to_contain_text("https://staged-br-main.preview.localhost")
    page.get_by_role("button", name="Set the TTL of staged-br-main").click()
    dialog.get_by_label("TTL in hours").fill("5.4")
    submit("Save")
    expect(preview).to_contain_text("in 5 h")

    page.get_by_role("button", name="Promote staged-br-main").click()
    submit("Promote")
    switcher = page.get_by_role("button", name="Environment: ")
    # The URL changes before the tab has loaded, and the switcher keeps the tab that is shown.
    expect(page.locator("nav a[href='/ui/apps/staged/deployments']")).to_have_attribute("aria-current", "page")
    switcher.click()
    page.get_by_role("menuitemradio", name="br-main").click()
    expect(switcher).to_have_text("br-main")
    expect(page).to_have_url("/ui/apps/staged-br-main/deployments")
    page.go_back()
    expect(page.get_by_role("heading", level=1)).to_have_text("staged")
    switcher.click()
    page.get_by_role("menuitem", name="View environments and previews").click()
    expect(page.get_by_text("Images from staged-br-main r1")).to_be_visible(timeout=WAIT_MS)
    inspect(page, "environments", "tbody tr")

    page.get_by_role("button", name="Delete staged-br-main").click()
    submit("Delete")
    expect(page.get_by_text("No previews")).to_be_visible(timeout=WAIT_MS)
