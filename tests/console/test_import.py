"""The import page: from a repository URL to a running application."""

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.busybox import application, render_manifest, server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import example, repository


def enter_url(page: Page, url: str) -> None:
    page.get_by_label("Repository URL").fill(url)
    page.get_by_label("Repository URL").blur()


def press(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


def deploy(page: Page, node: NodeProcess, app: str) -> None:
    """Deploy the plan that is shown, and wait until the application runs."""
    press(page, "Deploy")
    expect(page).to_have_url(re.compile(f"/ui/apps/{app}/deployments/.+"))

    def read_outcome() -> dict[str, object] | None:
        deployment = node.api("GET", f"/api/v1/apps/{app}").json()["deployment"]
        return deployment if deployment and deployment["status"] != "running" else None

    outcome = until(read_outcome, f"the deployment of {app} ends", 780)
    assert outcome
    assert outcome["status"] == "succeeded", outcome["failure"]


@pytest.mark.main_path
def test_bad_url_is_explained_and_creates_nothing(
    page: Page, node: NodeProcess, browser_errors: BrowserErrors, tmp_path: Path
) -> None:
    browser_errors.allow(r"status of 4\d\d .*/api/v1/refs")
    page.goto("/ui/import")
    enter_url(page, "https://me:hunter2@example.com/shop.git")
    expect(page.get_by_role("alert")).to_contain_text("InvalidUrl")
    expect(page.get_by_role("alert")).to_contain_text("store the token as a credential")
    assert "hunter2" not in page.url
    assert_accessible(page)

    enter_url(page, (tmp_path / "No_Such.git").as_uri())
    expect(page.get_by_label("Application name")).to_have_value("no-such")
    with page.expect_request_finished(lambda request: request.url.endswith("/api/v1/apps")):
        press(page, "Analyze")
    expect(page.get_by_role("button", name="Analyze")).to_be_enabled()
    expect(page.get_by_role("alert")).to_contain_text("RepositoryNotFound")
    until(lambda: node.api("GET", "/api/v1/apps/no-such").status_code == 404, "the failed import is deleted")


def test_corrections_and_missing_variables_survive_a_reload_and_are_deployed(
    page: Page,
    node: NodeProcess,
    browser_errors: BrowserErrors,
    tmp_path: Path,
    take_screenshots: Callable[..., None],
) -> None:
    browser_errors.allow(r"status of 4\d\d .*/draft")
    source = application(tmp_path / "greeter", server())
    subprocess.run(["git", "switch", "-qc", "next"], cwd=source.path, check=True)
    serve = "sh -c 'echo $GREETING $API_KEY > /tmp/index.html && exec httpd -f -p 9000 -h /tmp'"
    source.write(
        "iarnet.yaml", render_manifest(server(command=serve, env="{GREETING: null, API_KEY: null}"))
    ).commit()
    subprocess.run(["git", "switch", "-q", "main"], cwd=source.path, check=True)

    page.goto("/ui/import")
    enter_url(page, source.url)
    page.get_by_label("Branch").select_option("next")
    press(page, "Analyze")
    card = page.get_by_role("group", name="web")
    expect(card).to_contain_text(re.compile(r"8080/http\s*Published\s*iarnet.yaml:\d+"))
    expect(page.get_by_role("button", name="Review plan")).to_be_disabled()
    assert_accessible(page)
    take_screenshots("import-variables", "/ui/import?app=greeter", lambda p, _: p.get_by_text("8080/http").wait_for())

    press(page, "Edit web")
    page.get_by_label("Port", exact=True).fill("ninety")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("is not an integer")
    assert_accessible(page)
    page.get_by_label("Port", exact=True).fill("9000")
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog")).to_be_hidden()
    for name, value in (("GREETING", "hello"), ("API_KEY", "hunter2")):
        page.get_by_label(f"Value of {name}").fill(value)
    page.keyboard.press("Enter")
    expect(page.get_by_role("table", name="Operations")).to_be_visible()
    press(page, "Back")

    page.reload()
    expect(card).to_contain_text(re.compile(r"9000/http\s*Published\s*Overridden"))
    assert "hunter2" not in page.content() + node.api("GET", "/api/v1/apps/greeter/settings").text
    press(page, "Review plan")
    page.reload()
    expect(page.get_by_role("table", name="Operations")).to_contain_text("iarnet-greeter-web-r1-0")
    deploy(page, node, "greeter")
    assert httpx.get(node.address("greeter")).text == "hello hunter2\n"


def test_failed_deployment_asks_for_all_variables_and_continues(
    page: Page, node: NodeProcess, tmp_path: Path
) -> None:
    serve = "sh -c 'echo $GREETING $API_KEY ${EXTRA-unset} > /tmp/index.html && exec httpd -f -p 8080 -h /tmp'"
    web = server(command=serve, env="{GREETING: null, API_KEY: null, EXTRA: null}")
    assert node.cli("deploy", application(tmp_path / "asking", web).url, "--name", "asking").code
    page.goto("/ui/apps/asking/deployments/asking.1")
    form = page.get_by_role("form", name="Required variables")
    form.get_by_label("Value of GREETING").fill("hello")
    form.get_by_label("Value of API_KEY").fill("hunter2")
    form.get_by_role("group", name="EXTRA").get_by_label("Not needed").check()
    assert_accessible(page)
    press(page, "Save and continue")
    expect(page.get_by_test_id("deployment-status")).to_contain_text("Succeeded", timeout=120_000)
    assert httpx.get(node.address("asking")).text == "hello hunter2 unset\n"
    assert "hunter2" not in node.api("GET", "/api/v1/apps/asking/settings").text


def test_compose_variable_is_requested_and_the_abandoned_import_is_discarded(
    page: Page, node: NodeProcess, tmp_path: Path
) -> None:
    compose = "services:\n  web:\n    image: busybox:${TAG:?choose a tag}\n"
    source = repository(tmp_path / "abandoned", **{"compose.yaml": compose})
    page.goto("/ui/import")
    enter_url(page, source.url)
    press(page, "Add credential")
    page.get_by_label("Name", exact=True).fill("abandoned")
    page.get_by_label("Destinations").fill("https://git.example/acme")
    page.get_by_label("Access token").fill("hunter2")
    press(page, "Save")
    expect(page.get_by_label("Credential", exact=True)).to_have_value("credentials/abandoned")
    expect(page.get_by_text("Sent only to https://git.example/acme")).to_be_visible()
    press(page, "Analyze")
    expect(page.get_by_role("group", name="TAG")).to_contain_text("compose.yaml:3 · choose a tag")
    page.get_by_label("Value of TAG").fill("stable")
    press(page, "Save and continue")
    expect(page).to_have_url(re.compile("step=plan"))
    expect(page.locator("[data-component=web]")).to_contain_text("busybox:stable")
    assert node.api("GET", "/api/v1/apps/abandoned").json()["git"]["credential"] == "credentials/abandoned"

    page.goto("/ui/import")
    page.get_by_role("listitem").filter(has_text="abandoned").get_by_role("link", name="Continue").click()
    press(page, "Discard import")
    press(page, "Discard")
    expect(page.get_by_text("Discarded abandoned.")).to_be_visible()
    assert node.api("GET", "/api/v1/apps/abandoned").status_code == 404


@pytest.mark.timeout(900)
def test_url_becomes_a_running_shop(
    page: Page, node: NodeProcess, tmp_path: Path, take_screenshots: Callable[..., None]
) -> None:
    url = example("shop", tmp_path).url
    page.goto("/ui/import")
    enter_url(page, url)
    expect(page.get_by_label("Application name")).to_have_value("shop")
    expect(page.get_by_label("Branch")).to_contain_text("main (default)")
    page.get_by_label("Application name").fill("web-shop")
    press(page, "Analyze")
    expect(page.get_by_text("5 components")).to_be_visible()
    expect(page.get_by_role("group", name="api", exact=True)).to_contain_text(
        re.compile(r"/health\s*api/main.py:\d+")
    )
    assert_accessible(page)
    page.get_by_role("radio", name="Graph").click()
    expect(page.locator("[data-component=api]")).to_contain_text("Depends on postgres, redis")
    assert_accessible(page)

    path = "/ui/import?app=web-shop"
    take_screenshots("import", "/ui/import", lambda p, _: p.get_by_text("web-shop").wait_for())
    take_screenshots("import-cards", path, lambda p, _: p.get_by_role("group", name="redis").wait_for())
    take_screenshots("import-graph", f"{path}&view=graph", lambda p, _: p.locator("[data-component=api]").click())
    take_screenshots("import-plan", f"{path}&step=plan", lambda p, _: p.get_by_role("table").first.wait_for())

    press(page, "Review plan")
    expect(page.get_by_role("table", name="Placement").get_by_role("row")).to_have_count(6)
    assert_accessible(page)
    deploy(page, node, "web-shop")
    assert httpx.get(f"{node.address('web-shop', 'web')}/status", timeout=60).status_code == 200
    path = "/ui/apps/web-shop/orchestration"
    take_screenshots("orchestration", path, lambda p, _: p.locator("[data-component=api]").click())
    page.close()  # it would request the deleted application
    node.ok("apps", "rm", "web-shop", "--yes", "--delete-data")


def test_image_and_pasted_compose_file_run(page: Page, node: NodeProcess) -> None:
    compose = "services: {web: {image: 'nginx:stable', ports: ['80']}}"
    for source, text, app in (("Image", "nginx:stable", "nginx"), ("Compose file", compose, "pasted")):
        page.goto("/ui/import")
        page.get_by_role("radio", name=source).click()
        page.get_by_role("textbox", name=source).fill(text)
        if source != "Image":
            page.get_by_label("Application name").fill(app)
        assert_accessible(page)
        press(page, "Analyze")
        press(page, "Review plan")
        deploy(page, node, app)
        assert httpx.get(node.address(app), trust_env=False).headers["server"].startswith("nginx")
        page.goto("/ui/import")  # the application's own page would report its deletion
        node.ok("apps", "rm", app, "--yes")
