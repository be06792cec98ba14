"""The credentials of image registries."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import docker
import pytest
from playwright.sync_api import Page, expect

from tests.console.test_access import list_denials
from tests.console.test_apps import click
from tests.console.test_deployments import expect_status, start_deployment
from tests.console.test_tasks import confirm, read_command
from tests.support.console.browser import BrowserErrors, Inspect
from tests.support.node.busybox import application, server
from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.private_registry import PASSWORD, USERNAME, PrivateRegistry, run_private_registry
from tests.support.users import add_user_over_http


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateRegistry]:
    with run_private_registry(tmp_path_factory.mktemp("registry") / "server") as running:
        yield running


@pytest.fixture(scope="module")
def node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, registry: PrivateRegistry
) -> Iterator[NodeProcess]:
    """Start a node for this file, whose users would change the sign-in page of the shared one."""
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_BUILDS__ALLOWED_HOSTS=registry.address) as made:
        yield made


def push_image(docker_url: str, name: str) -> None:
    with closing(docker.APIClient(docker_url)) as engine:
        engine.tag(IMAGE, name)
        output = engine.push(name, auth_config={"username": USERNAME, "password": PASSWORD})
        engine.remove_image(name)
    assert "errorDetail" not in output, output


def test_credential_makes_a_private_image_deployable(
    node: NodeProcess,
    page: Page,
    registry: PrivateRegistry,
    docker_url: str,
    browser_errors: BrowserErrors,
    inspect: Inspect,
    tmp_path: Path,
) -> None:
    browser_errors.allow_status(400, "/registries")
    push_image(docker_url, f"{registry.address}/private")
    source = application(tmp_path / "app", server(image=f"{registry.address}/private"))
    page.goto(start_deployment(node, "private-image", source.url))
    expect_status(page, 1, "Failed")
    page.get_by_role("region", name="Failure").get_by_role("link", name="Registries").click()
    click(page, "Add credential")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Registry", exact=True).fill(registry.address)
    dialog.get_by_label("User name").fill(USERNAME)
    dialog.get_by_label("Password").fill("wrong")
    click(dialog, "Save")
    expect(dialog.get_by_role("alert")).to_contain_text("InvalidInput")
    inspect(page, "registry-add", "h1")
    dialog.get_by_label("Password").fill(PASSWORD)
    assert read_command(dialog)[-5:] == ["registries", "set", registry.address, "--username", USERNAME]
    confirm(page, "Add credential", "Save")
    inspect(page, "registries", "tbody tr")
    assert PASSWORD not in page.content()
    node.ok("retry", "private-image")
    assert HTTP.get(node.address("private-image", "web")).text == "ok\n"


def test_credentials_belong_to_projects(node: NodeProcess, open_page: Callable[..., Page]) -> None:
    def list_usernames() -> list[str]:
        lists = (node.api("GET", f"/api/v1/registries?project={name}").json() for name in ("default", "vision"))
        return [
            each["username"] for found in lists for each in found["registries"] if each["registry"] == "registry.test"
        ]

    node.api("POST", "/api/v1/projects", {"name": "vision"}).raise_for_status()
    for project in ("default", "vision"):
        body = {"username": f"{project}-bot", "password": PASSWORD, "verify": False}
        node.api("PUT", f"/api/v1/registries/registry.test?project={project}", body).raise_for_status()
    token = add_user_over_http(node.url, node.token, "mixed", "administrator", "vision")
    node.api("PUT", "/api/v1/projects/default/role-bindings/user/mixed", {"role": "deployer"}).raise_for_status()
    page = open_page(f"/ui/registries#token={token}", signed_in=False)
    expect(page.locator("tbody tr")).to_contain_text(["default-bot", "vision-bot"])
    expect(page.get_by_role("row", name="default-bot").get_by_role("button")).to_have_count(0)

    click(page, "Replace the credential for registry.test")
    page.get_by_label("User name").fill("grace")
    page.get_by_label("Password").fill("another")
    page.get_by_label("Check the credential").uncheck()
    confirm(page, "Replace the credential", "Save")
    assert list_usernames() == ["default-bot", "grace"]
    click(page, "Remove the credential for registry.test")
    confirm(page, "Remove the credential", "Remove")
    assert list_usernames() == ["default-bot"]

    for username, pull_only in (("writer", False), ("reader", True)):
        body = {"username": username, "password": PASSWORD, "verify": False, "pull_only": pull_only}
        node.api("PUT", "/api/v1/registries/registry.test?project=vision", body).raise_for_status()
    page.reload()
    click(page.get_by_role("row", name="reader Pull-only"), "Remove the credential for registry.test")
    confirm(page, "Remove the credential", "Remove")
    assert list_usernames() == ["default-bot", "writer"]
    assert list_denials(node, "mixed") == []
