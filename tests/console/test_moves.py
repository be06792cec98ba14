"""The Moves page, and cordoning and draining on the Providers page, with a second Docker engine."""

import json
from collections.abc import Iterator
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen

import docker
import pytest
from playwright.sync_api import Locator, Page, expect

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.console.test_access import find_row, follow
from tests.console.test_apps import click
from tests.console.test_tasks import ENDLESS, WAIT_MS, confirm, read_command
from tests.support.console.browser import Inspect, assert_accessible
from tests.support.node.busybox import application, worker
from tests.support.node.harness import PROGRAMS, NodeProcess, run_node, until
from tests.support.node.hosts import create_internet
from tests.support.node.tasks import describe_script, submit, wait_for_output
from tests.support.providers.docker_engine import IMAGE
from tools.cluster.engines import create_engine, ensure_template

# The first instance ignores SIGTERM, which holds a move at the step `stopping` until the test kills it.
SLOW_TO_STOP = json.dumps("""sh -c 'trap exit TERM; test -e /data/file || trap "" TERM; sleep 900 & wait'""")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    """Start a node whose provider `rack` is an engine on another host."""
    template = ensure_template(docker_url, (IMAGE, HELPER_IMAGE))
    with create_internet() as internet, create_engine(internet.add_host(), template) as engine:
        engine.start()
        engine.wait_until_up()
        with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_GATEWAY__ENABLED="false") as made:
            made.ok("providers", "create", "rack", engine.url)
            yield made


def deploy_store(node: NodeProcess, directory: Path, name: str, **options: str) -> None:
    """Deploy an application with a volume on the node's own engine."""
    source = application(directory / name, worker("store", volumes="{data: /data}", **options))
    node.ok("providers", "cordon", "rack")
    node.ok("deploy", source.url, "--name", name)
    node.ok("providers", "uncordon", "rack")
    node.ok("exec", "-a", name, "store", "--", "sh", "-c", "echo kept > /data/file")


def locate_data(node: NodeProcess, app: str) -> tuple[str, list[str]]:
    """Return the provider that runs an application, and those that have its volume."""
    assert node.ok("exec", "-a", app, "store", "--", "cat", "/data/file").out == "kept\n"
    (instance,) = node.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
    volumes = node.ok("--json", "volumes", "ls", app).json["volumes"]
    return instance["provider_id"], sorted(volume["provider_id"] for volume in volumes)


def expect_status(move: Locator, status: str) -> None:
    expect(move.locator("[data-status]:not([data-status=running])")).to_be_visible(timeout=WAIT_MS)
    assert move.locator("[data-status]").get_attribute("data-status") == status, move.inner_text()


def test_move_is_followed_and_canceled(node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path) -> None:
    deploy_store(node, tmp_path, "stayer", command=SLOW_TO_STOP, stop_grace_period="200s")
    (container,) = node.instances("stayer").values()
    page.goto("/ui/apps/stayer")
    page.get_by_role("link", name="Move store").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Target provider").select_option("rack")
    expect(dialog).to_contain_text("Moves store from local-docker to rack.Volumes: store/data.")
    assert read_command(dialog) == ["apps", "move", "-a", "stayer", "store", "--to", "rack"]
    assert_accessible(page)
    confirm(page, "Move components", "Move")

    move = page.locator("[data-move=stayer]")
    expect(move).to_contain_text("Stopping the components", timeout=WAIT_MS)
    inspect(page, "move-running", "[data-move]")
    click(move, "Cancel move")
    confirm(page, "Cancel the move of stayer?", "Cancel move")
    with docker.APIClient(base_url=node.docker_url, version="auto", timeout=60) as engine:
        engine.kill(container)
    expect_status(move, "cancelled")
    assert locate_data(node, "stayer") == ("local-docker", ["local-docker"])
    node.ok("apps", "rm", "stayer", "--yes")


def test_drain_is_followed_again_and_canceled(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    deploy_store(node, tmp_path, "earlier", command=SLOW_TO_STOP, stop_grace_period="200s")
    deploy_store(node, tmp_path, "later", stop_grace_period="0s")
    (container,) = node.instances("earlier").values()
    page.goto("/ui/providers?provider=local-docker")
    click(page, "Drain")
    dialog = page.get_by_role("dialog", name="Drain local-docker")
    click(dialog, "Cordon and drain")
    until(lambda: "stopping" in node.api("GET", "/api/v1/providers/local-docker/drain").text, "the move waits", 120)
    page.reload()
    click(page, "Drain")
    with page.expect_response("**/drain/cancel") as response:
        click(dialog, "Stop after this move")
    assert response.value.ok
    assert "stays cordoned" in node.ok("providers", "drain", "local-docker", "--cancel").out
    command = [PROGRAMS / "iarnet", "providers", "drain", "local-docker"]
    with Popen(command, env=node.environment, cwd=node.directory, stdin=DEVNULL, stderr=PIPE, text=True) as follower:
        assert follower.stderr
        first = follower.stderr.readline()
        with docker.APIClient(base_url=node.docker_url, version="auto", timeout=60) as engine:
            engine.kill(container)
        assert (first, "The drain was cancelled" in follower.stderr.read()) == ("earlier to rack: stopping\n", True)
    expect_status(dialog.get_by_role("listitem").first, "succeeded")
    expect(dialog).to_contain_text("local-docker is cordoned, but still has later")
    assert [locate_data(node, app)[0] for app in ("earlier", "later")] == ["rack", "local-docker"]
    for app in ("earlier", "later"):
        node.ok("apps", "rm", app, "--yes", "--delete-data")
    node.ok("providers", "uncordon", "local-docker")


def test_provider_is_drained_and_its_move_confirmed(
    node: NodeProcess, page: Page, inspect: Inspect, tmp_path: Path
) -> None:
    deploy_store(node, tmp_path, "leaver", stop_grace_period="1s")
    (task,) = submit(node, describe_script(f"echo started; {ENDLESS}", placement={"providers": ["local-docker"]}))
    wait_for_output(node, task, "started")
    page.goto("/ui/providers?provider=local-docker")
    click(page, "Drain")
    dialog = page.get_by_role("dialog", name="Drain local-docker")
    expect(dialog.get_by_role("listitem")).to_have_text("leaverstore from local-docker to rack · Volumes: store/data")
    expect(dialog).to_contain_text(f"Task {task}")
    assert not node.api("GET", "/api/v1/providers/local-docker").json()["is_cordoned"]
    inspect(page, "drain", "[role=dialog]")
    click(dialog, "Cordon and drain")
    expect_status(dialog.get_by_role("listitem"), "succeeded")
    expect(dialog).to_contain_text(f"local-docker is cordoned, but still has {task}")
    assert locate_data(node, "leaver") == ("rack", ["local-docker", "rack"])

    dialog.get_by_role("link", name="Confirm the moves").click()
    move = page.locator("[data-move=leaver]")
    expect_status(move, "awaiting-confirmation")
    inspect(page, "moves", "[data-move]")
    click(move, "Confirm move")
    page.get_by_label("Type leaver to confirm").fill("leaver")
    confirm(page, "Delete the unused copy on local-docker?", "Delete copy")
    expect_status(move, "completed")
    assert locate_data(node, "leaver") == ("rack", ["rack"])

    follow(page, "Infrastructure")
    expect(find_row(page, "local-docker")).to_contain_text("Cordoned")
    click(page, "Docker on this machine")
    click(page, "Uncordon")
    expect(page.get_by_text("Cordoned")).to_have_count(0)
    click(page, "Cordon")
    expect(page.get_by_role("dialog").get_by_text("Cordoned")).to_be_visible()
    assert node.ok("--json", "providers", "uncordon", "local-docker").json["is_cordoned"] is False
    expect(page.get_by_text("Cordoned")).to_have_count(0)
