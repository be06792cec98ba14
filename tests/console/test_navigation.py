"""The sections, the tabs and the New button, and the figures that several pages show."""

from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import Page, ViewportSize, expect

from tests.console.test_access import follow, visit_all_pages
from tests.console.test_apps import click
from tests.support.console.browser import LAPTOP, PHONE, assert_accessible
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, run_node, until

APP = "navigated"
PHONE_WINDOW: ViewportSize = {"width": PHONE, "height": 844}
# A control is cut off if something else, or nothing, is at the middle of one of its edges.
LIST_CUT_OFF = """(controls) => {
  scrollTo(0, 0);
  return controls.filter((each) => {
    const { x, y, width: w, height: h } = each.getBoundingClientRect();
    const edges = [[x + 2, y + h / 2], [x + w - 2, y + h / 2], [x + w / 2, y + 2], [x + w / 2, y + h - 2]];
    return w > 0 && !edges.every((point) => each.contains(document.elementFromPoint(...point)));
  }).map((each) => each.ariaLabel ?? each.textContent);
}"""


@pytest.fixture(scope="module")
def app_path(node: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    source = application(tmp_path_factory.mktemp(APP) / "source", server())
    node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": source.url, "name": APP}))
    return f"/ui/apps/{APP}"


def assert_navigation_fits(page: Page) -> None:
    """Check that a phone and a laptop show all navigation without scrolling, and end with the laptop's size."""
    for size in (PHONE_WINDOW, LAPTOP):
        page.set_viewport_size(size)
        assert page.locator("nav a, header div button").evaluate_all(LIST_CUT_OFF) == [], (page.url, size)
        expect(page.locator("html"), f"{page.url} fits {size}").to_have_js_property("scrollWidth", size["width"])


@pytest.mark.main_path
def test_application_shows_all_sections_and_tabs(open_page: Callable[..., Page], app_path: str) -> None:
    page = open_page(f"{app_path}/settings")
    expect(page.get_by_role("navigation", name="Application sections").get_by_role("link")).to_have_text(
        ["Overview", "Deployments", "Logs", "Metrics", "Variables", "Data", "Jobs", "Settings"]
    )
    assert_navigation_fits(page)


@pytest.mark.parametrize("language", ["en", "zh"])
def test_no_navigation_overflows(
    own_node: NodeProcess, open_page: Callable[..., Page], tmp_path: Path, language: str
) -> None:
    # A second project adds the project switcher to the sidebar.
    own_node.api("POST", "/api/v1/projects", {"name": "second"}).raise_for_status()
    own_node.ok("deploy", application(tmp_path / "source", server()).url, "--name", APP)
    page = open_page(node=own_node, language=language)
    visited = set()
    for path in visit_all_pages(page, [f"/ui/apps/{APP}"]):
        assert_navigation_fits(page)
        visited.add(path)
    assert {"/ui/host/log", "/ui/scheduling/groups", "/ui/volumes", f"/ui/apps/{APP}/terminal"} < visited


def test_new_button_opens_each_form(page: Page) -> None:
    fields = {
        "Application": "Repository URL",
        "Database or store": "version",
        "Task": "Image",
        "Provider": "Name",
        "GPU claim": "Image",
        "User": "User name",
    }
    for item, label in fields.items():
        click(page, "New")
        page.get_by_role("menuitem", name=item).click()
        expect(page.get_by_label(label).first).to_be_editable()
        assert_accessible(page)
        page.go_back()
        expect(page.get_by_role("heading", level=1)).to_have_text("Overview")


def test_palette_scrolls_to_a_part_of_a_tab(open_page: Callable[..., Page], app_path: str) -> None:
    page = open_page(app_path, width=PHONE)
    click(page, "Search")
    page.get_by_role("dialog").get_by_role("combobox").fill(f"firewall {APP}")
    page.get_by_role("option", name="Firewall").click()
    expect(page.get_by_text("No firewall rules")).to_be_in_viewport()


def test_providers_of_one_machine_count_once(open_page: Callable[..., Page], docker_url: str, tmp_path: Path) -> None:
    def list_cores() -> list[float]:
        providers = node.api("GET", "/api/resources").json()["resources"]
        return [each["cpu"]["total"] for each in providers if each["status"] == "connected"]

    with run_node(tmp_path / "node", docker_url, IARNET_TASKS__PROCESS__ENABLED="true") as node:
        until(lambda: len(list_cores()) == 2, "Docker and processes share this machine")
        cores = f"{list_cores()[0]:g}"
        with open_page(node=node) as page:
            expect(page.get_by_role("region", name="Capacity")).to_contain_text(f"/ {cores} core")
            follow(page, "Infrastructure")
            expect(page.get_by_role("group", name="CPU cores").get_by_text(cores, exact=True)).to_be_visible()
