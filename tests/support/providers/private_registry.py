"""Debian's `docker-registry`, with htpasswd authentication."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx

from iarnet.models.registry import RegistryCredential
from tests.conftest import skip_missing
from tests.support.node.harness import until
from tests.support.ports import find_free_address

USERNAME, PASSWORD = "ada", "correct horse:battery"
_BCRYPT_HASH = "$2b$04$yd4JjW6FYuS36gob3XopquRt3oeLXdWRKfJssjUl5FWFPKW/YxsgW"


@dataclass(frozen=True)
class PrivateRegistry:
    address: str
    log: Path
    process: subprocess.Popen[bytes]

    @property
    def credential(self) -> RegistryCredential:
        return RegistryCredential(self.address, USERNAME, PASSWORD)

    def request(self, method: str, path: str) -> httpx.Response:
        accept = {"Accept": "application/vnd.docker.distribution.manifest.v2+json"}
        return httpx.request(method, f"http://{self.address}/v2/{path}", auth=(USERNAME, PASSWORD), headers=accept)

    def list_repositories(self) -> list[str]:
        return list(self.request("GET", "_catalog").json()["repositories"])

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


@contextmanager
def run_private_registry(directory: Path, address: str = "", data: Path | None = None) -> Iterator[PrivateRegistry]:
    """Run a registry. Several that share `data` serve the same images."""
    if not shutil.which("docker-registry"):
        skip_missing("docker-registry")
    directory.mkdir()
    address, log, users = address or find_free_address(), directory / "log", directory / "htpasswd"
    users.write_text(f"{USERNAME}:{_BCRYPT_HASH}\n")
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(data or directory / "data")}, "delete": {"enabled": True}},
        "http": {"addr": address},
        "auth": {"htpasswd": {"realm": "test", "path": str(users)}},
    }
    (directory / "config.yaml").write_text(json.dumps(settings))

    def is_up() -> bool:
        with suppress(httpx.TransportError):
            return httpx.get(f"http://{address}/v2/", trust_env=False).status_code == 401
        return False

    argv = ["docker-registry", "serve", str(directory / "config.yaml")]
    with log.open("wb") as file, subprocess.Popen(argv, stdout=file, stderr=file) as process:
        try:
            until(is_up, "the registry answers")
            yield PrivateRegistry(address, log, process)
        finally:
            process.kill()
