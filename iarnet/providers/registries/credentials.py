"""The stored credentials of private registries.

A password is its project's secret `@registries/{registry}/{username}`. No name that the API or a repository may refer
to has an `@`, so a password cannot be bound to a variable, and thereby reach an instance or a peer.
"""

import asyncio
import base64
import json
from contextlib import suppress
from urllib.parse import quote, unquote

from iarnet.errors import NotFound
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import RegistryCredential, parse_image_reference
from iarnet.secrets.base import (
    PROJECT_SECRET_PREFIX,
    REGISTRY_SECRET_PREFIX,
    SecretStore,
    qualify_secret_name,
    split_secret_name,
)


class RegistryCredentials:
    """At most one credential for each project and registry. Registries are named by normalized hosts.

    The node uses those of the default project for itself, such as to push to `builds.registry`.
    """

    def __init__(self, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._lock = asyncio.Lock()

    async def save(self, credential: RegistryCredential, project: str = DEFAULT_PROJECT) -> None:
        """Store a credential, replacing the project's previous one for the registry."""
        prefix = _build_prefix(project, credential.registry)
        name = f"{prefix}/{quote(credential.username, safe='')}"
        async with self._lock:
            await self._secrets.put(name, credential.password)
            for other in await self._secrets.names(prefix):
                if other != name:
                    await self._secrets.delete(other)

    async def delete(self, registry: str, project: str = DEFAULT_PROJECT) -> None:
        """Delete a project's credential for a registry. Raises `NotFound`."""
        async with self._lock:
            if registry not in await self.list_usernames(project):
                hint = "List the stored credentials with `iarnet admin registries ls`."
                raise NotFound(f"No credential is stored for {registry}.", where=registry, hint=hint)
            await self._secrets.delete(_build_prefix(project, registry))

    async def list_usernames(self, project: str = DEFAULT_PROJECT) -> dict[str, str]:
        """Return the username for each registry for which a project has a credential."""
        names = await self._secrets.names(qualify_secret_name(project, REGISTRY_SECRET_PREFIX))
        return {registry: unquote(username) for *_, registry, username in (name.split("/") for name in names)}

    async def list_projects(self, registry: str) -> set[str]:
        """Return the projects that have a credential for a registry."""
        return {project for project, each in await self._list_keys() if each == registry}

    async def find(self, image: str, project: str = DEFAULT_PROJECT) -> RegistryCredential | None:
        """Return a project's credential for exactly the host and port that an image name refers to, if it has one."""
        return await self._read(project, parse_image_reference(image).registry)

    async def list_all(self) -> list[tuple[str, RegistryCredential]]:
        """Return every credential with its project."""
        return [(key[0], found) for key in await self._list_keys() if (found := await self._read(*key))]

    async def _list_keys(self) -> list[tuple[str, str]]:
        """Return the project and the registry of each credential."""
        stored = [
            *await self._secrets.names(REGISTRY_SECRET_PREFIX),
            *await self._secrets.names(PROJECT_SECRET_PREFIX),
        ]
        names = ((project, name.split("/")) for project, name in map(split_secret_name, stored))
        return sorted({(project, parts[1]) for project, parts in names if parts[0] == REGISTRY_SECRET_PREFIX})

    async def _read(self, project: str, registry: str) -> RegistryCredential | None:
        for name in await self._secrets.names(_build_prefix(project, registry)):
            with suppress(NotFound):  # replaced or deleted just now
                return RegistryCredential(registry, unquote(name.rpartition("/")[2]), await self._secrets.get(name))
        return None


def encode_basic_auth(credential: RegistryCredential) -> str:
    """Return the credential as in HTTP Basic authentication (RFC 7617)."""
    return base64.b64encode(f"{credential.username}:{credential.password}".encode()).decode()


def format_docker_config(credential: RegistryCredential) -> str:
    """Return a Docker `config.json` with one credential, which is the content of a Kubernetes pull secret."""
    return json.dumps({"auths": {credential.server_address: {"auth": encode_basic_auth(credential)}}})


def _build_prefix(project: str, registry: str) -> str:
    return qualify_secret_name(project, f"{REGISTRY_SECRET_PREFIX}/{registry}")
