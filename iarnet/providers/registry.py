"""The registry of a node's providers: the local Docker engine and those that users register."""

import asyncio
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from iarnet.docker_engine.connection import DockerEngineConnection, TlsFiles
from iarnet.docker_engine.ssh import SshLogin, SshTunnel
from iarnet.errors import AlreadyExists, InvalidInput, NotFound
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.models.resources import ProviderLimits
from iarnet.providers.base import LOCAL_PROVIDER_ID, Provider, SecretReader
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, GatewayImage
from iarnet.providers.docker.provider import DockerProvider
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS, HostAllowlist


def default_docker_sockets(home: Path, uid: int) -> tuple[str, ...]:
    """Return the usual socket URLs of the system engine, a rootless engine and Docker Desktop."""
    paths = (Path("/var/run/docker.sock"), Path(f"/run/user/{uid}/docker.sock"), home / ".docker/run/docker.sock")
    return tuple(f"unix://{path}" for path in paths)


@dataclass(frozen=True)
class DockerOptions:
    """Options shared by all Docker providers of a node."""

    network_pool: str = "10.210.0.0/16"
    publish_address: str = "0.0.0.0"
    concurrency: int = 4
    local_id: str = LOCAL_PROVIDER_ID
    """Provider ID of the local engine."""
    gateway: bool = False
    """Whether a gateway runs on this machine."""
    gateway_image: GatewayImage | None = None
    """Base image of the gateway containers on remote engines; None disables them."""
    allowlist: HostAllowlist = NO_PRIVATE_HOSTS
    """The private registries from which applications' images may be pulled."""


class ProviderRegistry:
    """Creates and holds a node's providers. Implements `Providers`.

    `owner` labels everything that the providers create. Credential files are deleted when their provider is removed.
    """

    def __init__(
        self, *, node: str, owner: str, secrets: SecretReader, docker: DockerOptions = DockerOptions()
    ) -> None:
        self._node = node
        self._owner = owner
        self._secrets = secrets
        self._docker = docker
        self._providers: dict[str, Provider] = {}
        self._limits: dict[str, ProviderLimits | None] = {}
        self._directories: dict[str, tempfile.TemporaryDirectory[str]] = {}

    def get(self, provider_id: str) -> Provider:
        """Return the provider with this ID. Raises `NotFound`, which lists the known IDs."""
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
        return self._limits.get(provider_id)

    async def discover_local_docker(self, urls: Iterable[str]) -> Provider | None:
        """Add the first reachable engine among `urls` as the local provider and return it.

        Once an engine is found, later calls return the same provider. Returns None if no engine is reachable yet.
        """
        local = local_provider_info(self._node, self._docker.local_id)
        if local.id in self._providers:
            return self._providers[local.id]
        for url in urls:
            provider = self._docker_provider(local, DockerEngineConnection(url))
            if (await provider.check_health()).reachable:
                self._providers[local.id] = provider
                return provider
            await provider.aclose()
        return None

    def add(self, provider: Provider) -> None:
        """Add an existing provider object. Raises `AlreadyExists`."""
        if provider.info.id in self._providers:
            raise AlreadyExists(f"Provider {provider.info.id} already exists.", hint="Choose another ID.")
        self._providers[provider.info.id] = provider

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
        self._limits[registration.id] = registration.limits
        self._directories[registration.id] = directory
        return provider

    async def unregister(self, provider_id: str) -> None:
        """Close a provider and delete its credential files. Its instances keep running."""
        self._limits.pop(provider_id, None)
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
        if registration.type != "docker":
            raise InvalidInput(
                f"Provider type {registration.type} is not supported.", where="type", hint="Supported types: docker."
            )
        directory = tempfile.TemporaryDirectory(prefix="iarnet-")
        try:
            connection = await self._connection(registration, Path(directory.name))
        except BaseException:
            directory.cleanup()
            raise
        gateway_image = None if registration.config.get("gateway") == "false" else self._docker.gateway_image
        return self._docker_provider(
            registered_provider_info(registration, self._node), connection, gateway_image
        ), directory

    async def _connection(self, registration: ProviderRegistration, directory: Path) -> DockerEngineConnection:
        scheme = urlsplit(registration.url).scheme
        if scheme == "tcp":
            return DockerEngineConnection(registration.url, tls=await self._write_tls_files(registration, directory))
        if scheme == "ssh":
            return DockerEngineConnection(
                registration.url,
                tunnel=SshTunnel(registration.url, await self._write_ssh_files(registration, directory), directory),
            )
        return DockerEngineConnection(registration.url)

    async def _write_tls_files(self, registration: ProviderRegistration, directory: Path) -> TlsFiles | None:
        if registration.config.get("insecure") == "true":
            return None
        files = TlsFiles(directory / "ca.pem", directory / "cert.pem", directory / "key.pem")
        _write_private_file(files.ca, _require(registration.config, "ca_cert", "config"))
        _write_private_file(files.cert, _require(registration.config, "client_cert", "config"))
        _write_private_file(
            files.key, await self._secrets.get(_require(registration.secrets, "client_key", "secrets"))
        )
        return files

    async def _write_ssh_files(self, registration: ProviderRegistration, directory: Path) -> SshLogin:
        key, hosts = directory / "key", directory / "known_hosts"
        if "ssh_key" in registration.secrets:
            _write_private_file(key, await self._secrets.get(registration.secrets["ssh_key"]))
        if "known_hosts" in registration.config:
            _write_private_file(hosts, registration.config["known_hosts"])
        return SshLogin(key if key.exists() else None, hosts if hosts.exists() else None)

    def _docker_provider(
        self, info: ProviderInfo, connection: DockerEngineConnection, gateway_image: GatewayImage | None = None
    ) -> DockerProvider:
        return DockerProvider(
            info,
            connection,
            owner=self._owner,
            secrets=self._secrets,
            network_pool=self._docker.network_pool,
            publish_address=self._docker.publish_address,
            concurrency=self._docker.concurrency,
            gateway=self._docker.gateway and info.id == self._docker.local_id,
            gateway_image=gateway_image,
            allowlist=self._docker.allowlist,
            route_image=self._docker.gateway_image.image if self._docker.gateway_image else DEFAULT_BASE_IMAGE,
        )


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
    )


def _require(values: dict[str, str], key: str, section: str) -> str:
    if not values.get(key):
        raise InvalidInput(
            f"A Docker engine over TCP requires {section}.{key}.",
            where=f"{section}.{key}",
            hint="Pass `--config-value ca_cert=@FILE --config-value client_cert=@FILE --secret "
            "client_key=NAME`. Without TLS, anyone could control the host.",
        )
    return values[key]


def _write_private_file(path: Path, text: str) -> None:
    """Write a file that has mode 0600 from its creation. OpenSSH requires the final newline."""
    path.touch(mode=0o600)
    path.write_text(text if text.endswith("\n") else text + "\n")
