"""Variables are pasted, edited and removed, and applied together."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.console.test_apps import click
from tests.support.console.browser import BrowserErrors, Inspect
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.repository import repository

APP = "billing"
SECRET = "correct-horse-battery"
COMPOSE = """
services:
  web:
    image: busybox:stable
    command: sh -c 'mkdir /tmp/www && env > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www'
    ports: ["8080"]
    stop_grace_period: 1s
    environment: [MODE, OLD, URL, API_KEY]
"""


def paste(page: Page, text: str, *, is_secret: bool = False) -> None:
    click(page, "Paste env file")
    page.get_by_role("textbox", name="Env file").fill(text)
    page.get_by_label("Store all as secrets").set_checked(is_secret)
    click(page, "Add to changes")


def test_changes_are_applied_in_one_deployment(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, inspect: Inspect, tmp_path: Path
) -> None:
    def apply() -> dict[str, str]:
        with page.expect_response(lambda response: response.request.method == "PATCH") as sent:
            click(page, "Apply changes")
        assert sent.value.ok, sent.value.text()
        expect(page.get_by_role("button", name="Apply changes")).to_have_count(0)
        until(lambda: read_deployment()["run_id"] == sent.value.json()["run"]["run_id"], "the deployment starts")
        until(lambda: read_deployment()["status"] == "succeeded", "the deployment succeeds", 180)
        return dict(line.split("=", 1) for line in HTTP.get(node.address(APP, "web")).text.splitlines())

    def read_deployment() -> dict:
        return dict(node.api("GET", f"/api/v1/apps/{APP}").json()["deployment"])

    browser_errors.allow_status(400, "/env/parse")
    source = repository(tmp_path / APP, compose_DOT_yaml=COMPOSE)
    node.ok("deploy", source.url, "--name", APP, "--env", "MODE=slow", "--env", "OLD=1")
    page.goto(f"/ui/apps/{APP}/variables")
    dialog = page.get_by_role("dialog")
    paste(page, "HOST=db\nnot a variable")
    expect(dialog.get_by_role("alert")).to_contain_text(".env:2")
    inspect(page, "variables-paste", "tbody tr")
    dialog.get_by_role("textbox").fill("# database\nexport HOST=db\nURL=http://${HOST}/a\nOLD=1")
    click(dialog, "Add to changes")
    paste(page, f"API_KEY={SECRET}", is_secret=True)
    click(page, "Undo the change to HOST")
    click(page, "Remove OLD")
    click(page, "Edit MODE")
    dialog.get_by_label("Value").fill("a b")
    click(dialog, "Add to changes")
    click(page, "Add variable")
    dialog.get_by_label("Name").fill("TOKEN")
    dialog.get_by_label("Value").fill(f"{SECRET}-web")
    dialog.get_by_label("Store as a secret").check()
    dialog.get_by_label("Scope").select_option("web")
    click(dialog, "Add to changes")
    expect(page.get_by_text("5 changes are not applied yet")).to_be_visible()
    inspect(page, "variables", "tbody tr")
    assert SECRET not in page.content() + page.evaluate("JSON.stringify([localStorage, sessionStorage])")

    env = apply()
    expected = {"MODE": "a b", "URL": "http://db/a", "API_KEY": SECRET, "TOKEN": f"{SECRET}-web", "OLD": None}
    assert {name: env.get(name) for name in expected} == expected
    assert read_deployment()["number"] == 2
    expect(page.locator("tbody tr")).to_contain_text(["Applied"] * 4)
    click(page, "Edit API_KEY")
    expect(dialog.get_by_label("Value")).to_have_value("")
    click(dialog, "Cancel")

    paste(page, f"API_KEY={SECRET}-2")  # a secret stays one
    click(page, "Remove TOKEN")
    env = apply()
    assert (env["API_KEY"], env.get("TOKEN")) == (f"{SECRET}-2", None)
    for path in (f"v1/apps/{APP}/env", f"v1/apps/{APP}/revisions/3/changes?since=1", f"applications/{APP}"):
        text = node.api("GET", f"/api/{path}").text
        assert "a b" in text
        assert SECRET not in text
    page.goto(f"/ui/apps/{APP}/deployments?revision=2")
    expect(page.get_by_role("listitem").filter(has_text="env.TOKEN")).to_contain_text("Secret")
    assert SECRET not in page.content()

    before = node.api("GET", f"/api/v1/apps/{APP}/env").json()
    for components, code in (({"web": {"unset": ["ABSENT"]}}, 404), ({"wbe": {"env": {"A": "b"}}}, 400)):
        refused = node.api("PATCH", f"/api/v1/apps/{APP}/env", {"env": {"MODE": "c"}, "components": components})
        assert refused.status_code == code, refused.text
    assert node.api("GET", f"/api/v1/apps/{APP}/env").json() == before
