"""The Network page, with two real nodes on loopback."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.ports import find_free_address

_FAILURE_TIMEOUT_MS = 120_000


@contextmanager
def run_listening_node(directory: Path, docker_url: str) -> Iterator[NodeProcess]:
    addresses = {key: find_free_address() for key in ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")}
    with run_node(directory, docker_url, kind=NodeProcess, IARNET_GATEWAY__ENABLED="false", **addresses) as made:
        yield made


@pytest.fixture
def first(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    with run_listening_node(tmp_path / "first", docker_url) as made:
        yield made


@pytest.fixture
def second(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    with run_listening_node(tmp_path / "second", docker_url) as made:
        yield made


def find_card(page: Page, node: NodeProcess) -> Locator:
    return page.get_by_role("figure", name="Map of the network").get_by_role("button", name=node.name)


def find_row(page: Page, node: NodeProcess) -> Locator:
    return page.get_by_role("row").filter(has_text=node.name)


def confirm(page: Page, action: str) -> None:
    page.get_by_role("dialog").last.get_by_role("button", name=action, exact=True).click()


def create_token(page: Page) -> str:
    page.get_by_role("button", name="Create join token").click()
    confirm(page, "Create join token")
    token = page.get_by_role("dialog").locator("pre").first.inner_text()
    assert_accessible(page)
    confirm(page, "Done")
    return token


def save_recovery_key(page: Page) -> list[str]:
    blocks = page.get_by_role("dialog", name="Save the recovery key now").locator("pre")
    expect(blocks.first).to_contain_text("iarnet-recovery.")
    texts = blocks.all_inner_texts()
    assert_accessible(page)
    confirm(page, "Done")
    return texts


def test_recovery_key_is_replaced_and_the_ca_is_rotated(
    first: NodeProcess, second: NodeProcess, open_page: Callable[..., Page]
) -> None:
    first.ok("network", "create")
    second.ok("network", "join", first.ok("--json", "network", "tokens", "create", "--admin").json["token"])
    page = open_page("/ui/network?dialog=recovery", node=first)
    confirm(page, "Replace recovery key")
    key, command = save_recovery_key(page)
    second.ok(*command.split()[1:], "--yes")

    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Rotate CA").click()
    expect(page.get_by_text(f"These nodes will be revoked: {second.name}")).to_be_visible()
    page.get_by_role("checkbox", name=second.name).check()
    page.get_by_label("Recovery key").fill(key)
    assert_accessible(page)
    confirm(page, "Rotate CA")

    expect(page.get_by_role("list", name="Node events")).to_contain_text("Switched to the new CA")
    until(lambda: not first.api("GET", "/api/v1/network").json()["pending_rotation"], "both nodes have switched")
    second.ok("network", "tokens", "create")


def test_member_appears_and_fails_without_a_reload(
    first: NodeProcess,
    second: NodeProcess,
    open_page: Callable[..., Page],
    take_screenshots: Callable[..., None],
    tmp_path: Path,
) -> None:
    page = open_page("/ui/network", node=first)
    expect(find_card(page, first)).to_be_visible()
    assert_accessible(page)
    take_screenshots("network-empty", "/ui/network", lambda p, _: p.locator("figure button").first.wait_for(), first)
    with page.expect_response("**/api/v1/network"):
        page.keyboard.press("Control+k")
    expect(page.get_by_role("option", name="Add a peer")).to_be_visible()
    expect(page.get_by_role("option", name="Create a join token")).to_have_count(0)
    page.keyboard.press("Escape")
    page.get_by_role("button", name="Create network").click()
    confirm(page, "Create network")
    save_recovery_key(page)
    revoked = create_token(page)
    page.keyboard.press("Control+k")
    expect(page.get_by_role("option", name="Create a join token")).to_be_visible()
    page.keyboard.press("Escape")
    page.get_by_role("button", name="Revoke token").click()
    confirm(page, "Revoke")
    expect(page.get_by_text("No join tokens")).to_be_visible()
    assert second.cli("network", "join", revoked).code != 0

    joining = open_page("/ui/network", node=second)
    joining.get_by_role("button", name="Join network").click()
    joining.get_by_label("Join token").fill(create_token(page))
    confirm(joining, "Join network")
    expect(find_row(joining, first)).to_contain_text("Admin")
    joining.context.close()
    expect(find_card(page, second)).to_contain_text("Alive")
    expect(find_row(page, second)).to_contain_text(re.compile(r"Member[\d.,]+ ms"))
    expect(page.get_by_role("list", name="Join tokens")).to_contain_text(f"Used 1 of 1 · {second.name}")

    source = application(tmp_path / "reports", worker("renderer", placement=f"{{provider: {second.name}}}"))
    first.ok("deploy", source.url, "--name", "reports")
    expect(find_card(page, second)).to_contain_text("reports")
    assert_accessible(page)
    take_screenshots(
        "network", "/ui/network", lambda p, _: p.locator("figure").get_by_text("reports").wait_for(), first
    )

    find_card(page, second).click()
    panel = page.get_by_role("dialog", name=second.name)
    panel.get_by_role("button", name="Test connection").click()
    expect(panel).to_contain_text("Answered in")
    expect(panel.get_by_role("list", name="What runs here")).to_contain_text("renderer")
    assert_accessible(page)
    take_screenshots("network-peer", page.url, lambda p, _: p.get_by_text("renderer").wait_for(), first)
    page.keyboard.press("Escape")

    second.kill()
    expect(find_card(page, second)).to_contain_text("Dead", timeout=_FAILURE_TIMEOUT_MS)
    expect(page.get_by_role("list", name="Node events")).to_contain_text("is considered dead")
    assert_accessible(page)

    find_card(page, second).click()
    panel.get_by_role("button", name="Revoke membership").click()
    page.get_by_label(f"Type {second.name} to confirm").fill(second.name)
    confirm(page, "Revoke membership")
    expect(panel.first).to_contain_text("Revoked")


def test_peer_is_added_by_address_and_removed(
    first: NodeProcess, second: NodeProcess, open_page: Callable[..., Page], browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(503, "/api/v1/peers")
    markup = "<img src=x onerror=alert(1)>"
    second.ok("providers", "create", "spare", second.docker_url, "--title", markup)
    page = open_page("/ui/network?dialog=add", node=first)
    page.get_by_label("Address").fill(find_free_address())
    confirm(page, "Add peer")
    expect(page.get_by_role("dialog")).to_contain_text("NodeUnreachable")
    page.get_by_label("Address").fill(second.extra["IARNET_PEER_LISTEN_ADDR"])
    confirm(page, "Add peer")
    expect(find_row(page, second)).to_contain_text("Unverified")

    find_row(page, second).get_by_role("button").click()
    expect(page.get_by_role("dialog").get_by_text(markup)).to_be_visible()
    page.get_by_role("button", name="Remove").click()
    confirm(page, "Remove")
    expect(page.get_by_text("stays listed while it is running")).to_be_visible()
    assert first.api("GET", "/api/v1/peers").json()["added_addresses"] == []
