"""Creation of Docker providers, for the local engine and from registrations."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

import yaml
from pydantic import TypeAdapter, ValidationError

from iarnet.config.devices import DeviceList, DeviceSettings
from iarnet.errors import InvalidInput
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.provider import ENGINE_ID_KEY, LOCAL_PROVIDER_ID, ProviderInfo, ProviderRegistration
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.task_volumes import HostDirectory
from iarnet.providers.base import SecretReader
from iarnet.providers.devices.inventory import DeviceInventory
from iarnet.providers.docker.addresses import EndpointLookup, list_no_endpoints
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, GatewayImage
from iarnet.providers.docker.host_directories import HostDirectories
from iarnet.providers.docker.machine import MachineProvider
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.connection import AbsentEngineConnection, DockerEngineConnection, TlsFiles
from iarnet.providers.docker_engine.registries import CredentialLookup, find_no_credential
from iarnet.providers.docker_engine.ssh import SshLogin, SshTunnel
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
    machine: str = ""
    """`ProviderInfo.machine` of the local engine."""
    public_host: str = ""
    """`ProviderInfo.public_host` of the local engine."""
    gateway: bool = False
    """Whether a gateway runs on this machine."""
    host_network: bool = True
    """Whether the node shares the network of the local engine's host. If not, that engine counts as remote."""
    gateway_image: GatewayImage | None = None
    """Base image of the gateway containers on remote engines; None disables them."""
    allowlist: HostAllowlist = NO_PRIVATE_HOSTS
    """The private registries from which applications' images may be pulled."""
    credentials: CredentialLookup = find_no_credential
    """Finds the stored credentials of registries."""
    list_endpoints: EndpointLookup = list_no_endpoints
    """Returns the addresses that a provider's gateway sends traffic to."""
    egress: EgressSettings = DEFAULT_EGRESS
    """The metadata addresses that instances may reach."""
    region: str = ""
    """The node's region, which placement constraints can require."""
    datacenter: str = ""
    """The node's datacenter."""
    local_attributes: ProviderAttributes = field(default_factory=ProviderAttributes)
    """What the settings declare about the engine on this machine."""
    local_labels: Mapping[str, str] = field(default_factory=dict)
    """Labels of the local engine."""
    devices: tuple[DeviceSettings, ...] = ()
    """The configured devices of this machine."""
    host_directories: tuple[HostDirectory, ...] = ()
    """The directories of this machine that tasks may mount."""
    open_relay: Callable[[str], Awaitable[Path]] | None = None
    """Returns a Unix socket for the engine with an ID that a process of the node has. None on SQLite."""


class DockerProviderFactory:
    """Creates Docker providers that run the instances of `owner`. Implements `ProviderFactory`."""

    def __init__(self, owner: str, secrets: SecretReader, options: DockerOptions) -> None:
        self._owner = owner
        self._secrets = secrets
        self._options = options

    def create_local(self, info: ProviderInfo, url: str) -> DockerProvider:
        """Create the provider for the engine on this machine, without connecting to it."""
        labeled = info.model_copy(
            update={
                "labels": dict(self._options.local_labels),
                "attributes": self._options.local_attributes,
                "public_host": self._options.public_host if urlsplit(url).scheme == "unix" else "",
            }
        )
        host_network = self._options.host_network
        connection = DockerEngineConnection(url, host_network=host_network)
        devices = DeviceInventory(self._options.devices) if urlsplit(url).scheme == "unix" else None
        directories = HostDirectories(self._options.host_directories) if urlsplit(url).scheme == "unix" else None
        gateway_image = None if host_network else self._options.gateway_image
        return self._create(labeled, connection, gateway_image, devices, directories)

    def create_absent(self, info: ProviderInfo) -> DockerProvider:
        """Create the provider for the node's local engine on another machine, which stays unreachable."""
        return self._create(info, AbsentEngineConnection(info.id))

    async def create_registered(
        self, info: ProviderInfo, registration: ProviderRegistration, directory: Path
    ) -> DockerProvider:
        """Create the provider for an engine that is reached over TLS, SSH or a socket."""
        if registration.type == "vm" and urlsplit(registration.url).scheme != "ssh":
            raise InvalidInput("A machine is reached over SSH.", where="url", hint="Use a URL like ssh://user@host.")
        gateway_image = None if registration.config.get("gateway") == "false" else self._options.gateway_image
        devices = DeviceInventory(_parse_devices(registration.config.get("devices") or "[]"), is_remote=True)
        return self._create(info, await self._connection(registration, directory), gateway_image, devices)

    async def write_credentials(self, registration: ProviderRegistration, directory: Path) -> None:
        """Replace the credential files in a provider's directory. Raises `NotFound` or `InvalidInput`."""
        scheme = urlsplit(registration.url).scheme
        if scheme == "tcp":
            await self._write_tls_files(registration, directory)
        elif scheme == "ssh":
            await self._write_ssh_files(registration, directory)

    async def _connection(self, registration: ProviderRegistration, directory: Path) -> DockerEngineConnection:
        scheme, open_relay = urlsplit(registration.url).scheme, self._options.open_relay
        if registration.is_relayed and open_relay and (engine_id := registration.config.get(ENGINE_ID_KEY)):
            return DockerEngineConnection(registration.url, relay=await open_relay(engine_id))
        if scheme == "tcp":
            return DockerEngineConnection(registration.url, tls=await self._write_tls_files(registration, directory))
        if scheme == "ssh":
            return DockerEngineConnection(
                registration.url,
                tunnel=SshTunnel(registration.url, await self._write_ssh_files(registration, directory), directory),
            )
        return DockerEngineConnection(registration.url, host_network=self._options.host_network)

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

    def _create(
        self,
        info: ProviderInfo,
        connection: DockerEngineConnection,
        gateway_image: GatewayImage | None = None,
        devices: DeviceInventory | None = None,
        directories: HostDirectories | None = None,
    ) -> DockerProvider:
        return (MachineProvider if info.type == "vm" else DockerProvider)(
            info.model_copy(update={"region": self._options.region, "datacenter": self._options.datacenter}),
            connection,
            owner=self._owner,
            secrets=self._secrets,
            network_pool=self._options.network_pool,
            publish_address=self._options.publish_address,
            concurrency=self._options.concurrency,
            gateway=self._options.gateway and info.id == self._options.local_id,
            gateway_image=gateway_image,
            allowlist=self._options.allowlist,
            credentials=self._options.credentials,
            route_image=self._options.gateway_image.image if self._options.gateway_image else DEFAULT_BASE_IMAGE,
            egress=self._options.egress,
            devices=devices,
            directories=directories,
            list_endpoints=self._options.list_endpoints,
        )


def _parse_devices(text: str) -> tuple[DeviceSettings, ...]:
    place: tuple[int | str, ...]
    try:
        return TypeAdapter[tuple[DeviceSettings, ...]](DeviceList).validate_python(yaml.safe_load(text))
    except yaml.YAMLError:
        place, problem = (), "It is not valid YAML"
    except ValidationError as error:
        place, problem = error.errors()[0]["loc"], error.errors()[0]["msg"]
    raise InvalidInput(
        f"The list of devices is invalid. {problem}.",
        where=".".join(map(str, ("config.devices", *place))),
        hint="Write a list such as [{id: fpga0, kind: fpga, paths: [/dev/xclmgmt256]}].",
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
