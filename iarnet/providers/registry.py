"""The registry of a node's providers: the local Docker engine and those that users register."""

import asyncio
import tempfile
from collections.abc import Callable, Iterable, Mapping
from contextlib import aclosing
from pathlib import Path
from urllib.parse import urlsplit

from iarnet.errors import AlreadyExists, InvalidInput, NotFound
from iarnet.models.provider import (
    LOCAL_PROVIDER_ID,
    ProviderInfo,
    ProviderInspection,
    ProviderRegistration,
    ProviderType,
)
from iarnet.models.resources import ProviderLimits
from iarnet.providers.base import Provider, ProviderFactory, RegistrationResolver, SecretReader
from iarnet.providers.capabilities import check_provider_access
from iarnet.providers.docker.factory import DockerOptions, DockerProviderFactory


class ProviderRegistry:
    """Creates and holds a node's providers. Implements `Providers`.

    `owner` labels everything that the providers create. Credential files are deleted when their provider is removed.
    `factories` create the providers of other types than Docker.

    Attributes:
        connect_discovered: Called with an unknown ID. It adds the provider if a peer offers one with that ID.
    """

    def __init__(
        self,
        *,
        node: str,
        owner: str,
        secrets: SecretReader,
        docker: DockerOptions = DockerOptions(),
        factories: Mapping[ProviderType, ProviderFactory] | None = None,
    ) -> None:
        self.connect_discovered: Callable[[str], None] = lambda provider_id: None
        self._node = node
        self._local_id = docker.local_id
        self._machine = docker.machine
        self._docker = DockerProviderFactory(owner, secrets, docker)
        self._factories: dict[ProviderType, ProviderFactory] = {"docker": self._docker, "vm": self._docker}
        self._factories |= factories or {}
        self._providers: dict[str, Provider] = {}
        self._registrations: dict[str, ProviderRegistration] = {}
        self._directories: dict[str, tempfile.TemporaryDirectory[str]] = {}

    def get(self, provider_id: str) -> Provider:
        """Return the provider with this ID. Raises `NotFound`, which lists the known IDs."""
        if provider_id not in self._providers:
            self.connect_discovered(provider_id)
        if provider_id not in self._providers:
            known = ", ".join(sorted(self._providers)) or "none"
            raise NotFound(
                f"Provider {provider_id} was not found on node {self._node}.",
                hint=f"Known providers: {known}. See `iarnet providers ls`.",
            )
        return self._providers[provider_id]

    def all(self) -> list[Provider]:
        """Return all providers in the order in which they were added."""
        return list(self._providers.values())

    def get_limits(self, provider_id: str) -> ProviderLimits | None:
        """Return the limits that a provider was registered with, if any."""
        registration = self._registrations.get(provider_id)
        return registration.limits if registration else None

    async def discover_local_docker(self, urls: Iterable[str]) -> Provider | None:
        """Add the first reachable engine among `urls` as the local provider and return it.

        Once an engine is found, later calls return the same provider. Returns None if no engine is reachable yet.
        """
        local = local_provider_info(self._node, self._local_id)
        if local.id in self._providers:
            return self._providers[local.id]
        for url in urls:
            machine = self._machine if url.startswith("unix://") else ""
            provider = self._docker.create_local(local.model_copy(update={"machine": machine}), url)
            if (await provider.check_health()).reachable:
                self._providers[local.id] = provider
                return provider
            await provider.aclose()
        return None

    def add_absent_local_docker(self, info: ProviderInfo) -> Provider:
        """Add the local engine as an unreachable provider, because another process of the node has it."""
        self.add(provider := self._docker.create_absent(info))
        return provider

    def add(self, provider: Provider) -> None:
        """Add an existing provider object. Raises `AlreadyExists`."""
        if provider.info.id in self._providers:
            raise AlreadyExists(f"Provider {provider.info.id} already exists.", hint="Choose another ID.")
        self._providers[provider.info.id] = provider

    async def resolve_registration(self, registration: ProviderRegistration) -> ProviderRegistration:
        """Return a new registration as it must be stored. Raises what `register` does, or `ProviderUnavailable`."""
        _check_url(registration.url)
        factory = self._factories.get(registration.type)
        if isinstance(factory, RegistrationResolver):
            return await factory.resolve_registration(registration)
        return registration

    async def register(self, registration: ProviderRegistration) -> Provider:
        """Create and add a provider from its registration, without connecting to it.

        Raises:
            AlreadyExists: The ID is in use.
            InvalidInput: The type, URL or credentials are invalid.
            NotFound: A referenced secret doesn't exist.
        """
        if registration.id in self._providers:
            raise AlreadyExists(f"Provider {registration.id} already exists.", hint="Choose another ID.")
        provider, directory = await self._create_provider(registration)
        self._providers[registration.id] = provider
        self._registrations[registration.id] = registration
        self._directories[registration.id] = directory
        return provider

    async def inspect(self, registration: ProviderRegistration) -> ProviderInspection:
        """Connect to a provider once, without adding it. Raises like `resolve_registration`."""
        provider, directory = await self._create_provider(await self.resolve_registration(registration))
        try:
            async with aclosing(provider):
                health = await check_provider_access(provider)
                capacity = await provider.capacity() if health.reachable else None
        finally:
            await asyncio.to_thread(directory.cleanup)
        return ProviderInspection(health=health, capacity=capacity)

    def is_outdated(self, registration: ProviderRegistration) -> bool:
        """Return whether the provider was added from another version of this registration."""
        return self._registrations.get(registration.id, registration) != registration

    async def update(self, registration: ProviderRegistration) -> None:
        """Apply a registration's name, labels, attributes and credentials to its provider, if it was added.

        Open connections stay open; new ones use the new credentials. Raises `NotFound` if a secret doesn't exist.
        """
        if registration.id not in self._registrations:
            return
        provider, directory = self._providers[registration.id], self._directories[registration.id]
        self._registrations[registration.id] = registration
        edited = {"name": registration.name, "labels": registration.labels, "attributes": registration.attributes}
        provider.info = provider.info.model_copy(update=edited)
        if registration.type in ("docker", "vm"):  # a cluster's client reads the secret store itself
            await self._docker.write_credentials(registration, Path(directory.name))

    async def unregister(self, provider_id: str) -> None:
        """Close a provider and delete its credential files. Its instances keep running."""
        self._registrations.pop(provider_id, None)
        provider = self._providers.pop(provider_id, None)
        if provider is not None:
            await provider.aclose()
        directory = self._directories.pop(provider_id, None)
        if directory is not None:
            await asyncio.to_thread(directory.cleanup)

    async def aclose(self) -> None:
        """Unregister and close all providers."""
        for provider_id in list(self._providers):
            await self.unregister(provider_id)

    async def _create_provider(
        self, registration: ProviderRegistration
    ) -> tuple[Provider, tempfile.TemporaryDirectory[str]]:
        factory = self._factories.get(registration.type)
        if factory is None:
            raise InvalidInput(
                f"Provider type {registration.type} is not supported.",
                where="type",
                hint=f"Supported types: {', '.join(sorted(self._factories))}.",
            )
        info = registered_provider_info(registration, self._node)
        directory = tempfile.TemporaryDirectory(prefix="iarnet-")
        try:
            return await factory.create_registered(info, registration, Path(directory.name)), directory
        except BaseException:
            directory.cleanup()
            raise


def local_provider_info(node: str, id: str = LOCAL_PROVIDER_ID) -> ProviderInfo:
    """Return the description of the local engine before its first health check."""
    return ProviderInfo(id=id, name="Docker on this machine", type="docker", home=node)


def registered_provider_info(registration: ProviderRegistration, node: str) -> ProviderInfo:
    """Return the description of a registered provider before its first health check."""
    address = urlsplit(registration.url)
    return ProviderInfo(
        id=registration.id,
        name=registration.name,
        type=registration.type,
        origin=registration.origin,
        host=address.hostname or "localhost",
        port=address.port or 0,
        home=node,
        labels=registration.labels,
        attributes=registration.attributes,
    )


def _check_url(url: str) -> None:
    """Refuse a malformed URL, and a password: the URL is stored unencrypted and shown. Errors don't repeat it."""
    try:
        parts = urlsplit(url)
        is_well_formed, _ = url.isprintable(), parts.port
    except ValueError:
        is_well_formed = False
    if not is_well_formed:
        hint = "Check the host and the port, as in ssh://user@host:22, tcp://host:2376 or https://host:6443."
        raise InvalidInput("The provider's URL is malformed.", where="url", hint=hint)
    if parts.password is not None:
        hint = "Remove the password from the URL. Use an SSH key, a client certificate or a token instead."
        raise InvalidInput("The provider's URL contains a password.", where="url", hint=hint)
