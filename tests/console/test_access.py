"""Signing in as a user, projects, what each role is offered, and the pages for access, quotas, audit and costs."""

import json
import re
from collections.abc import Callable, Iterator

import httpx
import pytest
from playwright.sync_api import Locator, Page, Route, expect

from iarnet.models.access import Role
from tests.console.test_apps import click
from tests.console.test_tasks import ENDLESS, confirm, download, expect_state, fill_form, read_command
from tests.support.console.browser import BrowserErrors, Inspect, assert_accessible
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, wait_for_end
from tests.support.providers.devices import configure_devices, create_device
from tests.support.users import PASSWORD, add_user_over_http, bearer

APP = "access-board"
OpenPage = Callable[..., Page]

# The controls that change nothing on the node, except that everyone manages their own API tokens.
HARMLESS = (
    r"Copy|Download|Export|Show|View|Search|Zoom|Fit|Follow|Pause|Refresh now|Actions (for|of)|Create a token"
    r"|Environment"
)
LIST_CONTROLS = """(root) =>
  [...root.querySelectorAll("button, [role=menuitem], a[href*='/new'], a[href*='/import']")]
  .filter((each) => !each.matches("[aria-pressed], [role=radio], [role=switch]"))
  .filter((each) => !each.matches("[aria-expanded]:not([aria-haspopup])"))
  .map((each) => (each.ariaLabel ?? each.textContent).trim())"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = configure_devices(create_device(tmp_path_factory.mktemp("dev"), "gpu0"))
    settings["IARNET_RATE_LIMITS__ENABLED"] = "false"
    with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=NodeProcess, **settings) as made:
        made.api("POST", "/api/v1/projects", {"name": "vision"}).raise_for_status()
        yield made


@pytest.fixture(scope="module")
def workload_paths(node: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """Put an application, a task, a template and an allocation in `vision`, and return the pages of their details."""

    def create(method: str, path: str, body: object) -> dict:
        return dict(node.api(method, f"/api/v1{path}?project=vision", body).raise_for_status().json())

    source = application(tmp_path_factory.mktemp(APP) / "source", server())
    node.ok("--project", "vision", "deploy", source.url, "--name", APP)
    task = create("POST", "/tasks", {"tasks": [describe_script("true")]})["tasks"][0]["id"]
    create("PUT", "/task-templates/hello", {"spec": describe_script("true")})
    create("POST", "/allocations", {"name": "held", "required_resources": {"cpu_cores": 0.1, "memory_mb": 32}})
    wait_for_end(node, task)
    deployment = node.api("GET", f"/api/v1/apps/{APP}").json()["deployment"]["id"]
    return [
        f"/ui/apps/{APP}",
        f"/ui/apps/{APP}/environments",
        f"/ui/apps/{APP}/deployments/{deployment}",
        f"/ui/tasks/{task}",
    ]


def sign_in(page: Page, name: str, password: str = PASSWORD) -> None:
    page.get_by_label("User name").fill(name)
    page.get_by_label("Password", exact=True).fill(password)
    click(page, "Sign in")


def expect_title(page: Page, title: str) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text(title)


def follow(page: Page, *links: str) -> None:
    for name in links:
        page.get_by_role("navigation").get_by_role("link", name=name, exact=True).first.click()


def select_project(page: Page, name: str) -> None:
    page.get_by_role("button", name="Project: ").click()
    page.get_by_role("menuitemradio", name=name).click()


def find_row(page: Page, text: str) -> Locator:
    return page.get_by_role("row").filter(has_text=text)


def list_denials(node: NodeProcess, user: str) -> list[dict[str, str]]:
    records = node.api("GET", f"/api/v1/audit?actor={user}&outcome=denied").json()["records"]
    return [record["details"] for record in records]


def visit_all_pages(page: Page, paths: list[str]) -> Iterator[str]:
    """Open the paths, and every page that a navigation bar leads to. Yield each path once its page has loaded."""
    pending, seen = list(paths), set(paths)
    while pending:
        path = pending.pop()
        link = page.locator(f"nav a[href='{path}']")
        if link.count():
            link.first.click()
            expect(page.locator(f"nav a[href='{path}'][aria-current=page]").first).to_be_visible()
        else:
            page.goto(path)
        expect(page.get_by_role("heading", level=1).first).to_be_visible()
        expect(page.locator("[data-loading]")).to_have_count(0)
        expect(page.get_by_text("You do not have access")).to_have_count(0)
        yield path
        found = page.locator("nav a").evaluate_all("(links) => links.map((link) => link.pathname)")
        pending += [each for each in dict.fromkeys(found) if each not in seen]
        seen.update(found)


def list_controls(page: Page) -> set[str]:
    """Return the names of a page's buttons, of its links to forms, and of the items in its menus."""
    names = set(page.get_by_role("main").evaluate(LIST_CONTROLS))
    for trigger in page.locator("main [aria-haspopup=menu]").all():
        trigger.click()
        names.update(page.get_by_role("menu").evaluate(LIST_CONTROLS))
        page.keyboard.press("Escape")
        expect(page.get_by_role("menu")).to_have_count(0)
    return names


def test_user_signs_in_and_makes_a_claim(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(401, "/api/auth/login")
    add_user_over_http(node.url, node.token, "ada", "deployer", "vision")
    page = open_page("/ui/gpus/claims", signed_in=False)
    sign_in(page, "ada", "not-the-password")
    expect(page.get_by_role("alert")).to_have_text("Incorrect user name or password.")
    assert_accessible(page)
    sign_in(page, "ada")
    page.get_by_role("link", name="New claim").first.click()
    fill_form(page, "notebook", f"echo has $IARNET_DEVICES; {ENDLESS}")
    expect(page.get_by_role("button", name="Project: "), "her only project is not mentioned").to_have_count(0)
    click(page, "Create claim")
    expect_state(page, "Running")
    expect(page.get_by_role("log")).to_contain_text("has gpu0")
    claim = node.api("GET", f"/api/v1/claims/{page.url.rpartition('/')[2]}").json()
    assert (claim["actor"], claim["project"]) == ("ada", "vision")
    click(page, "Stop")
    confirm(page, "Stop notebook?", "Stop")
    expect_state(page, "Stopped")

    token = page.evaluate("localStorage['iarnet.token']")
    with page.expect_response("**/api/auth/logout"):
        click(page, "Sign out")
    expect_title(page, "Sign in")
    assert not re.search("iarnet.(token|session)", page.evaluate("Object.keys(localStorage).join()"))
    assert httpx.get(f"{node.url}/api/auth/me", headers=bearer(token), trust_env=False).status_code == 401


def test_tabs_take_turns_with_the_refresh_token(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(401)
    browser_errors.allow("WebSocket connection to .* failed")
    add_user_over_http(node.url, node.token, "tabs", "viewer", "vision")
    first = open_page("/ui/projects", signed_in=False)
    sign_in(first, "tabs")
    expect_title(first, "Projects")
    tabs = [first, first.context.new_page(), first.context.new_page()]

    # The first renewal is held back until every tab has been refused, and therefore wants to renew too.
    held: list[Route] = []
    first.context.route("**/api/auth/refresh", lambda route: held.append(route))
    first.evaluate("localStorage['iarnet.token'] = 'expired'")
    for tab in tabs:
        with tab.expect_response(lambda response: response.status == 401):
            tab.goto("/ui/projects")
    until(lambda: first.evaluate("true") and held, "a tab renews")
    held[0].continue_()
    for tab in tabs:
        expect_title(tab, "Projects")
    assert len(held) == 1

    first.context.unroute_all()
    node.api("POST", "/api/v1/users/tabs/revoke").raise_for_status()
    for tab in tabs:
        expect_title(tab, "Sign in")


def test_user_without_a_role_changes_the_password_and_gets_a_role(node: NodeProcess, open_page: OpenPage) -> None:
    add_user_over_http(node.url, node.token, "newcomer")
    page = open_page(signed_in=False)
    sign_in(page, "newcomer")
    expect_title(page, "You have no role yet")
    assert_accessible(page)
    click(page, "Account: newcomer")
    page.get_by_role("menuitem", name="Change password").click()
    page.get_by_label("Current password").fill(PASSWORD)
    for label in ("New password", "Repeat the new password"):
        page.get_by_label(label, exact=True).fill("another-long-password")
    confirm(page, "Change password", "Change password")
    with page.expect_response("**/api/auth/logout"):
        click(page, "Sign out")
    sign_in(page, "newcomer", "another-long-password")
    expect_title(page, "You have no role yet")
    node.api("PUT", "/api/v1/projects/vision/role-bindings/user/newcomer", {"role": "viewer"}).raise_for_status()
    expect_title(page, "Overview")
    page.goto("/ui/audit")
    expect_title(page, "You do not have access to this page")
    assert list_denials(node, "newcomer") == []


@pytest.mark.parametrize("project", ["vision", None])
def test_viewer_is_offered_no_change(
    node: NodeProcess, open_page: OpenPage, workload_paths: list[str], project: str | None
) -> None:
    name = f"viewer-{project or 'all'}"
    token = add_user_over_http(node.url, node.token, name, "viewer", project)
    page = open_page(f"/ui/#token={token}", signed_in=False)
    offered = {path: list_controls(page) for path in visit_all_pages(page, workload_paths)}
    assert {"/ui/tasks/templates", f"/ui/apps/{APP}/settings", "/ui/projects/quotas"} < offered.keys()
    assert ("/ui/network" in offered) == (project is None)
    # The names of an allocation, a provider and a node open their details.
    rows = ["held", node.name, *(each["name"] for each in node.api("GET", "/api/resources").json()["resources"])]
    harmless = re.compile("|".join([HARMLESS, *map(re.escape, rows)]))
    changes = {path: [each for each in names if not harmless.match(each)] for path, names in offered.items()}
    assert {path: names for path, names in changes.items() if names} == {}

    page.goto(f"/ui/apps/{APP}")
    expect_title(page, APP)
    expect(page.get_by_role("button", name="New", exact=True)).to_have_count(0)
    page.get_by_role("button", name="Search").click()
    expect(page.get_by_role("option", name=APP)).to_be_visible()
    expect(page.get_by_role("dialog").get_by_role("group", name="Actions")).to_have_count(0)
    assert list_denials(node, name) == []


@pytest.mark.parametrize("role", ["deployer", "administrator"])
def test_pages_request_only_what_a_project_role_allows(
    node: NodeProcess, open_page: OpenPage, workload_paths: list[str], role: Role
) -> None:
    token = add_user_over_http(node.url, node.token, f"{role}-vision", role, "vision")
    page = open_page(f"/ui/#token={token}", signed_in=False)
    visited = set(
        visit_all_pages(page, [*workload_paths, "/ui/tasks/new", "/ui/import", f"/ui/apps/{APP}/orchestration"])
    )
    assert f"/ui/apps/{APP}/code" in visited
    assert ({"/ui/audit", f"/ui/apps/{APP}/terminal"} < visited) == (role == "administrator")
    page.goto(f"/ui/apps/{APP}")
    expect(page.get_by_role("button", name="More actions")).to_be_visible()
    controls = list_controls(page)
    assert ("Deploy" in controls, "Delete" in controls) == (True, role == "administrator")
    assert list_denials(node, f"{role}-vision") == []


@pytest.mark.usefixtures("workload_paths")
def test_selected_project_narrows_lists_and_receives_new_work(node: NodeProcess, open_page: OpenPage) -> None:
    token = add_user_over_http(node.url, node.token, "mixed", "viewer", "vision")
    node.api("PUT", "/api/v1/projects/default/role-bindings/user/mixed", {"role": "deployer"}).raise_for_status()
    page = open_page(f"/ui/apps#token={token}", signed_in=False)
    card = page.get_by_role("group", name=APP)
    expect(card.locator("[data-project]")).to_have_text("vision")
    expect(card.get_by_role("button")).to_have_count(0)
    select_project(page, "default")
    expect(card).to_have_count(0)
    page.goto(f"/ui/apps/{APP}/variables")
    expect(page.get_by_role("button", name="Project: vision")).to_be_visible()
    expect(page.get_by_text("You do not have access to this page")).to_be_visible()

    select_project(page, "All projects")
    page.goto("/ui/tasks/new")
    expect(page.get_by_label("Project", exact=True).get_by_role("option")).to_have_text(["default"])
    fill_form(page, "placed", "true")
    assert read_command(page)[:3] == ["--project", "default", "run"]
    click(page, "Run task")
    expect(page.locator("main [data-project]")).to_have_text("default")
    assert list_denials(node, "mixed") == []


def test_administrator_sets_up_a_project_and_reviews_it(
    node: NodeProcess, open_page: OpenPage, inspect: Inspect, workload_paths: list[str]
) -> None:
    page = open_page("/ui/projects")
    dialog = page.get_by_role("dialog")
    click(page, "Create a project")
    dialog.get_by_label("Name").fill("speech")
    confirm(page, "Create a project", "Create")
    inspect(page, "projects", "td:text-is('speech')")

    follow(page, "Quotas")
    click(page, "Edit the quota of vision")
    dialog.get_by_label("CPU (cores)").fill("8")
    dialog.get_by_label("Memory (GiB)").fill("16")
    dialog.get_by_label("Model tokens per minute").fill("600")
    command = read_command(dialog)
    confirm(page, "Quota of vision", "Save")
    expect(page.get_by_role("region", name="Quota of vision")).to_contain_text(re.compile(r"cores of 8 cores"))
    quota = node.api("GET", "/api/v1/projects/vision/quota").json()["quota"]
    assert (quota["cpu_millis"], quota["memory_bytes"], quota["workloads"]) == (8000, 16 * 2**30, None)
    assert (quota["requests_per_minute"], quota["tokens_per_minute"]) == (None, 600)
    node.ok(*command)
    assert node.api("GET", "/api/v1/projects/vision/quota").json()["quota"] == quota
    inspect(page, "quotas", "[role=meter]")

    follow(page, "Access")
    click(page, "Add a user")
    dialog.get_by_label("User name").fill("robot")
    dialog.get_by_label("Service account").check()
    confirm(page, "Add a user", "Add")
    inspect(page, "users", "td:text-is('robot')")
    click(page, "Actions for robot")
    page.get_by_role("menuitem", name="Grant a role").click()
    dialog.get_by_label("Project").select_option("speech")
    dialog.get_by_label("Role", exact=True).select_option("deployer")
    dialog.get_by_label("app.exec").check()
    assert_accessible(page)
    confirm(page, "Grant a role", "Grant")
    follow(page, "Grants")
    expect(find_row(page, "robot")).to_contain_text("speechDeployerapp.exec")
    inspect(page, "bindings", "tbody tr")
    follow(page, "Roles")
    inspect(page, "roles", "td:text-is('app.exec')")

    follow(page, "API tokens")
    click(page, "Create a token")
    dialog.get_by_label("Description").fill("nightly")
    dialog.get_by_label("Owner").select_option("robot")
    dialog.get_by_label("Project").select_option("speech")
    confirm(page, "Create a token", "Create")
    headers = bearer(dialog.locator("pre").inner_text())
    click(dialog, "Done")
    caller = httpx.get(f"{node.url}/api/auth/me", headers=headers, trust_env=False).json()
    assert (caller["name"], "app.exec" in caller["projects"]["speech"]) == ("robot", True)
    inspect(page, "tokens", "tbody tr")
    click(page, "Revoke nightly")
    confirm(page, "Revoke nightly", "Revoke")
    assert httpx.get(f"{node.url}/api/auth/me", headers=headers, trust_env=False).status_code == 401
    click(page, "Create a token")
    dialog.get_by_label("Description").fill("notebook")
    dialog.get_by_label("Limit to models").fill("org/small, large")
    confirm(page, "Create a token", "Create")
    click(dialog, "Done")
    expect(find_row(page, "notebook")).to_contain_text("Model org/small, Model large")

    page.goto(f"{workload_paths[0]}/settings#firewall")
    click(page, "Add a rule")
    dialog.get_by_label("Client addresses").fill("127.0.0.0/8")
    confirm(page, "Add a rule", "Add")
    expect(find_row(page, "admit only 127.0.0.0/8")).to_contain_text("Enforced")
    inspect(page, "firewall", "tbody tr")
    click(page, "Remove restrict-sources")
    confirm(page, "Remove restrict-sources", "Remove")
    expect(page.get_by_text("No firewall rules")).to_be_visible()

    follow(page, "Settings", "Costs")
    expect(find_row(page, APP)).to_contain_text("vision")
    inspect(page, "costs", "tbody tr")
    page.get_by_label("Group by").select_option("project")
    expect(find_row(page, APP)).to_have_count(0)
    expect(page.get_by_role("table", name="Statement of vision")).to_contain_text("Core-hours")
    inspect(page, "statements", "h2")
    assert "vision" in download(page, "Export CSV").read_text()
    page.get_by_label("Group by").select_option("model")
    expect(page.get_by_text("No usage in this period")).to_be_visible()
    follow(page, "Advice")
    inspect(page, "advice", f"[role=status]:has-text('{APP}')")
    follow(page, "Peer leases")
    expect(page.get_by_text("No usage records of peer leases")).to_be_visible()

    follow(page, "Audit log")
    inspect(page, "audit", "tbody tr")
    page.get_by_label("Action", exact=True).fill("quota")
    expect(page.locator("tbody tr")).to_have_text([re.compile("local-admin.*quota.manage.*vision.*Succeeded")] * 2)
    exported = download(page, "Export").read_text().splitlines()
    assert [json.loads(line)["action"] for line in exported] == ["quota.manage"] * 2
    click(page, "Verify")
    click(dialog, "Verify")
    expect(dialog).to_contain_text("The log is intact")
    checkpoint = json.loads(dialog.locator("pre").inner_text())
    dialog.get_by_label("Earlier checkpoint").fill(json.dumps(checkpoint | {"sequence": 10**6}))
    click(dialog, "Verify")
    expect(dialog.get_by_role("alert")).to_contain_text("The log has been altered.")
