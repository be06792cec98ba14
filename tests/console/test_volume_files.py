"""The files of a named volume in the console."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_tasks import WAIT_MS
from tests.support.console.browser import assert_accessible
from tests.support.node.harness import NodeProcess, run_node, until


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def test_file_is_uploaded_and_downloaded_and_its_volume_deleted(
    node: NodeProcess, page: Page, tmp_path: Path
) -> None:
    (labels := tmp_path / "labels.csv").write_text("cat,dog\n")
    node.ok("volumes", "create", "album")
    node.ok("volumes", "cp", str(labels), "album:train/first.csv")
    page.goto("/ui/volumes")
    page.get_by_role("button", name="Files in album").click(timeout=WAIT_MS)
    page.get_by_role("button", name="train/").click(timeout=WAIT_MS)
    expect(page.get_by_text("first.csv")).to_be_visible(timeout=WAIT_MS)
    assert_accessible(page)
    page.get_by_label("Upload files").set_input_files(labels)
    with page.expect_download(timeout=WAIT_MS) as download:
        page.get_by_role("button", name="Download labels.csv").click(timeout=WAIT_MS)
    assert download.value.path().read_text() == "cat,dog\n"

    page.get_by_role("dialog").get_by_role("button", name="Close").click()
    page.get_by_role("button", name="Delete album").click()
    page.get_by_role("dialog").get_by_role("textbox").fill("album")
    page.get_by_role("dialog").get_by_role("button", name="Delete", exact=True).click()
    until(lambda: not node.api("GET", "/api/v1/volumes").json()["volumes"], "the volume is deleted")
    page.goto("about:blank")
