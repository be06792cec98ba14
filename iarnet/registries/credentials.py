"""The stored credentials of private registries.

A password is the secret `@registries/{registry}/{username}`. No name that the API or a repository may refer to has an
`@`, so a password cannot be bound to a variable, and thereby reach an instance or a peer.
"""

import asyncio
import base64
import json
from contextlib import suppress
from urllib.parse import quote, unquote

from iarnet.errors import NotFound
from iarnet.models.registry import RegistryCredential, parse_image_reference
from iarnet.secrets.base import REGISTRY_SECRET_PREFIX, SecretStore


class RegistryCredentials:
    """At most one credential for each registry, in the secret store. Registries are named by normalized hosts."""

    def __init__(self, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._lock = asyncio.Lock()

    async def save(self, credential: RegistryCredential) -> None:
        """Store a credential, replacing the registry's previous one."""
        name = f"{REGISTRY_SECRET_PREFIX}/{credential.registry}/{quote(credential.username, safe='')}"
        async with self._lock:
            await self._secrets.put(name, credential.password)
            for other in await self._secrets.names(f"{REGISTRY_SECRET_PREFIX}/{credential.registry}"):
                if other != name:
                    await self._secrets.delete(other)

    async def delete(self, registry: str) -> None:
        """Delete a registry's credential. Raises `NotFound`."""
        async with self._lock:
            if registry not in await self.list_usernames():
                hint = "List the stored credentials with `iarnet registries ls`."
                raise NotFound(f"No credential is stored for {registry}.", where=registry, hint=hint)
            await self._secrets.delete(f"{REGISTRY_SECRET_PREFIX}/{registry}")

    async def list_usernames(self) -> dict[str, str]:
        """Return the username for each registry that has a credential."""
        names = (name.split("/") for name in await self._secrets.names(REGISTRY_SECRET_PREFIX))
        return {registry: unquote(username) for _, registry, username in names}

    async def find(self, image: str) -> RegistryCredential | None:
        """Return the credential of exactly the host and port that an image name refers to, if there is one."""
        return await self._read(parse_image_reference(image).registry)

    async def list_all(self) -> list[RegistryCredential]:
        """Return the credential of every registry that has one."""
        return [found for registry in await self.list_usernames() if (found := await self._read(registry))]

    async def _read(self, registry: str) -> RegistryCredential | None:
        for name in await self._secrets.names(f"{REGISTRY_SECRET_PREFIX}/{registry}"):
            with suppress(NotFound):  # replaced or deleted just now
                return RegistryCredential(registry, unquote(name.rpartition("/")[2]), await self._secrets.get(name))
        return None


def is_registry_secret(name: str) -> bool:
    """Return whether a stored secret is the password of a registry."""
    return name.startswith(f"{REGISTRY_SECRET_PREFIX}/")


def encode_basic_auth(credential: RegistryCredential) -> str:
    """Return the credential as in HTTP Basic authentication (RFC 7617)."""
    return base64.b64encode(f"{credential.username}:{credential.password}".encode()).decode()


def format_docker_config(credential: RegistryCredential) -> str:
    """Return a Docker `config.json` with one credential, which is the content of a Kubernetes pull secret."""
    return json.dumps({"auths": {credential.server_address: {"auth": encode_basic_auth(credential)}}})
