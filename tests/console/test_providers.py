"""The Providers page, with a real engine behind mutual TLS."""

from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess
from tests.support.node.socket_proxy import SocketProxy
from tests.support.node.threaded_relay import run_relay
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls


def find_row(page: Page, text: str) -> Locator:
    return page.get_by_role("row").filter(has_text=text)


def find_check(page: Page, name: str) -> Locator:
    return page.get_by_role("list", name="Connection test").get_by_role("listitem").filter(has_text=name)


def choose_action(page: Page, name: str, action: str) -> None:
    page.get_by_role("button", name=f"Actions for {name}").click()
    page.get_by_role("menuitem", name=action).click()


def test_own_engine_says_where_to_change_it(page: Page) -> None:
    page.goto("/ui/providers")
    choose_action(page, "Docker on this machine", "How to edit")
    expect(page.get_by_text("“docker” and “resource_limits” in config.yaml")).to_be_in_viewport()


@pytest.mark.main_path
def test_unreachable_engine_is_refused_with_its_reason(page: Page, browser_errors: BrowserErrors) -> None:
    browser_errors.allow_status(503, "/api/resources")
    page.goto("/ui/providers")
    expect(find_row(page, "local-docker")).to_contain_text("Connected")
    assert_accessible(page)

    page.get_by_role("button", name="Add provider").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("button", name="Add provider").click()
    expect(dialog.get_by_label("Name")).to_be_focused()
    expect(dialog.get_by_text("Enter a URL such as")).to_be_visible()

    dialog.get_by_label("Name").fill("Missing engine")
    dialog.get_by_label("URL").fill("unix:///missing/docker.sock")
    dialog.get_by_role("button", name="Test connection").click()
    expect(find_check(page, "Connection")).to_contain_text("Failed")
    expect(find_check(page, "Capacity")).to_contain_text("Skipped")
    expect(dialog.get_by_role("alert")).to_contain_text("unreachable: No such file or directory.")
    assert_accessible(page)

    dialog.get_by_role("button", name="Add provider").click()
    expect(dialog.get_by_role("alert")).to_contain_text("ProviderUnavailable · missing-engine")
    page.keyboard.press("Escape")
    expect(find_row(page, "missing-engine")).to_have_count(0)


def test_engine_is_tested_added_edited_and_deleted(
    page: Page, node: NodeProcess, docker_url: str, tmp_path: Path
) -> None:
    authority = CertificateAuthority()
    certificate, key = authority.issue("node")
    with run_relay(docker_url, mutual_tls(authority, tmp_path)) as relay:
        page.goto("/ui/providers?dialog=add")
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("Name").fill("Rack 2")
        dialog.get_by_label("URL").fill(f"tcp://127.0.0.1:{relay.port}")
        for label, text in (
            ("CA certificate", authority.pem),
            ("Client certificate", certificate),
            ("Client key", key),
        ):
            dialog.get_by_label(label).fill(text)
        dialog.get_by_role("button", name="Test connection").click()
        expect(find_check(page, "Capacity")).to_contain_text("Passed")
        dialog.get_by_role("button", name="Add provider").click()
        expect(find_row(page, "rack-2")).to_contain_text("Connected")

        choose_action(page, "Rack 2", "Edit")
        dialog.get_by_label("Name").fill("<b>Rack</b> two")
        dialog.get_by_label("Location").fill("Room 4")
        dialog.get_by_label("Labels").fill("disk=ssd")
        dialog.get_by_text("Replace credentials").click()
        expect(dialog.get_by_label("Client key")).to_have_value("")
        assert_accessible(page)
        dialog.get_by_role("button", name="Save").click()
        expect(find_row(page, "<b>Rack</b> two")).to_contain_text("Room 4")
        assert node.api("GET", "/api/v1/providers/rack-2").json()["info"]["labels"] == {"disk": "ssd"}

        relay.cut()
        expect(find_row(page, "rack-2")).to_contain_text("Disconnected")
        problem = node.api("GET", "/api/v1/providers/rack-2").json()["health"]["problem"]
        expect(find_row(page, "rack-2")).to_contain_text(problem[:25])
        relay.restore()
        expect(find_row(page, "rack-2")).to_contain_text("Connected")

        page.get_by_label("Select all").check()
        page.get_by_role("button", name="Refresh").click()
        expect(page.get_by_text("Refreshed 2 providers")).to_be_visible()
        page.get_by_role("button", name="Delete").click()
        expect(dialog).to_contain_text("Not deleted")
        dialog.get_by_role("button", name="Delete").click()
        expect(dialog).to_have_count(0)
        expect(find_row(page, "rack-2")).to_have_count(0)
        expect(find_row(page, "local-docker")).to_be_visible()
        assert "provider-rack-2" not in node.ok("env", "secrets", "ls").out


def test_details_show_what_runs_there(
    own_node: NodeProcess,
    open_page: Callable[..., Page],
    take_screenshots: Callable[..., None],
    docker_url: str,
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    page = open_page("/ui/providers?provider=local-docker", node=own_node)
    panel = page.get_by_role("dialog")
    expect(panel).to_contain_text("None of this node")
    source = application(tmp_path_factory.mktemp("source") / "mailer", worker("sender"))
    own_node.ok("deploy", source.url, "--name", "mailer")
    expect(panel.get_by_role("list", name="What runs here")).to_contain_text("1 of 1 running")
    panel.get_by_role("button", name="Test connection").click()
    expect(panel).to_contain_text("Responded in")
    expect(panel.locator("canvas").first).to_be_visible()
    assert_accessible(page)

    proxy = SocketProxy(docker_url.removeprefix("unix://"), tmp_path_factory.mktemp("s") / "d.sock")
    proxy.restore()
    own_node.ok("providers", "create", "lab", proxy.url, "--title", "Lab server", "--location", "Room 4")
    proxy.cut()
    assert own_node.cli("providers", "refresh", "lab").code == 1
    page.keyboard.press("Escape")
    page.get_by_role("radio", name="Offline").click()
    expect(page.get_by_role("row")).to_contain_text(["Name", "Lab server"])
    expect(find_row(page, "local-docker")).to_have_count(0)
    assert_accessible(page)

    for name, query, selector in (
        ("providers", "", "tbody tr"),
        ("providers-details", "?provider=local-docker", "canvas"),
        ("providers-add", "?dialog=add", "form"),
    ):
        take_screenshots(
            name, f"/ui/providers{query}", lambda p, _, found=selector: p.locator(found).first.wait_for(), own_node
        )
