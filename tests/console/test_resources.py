"""The pages for managed resources, their bindings and backups, and for services."""

import json
import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.console.test_access import find_row, follow, list_controls, list_denials
from tests.console.test_apps import click
from tests.console.test_tasks import MARKUP, WAIT_MS, confirm, expect_state, read_command
from tests.e2e.data.test_backups import query
from tests.support.console.browser import BrowserErrors, Inspect
from tests.support.data.backups import require_restic
from tests.support.data.s3_server import ACCESS_KEY, SECRET_KEY, run_s3_server
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node
from tests.support.traffic.http_backend import run_backend
from tests.support.users import add_user_over_http

OpenPage = Callable[..., Page]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_RATE_LIMITS__ENABLED="false") as made:
        yield made


def expect_outcome(page: Page, text: str) -> None:
    """Wait for the end of a run, and fail with its error unless it is reported with this text."""
    failure = page.locator("main [role=alert]:has(button)")
    expect(page.get_by_text(text, exact=True).or_(failure)).to_be_attached(timeout=WAIT_MS)
    assert failure.all_text_contents() == []


def find_dialog(page: Page, title: str) -> Locator:
    return page.get_by_role("dialog", name=title)


def test_database_is_created_bound_rotated_and_deleted(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, inspect: Inspect, tmp_path: Path
) -> None:
    def read_password() -> str:
        return node.ok("exec", "-a", "reader", "job", "--", "sh", "-c", "echo $DB_PGPASSWORD").out.strip()

    browser_errors.allow_status(400, "/api/v1/resources")
    source = application(tmp_path / "reader", worker("job", stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "reader")
    follow(page, "Data")
    click(page, "Create resource")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name", exact=True).fill("orders")
    expect(dialog.get_by_label("version").get_by_role("option")).to_have_text(["15", "16", "17"])
    dialog.get_by_label("database", exact=True).fill("Not valid")
    click(dialog, "Create resource")
    expect(dialog.get_by_role("alert")).to_contain_text("settings.database")
    dialog.get_by_label("database", exact=True).fill("sales")
    assert read_command(dialog) == ["resources", "create", "postgres", "orders", "--set", "database=sales"]
    inspect(page, "resource-create", "form")
    confirm(page, "Create resource", "Create resource")
    expect_outcome(page, "Created orders")
    expect(find_row(page, "orders")).to_contain_text("Ready")
    inspect(page, "resources", "tbody tr")

    page.get_by_role("link", name="orders").click()
    click(page, "Change settings")
    expect(dialog.get_by_label("database", exact=True)).to_be_disabled()
    dialog.get_by_label("memory", exact=True).fill("300Mi")
    assert read_command(dialog) == ["resources", "set", "orders", "--set", "memory=300Mi"]
    confirm(page, "Settings of orders", "Apply")
    expect_outcome(page, "Updated orders")
    expect(page.get_by_role("definition").filter(has_text="300Mi")).to_be_visible()

    click(page, "Bind to an application")
    dialog.get_by_label("Application").select_option("reader")
    dialog.get_by_label("Variable prefix").fill("DB_")
    expect(dialog).to_contain_text("DB_DATABASE_URL")
    assert read_command(dialog) == ["resources", "bind", "-a", "reader", "orders", "--prefix", "DB_"]
    confirm(page, "Bind orders", "Bind")
    expect_outcome(page, "Bound orders to reader")
    expect(find_row(page, "reader")).to_contain_text("Active")
    inspect(page, "resource", "[data-binding]")

    before = read_password()
    connection = page.get_by_role("region", name="Connect")
    expect(connection).to_contain_text("postgresql://app:********@127.0.0.1:15432/sales")
    click(connection, "Show password")
    expect(connection).to_contain_text(f"DB_DATABASE_URL=postgresql://app:{before}@")
    click(page, "Rotate password")
    confirm(page, "Rotate the password of orders?", "Rotate password")
    expect_outcome(page, "Rotated the password of orders")
    assert before != read_password() != ""
    expect(connection).not_to_contain_text(before)

    click(page, "Delete")
    expect(dialog).to_contain_text("Unbind it from these applications first: reader")
    expect(dialog.get_by_role("button", name="Delete")).to_be_disabled()
    click(dialog, "Cancel")
    page.get_by_role("link", name="reader").click()
    click(page, "Unbind orders")
    confirm(page, "Unbind orders from reader?", "Unbind")
    expect_outcome(page, "Unbound orders from reader")
    assert read_password() == ""

    page.goto("/ui/apps/orders")
    expect(page.get_by_role("button", name="Restart", exact=True)).to_be_visible()
    assert not {"Deploy", "Delete", "Scale server"} & list_controls(page), "only the resource changes these"
    page.get_by_role("link", name="Managed resource orders").click()
    click(page, "Delete")
    dialog.get_by_label("Also delete its data").check()
    expect(dialog.get_by_role("button", name="Delete")).to_be_disabled()
    dialog.get_by_label("Type orders to confirm").fill("orders")
    confirm(page, "Delete orders?", "Delete")
    expect_outcome(page, "Deleted orders")
    expect(find_row(page, "orders")).to_have_count(0)
    assert "orders" not in node.ok("volumes", "ls").out


def test_failed_deployment_is_repeated_from_its_resource(node: NodeProcess, page: Page, inspect: Inspect) -> None:
    assert node.cli("resources", "create", "redis", "huge", "--set", "memory=4000Gi").code == 1
    page.goto("/ui/apps/huge/deployments/huge.1")
    inspect(page, "resource-deployment", "text=Open resource")
    expect(page.get_by_role("button", name="Retry")).to_have_count(0)
    page.get_by_role("link", name="Open resource").click()
    expect(page.get_by_role("button", name="Change settings")).to_be_visible()
    expect_state(page, "failed")
    inspect(page, "resource-failed", "dl")
    click(page, "Change settings")
    page.get_by_role("dialog").get_by_label("memory", exact=True).fill("128Mi")
    confirm(page, "Settings of huge", "Apply")
    expect_outcome(page, "Updated huge")
    expect_state(page, "ready")
    page.close()
    node.ok("resources", "rm", "huge", "--delete-data", "--yes")


def test_backup_is_verified_restored_and_deleted(node: NodeProcess, page: Page, inspect: Inspect) -> None:
    require_restic()
    node.ok("resources", "create", "postgres", "ledger")
    query(node, "ledger", "CREATE TABLE entries AS SELECT 1 AS n")
    page.goto("/ui/resources/ledger")
    click(page, "Back up now")
    confirm(page, "Back up ledger", "Back up")
    expect_outcome(page, "Backed up ledger")
    backup = page.locator("[data-backup]").get_attribute("data-backup")
    query(node, "ledger", "DELETE FROM entries")

    follow(page, "Backups")
    # The resource's page has the same button, and stays until the next page has loaded.
    expect(page.get_by_role("heading", level=1)).to_have_text("Backups")
    click(page, f"Restore {backup}")
    dialog = find_dialog(page, f"Restore backup {backup}")
    dialog.get_by_label("Restore into").fill("ledger-copy")
    expect(dialog).to_contain_text("This creates ledger-copy.")
    assert read_command(dialog) == ["backups", "restore", backup, "--as", "ledger-copy"]
    dialog.get_by_label("Restore into").fill("ledger")
    dialog.get_by_label("Safety backup").select_option("none")
    expect(dialog).to_contain_text("you cannot undo the restore")
    dialog.get_by_label("Safety backup").select_option("local")
    assert read_command(dialog) == ["backups", "restore", backup, "--safety-backup", "local"]
    expect(dialog.get_by_role("button", name="Restore")).to_be_disabled()
    dialog.get_by_label("Type ledger to confirm").fill("ledger")
    confirm(page, f"Restore backup {backup}", "Restore")
    expect_outcome(page, "Restored ledger")
    assert query(node, "ledger", "SELECT n FROM entries") == "1"
    expect(find_row(page, "Before a restore")).to_contain_text("Succeeded")
    inspect(page, "backups", "[data-backup]")

    click(page, str(backup))
    click(page, "Verify")
    confirm(page, f"Verify backup {backup}?", "Verify")
    expect_outcome(page, f"Checked backup {backup}")
    history = page.get_by_role("list", name="Restores and verifications").get_by_role("listitem")
    expect(history).to_have_text(
        [re.compile("Verification.*passed the health check"), re.compile("the earlier data")]
    )
    inspect(page, "backup", "[role=dialog] li")
    click(page, "Delete")
    page.get_by_label("Type ledger to confirm").fill("ledger")
    confirm(page, f"Delete backup {backup}?", "Delete")
    expect(page.locator(f"[data-backup='{backup}']")).to_have_count(0)
    node.ok("resources", "rm", "ledger", "--delete-data", "--yes")


def test_targets_and_schedules_are_managed(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, inspect: Inspect, tmp_path: Path
) -> None:
    def add_bucket(url: str, secret_key: str) -> None:
        click(page, "Add target")
        for label, text in (("Name", "offsite"), ("Bucket URL", url), ("Access key ID", ACCESS_KEY)):
            dialog.get_by_label(label, exact=True).fill(text)
        dialog.get_by_label("Secret access key").fill(secret_key)
        assert secret_key not in " ".join(read_command(dialog))
        click(dialog, "Add target")

    require_restic()
    browser_errors.allow_status(409, "/api/v1/backup-targets")
    node.ok("resources", "create", "files", "uploads")
    start = f"{datetime.now(UTC) + timedelta(hours=3):%H:%M}"  # so that the schedule is not due during the test
    page.goto("/ui/backups/targets")
    dialog = page.get_by_role("dialog")
    with run_s3_server(tmp_path / "s3") as url:
        add_bucket(f"{url}/backups/console", SECRET_KEY)
        expect(dialog).to_have_count(0)
        add_bucket(f"{url}/backups/other", "another-secret")
        expect(dialog.get_by_role("alert")).to_contain_text("AlreadyExists")
        click(dialog, "Cancel")
        inspect(page, "backup-targets", "[data-target]")
        click(page, "Key of offsite")
        click(dialog, "Reveal key")
        expect(dialog.locator("pre")).to_have_text(node.ok("backups", "targets", "key", "offsite").out.strip())
        click(dialog, "Done")

        click(page, "Find backups")
        expect(page.get_by_text("The list of backups is up to date").first).to_be_visible()

        follow(page, "Backups")
        click(page, "Edit the schedule of uploads")
        dialog.get_by_label("Interval (hours)").fill("6")
        dialog.get_by_label("Counted from").fill(start)
        dialog.get_by_label("Target").select_option("offsite")
        dialog.get_by_label("Months").fill("12")
        command = read_command(dialog)
        confirm(page, "Edit the schedule of uploads", "Save")
        expect(page.locator("[data-schedule=uploads]")).to_contain_text(
            re.compile(f"Every 6 hours, from {start}.*offsite.*12 monthly")
        )
        inspect(page, "backup-schedules", "[data-schedule]")
        saved = node.api("GET", "/api/v1/backup-schedules?app=uploads").json()["schedules"]
        assert [node.ok("--json", *command).json] == saved
        assert node.ok("--json", "backups", "create", "uploads").json["target"] == "offsite", "its secrets are intact"

    follow(page, "Targets")
    click(page, "Add target")
    dialog.get_by_label("Name").fill("disk")
    dialog.get_by_role("radio", name="Directory").click()
    dialog.get_by_label("Path").fill(str(tmp_path / "disk"))
    dialog.get_by_label("Key of existing backups").fill("a-known-key")
    confirm(page, "Add target", "Add target")
    assert node.ok("backups", "targets", "key", "disk").out.strip() == "a-known-key"
    assert "disk/key" not in node.ok("env", "secrets", "ls").out
    click(page, "Remove disk")
    confirm(page, "Remove the target disk?", "Remove")
    expect(page.locator("[data-target=disk]")).to_have_count(0)
    node.ok("resources", "rm", "uploads", "--delete-data", "--yes")


def test_external_store_is_registered_without_showing_its_password(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    # The notice of its deletion can precede the response, and then its page reads it once more.
    browser_errors.allow_status(404, "/api/v1/resources/vectors")
    with run_backend() as backend:
        page = open_page("/ui/resources?dialog=register", language="zh")
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("名称").fill("vectors")
        dialog.get_by_label("URL").fill(f"http://ada:hunter2@127.0.0.1:{backend.port}")
        assert read_command(dialog) == ["resources", "import", "vectors", "-"]
        confirm(page, "注册现有的数据库或存储", "注册")
        page.get_by_role("link", name="vectors").click()
        expect_state(page, "ready")
        expect(page.get_by_role("main")).to_contain_text(f"127.0.0.1:{backend.port}")
        assert "hunter2" not in page.content()
    assert list_controls(page) == {"删除", "绑定到应用"}
    click(page, "删除")
    confirm(page, "删除 vectors？", "删除")
    expect(page.get_by_role("heading", level=1)).to_have_text("数据库与存储")
    assert node.api("GET", "/api/v1/resources/vectors").status_code == 404


def test_service_is_registered_called_and_configured(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, inspect: Inspect
) -> None:
    browser_errors.allow_status(409, "/config")
    # The notice of its removal can precede the response, and then the open panel reads it once more.
    browser_errors.allow_status(404, "/api/v1/services/billing/config")
    with run_backend() as backend:
        follow(page, "Applications", "Services")
        click(page, "Register service")
        page.get_by_label("Name", exact=True).fill("billing")
        page.get_by_label("Endpoints").fill(backend.url)
        page.get_by_label("Health check path").fill("/health")
        page.get_by_label("Health check interval").fill("1")
        command = read_command(page.get_by_role("dialog"))
        confirm(page, "Register service", "Register")
        expect(find_row(page, "billing")).to_contain_text("1 of 1 healthy")
        registered = node.api("GET", "/api/v1/services/billing").json()["spec"]
        assert node.ok("--json", *command).json["spec"] == registered
        inspect(page, "services", "[data-service]")

        page.get_by_role("link", name="billing").click()
        click(page, "Call")
        call = find_dialog(page, "Call billing")
        call.get_by_label("Method").select_option("POST")
        call.get_by_label("Path").fill("/invoices?limit=1")
        call.get_by_label("Headers").fill("X-Trace: 7")
        call.get_by_label("Body").fill(MARKUP)
        click(call, "Send")
        expect(call.get_by_role("status")).to_have_text("HTTP 200")
        echo = json.loads(call.locator("pre").last.inner_text())
        assert (echo["path"], echo["headers"]["x-trace"], echo["body"]) == ("/invoices?limit=1", "7", MARKUP)
        inspect(page, "service-call", "[role=dialog]")
        click(call, "Close")
        backend.get("/set/health/500")
        expect(page.get_by_role("list", name="Endpoints")).to_contain_text("Unhealthy")

    click(page, "Edit configuration")
    editor = find_dialog(page, "Configuration of billing")
    editor.get_by_label("Values").fill('{"batch_size": 16}')
    node.api("PUT", "/api/v1/services/billing/config", {"values": {"batch_size": 8}}).raise_for_status()
    click(editor, "Save")
    expect(editor.get_by_role("alert"), "a concurrent change is not overwritten").to_contain_text("Conflict")
    click(editor, "Cancel")
    expect(page.locator("pre")).to_contain_text('"batch_size": 8')
    click(page, "Edit configuration")
    editor.get_by_label("Values").fill('{"batch_size": 16}')
    confirm(page, "Configuration of billing", "Save")
    assert node.api("GET", "/api/v1/services/billing/config").json()["values"] == {"batch_size": 16}
    page.get_by_label("Version").select_option("1")
    expect(page.locator("pre")).to_contain_text('"batch_size": 8')
    inspect(page, "service", "[role=dialog] pre")
    click(page, "Remove")
    confirm(page, "Remove billing?", "Remove")
    expect(find_row(page, "billing")).to_have_count(0)


def test_each_role_is_offered_only_its_actions(own_node: NodeProcess, open_page: OpenPage) -> None:
    def list_offers(page: Page, path: str, selector: str, root: str = "main") -> set[str]:
        page.goto(path)
        expect(page.locator(selector).first).to_be_visible()
        expect(page.locator("[data-loading]")).to_have_count(0)
        names = page.locator(f"{root} button").evaluate_all("(all) => all.map((b) => b.ariaLabel ?? b.textContent)")
        return {name.removesuffix(backup).strip() for name in names} - {"", "Close"}

    require_restic()
    node, roles = own_node, ("viewer", "deployer", "operator")
    tokens = [add_user_over_http(node.url, node.token, role, role, "vision") for role in roles]
    node.ok("--project", "vision", "resources", "create", "redis", "sessions")
    backup = node.ok("--json", "backups", "create", "sessions").json["id"]
    with run_backend() as backend:
        node.ok("--project", "vision", "services", "create", "model", backend.url)
        additions = (
            {"Copy"},
            {"Change settings", "Bind to an application", "Back up now", "Verify"}
            | {"Call", "Edit", "Remove", "Edit configuration"},
            {"Rotate password", "Delete", "Restore"},
        )
        expected: set[str] = set()
        for role, token, added in zip(roles, tokens, additions, strict=True):
            page = open_page(f"/ui/#token={token}", node=node, signed_in=False)
            follow(page, "Data")
            expect(page.get_by_role("link", name="Databases and stores")).to_be_visible()
            expect(page.get_by_role("link", name="Backups")).to_have_count(0 if role == "viewer" else 1)
            expected |= added
            loaded = "text=Redis, " if role == "viewer" else "[data-backup]"
            offered = list_offers(page, "/ui/resources/sessions", loaded)
            offered |= list_offers(page, "/ui/services?service=vision/model", "[role=dialog] li", "[role=dialog]")
            assert (offered, list_denials(node, role)) == (expected, [])

        # Without a selected project, a request must name that of the service.
        page = open_page("/ui/services?service=vision/model", node=node)
        click(page, "Call")
        click(page, "Send")
        expect(page.get_by_text("HTTP 200")).to_be_visible()
