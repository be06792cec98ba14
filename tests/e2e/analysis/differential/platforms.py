"""Docker Compose and IARNet behind one interface."""

import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from tests.support.node.harness import NodeProcess
from tests.support.node.repository import Repository


class Platform(Protocol):
    """Runs the latest commit of one repository."""

    def deploy(self) -> None: ...

    def find_container(self, service: str) -> str:
        """Return the engine's ID of one of the service's containers."""
        ...

    def find_host_port(self, service: str, port: int) -> int:
        """Return the host port of a container port, or 0 if it is not published."""
        ...


@dataclass(frozen=True)
class DockerCompose:
    """`docker compose up` in a clone of the repository, as on a server."""

    program: Path
    docker_url: str
    clone: Path

    def deploy(self) -> None:
        subprocess.run(["git", "pull", "--quiet"], cwd=self.clone, check=True)
        self.run("up", "--detach", "--build", "--wait")

    def find_container(self, service: str) -> str:
        return self.run("ps", "--quiet", service).split()[0]

    def find_host_port(self, service: str, port: int) -> int:
        return int(self.run("port", service, str(port)).rpartition(":")[2])

    def run(self, *words: str) -> str:
        # Few variables, because Compose interpolates from its environment. BuildKit would need the buildx plugin.
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.clone.parent), "DOCKER_HOST": self.docker_url}
        done = subprocess.run(
            [self.program, *words],
            cwd=self.clone,
            env=environment | {"DOCKER_BUILDKIT": "0"},
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )
        assert done.returncode == 0, f"docker compose {' '.join(words)}\n{done.stdout}\n{done.stderr}"
        return done.stdout


@dataclass(frozen=True)
class Iarnet:
    """An imported application on a node."""

    node: NodeProcess
    app: str

    def deploy(self) -> None:
        self.node.ok("deploy", self.app)

    def find_container(self, service: str) -> str:
        return min(self.node.containers(self.app)[service.replace("_", "-")])

    def find_host_port(self, service: str, port: int) -> int:
        routes = self.node.api("GET", f"/api/v1/communication/routes?app={self.app}").json()["routes"]
        published = [r["published"] for r in routes if (r["component"], r["port"]) == (service, port)]
        return int(published[0].rpartition(":")[2]) if any(published) else 0


@contextmanager
def run_docker_compose(program: Path, docker_url: str, source: Repository) -> Iterator[DockerCompose]:
    """Clone the repository, and afterwards remove everything that Docker Compose created."""
    clone = source.path.parent / f"differential-{secrets.token_hex(4)}"
    subprocess.run(["git", "clone", "--quiet", source.path, clone], check=True)
    platform = DockerCompose(program, docker_url, clone)
    try:
        yield platform
    finally:
        platform.run("down", "--volumes", "--rmi", "local", "--timeout", "0")


@contextmanager
def run_iarnet(node: NodeProcess, source: Repository) -> Iterator[Iarnet]:
    """Import the repository, and afterwards delete the application."""
    app = f"{source.path.name}-{node.name}"
    node.ok("apps", "import", source.url, "--name", app)
    try:
        yield Iarnet(node, app)
    finally:
        node.ok("apps", "rm", app, "--delete-data", "--yes")
