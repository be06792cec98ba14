"""The `logs` and `terminal` tabs, on an application whose output the tests write."""

from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, until

APP = "runs-output"
STDOUT, STDERR = "/proc/1/fd/1", "/proc/1/fd/2"
HOSTILE_ESCAPES = r"\033]8;;http://evil.invalid\033\\link\033]8;;\033\\ \033]52;c;ZXZpbA==\007\033]0;title\007"


@pytest.fixture(scope="module")
def source_url(tmp_path_factory: pytest.TempPathFactory) -> str:
    components = worker("api", replicas="2"), worker("mail"), worker("bulk")
    return application(tmp_path_factory.mktemp("output") / "source", *components).url


@pytest.fixture(scope="module")
def deployed(node: NodeProcess, source_url: str) -> Iterator[NodeProcess]:
    node.ok("deploy", source_url, "--name", APP)
    yield node
    node.ok("apps", "rm", APP, "--yes")


def run_script(node: NodeProcess, component: str, script: str, instance: str | None = None) -> None:
    body = {"command": ["sh", "-c", script], "instance": instance}
    result = node.api("POST", f"/api/v1/apps/{APP}/components/{component}/exec", body).json()
    assert result["exit_code"] == 0, result


def list_api_instances(node: NodeProcess) -> list[str]:
    return sorted(name for name in node.instances(APP) if "-api-" in name)


def download_lines(page: Page) -> list[str]:
    """Download the log, and return its lines without their time and instance."""
    with page.expect_download() as download:
        page.get_by_role("button", name="Download").click()
    return [line.split(" ", 2)[2] for line in Path(download.value.path()).read_text().splitlines()]


def test_hostile_output_stays_inert(page: Page, deployed: NodeProcess) -> None:
    page.goto(f"/ui/apps/{APP}/logs?component=mail")
    markup = "<img src=x onerror=alert(1)><script>alert(2)</script><a href=//evil.invalid>a</a>"
    lines = [markup, rf"{HOSTILE_ESCAPES}\033[2J\033[8mshown", r"\033[31mred\033[0m plain", "'$(printf %060000d 0)'"]
    run_script(deployed, "mail", "; ".join(rf"printf '{line}\n' > {STDOUT}" for line in lines))
    log = page.get_by_role("log")
    expect(log.locator("[data-index]")).to_contain_text([markup, "link shown", "red plain", "56,000 more characters"])
    expect(log.locator("img, script, a")).to_have_count(0)
    red, plain = (log.get_by_text(text).evaluate("(e) => getComputedStyle(e).color") for text in ("red", "plain"))
    assert red != plain
    assert download_lines(page) == [markup, "link shown", "red plain", "0" * 4000 + "…"]

    page.get_by_role("button", name="Wrap long lines").click()
    until(lambda: log.evaluate("(e) => e.scrollWidth <= e.clientWidth"), "the long line wraps")
    assert_accessible(page)


def test_lines_are_filtered_and_searched(
    page: Page, deployed: NodeProcess, take_screenshots: Callable[..., None]
) -> None:
    first, second = list_api_instances(deployed)
    requests = r"for n in $(seq 40); do printf 'GET /orders/%d \033[32m200\033[0m %dms\n' $n $((n % 7 + 3)); done"
    run_script(deployed, "api", f"{requests} > {STDOUT}", first)
    run_script(deployed, "api", f"echo 'timeout: the queue did not respond' > {STDERR}", second)
    path = f"/ui/apps/{APP}/logs"
    take_screenshots("logs", f"{path}?q=orders/3", lambda shown, _: shown.locator("mark").first.wait_for())
    page.goto(path)
    page.get_by_label("Component").select_option("api")
    expect(page.get_by_text("41 lines")).to_be_visible()

    page.get_by_label("Search logs").fill("ORDERS/4")
    current = page.get_by_role("log").locator("[aria-current]")
    expect(current).to_contain_text("GET /orders/40 ")
    page.get_by_role("button", name="Previous match").click()
    expect(current).to_contain_text("GET /orders/4 ")
    expect(current.locator("mark")).to_be_in_viewport()
    expect(page.get_by_text("1 of 2")).to_be_visible()
    assert_accessible(page)
    page.get_by_label("Search logs").clear()

    page.get_by_label("Stream").select_option("stderr")
    expect(page.get_by_role("log").locator("[data-index]")).to_contain_text(["timeout: the queue"])
    expect(page.get_by_text("1 line", exact=True)).to_be_visible()
    page.get_by_label("Instance", exact=True).select_option(first)
    page.reload()
    expect(page.get_by_text("No lines match")).to_be_visible()


def test_lines_of_former_instances_are_shown(page: Page, deployed: NodeProcess) -> None:
    [former] = (name for name in deployed.instances(APP) if "-mail-" in name)
    run_script(deployed, "mail", f"echo 'before the restart' > {STDOUT}")
    deployed.ok("apps", "restart", APP, "-c", "mail")
    run_script(deployed, "mail", f"echo 'after the restart' > {STDOUT}")
    page.goto(f"/ui/apps/{APP}/logs?component=mail")
    page.get_by_label("Period").select_option("15m")
    rows = page.get_by_role("log").locator("[data-index]")
    expect(rows.last).to_contain_text("after the restart")
    page.get_by_label("Instance", exact=True).select_option(former)
    expect(rows.last).to_contain_text("mail-r1-0before the restart")


def test_availability_is_shown(page: Page, deployed: NodeProcess, take_screenshots: Callable[..., None]) -> None:
    until(lambda: deployed.api("GET", f"/api/v1/apps/{APP}/availability").json()["up_s"], "it is observed")
    path = f"/ui/apps/{APP}/metrics"
    take_screenshots("availability", path, lambda shown, _: shown.locator("dl dd").first.wait_for())
    page.goto(path)
    card = page.get_by_role("region", name="Availability")
    card.get_by_label("Availability window").select_option("1h")
    expect(card.get_by_role("definition").first).to_contain_text("%")
    expect(card.get_by_role("img").last).to_be_visible()
    assert_accessible(page)


def test_huge_log_is_bounded_and_searchable(page: Page, deployed: NodeProcess) -> None:
    page.goto(f"/ui/apps/{APP}/logs?component=bulk&tail=100000")
    log = page.get_by_role("log")
    run_script(deployed, "bulk", f"echo first > {STDOUT}")
    expect(log).to_contain_text("first")
    run_script(deployed, "bulk", f"seq 100000 | sed 's/.*/row & end/' > {STDOUT}")
    expect(log.get_by_text("row 100000 end")).to_be_in_viewport(timeout=240_000)
    expect(page.get_by_text("100,000 lines")).to_be_visible()
    expect(page.get_by_text("Older lines were dropped")).to_be_visible()
    assert log.locator("[data-index]").count() < 100

    page.get_by_label("Search logs").fill("row 54321 ")
    expect(log.locator("mark")).to_be_in_viewport()
    page.get_by_label("Search logs").clear()
    expect(log.get_by_text("row 100000 end")).to_be_in_viewport()

    log.press("Home")
    expect(log.get_by_text("row 1 end")).to_be_in_viewport()
    run_script(deployed, "bulk", f"echo last > {STDOUT}")
    expect(page.get_by_role("button", name="Show new lines")).to_be_visible()
    expect(log.get_by_text("row 1 end")).to_be_in_viewport()
    page.get_by_role("button", name="Show new lines").click()
    expect(log.get_by_text("last")).to_be_in_viewport()


def test_terminal_runs_commands_in_the_chosen_instance(
    page: Page, deployed: NodeProcess, take_screenshots: Callable[..., None]
) -> None:
    def enter(command: str, shown: Page = page) -> None:
        shown.keyboard.insert_text(command)
        shown.keyboard.press("Enter")

    def show_shell(shown: Page, language: str) -> None:
        shown.locator("form button[type=submit]").click()
        expect(shown.locator(".xterm-rows")).to_contain_text("#")
        enter("ls --color /; ps", shown)
        expect(shown.locator(".xterm-rows")).to_contain_text("PID")

    second = list_api_instances(deployed)[1]
    run_script(deployed, "api", "echo only-here > /tmp/marker", second)
    page.goto(f"/ui/apps/{APP}/terminal")
    page.evaluate("navigator.clipboard.writeText('untouched')")
    page.get_by_label("Instance").select_option(second)
    page.get_by_role("button", name="Connect").click()
    screen = page.locator(".xterm-rows")
    expect(screen).to_contain_text("#")
    enter("cat /tmp/marker")
    expect(screen).to_contain_text("only-here")
    assert_accessible(page)

    rows_before = screen.locator("> div").count()
    page.set_viewport_size({"width": 1440, "height": 1200})
    expect(screen.locator("> div")).not_to_have_count(rows_before)
    enter("echo size $(stty size)")
    expect(screen).to_contain_text(f"size {screen.locator('> div').count()} ")

    enter(rf"clear; printf '{HOSTILE_ESCAPES}%s\n' $((6 * 7))")
    expect(screen).to_contain_text("link 42")
    expect(screen.locator("[class*=xterm-underline]")).to_have_count(0)
    assert page.evaluate("navigator.clipboard.readText()") == "untouched"
    enter("exit 7")
    expect(page.get_by_text("Exited with code 7")).to_be_visible()

    page.get_by_label("Command", exact=True).fill("absent-shell")
    page.get_by_role("button", name="Connect").click()
    expect(page.get_by_text("The image may not contain this command.")).to_be_visible()
    take_screenshots("terminal", f"/ui/apps/{APP}/terminal", show_shell)


def test_log_resumes_after_a_node_restart(
    open_page: Callable[..., Page], own_node: NodeProcess, tmp_path: Path, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_disconnection()
    counter = worker("counter", "sh -c 'n=0; while :; do n=$((n + 1)); echo $n; sleep 0.2; done'")
    own_node.ok("deploy", application(tmp_path / "source", counter).url, "--name", "runs-resumed")
    own_node.extra["IARNET_LISTEN_ADDR"] = f"127.0.0.1:{urlsplit(own_node.url).port}"
    page = open_page("/ui/apps/runs-resumed/logs", node=own_node)
    expect(page.get_by_role("log")).to_be_visible()
    own_node.kill()
    expect(page.get_by_text("Reconnecting", exact=True).last).to_be_visible()
    before = len(download_lines(page))
    own_node.up()
    until(lambda: len(download_lines(page)) > before + 10, "later lines arrive")
    lines = download_lines(page)
    assert lines == [str(n + 1) for n in range(len(lines))]


def test_line_links_to_its_trace(page: Page, node: NodeProcess, tmp_path: Path) -> None:
    trace = "0af7651916cd43dd8448eb211c80319c"
    talker = worker(
        "api", f"sh -c 'echo ready; echo GET /orders trace_id={trace}; sleep 9999'", stop_grace_period="0s"
    )
    node.ok("deploy", application(tmp_path / "linked", talker).url, "--name", "linked")
    page.goto("/ui/apps/linked/logs")
    link = page.get_by_role("log").get_by_role("link", name="Trace")
    expect(link).to_have_attribute("href", f"https://traces.example.org/trace/{trace}")
    assert_accessible(page)
    page.goto("/ui/apps")
    node.ok("apps", "rm", "linked", "--yes")
