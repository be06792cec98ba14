"""The orchestration tab: editing an application's graph, applying it and exporting it."""

import re
from collections.abc import Callable
from pathlib import Path

from playwright.sync_api import Locator, Page, expect

from tests.support.console.browser import assert_accessible
from tests.support.node.busybox import SERVE, application, server, worker
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import IMAGE


def get_node(page: Page, name: str) -> Locator:
    return page.locator(f"[data-component={name}]")


def press(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


def draw_dependency(page: Page, source: str, target: str) -> None:
    page.locator(f"[data-connector={source}]").drag_to(get_node(page, target), steps=5)


def test_dragged_changes_are_validated_applied_and_exported(
    page: Page, node: NodeProcess, tmp_path: Path, take_screenshots: Callable[..., None]
) -> None:
    source = application(tmp_path / "drawn", server(), worker("mailer"), worker("legacy"))
    node.ok("deploy", source.url)
    page.goto("/ui/apps/drawn/orchestration")
    expect(get_node(page, "web")).to_contain_text("Running")

    page.get_by_role("button", name="Add Redis").drag_to(get_node(page, "web"))
    expect(get_node(page, "web")).to_contain_text("Depends on redis")
    page.get_by_role("button", name="Add Container image").drag_to(
        page.get_by_role("figure"), target_position={"x": 10, "y": 10}
    )
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name").fill("web")
    press(page, "Add")
    expect(dialog.get_by_role("alert")).to_have_text([re.compile("Enter an image"), re.compile("already in use")])
    for label, value in {"Image": IMAGE, "Name": "api", "Start command": SERVE, "Port": "8080"}.items():
        dialog.get_by_label(label, exact=True).fill(value)
    press(page, "Add")
    expect(get_node(page, "api")).to_contain_text("New")

    draw_dependency(page, "web", "api")
    expect(get_node(page, "web")).to_contain_text("Depends on redis, api")
    assert_accessible(page)
    draw_dependency(page, "api", "web")
    expect(page.get_by_role("alert")).to_contain_text("api → web → api")
    get_node(page, "legacy").press("Delete")
    expect(get_node(page, "legacy")).to_be_hidden()

    page.reload()
    expect(get_node(page, "api")).to_contain_text("New")
    press(page, "Review plan")
    expect(dialog.get_by_role("row").filter(has_text="Remove instance").filter(has_text="legacy")).to_be_visible()
    assert_accessible(page)
    assert node.api("GET", "/api/v1/apps/drawn/settings").json()["values"] == {}
    press(page, "Apply")
    expect(page).to_have_url(re.compile("/ui/apps/drawn/deployments/.+"))
    until(lambda: node.api("GET", "/api/v1/apps/drawn").json()["revision"] == 2, "the change is deployed", 200)
    until(lambda: set(node.containers("drawn")) == {"web", "mailer", "api", "redis"}, "the old component is removed")
    script = 'wget -qO- "$API_URL" && echo "$REDIS_URL"'
    assert node.ok("exec", "-a", "drawn", "web", "--", "sh", "-c", script).out.split() == [
        "ok",
        "redis://redis:6379/0",
    ]

    page.goto("/ui/apps/drawn/orchestration")
    expect(page.get_by_text("No pending changes")).to_be_visible()
    press(page, "Export")
    with page.expect_download() as download:
        press(page, "Download")
    assert_accessible(page)
    content = download.value.path().read_text()
    assert content == node.ok("apps", "export", "drawn").out
    source.write(download.value.suggested_filename, content).commit()
    analysis = node.ok("analyze", source.url, "--json").json
    assert {c["id"] for c in analysis["components"]} == {"web", "mailer", "api", "redis"}
    assert {(e["from"], e["to"]) for e in analysis["dag"]["edges"]} == {("web", "api"), ("web", "redis")}
    assert node.ok("plan", "drawn", "--json").json["operations"] == []

    def open_editor(shown: Page, _: str) -> None:
        get_node(shown, "web").click()
        shown.get_by_role("group", name="web").get_by_role("button").first.click()

    take_screenshots("orchestration-edit", "/ui/apps/drawn/orchestration", open_editor)


def test_graph_is_edited_with_the_keyboard(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    node.ok("apps", "import", application(tmp_path / "typed", server()).url)
    page.goto("/ui/apps/typed/orchestration")
    page.get_by_role("button", name="Add PostgreSQL").press("Enter")
    expect(page.get_by_role("group", name="postgres", exact=True)).to_be_visible()
    get_node(page, "web").press("Enter")
    page.get_by_role("button", name="Add dependency").press("Enter")
    page.get_by_role("menuitem", name="postgres").press("Enter")
    expect(page.get_by_role("group", name="web")).to_contain_text("DATABASE_URL")
    page.get_by_role("button", name="Disconnect web from postgres").press("Enter")
    expect(page.get_by_text("1 pending change")).to_be_visible()
    page.get_by_role("button", name="Undo").press("Enter")
    expect(get_node(page, "web")).to_contain_text("Depends on postgres")
    press(page, "Discard")
    page.get_by_role("dialog").get_by_role("button", name="Discard").press("Enter")
    expect(get_node(page, "postgres")).to_be_hidden()


def test_plan_shows_the_settings_of_the_file(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    source = application(tmp_path / "declared", server())
    source.replace("iarnet.yaml", "components:", "backup_schedule: {every_hours: 6}\ncomponents:").commit()
    node.ok("apps", "import", source.url)
    page.goto("/ui/apps/declared/orchestration")
    press(page, "Add Redis")
    press(page, "Review plan")
    row = page.get_by_role("dialog").get_by_role("row").filter(has_text="backup_schedule")
    expect(row).to_contain_text(re.compile(r"Create.*iarnet\.yaml:1.*every_hours: 6"))
    assert_accessible(page)
