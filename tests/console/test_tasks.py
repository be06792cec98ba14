"""The pages for tasks: the list, the queue, the form, templates and a task's own page."""

import re
import shlex
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Locator, Page, Route, expect

from tests.support.console.browser import PHONE, BrowserErrors, assert_accessible
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import IMAGE, describe_script, get_task, submit, wait_for_end

OpenPage = Callable[..., Page]
MARKUP = "<img src=x onerror=alert(1)>"
TASK_URL = re.compile(r"/ui/tasks/[0-9a-f]{12}$")
WAIT_MS = 180_000
ENDLESS = "trap 'exit 0' TERM; sleep 900 & wait"


@pytest.fixture
def single_slot_node(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node that runs one task at a time. Request it before `open_page`, so that it outlives the pages."""
    with run_node(tmp_path / "node", docker_url, IARNET_TASKS__MAX_CONCURRENT="1") as node:
        yield node


def find_row(page: Page, task_id: str) -> Locator:
    return page.locator(f"tr[data-task='{task_id}']")


def expect_state(page: Page, state: str) -> None:
    expect(page.locator("h1 + [data-status]")).to_have_attribute("data-status", state, timeout=WAIT_MS)


def fill_form(page: Page, name: str, script: str) -> None:
    page.get_by_label("Image", exact=True).fill(IMAGE)
    page.get_by_label("Name", exact=True).fill(name)
    page.get_by_label("Command", exact=True).fill(shlex.join(["sh", "-c", script]))
    page.get_by_label("CPU (cores)").fill("0.1")
    page.get_by_label("Memory (MiB)", exact=True).fill("32")


def run_form(page: Page) -> str:
    """Submit the form, and return the ID of the task whose page opens."""
    page.get_by_role("button", name="Run task").click()
    expect(page).to_have_url(TASK_URL)
    return page.url.rpartition("/")[2]


def confirm(page: Page, title: str, button: str) -> None:
    dialog = page.get_by_role("dialog", name=title)
    dialog.get_by_role("button", name=button, exact=True).click()
    expect(dialog).to_have_count(0)


def read_command(scope: Page | Locator) -> list[str]:
    """Return the arguments of the first command that is offered for copying."""
    return shlex.split(scope.locator("[data-command]").first.get_attribute("data-command") or "")[1:]


def download(page: Page, button: str) -> Path:
    with page.expect_download() as started:
        page.get_by_role("button", name=button, exact=True).click()
    return started.value.path()


def wait_for(selector: str) -> Callable[[Page, str], None]:
    def prepare(page: Page, _language: str) -> None:
        page.locator(selector).first.wait_for()
        expect(page.locator("[data-loading]")).to_have_count(0)

    return prepare


@pytest.mark.main_path
def test_task_runs_from_the_form_and_markup_stays_text(open_page: OpenPage) -> None:
    page = open_page("/ui/tasks/new")
    page.get_by_role("button", name="Run task").click()
    expect(page.get_by_label("Image", exact=True)).to_be_focused()
    fill_form(page, "greeting", f'echo "$WHO"; echo "{MARKUP}" >&2')
    page.get_by_role("button", name="Add variable").click()
    page.keyboard.type("WHO")
    page.get_by_label("Value of variable 1").fill("<b>world</b>")
    task_id = run_form(page)

    expect_state(page, "succeeded")
    expect(page.get_by_role("log").locator("[data-stream=stdout]")).to_contain_text("<b>world</b>")
    expect(page.get_by_role("log").locator("[data-stream=stderr]")).to_contain_text(MARKUP)
    expect(page.get_by_role("region", name="Specification")).to_contain_text("WHO=<b>world</b>")
    expect(page.locator("main img, main b")).to_have_count(0)
    assert_accessible(page)

    page.get_by_role("main").get_by_role("link", name="Tasks").click()
    expect(find_row(page, task_id)).to_contain_text(MARKUP)
    expect(page.locator("main img")).to_have_count(0)


def test_refusal_shows_the_nearest_fit_and_a_lost_response_runs_nothing_twice(
    open_page: OpenPage, node: NodeProcess, browser_errors: BrowserErrors, take_screenshots: Callable[..., None]
) -> None:
    browser_errors.allow_status(409, "/api/v1/tasks")
    browser_errors.allow_disconnection()
    node.api("PUT", "/api/v1/secrets/console-tasks", {"value": "0123456789"}).raise_for_status()
    page = open_page("/ui/tasks/new", theme="dark")
    fill_form(page, "only-once", "echo length ${#KEY}")
    page.get_by_role("button", name="Add secret").click()
    page.get_by_label("Name of variable 1").fill("KEY")
    page.get_by_label("Secret of variable 1").select_option("console-tasks")
    page.get_by_text("Placement constraints").click()
    page.get_by_role("checkbox", name="local-docker").check()
    page.get_by_label("Memory (MiB)", exact=True).fill("900000000")
    page.get_by_role("button", name="Run task").click()
    expect(page.get_by_role("alert")).to_contain_text("The nearest fit is local-docker")
    expect(page.get_by_role("alert")).to_be_in_viewport()
    assert_accessible(page)

    def lose_response(route: Route) -> None:
        route.fetch()
        route.abort()

    page.get_by_label("Memory (MiB)", exact=True).fill("32")
    page.route("**/api/v1/tasks", lose_response, times=1)
    page.get_by_role("button", name="Run task").click()
    expect(page.get_by_role("alert")).to_contain_text("RequestInterrupted")
    task_id = run_form(page)
    expect(page.get_by_role("log")).to_contain_text("length 10", timeout=WAIT_MS)
    assert [task["id"] for task in node.api("GET", "/api/v1/tasks?search=only-once").json()["tasks"]] == [task_id]
    take_screenshots("task-new", f"/ui/tasks/new?from={task_id}", wait_for("form"))


def test_failed_task_shows_its_attempts_and_can_be_repeated_and_deleted(
    open_page: OpenPage, node: NodeProcess, browser_errors: BrowserErrors, take_screenshots: Callable[..., None]
) -> None:
    browser_errors.allow_status(404, "/api/v1/tasks/")
    fields = {"retries": 1, "priority": -3, "env": {"NOTE": "a 'b'\nc"}, "user": "nobody", "timeout_s": 0}
    failing = describe_script("echo no input; exit 3", name="failing", **fields)
    failed, skipped = submit(node, failing, describe_script("true", name="afterwards", depends_on=["failing"]))
    page = open_page(f"/ui/tasks/{skipped}")
    expect_state(page, "skipped")
    expect(page.get_by_role("alert")).to_contain_text("DependencyFailed")
    page.get_by_role("region", name="Dependencies").get_by_role("link", name="failing").click()

    expect_state(page, "failed")
    expect(page.get_by_role("alert")).to_contain_text("Next step")
    attempts = page.get_by_role("region", name="Attempts").get_by_role("listitem")
    expect(attempts).to_contain_text(["Exit code 3", "Exit code 3"])
    expect(page.locator("[data-stream]")).to_contain_text(["#1no input", "#2no input"])
    page.get_by_role("combobox", name="Attempt").select_option("2")
    expect(page.locator("[data-stream]")).to_have_text([re.compile("#2no input")])
    expect(page.get_by_role("link", name="Temporal")).to_have_attribute("href", re.compile(rf"=task\.{failed}&"))
    assert_accessible(page)
    take_screenshots("task-failed", f"/ui/tasks/{failed}", wait_for("[role=log]"))

    spec = get_task(node, failed)["spec"]
    _run, *options = read_command(page.get_by_role("region", name="Specification"))
    copied = node.ok("run", "--detach", *options).out.strip()
    assert get_task(node, copied)["spec"] == spec
    page.get_by_role("link", name="Run again").click()
    repeated = run_form(page)
    assert repeated != failed
    assert get_task(node, repeated)["spec"] == spec

    expect_state(page, "failed")
    page.get_by_role("button", name="Delete").click()
    confirm(page, "Delete failing?", "Delete")
    expect(page).to_have_url(re.compile("/ui/tasks$"))
    page.goto(f"/ui/tasks/{repeated}")
    expect(page.get_by_role("alert")).to_contain_text("NotFound")
    wait_for_end(node, copied)


def test_template_is_saved_used_and_deleted(open_page: OpenPage, take_screenshots: Callable[..., None]) -> None:
    page = open_page("/ui/tasks/new")
    fill_form(page, "greeter", "echo {{greeting}} {{who}}")
    page.get_by_role("button", name="Save as template").click()
    page.get_by_label("Description").fill(MARKUP)
    page.get_by_label("Default of greeting").fill("hello")
    assert_accessible(page)
    confirm(page, "Save as template", "Save")
    expect(page.get_by_role("button", name="Start from a template")).to_be_visible()

    page.goto("/ui/tasks/templates")
    expect(page.get_by_role("list", name="Templates")).to_contain_text(MARKUP)
    assert_accessible(page)
    take_screenshots("task-templates", "/ui/tasks/templates", wait_for("main li"))
    page.get_by_role("link", name="Use greeter").click()
    expect(page.get_by_role("dialog").get_by_label("greeting")).to_have_value("hello")
    page.get_by_role("dialog").get_by_label("who").fill("console")
    confirm(page, "Parameters of greeter", "Continue")
    run_form(page)
    expect(page.get_by_role("log")).to_contain_text("hello console", timeout=WAIT_MS)

    page.goto("/ui/tasks/templates")
    page.get_by_role("button", name="Delete greeter").click()
    confirm(page, "Delete template greeter?", "Delete")
    expect(page.get_by_text("No templates yet")).to_be_visible()


def test_files_are_uploaded_downloaded_and_passed_on(
    open_page: OpenPage, tmp_path: Path, take_screenshots: Callable[..., None]
) -> None:
    content = bytes(range(256)) * 5000
    (tmp_path / "data.bin").write_bytes(content)
    page = open_page("/ui/tasks/new")
    script = f'cd "$IARNET_OUTPUT_DIR"; mkdir out; cp "$IARNET_INPUT_DIR/data.bin" out; echo text > "{MARKUP}"'
    fill_form(page, "producer", script)
    page.locator("input[type=file]").set_input_files(tmp_path / "data.bin")
    expect(page.get_by_label("Path of input 1")).to_have_value("data.bin")
    page.get_by_label("Keep output files").check()
    producer = run_form(page)

    expect_state(page, "succeeded")
    expect(page.get_by_role("region", name="Output files")).to_contain_text(MARKUP)
    assert download(page, "Download out/data.bin").read_bytes() == content
    with tarfile.open(download(page, "Download all")) as archive:
        assert {MARKUP, "out/data.bin"} <= set(archive.getnames())
    assert_accessible(page)
    take_screenshots("task-files", f"/ui/tasks/{producer}", wait_for("main li code"))

    page.goto("/ui/tasks/new")
    fill_form(page, "consumer", 'wc -c < "$IARNET_INPUT_DIR/producer/out/data.bin"')
    page.get_by_label("Add a task’s output files").select_option(producer)
    run_form(page)
    expect(page.get_by_role("log")).to_contain_text(str(len(content)), timeout=WAIT_MS)


def test_queue_list_and_overview_follow_the_tasks(
    single_slot_node: NodeProcess, open_page: OpenPage, take_screenshots: Callable[..., None]
) -> None:
    node = single_slot_node
    page = open_page("/ui/tasks", node=node)
    expect(page.get_by_text("No tasks yet")).to_be_visible()
    assert_accessible(page)
    [holder] = submit(node, describe_script(ENDLESS, name="holder", timeout_s=0))
    expect(find_row(page, holder)).to_contain_text("Running", timeout=WAIT_MS)
    *array, urgent, dependent = submit(
        node,
        describe_script("true", name="batch", count=50),
        describe_script("true", name="urgent", priority=5),
        describe_script("true", name="dependent", depends_on=[holder]),
    )
    expect(page.get_by_role("group", name="Waiting")).to_contain_text("52")

    page.get_by_role("link", name="Queue", exact=True).click()
    waiting = page.get_by_role("table", name="Waiting tasks").get_by_role("link")
    expect(waiting.first).to_have_text("urgent")
    expect(waiting.nth(1)).to_have_text("batch[0]")
    expect(find_row(page, urgent)).to_contain_text("tasks.max_concurrent")
    expect(page.get_by_role("group", name="Slots in use")).to_contain_text("1 / 1")
    page.get_by_role("button", name="Show more").click()
    expect(find_row(page, dependent)).to_contain_text("Waiting for its dependency")
    assert_accessible(page)
    take_screenshots("task-queue", "/ui/tasks/queue", wait_for("table"), node)

    page.get_by_role("link", name="All tasks").click()
    page.get_by_role("button", name="Older", exact=True).click()
    expect(page.get_by_role("table").get_by_role("link")).to_have_text(["batch[1]", "batch[0]", "holder"])
    page.get_by_role("searchbox").fill("Batch")
    expect(page.locator("tr[data-task]")).to_have_count(50)
    expect(find_row(page, urgent)).to_have_count(0)
    page.get_by_label("Select all on this page").check()
    bulk = page.get_by_role("region", name="Bulk actions")
    expect(bulk.get_by_role("button", name="Delete")).to_be_disabled()
    bulk.get_by_role("button", name="Stop").click()
    assert read_command(page.get_by_role("dialog")) == ["tasks", "stop", *reversed(array)]
    confirm(page, "Stop 50 tasks?", "Stop")
    expect(find_row(page, array[0])).to_contain_text("Stopped")
    page.get_by_role("searchbox").clear()
    expect(find_row(page, urgent)).to_contain_text("Queued")
    take_screenshots("tasks", "/ui/tasks", wait_for("table"), node)
    page.get_by_label("Select all on this page").check()
    bulk.get_by_role("button", name="Delete").click()
    expect(page.get_by_role("dialog")).to_contain_text("2 selected tasks have not finished")
    confirm(page, "Delete 48 tasks?", "Delete")
    expect(page.locator("tr[data-task]")).to_have_count(5)
    assert_accessible(page)

    page.keyboard.press("Control+k")
    page.get_by_role("dialog").get_by_role("combobox").fill("holder")
    page.get_by_role("option", name="holder").click()
    page.get_by_role("button", name="Stop").click()
    confirm(page, "Stop holder?", "Stop")
    expect_state(page, "stopped")

    page.get_by_role("link", name="Overview", exact=True).click()
    expect(find_row(page, dependent)).to_contain_text("Skipped")
    page.get_by_role("region", name="Recent tasks").get_by_role("link", name="Succeeded 1").click(timeout=WAIT_MS)
    expect(page.get_by_role("table").get_by_role("link")).to_have_text(["urgent"])

    phone = open_page("/ui/tasks", node=node, language="zh", theme="dark", width=PHONE)
    for path, text in (("", "5 个任务"), ("/new", "工作负载"), (f"/{dependent}", "任务配置")):
        phone.goto(f"/ui/tasks{path}")
        expect(phone.get_by_text(text, exact=True)).to_be_visible()
        assert phone.evaluate("document.documentElement.scrollWidth") == PHONE
        assert_accessible(phone)


def test_log_resumes_after_a_node_restart(
    open_page: OpenPage, own_node: NodeProcess, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_disconnection()
    [task_id] = submit(own_node, describe_script("n=0; while :; do echo $((n += 1)); sleep 0.2; done", timeout_s=0))
    own_node.extra["IARNET_LISTEN_ADDR"] = f"127.0.0.1:{urlsplit(own_node.url).port}"
    page = open_page(f"/ui/tasks/{task_id}", node=own_node)
    expect(page.get_by_role("log")).to_be_visible(timeout=WAIT_MS)

    def read_lines() -> list[str]:
        return [line.partition(" ")[2] for line in download(page, "Download").read_text().splitlines()]

    own_node.kill()
    expect(page.get_by_text("The node is unreachable or restarting.")).to_be_visible()
    before = len(read_lines())
    own_node.up()
    until(lambda: len(read_lines()) > before + 10, "later lines arrive", within_s=180)
    lines = read_lines()
    assert lines == [str(n + 1) for n in range(len(lines))]
