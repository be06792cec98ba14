"""The stored credentials of private registries.

A password is its project's secret `@registries/{registry}/{username}`, with `+pull` after the registry if it is
pull-only. No name that the API or a repository may refer to has an `@`, so a password cannot be bound to a variable,
and thereby reach an instance or a peer.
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

_PULL_ONLY_SUFFIX = "+pull"


class RegistryCredentials:
    """For each project and registry, at most one credential and one pull-only credential, which clusters get.

    Registries are named by normalized hosts. The node uses the credentials of the default project for itself, such
    as to push to `builds.registry`.
    """

    def __init__(self, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._lock = asyncio.Lock()

    async def save(
        self, credential: RegistryCredential, project: str = DEFAULT_PROJECT, *, pull_only: bool = False
    ) -> None:
        """Store a credential, replacing the project's previous one of its kind for the registry."""
        prefix = _build_prefix(project, credential.registry, pull_only=pull_only)
        name = f"{prefix}/{quote(credential.username, safe='')}"
        async with self._lock:
            await self._secrets.put(name, credential.password)
            for other in await self._secrets.names(prefix):
                if other != name:
                    await self._secrets.delete(other)

    async def delete(self, registry: str, project: str = DEFAULT_PROJECT, *, pull_only: bool = False) -> None:
        """Delete one of a project's credentials for a registry. Raises `NotFound`."""
        prefix = _build_prefix(project, registry, pull_only=pull_only)
        async with self._lock:
            if not await self._secrets.names(prefix):
                raise NotFound(
                    f"No {'pull-only ' if pull_only else ''}credential is stored for {registry}.",
                    where=registry,
                    hint="List them with `iarnet admin registries ls`. Deleting a pull-only one needs --pull-only.",
                )
            await self._secrets.delete(prefix)

    async def list_usernames(self, project: str = DEFAULT_PROJECT) -> dict[tuple[str, bool], str]:
        """Return the username of each of a project's credentials, by its registry and whether it is pull-only."""
        names = await self._secrets.names(qualify_secret_name(project, REGISTRY_SECRET_PREFIX))
        return {
            (key.removesuffix(_PULL_ONLY_SUFFIX), key.endswith(_PULL_ONLY_SUFFIX)): unquote(username)
            for *_, key, username in (name.split("/") for name in names)
        }

    async def list_projects(self, registry: str) -> set[str]:
        """Return the projects that have a credential for a registry."""
        return {project for project, each in await self.list_registries() if each == registry}

    async def find(self, image: str, project: str = DEFAULT_PROJECT) -> RegistryCredential | None:
        """Return a project's credential, or else its pull-only one, for exactly an image name's host and port."""
        registry = parse_image_reference(image).registry
        return await self._read(project, registry, pull_only=False) or await self.find_pull_only(registry, project)

    async def find_pull_only(self, registry: str, project: str = DEFAULT_PROJECT) -> RegistryCredential | None:
        """Return a project's pull-only credential for a registry, if it has one."""
        return await self._read(project, registry, pull_only=True)

    async def list_registries(self) -> list[tuple[str, str]]:
        """Return each project and registry for which any credential is stored."""
        stored = [
            *await self._secrets.names(REGISTRY_SECRET_PREFIX),
            *await self._secrets.names(PROJECT_SECRET_PREFIX),
        ]
        names = ((project, name.split("/")) for project, name in map(split_secret_name, stored))
        keys = ((project, parts[1]) for project, parts in names if parts[0] == REGISTRY_SECRET_PREFIX)
        return sorted({(project, key.removesuffix(_PULL_ONLY_SUFFIX)) for project, key in keys})

    async def _read(self, project: str, registry: str, *, pull_only: bool) -> RegistryCredential | None:
        for name in await self._secrets.names(_build_prefix(project, registry, pull_only=pull_only)):
            with suppress(NotFound):  # replaced or deleted just now
                return RegistryCredential(registry, unquote(name.rpartition("/")[2]), await self._secrets.get(name))
        return None


def encode_basic_auth(credential: RegistryCredential) -> str:
    """Return the credential as in HTTP Basic authentication (RFC 7617)."""
    return base64.b64encode(f"{credential.username}:{credential.password}".encode()).decode()


def format_docker_config(credential: RegistryCredential) -> str:
    """Return a Docker `config.json` with one credential, which is the content of a Kubernetes pull secret."""
    return json.dumps({"auths": {credential.server_address: {"auth": encode_basic_auth(credential)}}})


def _build_prefix(project: str, registry: str, *, pull_only: bool) -> str:
    return qualify_secret_name(
        project, f"{REGISTRY_SECRET_PREFIX}/{registry}{_PULL_ONLY_SUFFIX if pull_only else ''}"
    )
