"""One-off commands on an application's Jobs tab."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.console.test_access import list_denials
from tests.console.test_apps import click
from tests.console.test_tasks import expect_state, read_command
from tests.support.console.browser import Inspect
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node
from tests.support.users import add_user_over_http


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node for this file, whose users would change the sign-in page of the shared one."""
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def test_command_runs_with_the_variables_of_its_component(
    node: NodeProcess, page: Page, open_page: Callable[..., Page], inspect: Inspect, tmp_path: Path
) -> None:
    source = application(tmp_path / "app", worker("audit", replicas="0"), worker("clerk", env="{LEDGER: north}"))
    node.ok("deploy", source.url, "--name", "ledger")
    page.goto("/ui/apps/ledger/jobs")
    page.get_by_label("Component", exact=True).select_option("clerk")
    page.get_by_label("Command", exact=True).fill("sh -c 'echo")
    expect(page.get_by_role("button", name="Run command")).to_be_disabled()
    page.get_by_label("Command", exact=True).fill("sh -c 'echo closed $LEDGER'")
    command = read_command(page.locator("form"))
    click(page, "Run command")
    expect_state(page, "succeeded")
    expect(page.get_by_role("log")).to_contain_text("closed north")
    page.go_back()
    inspect(page, "one-off-command", "[data-task]")

    token = add_user_over_http(node.url, node.token, "ledger-deployer", "deployer", "default")
    deployer = open_page(f"{page.url}#token={token}", signed_in=False)
    expect(deployer.locator("[data-task]")).to_have_count(1)
    expect(deployer.get_by_role("button", name="Run command")).to_have_count(0)
    assert list_denials(node, "ledger-deployer") == []
    assert "closed north" in node.ok(*command).out
