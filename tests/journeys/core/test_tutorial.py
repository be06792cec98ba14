"""The commands of docs/tutorial.md run as written in a fresh checkout, and print what the page shows."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import docker
import psutil
import pytest

from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import exclusive_app_name, sweeping_client
from tests.support.shop import RECOVERY_S, keep_ordering
from workers.process.quickstart import CHECKOUT_DIR, Quickstart

pytestmark = pytest.mark.timeout(1800)

FENCE = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
SEPARATOR = "=== next step ==="
# These keep the node apart from other tests. Every other setting is the reader's: the default.
ISOLATION = ("NODE_NAME", "CONTEXTS_FILE", "LISTEN_ADDR", "PEER_LISTEN_ADDR", "TEMPORAL__PORT", "TEMPORAL__UI_PORT")


def read_steps(page: Path) -> list[tuple[str, list[str]]]:
    """Return each `sh` block with the lines of the `text` block that follows it."""
    steps: list[tuple[str, list[str]]] = []
    for language, body in FENCE.findall(page.read_text()):
        if language == "sh":
            steps.append((body, []))
        else:
            assert language == "text", "this block would be neither run nor compared"
            steps[-1][1].extend(body.splitlines())
    return steps


def is_shown(expected: str, output: str) -> bool:
    """Return whether a line of the output matches. `...` matches any text, and the width of columns is ignored."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in expected.split("..."))
    return any(re.fullmatch(pattern, " ".join(line.split())) for line in output.splitlines())


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """Copy the files that a clone would have, with their uncommitted changes."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=CHECKOUT_DIR, text=True, timeout=60).split("\0"):
        if (CHECKOUT_DIR / name).is_file():
            (tmp_path / "iarnet" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT_DIR / name, tmp_path / "iarnet" / name)
    return tmp_path / "iarnet"


@pytest.fixture
def node(checkout: Path, docker_url: str) -> Iterator[NodeProcess]:
    """Describe the node that `make up` starts, and remove what a failed run leaves."""
    node = NodeProcess(checkout / ".iarnet", docker_url)
    with exclusive_app_name("greeter"), sweeping_client(docker_url, node.name):
        try:
            yield node
        finally:
            Quickstart(node.directory).terminate_node()
            node.cleanup()
            for large in (".venv", "web/node_modules"):
                shutil.rmtree(checkout / large, ignore_errors=True)


def test_tutorial(checkout: Path, node: NodeProcess) -> None:
    first, *rest = read_steps(checkout / "docs" / "tutorial.md")
    assert first[0] == "make up\n"
    (url,) = re.findall(r"shop/web: +(http\S+)", follow_steps([first], checkout, node))

    # The reader tries the shop. Its worker crashes, and still no order is lost.
    with keep_ordering(url), docker.APIClient(base_url=node.docker_url, version="auto") as engine:
        engine.kill(*node.containers("shop")["worker"])
        until(
            lambda: "worker was restarted" in node.ok("--json", "apps", "events", "shop").out,
            "the restart",
            RECOVERY_S,
        )

    follow_steps(rest, checkout, node)
    until(lambda: not list_processes(checkout), f"nothing runs from the checkout: {list_processes(checkout)}")
    assert list_engine_objects_of(node) == []


def follow_steps(steps: list[tuple[str, list[str]]], checkout: Path, node: NodeProcess) -> str:
    """Run the steps in one shell, compare their output with the page, and return it."""
    script = f"echo '{SEPARATOR}'\n".join(commands for commands, _ in steps)
    environment = {
        name: value
        for name, value in node.environment.items()
        if not name.startswith("IARNET_") or name.removeprefix("IARNET_") in ISOLATION
    }

    transcript = checkout.parent / "transcript.txt"
    with transcript.open("w") as file:
        done = subprocess.run(
            ["bash", "-e", "-o", "pipefail", "-c", script],
            cwd=checkout,
            env=environment | {"DOCKER_HOST": node.docker_url},
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            timeout=1700,
            check=False,
        )

    assert done.returncode == 0, f"{transcript.read_text()}\n{node.tail()}"
    for (commands, expected), output in zip(steps, transcript.read_text().split(SEPARATOR), strict=True):
        assert [line for line in expected if not is_shown(line, output)] == [], f"{commands}{output}"
    return transcript.read_text()


def list_processes(checkout: Path) -> list[list[str]]:
    commands = (process.info["cmdline"] or [] for process in psutil.process_iter(["cmdline"]))
    return [command for command in commands if any(str(checkout) in word for word in command)]


def list_engine_objects_of(node: NodeProcess) -> list[str]:
    """Return the labels of each container, network and volume of the node."""
    with docker.APIClient(base_url=node.docker_url, version="auto") as engine:
        owned = {"label": "iarnet.owner"}
        found = [
            *engine.containers(all=True, filters=owned),
            *engine.networks(filters=owned),
            *(engine.volumes(filters=owned)["Volumes"] or ()),
        ]
    return [str(each["Labels"]) for each in found if each["Labels"]["iarnet.owner"].startswith(node.name)]
