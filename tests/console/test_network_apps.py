"""The console of an admin node shows the applications of other controllers."""

from collections.abc import Callable
from pathlib import Path

from playwright.sync_api import Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.admin_pair import run_admin_pair
from tests.support.node.busybox import application, worker
from tests.support.node.harness import until


def test_application_of_another_controller(
    tmp_path: Path, docker_url: str, open_page: Callable[..., Page], browser_errors: BrowserErrors
) -> None:
    with run_admin_pair(tmp_path, docker_url) as (controller, admin):
        app, badge = f"net-{controller.name}", f"Controlled by {controller.name}"
        greeter = worker("greeter", "sh -c 'echo hello-from-afar; exec sleep 1000000'", stop_grace_period="1s")
        controller.ok("deploy", application(tmp_path / "source", greeter).url, "--name", app)
        until(lambda: admin.api("GET", "/api/v1/apps").json()["apps"], "the admin node has the record")

        page = open_page("/ui/apps", node=admin)
        card = page.get_by_role("group", name=app)
        expect(card).to_contain_text(badge)
        card.get_by_role("link", name=app).click()
        expect(page.get_by_text("1 / 1")).to_be_visible()
        expect(page.get_by_text(badge)).to_be_visible()
        assert_accessible(page)
        controller.ok("scale", "-a", app, "greeter=2")
        expect(page.get_by_text("2 / 2")).to_be_visible()

        page.goto(f"/ui/apps/{app}/logs")
        expect(page.get_by_text("hello-from-afar").first).to_be_visible()
        page.goto(f"/ui/apps/{app}/deployments")
        expect(page.get_by_text("change.succeeded").first).to_be_visible()

        browser_errors.allow_status(503)
        controller.kill()
        expect(page.get_by_text(f"iarnet apps adopt {app}").first).to_be_visible()
        expect(page.get_by_role("button", name="Deploy", exact=True)).to_be_hidden()

        page.goto("/ui/network")
        page.get_by_role("button", name=f"Adopt {app}").click(timeout=60_000)
        page.get_by_role("dialog").get_by_role("button", name="Adopt", exact=True).click()
        expect(page.get_by_text(f"This node now controls {app}.")).to_be_visible()
        assert_accessible(page)
        page.close()
