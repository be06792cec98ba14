"""Debian's `docker-registry`, with htpasswd authentication or with a token service."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx

from iarnet.models.registry import RegistryCredential
from tests.conftest import skip_missing
from tests.support.node.harness import until
from tests.support.ports import find_free_address
from tests.support.providers.registry_tokens import run_token_service
from tests.support.tiers import require

USERNAME, PASSWORD = "ada", "correct horse:battery"
READER, READER_PASSWORD = "grace", "only to read"
_ACCOUNTS = {(USERNAME, PASSWORD): ("pull", "push", "delete", "*"), (READER, READER_PASSWORD): ("pull",)}
_BCRYPT_HASH = "$2b$04$yd4JjW6FYuS36gob3XopquRt3oeLXdWRKfJssjUl5FWFPKW/YxsgW"


@dataclass(frozen=True)
class PrivateRegistry:
    address: str
    log: Path
    process: subprocess.Popen[bytes]

    @property
    def credential(self) -> RegistryCredential:
        return RegistryCredential(self.address, USERNAME, PASSWORD)

    @property
    def reader(self) -> RegistryCredential:
        """The account that may only pull. It exists only `with_reader`."""
        return RegistryCredential(self.address, READER, READER_PASSWORD)

    def request(self, method: str, path: str, login: tuple[str, str] = (USERNAME, PASSWORD)) -> httpx.Response:
        accept = {"Accept": "application/vnd.docker.distribution.manifest.v2+json"}
        url = f"http://{self.address}/v2/{path}"
        response = httpx.request(method, url, auth=login, headers=accept)
        if not (challenge := response.headers.get("WWW-Authenticate", "")).startswith("Bearer"):
            return response
        parameters = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
        token = httpx.get(parameters.pop("realm"), params=parameters, auth=login).raise_for_status().json()["token"]
        return httpx.request(method, url, headers=accept | {"Authorization": f"Bearer {token}"})

    def list_repositories(self) -> list[str]:
        return list(self.request("GET", "_catalog").json()["repositories"])

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


@contextmanager
def run_private_registry(
    directory: Path, address: str = "", data: Path | None = None, *, with_reader: bool = False
) -> Iterator[PrivateRegistry]:
    """Run a registry. Several that share `data` serve the same images.

    htpasswd lets every account push, so `with_reader` uses a token service instead.
    """
    require("debian-package")
    if not shutil.which("docker-registry"):
        skip_missing("docker-registry")
    directory.mkdir()
    address, log, users = address or find_free_address(), directory / "log", directory / "htpasswd"
    users.write_text(f"{USERNAME}:{_BCRYPT_HASH}\n")
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(data or directory / "data")}, "delete": {"enabled": True}},
        "http": {"addr": address},
    }

    def is_up() -> bool:
        with suppress(httpx.TransportError):
            return httpx.get(f"http://{address}/v2/", trust_env=False).status_code == 401
        return False

    argv = ["docker-registry", "serve", str(directory / "config.yaml")]
    with ExitStack() as stack:
        auth = {"htpasswd": {"realm": "test", "path": str(users)}}
        if with_reader:
            auth = {"token": stack.enter_context(run_token_service(directory, address.partition(":")[0], _ACCOUNTS))}
        (directory / "config.yaml").write_text(json.dumps(settings | {"auth": auth}))
        file = stack.enter_context(log.open("wb"))
        process = stack.enter_context(subprocess.Popen(argv, stdout=file, stderr=file))
        stack.callback(process.kill)
        until(is_up, "the registry answers")
        yield PrivateRegistry(address, log, process)
