"""The list of applications, and an application's actions and tabs."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from iarnet.models.app import AppEvent
from iarnet.models.source import GitSource
from iarnet.store.base import Store
from iarnet.store.factory import open_store
from tests.support.console.browser import assert_accessible
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import Repository

MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"


def import_app(node: NodeProcess, name: str, source: Repository, **fields: str) -> None:
    run = node.api("POST", "/api/v1/apps", {"url": source.url, "name": name, **fields})
    assert node.wait_for_run(run)["status"] == "succeeded"


def deploy(node: NodeProcess, name: str) -> str:
    return str(node.wait_for_run(node.api("POST", "/api/deploy", {"id": name}))["status"])


def write_to_store(node: NodeProcess, write: Callable[[Store], Awaitable[object]]) -> None:
    async def run() -> None:
        url = node.environment.get("IARNET_DATABASE_URL", f"sqlite:///{node.data / 'iarnet.db'}")
        store = await open_store(url, partial(datetime.now, UTC))
        try:
            await write(store)
        finally:
            await store.aclose()

    # Playwright occupies this thread's event loop.
    with ThreadPoolExecutor() as pool:
        pool.submit(asyncio.run, run()).result()


def click(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


def open_tab(page: Page, name: str) -> None:
    page.get_by_role("navigation", name="Application sections").get_by_role("link", name=name).click()


def open_revisions(page: Page) -> None:
    open_tab(page, "Deployments")
    page.get_by_role("link", name="Revisions and rollback").click()


def confirm(page: Page, node: NodeProcess, app: str, label: str, command: str) -> None:
    """Check the open dialog and its CLI command, submit it, and wait until the change has succeeded."""

    def get_latest() -> dict:
        return dict(node.api("GET", f"/api/v1/apps/{app}/deployments?limit=1").json()["deployments"][0])

    dialog, before = page.get_by_role("dialog"), get_latest()["number"]
    expect(dialog.locator("[data-command]")).to_have_attribute("data-command", command)
    assert_accessible(page)
    click(dialog, label)
    expect(dialog).to_have_count(0)
    until(lambda: (now := get_latest())["number"] > before and now["status"] != "running", f"{command} ends", 180)
    assert get_latest()["status"] == "succeeded", get_latest()


def wait_for_content(page: Page, language: str) -> None:
    expect(page.locator("main h2").first).to_be_visible()
    expect(page.locator("[data-loading]")).to_have_count(0)


@pytest.mark.main_path
def test_markup_stays_text(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    import_app(node, "markup-card", application(tmp_path / "app", worker("idle")), title=MARKUP)
    event = AppEvent(time=datetime.now(UTC), app="markup-card", kind="instance.restarted", message=f"Said {MARKUP}")
    write_to_store(node, lambda store: store.events.add(event))
    page.goto("/ui/apps/markup-card/deployments")
    expect(page.get_by_role("heading", level=1)).to_have_text(MARKUP)
    expect(page.get_by_role("cell", name=f"Said {MARKUP}")).to_be_visible()
    expect(page.locator("main img, main b")).to_have_count(0)
    page.get_by_role("searchbox", name="Search events").fill("nothing like it")
    expect(page.get_by_text("No event matches")).to_be_visible()

    click(page, "More actions")
    page.get_by_role("menuitem", name="Edit details").click()
    page.get_by_label("Description").fill(f"About {MARKUP}")
    click(page, "Save")
    expect(page.get_by_role("dialog")).to_have_count(0)
    page.goto("/ui/apps?search=markup-card")
    card = page.get_by_role("group", name="markup-card")
    for text in (f"About {MARKUP}", "Not analyzed", "Never deployed"):
        expect(card).to_contain_text(text)
    expect(page.locator("main img, main b")).to_have_count(0)
    assert_accessible(page)


def test_scale_roll_back_stop_and_delete(node: NodeProcess, page: Page, tmp_path: Path, take_screenshots) -> None:
    app = "storefront"
    parts = (server(needs="[ledger]"), worker("ledger", volumes='["data:/data"]'))
    source = application(tmp_path / "app", *parts)
    import_app(node, app, source, description="Product catalog, cart and checkout", ref="main")
    assert deploy(node, app) == "succeeded"
    page.goto(f"/ui/apps/{app}")
    expect(page.get_by_role("figure").locator("[data-component=ledger]")).to_contain_text("Running")
    instances = page.get_by_role("table", name="Instances").locator("tbody tr")
    expect(instances).to_have_count(2)
    expect(instances.first.get_by_role("cell").nth(4)).to_have_text("0")
    assert_accessible(page)

    click(page, "Scale web")
    click(page, "More replicas of web")
    confirm(page, node, app, "Scale", f"iarnet scale -a {app} web=2")
    expect(instances).to_have_count(3)
    take_screenshots("app-overview", f"/ui/apps/{app}", wait_for_content)

    open_revisions(page)
    expect(page.get_by_role("list", name="Configuration changes")).to_contain_text(re.compile("replicas.*1.*2"))
    assert_accessible(page)
    take_screenshots("app-revisions", f"/ui/apps/{app}/deployments?revision=2", wait_for_content)
    click(page, "Roll back to r1")
    confirm(page, node, app, "Roll back to r1", f"iarnet rollback {app} --revision r1")
    open_tab(page, "Overview")
    expect(instances).to_have_count(2)

    before = node.containers(app)
    click(page, "Restart web")
    confirm(page, node, app, "Restart", f"iarnet apps restart {app} -c web")
    after = node.containers(app)
    assert (after["web"] == before["web"], after["ledger"] == before["ledger"]) == (False, True)

    click(page, "Stop")
    confirm(page, node, app, "Stop", f"iarnet apps stop {app}")
    expect(page.get_by_text("No instances")).to_be_visible()
    open_tab(page, "Data")
    expect(page.get_by_role("row", name=f"{app}/ledger/data")).to_contain_text("Idle")
    assert_accessible(page)
    take_screenshots("app-volumes", f"/ui/apps/{app}/data", wait_for_content)
    take_screenshots("app-events", f"/ui/apps/{app}/deployments", wait_for_content)
    click(page, f"Delete {app}/ledger/data")
    page.get_by_role("dialog").get_by_role("textbox").fill(f"{app}/ledger/data")
    click(page, "Delete")
    expect(page.get_by_text("No volumes")).to_be_visible()
    click(page, "Start")
    confirm(page, node, app, "Start", f"iarnet apps start {app}")
    expect(page.get_by_role("row", name=f"{app}/ledger/data")).to_contain_text("In use")

    click(page, "More actions")
    page.get_by_role("menuitem", name="Delete").click()
    page.get_by_label("Also delete the data").check()
    expect(page.get_by_role("button", name="Delete", exact=True)).to_be_disabled()
    page.get_by_label(f"Type {app} to confirm").fill(app)
    confirm(page, node, app, "Delete", f"iarnet apps rm {app} --delete-data")
    expect(page).to_have_url(re.compile("/ui/apps$"))
    expect(page.get_by_role("group", name=app, exact=True)).to_have_count(0)
    assert node.api("GET", f"/api/v1/volumes?app={app}").json()["volumes"] == []


def test_domains_and_failure_banner(node: NodeProcess, page: Page, tmp_path: Path, take_screenshots) -> None:
    app = "handbook"
    source = application(tmp_path / "app", server())
    import_app(node, app, source, description="Internal documentation")
    assert deploy(node, app) == "succeeded"
    page.goto(f"/ui/apps/{app}/settings")
    dialog = page.get_by_role("dialog")
    click(page, "Add domain")
    dialog.get_by_label("Domain").fill("handbook.localhost")
    assert_accessible(page)
    click(dialog, "Add domain")
    expect(page.get_by_role("row", name="handbook.localhost")).to_contain_text("web:8080")
    take_screenshots("app-domains", f"/ui/apps/{app}/settings", wait_for_content)
    click(page, "Remove handbook.localhost")
    click(dialog, "Remove")
    expect(page.get_by_text("No domains")).to_be_visible()

    source.replace("iarnet.yaml", "exec httpd", "exit 3; httpd").commit()
    assert deploy(node, app) == "rolled-back"
    expect(page.get_by_role("alert")).to_contain_text("failed and was rolled back")
    assert_accessible(page)
    take_screenshots("app-failure", f"/ui/apps/{app}/deployments?revision=2", wait_for_content)
    open_revisions(page)
    expect(page.get_by_role("link", name=re.compile("^r2 "))).to_contain_text("Not released")
    expect(page.get_by_role("button", name="Roll back")).to_have_count(0)
    page.get_by_role("link", name="View code changes").click()
    expect(page.get_by_text("iarnet.yaml").first).to_be_visible()
    page.get_by_role("link", name="View failed deployment").click()
    expect(page).to_have_url(re.compile(rf"/deployments/{app}\.\d+$"))


def test_bulk_actions_report_each_result(node: NodeProcess, page: Page, tmp_path: Path, take_screenshots) -> None:
    import_app(node, "batch-mailer", application(tmp_path / "mailer", worker("send")), description="Sends receipts")
    import_app(node, "batch-broken", application(tmp_path / "broken", server(command="sh -c 'exit 3'")))
    page.goto("/ui/apps?search=batch-")
    dialog = page.get_by_role("dialog")

    def run_on_all(label: str, summary: str) -> None:
        page.get_by_label("Select all").click()
        click(page.get_by_role("region", name="Bulk actions"), label)
        click(dialog, label)
        expect(dialog.get_by_role("status")).to_have_text(summary, timeout=180_000)
        assert_accessible(page)

    run_on_all("Run", "1 succeeded, 1 failed, 0 skipped")
    expect(dialog.get_by_role("listitem").filter(has_text="batch-broken").get_by_role("alert")).to_be_visible()
    page.keyboard.press("Escape")
    expect(page.get_by_role("group", name="Failed or degraded", exact=True)).to_contain_text("1")
    take_screenshots("apps", "/ui/apps", wait_for_content)
    click(page, "Running")
    expect(page).to_have_url(re.compile("status=running"))
    expect(page.get_by_role("group", name="batch-broken")).to_have_count(0)
    click(page.get_by_role("group", name="batch-mailer"), "Stop")
    confirm(page, node, "batch-mailer", "Stop", "iarnet apps stop batch-mailer")
    expect(page.get_by_text("No applications match")).to_be_visible()
    click(page, "All statuses")
    expect(page.get_by_text("2 applications")).to_be_visible()

    run_on_all("Delete", "2 succeeded, 0 failed, 0 skipped")
    assert node.api("GET", "/api/v1/apps?search=batch-").json()["total"] == 0


def test_quick_import_continues_with_the_analysis(page: Page, tmp_path: Path) -> None:
    source = application(tmp_path / "quick-import", worker("thumbnails"))
    page.goto("/ui/apps")
    click(page, "Quick import")
    page.get_by_label("Git repository URL").fill(source.url)
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile(r"/ui/import\?app=quick-import$"))
    expect(page.get_by_text("thumbnails").first).to_be_visible()


def test_thousand_applications_load_as_they_scroll(own_node: NodeProcess, open_page: Callable[..., Page]) -> None:
    async def create_apps(store: Store) -> None:
        for number in range(1000):
            await store.apps.create(f"tenant-{number:04}", GitSource(url="https://example.com/tenant.git"))

    page = open_page("/ui/apps", node=own_node)
    expect(page.get_by_text("No applications yet")).to_be_visible()
    write_to_store(own_node, create_apps)
    expect(page.get_by_role("group", name="All applications")).to_contain_text("1,000")
    page.evaluate("scrollTo(0, document.documentElement.scrollHeight)")
    expect(page.get_by_role("group", name="tenant-0999")).to_be_in_viewport()
    assert page.get_by_role("group", name="tenant-").count() < 100
    page.get_by_role("searchbox", name="Search applications").fill("0123")
    expect(page.get_by_role("group", name="tenant-")).to_have_count(1)
    listed = own_node.ok("apps", "--search", "tenant-01", "--status", "idle", "--limit", "2", "--offset", "5").out
    assert re.findall(r"tenant-\d+|\S+ of \d+", listed) == ["tenant-0105", "tenant-0106", "6-7 of 100"]
