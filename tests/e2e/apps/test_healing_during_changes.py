"""Instances are healed while a deployment builds their successors."""

import os
import secrets
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import httpx
import psutil
import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import IMAGE, sweeping_client

WEB = "  web: {kind: web, build: {context: .}, ports: [8080], publish: true, health: {type: tcp}%s}\n"
# The last step runs as the user of the tests, who can then reach its files through /proc.
DOCKERFILE = f"""FROM {IMAGE}
RUN mkdir -m 777 /www
USER {os.getuid()}:{os.getgid()}
RUN echo %s > /www/index.html && %s
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
"""


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@dataclass
class BlockedDeployment:
    """A second deployment of `web` and an unchanged `cache`. Its build waits until the file `gate` exists."""

    node: NodeProcess
    app: str
    gate: str

    def get_status(self) -> str:
        return str(self.node.api("GET", f"/api/v1/apps/{self.app}").json()["deployment"]["status"])

    def get_page(self) -> str:
        return httpx.get(self.node.address(self.app), timeout=60).text.strip()

    def list_restarts(self) -> list[str]:
        events = self.node.api("GET", f"/api/v1/apps/{self.app}/events").json()["events"]
        return [e["message"] for e in events if e["kind"] == "instance.restarted"]

    def find_build_steps(self) -> list[psutil.Process]:
        return [p for p in psutil.process_iter(["cmdline"]) if self.gate in " ".join(p.info["cmdline"] or ())]

    def finish(self) -> str:
        """Let the build finish, also if it has started again, and return the deployment's result."""

        def has_ended() -> bool:
            for step in self.find_build_steps():
                with suppress(OSError):
                    Path(f"/proc/{step.pid}/root/www/{self.gate}").touch()
            return self.get_status() != "running"

        until(has_ended, "the deployment ends", 180)
        return self.get_status()


def start_blocked_deployment(node: NodeProcess, folder: Path, name: str, web_keys: str = "") -> BlockedDeployment:
    blocked = BlockedDeployment(node, f"{name}-{node.name}", f"gate-{secrets.token_hex(8)}")
    components = ("web", WEB % web_keys), worker("cache")
    source = application(folder / name, *components, Dockerfile=DOCKERFILE % ("old", "true"))
    node.ok("deploy", source.url, "--name", blocked.app)
    wait = f"until test -e /www/{blocked.gate}; do sleep 0.1; done"
    source.write("Dockerfile", DOCKERFILE % ("new", wait)).commit()
    node.ok("deploy", blocked.app, "--detach")
    until(blocked.find_build_steps, "the build is running")
    return blocked


def list_containers(engine: docker.APIClient, app: str) -> dict[str, Any]:
    found = engine.containers(all=True, filters={"label": f"iarnet.app={app}"})
    return {each["Labels"]["iarnet.name"].removeprefix(f"iarnet-{app}-"): each["State"] for each in found}


@pytest.mark.main_path
def test_heals_crashed_and_removed_instances_during_a_build(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    blocked = start_blocked_deployment(running, repositories, "building")
    web, cache = (f"iarnet-{blocked.app}-{name}-r1-0" for name in ("web", "cache"))
    engine.kill(find_container(engine, web))
    assert "web was restarted" in until(blocked.list_restarts, "the old instance is restarted")[0]
    assert blocked.get_page() == "old"

    for name in (web, cache):
        engine.remove_container(find_container(engine, name), force=True)
    until(lambda: sum("was recreated" in each for each in blocked.list_restarts()) == 2, "both are recreated")
    assert (blocked.get_page(), blocked.get_status()) == ("old", "running")

    assert (blocked.finish(), blocked.get_page()) == ("succeeded", "new")
    assert list_containers(engine, blocked.app) == {"web-r2-0": "running", "cache-r1-0": "running"}
    running.ok("apps", "rm", blocked.app, "--yes", "--delete-data")


def test_heals_what_failed_while_the_node_was_down_during_a_build(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """`web` has a volume, so the healed instance must be gone before its successor starts."""
    blocked = start_blocked_deployment(running, repositories, "resumed", ", volumes: {data: /data}")
    running.kill()
    engine.kill(find_container(engine, f"iarnet-{blocked.app}-web-r1-0"))
    engine.remove_container(find_container(engine, f"iarnet-{blocked.app}-cache-r1-0"), force=True)
    running.up()
    until(lambda: len(blocked.list_restarts()) == 2, "both are healed")
    assert (blocked.get_page(), blocked.get_status()) == ("old", "running")

    assert (blocked.finish(), blocked.get_page()) == ("succeeded", "new")
    assert list_containers(engine, blocked.app) == {"web-r2-0": "running", "cache-r1-0": "running"}
    running.ok("apps", "rm", blocked.app, "--yes", "--delete-data")
