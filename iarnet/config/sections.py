"""Configuration sections and the validators of their values."""

import ipaddress
import re
from pathlib import Path
from typing import Annotated, Literal, NamedTuple, Self

from pydantic import AfterValidator, Field, model_validator

from iarnet.config.quantities import Millis, SizeBytes
from iarnet.models.base import Value
from iarnet.models.domains import PARENT_DOMAIN_PATTERN
from iarnet.models.firewall import Cidr
from iarnet.models.registry import validate_registry_prefix
from iarnet.models.resources import GIB, MIB, ProviderLimits, Resources
from iarnet.models.upload import UploadLimits

_ADDRESS_FORMAT_ERROR = "must look like :8083, 127.0.0.1:8083 or [::1]:8083"


class SocketAddress(NamedTuple):
    """A host and a port. `str()` formats it as `host:port`, with brackets for IPv6."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(text: str) -> SocketAddress:
    """Parse `host:port`, `[ipv6]:port` or `:port`. The host is empty in the last form.

    Raises:
        ValueError: The address is malformed.
    """
    match = re.fullmatch(r"(?:\[([0-9a-fA-F:.%]+)\]|([A-Za-z0-9._-]*)):(\d{1,5})", text, re.ASCII)
    if not match or int(match[3]) > 65535:
        raise ValueError(_ADDRESS_FORMAT_ERROR)
    return SocketAddress(match[1] or match[2] or "", int(match[3]))


def _validate_address(text: str) -> str:
    parse_address(text)
    return text


def _validate_optional_address(text: str) -> str:
    return _validate_address(text) if text else text


def _validate_origin(text: str) -> str:
    if text and not re.fullmatch(r"https?://([\w.-]+|\[[0-9a-f:]+\])(:\d{1,5})?/?", text):
        raise ValueError("must be a URL without a path, such as https://temporal.example.com")
    return text


def _validate_peer(text: str) -> str:
    if not parse_address(text).host:
        raise ValueError("must include a host, such as peer2.example.com:50051")
    return text


def _validate_address_or_none(text: str) -> str:
    return text if text == "none" else _validate_address(text)


def _validate_optional_peer(text: str) -> str:
    return _validate_peer(text) if text else text


def is_loopback(host: str) -> bool:
    """Return whether a host is `localhost` or a loopback IP address."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _validate_network_pool(text: str) -> str:
    try:
        network = ipaddress.IPv4Network(text)
    except ValueError as error:
        raise ValueError("must be an IPv4 network such as 10.210.0.0/16") from error
    if network.prefixlen > 24:
        raise ValueError("must be a /24 or larger to hold application subnets")
    return text


def _validate_port_range(text: str) -> str:
    match = re.fullmatch(r"(\d{1,5})-(\d{1,5})", text, re.ASCII)
    if text and not (match and 1 <= int(match[1]) <= int(match[2]) <= 65535):
        raise ValueError("must be a range such as 20000-29999")
    return text


def _validate_https_url(text: str) -> str:
    if not text.startswith("https://"):
        raise ValueError("must be a URL that starts with https://")
    return text


def _validate_ip(text: str) -> str:
    try:
        ipaddress.ip_address(text)
    except ValueError as error:
        raise ValueError("must be an IP address such as 0.0.0.0 or 127.0.0.1") from error
    return text


def _validate_database_url(text: str) -> str:
    if not re.match(r"(sqlite(\+aiosqlite)?|postgres(ql)?(\+asyncpg)?)://", text):
        raise ValueError("must start with sqlite:// or postgresql://")
    return text


def _validate_base_domain(text: str) -> str:
    name = text.lower().removesuffix(".")
    if text and not (len(name) <= 120 and re.fullmatch(PARENT_DOMAIN_PATTERN, name)):
        raise ValueError("must be a domain name, such as apps.example.org")
    return name


def _validate_public_host(text: str) -> str:
    try:
        is_valid = not ipaddress.ip_address(text).is_unspecified
    except ValueError:
        is_valid = bool(re.fullmatch(r"[A-Za-z0-9._-]{0,253}", text))
    if not is_valid:
        raise ValueError("must be a host name or an IP address without a port, such as node.example.org")
    return text


def _validate_host(text: str) -> str:
    if not re.fullmatch(r"(?:\[[0-9a-fA-F:.]+\]|[A-Za-z0-9._-]+)(?::\d{1,5})?", text, re.ASCII):
        raise ValueError("must be a host with an optional port, such as registry.internal:5000")
    return text


def _expand_user(path: Path) -> Path:
    return path.expanduser()


ListenAddress = Annotated[str, AfterValidator(_validate_address)]
ListenAddressOrNone = Annotated[str, AfterValidator(_validate_address_or_none)]
PeerAddress = Annotated[str, AfterValidator(_validate_peer)]
BaseDomainName = Annotated[str, AfterValidator(_validate_base_domain)]
PublicHost = Annotated[str, AfterValidator(_validate_public_host)]
DatabaseUrl = Annotated[str, AfterValidator(_validate_database_url)]
FilePath = Annotated[Path, AfterValidator(_expand_user)]
PortNumber = Annotated[int, Field(ge=0, le=65535)]


class ResourceLimits(Value):
    """Limits on the resources of this machine that all applications may use. Unset means unlimited."""

    cpu_millis: Millis | None = Field(
        default=None, alias="cpu", description="maximum CPU cores, such as `8` or `500m`"
    )
    memory_bytes: SizeBytes | None = Field(default=None, alias="memory", description="maximum memory, such as `16Gi`")
    gpu_millis: Millis | None = Field(default=None, alias="gpu", description="maximum GPU devices, such as `4`")
    storage_bytes: SizeBytes | None = Field(
        default=None, alias="storage", description="maximum disk space, such as `200Gi`"
    )

    def to_provider_limits(self) -> ProviderLimits:
        """Return the limits as those of the local provider."""
        return ProviderLimits(**dict(self))


class SystemReservedResources(Value):
    """Resources reserved for the operating system and the node."""

    cpu_millis: Millis = Field(default=250, alias="cpu", description="reserved CPU cores")
    memory_bytes: SizeBytes = Field(default=512 * MIB, alias="memory", description="reserved memory")
    storage_bytes: SizeBytes = Field(default=2 * GIB, alias="storage", description="reserved disk space")

    def to_resources(self) -> Resources:
        """Return the reserve as `Resources`."""
        return Resources(**dict(self))


class LogRotationSettings(Value):
    """Rotation of the node's log file."""

    max_size_bytes: SizeBytes = Field(
        default=100_000_000, alias="maxSize", gt=0, description="size at which a log file is rotated"
    )
    max_age_days: int = Field(
        default=30, alias="maxAge", ge=0, description="days to keep rotated files; 0 means no limit"
    )
    max_backups: int = Field(
        default=10, alias="maxBackups", ge=0, description="maximum number of rotated files; 0 means no limit"
    )
    compress: bool = Field(default=True, description="compress rotated files with gzip")


class LoggingSettings(Value):
    """Level, format and destination of the node's log."""

    level: Literal["debug", "info", "warning", "error"] = Field(
        default="info",
        description="minimum log level: `debug`, `info`, `warning` or `error`; libraries never log below `info`",
    )
    format: Literal["json", "text"] = Field(default="json", description="`json`, or `text` for human-readable output")
    output: str = Field(default="stdout", min_length=1, description="`stdout`, `stderr` or the path of a file")
    rotation: LogRotationSettings = LogRotationSettings()


class TlsSettings(Value):
    """TLS for the HTTP API."""

    enabled: bool = Field(
        default=False, description="serve the API over TLS; without files, with a self-signed certificate"
    )
    cert_file: FilePath | None = Field(default=None, description="certificate chain (PEM)")
    key_file: FilePath | None = Field(default=None, description="private key (PEM)")

    @model_validator(mode="after")
    def _require_files(self) -> Self:
        if self.enabled and bool(self.cert_file) != bool(self.key_file):
            raise ValueError("requires both cert_file and key_file")
        return self


class TemporalTlsSettings(Value):
    """TLS for the connection to Temporal."""

    enabled: bool = Field(default=False, description="connect with TLS")
    server_name: str = Field(
        default="", description="host name to verify in the server certificate, if it differs from the address"
    )
    ca_file: FilePath | None = Field(
        default=None, description="CA certificates to trust (PEM); defaults to the system's"
    )
    cert_file: FilePath | None = Field(default=None, description="client certificate (PEM)")
    key_file: FilePath | None = Field(default=None, description="client private key (PEM)")


class TemporalSettings(Value):
    """The connection to Temporal, and options of the embedded server."""

    address: Annotated[str, AfterValidator(_validate_optional_address)] = Field(
        default="",
        description="address of an external Temporal server (`host:7233`); empty starts an embedded server",
    )
    namespace: str = Field(default="iarnet", pattern=r"^[A-Za-z0-9._-]{1,200}$", description="Temporal namespace")
    tls: TemporalTlsSettings = TemporalTlsSettings()
    api_key_file: FilePath | None = Field(default=None, description="file that contains an API key")
    allow_unauthenticated: bool = Field(
        default=False,
        description="use an external server without mTLS or an API key; whoever reaches it controls the node",
    )
    build_id: str = Field(
        default="",
        pattern=r"^(\d+(\.\d+){0,3})?$",
        description="worker version, such as `2`, to which new runs are pinned; empty disables versioning",
    )
    binary: str = Field(default="", description="path of the embedded server's `temporal` binary; empty detects it")
    port: PortNumber = Field(
        default=7233, description="port for Temporal's CLI on the API's host; 0 picks a free port"
    )
    advertise_addr: Annotated[str, AfterValidator(_validate_optional_address)] = Field(
        default="", description="`host:port` at which users reach `temporal.port` behind a proxy or a port mapping"
    )
    ui_port: PortNumber = Field(
        default=8233, description="port of Temporal's web UI on the API's host; 0 picks a free port"
    )
    ui_url: Annotated[str, AfterValidator(_validate_origin)] = Field(
        default="", description="URL at which users reach `temporal.ui_port` behind a proxy or a port mapping"
    )
    ui_upstream: Annotated[str, AfterValidator(_validate_origin)] = Field(
        default="",
        description="with `temporal.address`, URL of a Temporal UI server that connects to `temporal.port`",
    )
    isolated: bool = Field(
        default=True,
        description="isolate the embedded server; `false` lets every local user, task and web page control the node",
    )
    strict: bool = Field(
        default=False, description="sync each embedded server transaction to disk; slower, but survives power loss"
    )

    @property
    def has_ui(self) -> bool:
        """Whether the node serves Temporal's web UI."""
        return bool(self.ui_upstream or not self.address)

    @model_validator(mode="after")
    def _check_ui(self) -> Self:
        if self.ui_upstream and not self.address:
            raise ValueError("requires address with ui_upstream, because the embedded server has its own web UI")
        if self.ui_url and not self.has_ui:
            raise ValueError("requires ui_upstream with ui_url and address")
        return self

    @model_validator(mode="after")
    def _require_credentials(self) -> Self:
        if self.api_key_file and not self.tls.enabled:
            raise ValueError("requires tls.enabled with api_key_file, so that the key is not sent in plaintext")
        has_certificate = self.tls.enabled and self.tls.cert_file and self.tls.key_file
        if self.address and not (has_certificate or self.api_key_file or self.allow_unauthenticated):
            raise ValueError(
                "requires mTLS (tls.enabled, tls.cert_file and tls.key_file) or api_key_file with address, because "
                "whoever reaches the server controls the node; to accept that, set temporal.allow_unauthenticated"
            )
        if self.allow_unauthenticated and not self.address:
            raise ValueError("requires address with allow_unauthenticated")
        return self


class DockerSettings(Value):
    """The local Docker engine, application networks and published ports."""

    host: str = Field(
        default="",
        description="engine URL, such as `unix:///var/run/docker.sock`; empty detects it, `none` disables it",
    )
    host_network: bool = Field(
        default=True,
        description="whether the node shares the network of the local engine's host; if not"
        ", the gateway runs as a container",
    )
    labels: dict[str, str] = Field(default={}, description="labels of the local engine, for placement constraints")
    network_pool: Annotated[str, AfterValidator(_validate_network_pool)] = Field(
        default="10.210.0.0/16", description="IPv4 range from which each application's subnet is allocated"
    )
    publish_address: Annotated[str, AfterValidator(_validate_ip)] = Field(
        default="0.0.0.0", description="host address that published ports bind to"
    )
    publish_ports: Annotated[str, AfterValidator(_validate_port_range)] = Field(
        default="",
        description="allowed host ports, such as `21000-21999`; empty allows any requested port and allocates from "
        "20000-29999",
    )

    @property
    def port_range(self) -> range:
        """The range from which host ports are allocated."""
        first, last = map(int, (self.publish_ports or "20000-29999").split("-"))
        return range(first, last + 1)


class AcmeSettings(Value):
    """The ACME server that issues publicly trusted certificates."""

    directory: Annotated[str, AfterValidator(_validate_https_url)] = Field(
        default="https://acme-v02.api.letsencrypt.org/directory",
        description="directory URL of the ACME server (RFC 8555) that issues `acme` certificates",
    )
    email: str = Field(default="", description="contact address of the ACME account")
    agree: bool = Field(default=False, description="accept the ACME server's terms of service")
    ca_bundle: FilePath | None = Field(
        default=None, description="CA certificates to trust for the ACME server (PEM); defaults to the system's"
    )


def _validate_trusted_proxies(blocks: tuple[str, ...]) -> tuple[str, ...]:
    if any(block.endswith("/0") for block in blocks):
        raise ValueError("must not contain all addresses, because every client could then forge its address")
    return tuple(dict.fromkeys(blocks))  # Envoy rejects duplicates


class GatewaySettings(Value):
    """The Envoy gateway and its certificates."""

    enabled: bool = Field(
        default=True, description="route traffic through Envoy if the engine's networks are reachable from this host"
    )
    remote: bool = Field(
        default=True, description="also run Envoy on remote engines, with host networking, and in clusters"
    )
    image: str = Field(
        default="", description="remote gateway image with `envoy` and Perl; empty uses Debian and the local binary"
    )
    binary: str = Field(
        default="", description="path of `envoy`, version 1.38 or newer; empty uses the bundled binary"
    )
    threads: int = Field(default=0, ge=0, le=256, description="number of Envoy worker threads; 0 means one per core")
    http_port: int = Field(
        default=80, ge=1, le=65535, description="HTTP port for domains, opened when the first domain is added"
    )
    https_port: int = Field(default=443, ge=1, le=65535, description="HTTPS port for domains that have a certificate")
    trusted_proxies: Annotated[tuple[Cidr, ...], AfterValidator(_validate_trusted_proxies)] = Field(
        default=(), description="addresses or CIDR blocks of the proxies whose `X-Forwarded-*` headers are accepted"
    )
    tunnel_port: int = Field(
        default=0,
        ge=0,
        le=65535,
        description="TCP port for tunnels from other gateways; 0 takes a free one from 7443",
    )
    relay_port: int = Field(
        default=0,
        ge=0,
        le=65535,
        description="TCP port for relaying to members behind NAT; 0 takes a free one up to 7474",
    )
    access_log: float = Field(
        default=0.01,
        ge=0,
        le=1,
        description="fraction of requests to log, from 0 to 1; failed requests are always logged",
    )
    internal_ca_names: tuple[str, ...] = Field(
        default=("localhost", "home.arpa", "internal", "test"),
        min_length=1,
        description="domains, including their subdomains, for which the internal CA may issue certificates",
    )
    acme: AcmeSettings = AcmeSettings()

    def is_internal_name(self, name: str) -> bool:
        """Return whether the internal CA may issue certificates for a domain."""
        return any(f".{name}".endswith(f".{each.lower().strip('.')}") for each in self.internal_ca_names)

    @property
    def reserved_ports(self) -> tuple[int, ...]:
        """The configured TCP ports. The gateway opens them only when they are needed, so they may look free."""
        ports = (self.http_port, self.https_port, self.tunnel_port, self.relay_port)
        return tuple(filter(None, ports)) if self.enabled else ()


class AnalyzerTlsSettings(Value):
    """TLS for the connection to an external analyzer."""

    enabled: bool = Field(default=False, description="connect to the analyzer with TLS")
    ca_file: FilePath | None = Field(default=None, description="CA certificates to trust (PEM); defaults to gRPC's")


class AnalysisSettings(Value):
    """An external analyzer to use instead of the built-in one."""

    address: Annotated[str, AfterValidator(_validate_optional_peer)] = Field(
        default="", description="external `CodeAnalysisService` (`host:port`); empty uses the built-in analyzer"
    )
    timeout_s: float = Field(
        default=30.0, gt=0, le=90, description="seconds to wait before falling back to the built-in analyzer"
    )
    token_file: FilePath | None = Field(default=None, description="file that contains the analyzer's token")
    tls: AnalyzerTlsSettings = AnalyzerTlsSettings()

    @model_validator(mode="after")
    def _require_tls_for_token(self) -> Self:
        if self.token_file and not self.tls.enabled and not is_loopback(parse_address(self.address or ":0").host):
            raise ValueError("requires tls.enabled with token_file, so that the token is not sent in plaintext")
        return self


class GrpcTlsSettings(TlsSettings):
    """TLS for the gRPC server, if it differs from that of the HTTP API."""

    enabled: bool = Field(
        default=False, description="use a separate certificate for gRPC; otherwise the `tls` section applies"
    )

    @model_validator(mode="after")
    def _require_own_files(self) -> Self:
        if self.enabled and not self.cert_file:
            raise ValueError("requires cert_file and key_file when enabled")
        return self


class GrpcSettings(Value):
    """The gRPC server."""

    analysis_listen_addr: Annotated[str, AfterValidator(_validate_optional_address)] = Field(
        default="",
        description="separate listen address of the gRPC API, which a member of a network needs to offer it",
    )
    tls: GrpcTlsSettings = GrpcTlsSettings()


class BuildSettings(Value):
    """Options for all image builds."""

    # The engine's BuildKit rejects named networks (decision 0083).
    network: Literal["", "host", "none"] = Field(
        default="", description="network for build steps: `host` or `none`; empty uses the engine's default bridge"
    )
    allowed_hosts: tuple[Annotated[str, AfterValidator(_validate_host)], ...] = Field(
        default=(), description="private hosts (`host` or `host:port`) allowed in `ADD` URLs and as image registries"
    )
    registry: Annotated[str, AfterValidator(validate_registry_prefix)] = Field(
        default="", description="registry and path through which images reach clusters, such as `ghcr.io/acme`"
    )
    insecure_registries: tuple[Annotated[str, AfterValidator(_validate_host)], ...] = Field(
        default=(), description="registries (`host` or `host:port`) that the node may reach without TLS"
    )
    registry_ca_bundle: FilePath | None = Field(
        default=None, description="additional CA certificates that the node trusts for registries (PEM)"
    )
    frontends: tuple[str, ...] = Field(
        default=(), description="images allowed in `# syntax=` besides `docker/dockerfile`; they are fully trusted"
    )
    args: dict[str, str] = Field(default={}, description="build arguments for every build")
    base_images: dict[str, str] = Field(default={}, description="mapping from a base image to its replacement")
    ca_bundle: FilePath | None = Field(default=None, description="CA certificates that build steps trust (PEM)")
    proxy: str = Field(default="", description="proxy URL for build steps")
    memory_bytes: SizeBytes | None = Field(
        default=None,
        ge=32 * MIB,
        alias="memory",
        description="memory of all build steps on an engine; by default half of its host's, more on a small one",
    )
    cpu_millis: Millis | None = Field(
        default=None,
        ge=10,
        alias="cpu",
        description="CPU cores of all build steps on an engine; by default all but `system_reserve.cpu`",
    )
    processes: int = Field(
        default=8192, ge=32, le=4_194_304, description="processes and threads of all build steps on an engine"
    )
    # Slightly below the activity timeout (`activities.options`), which would retry the build instead of failing it.
    timeout_s: float = Field(
        default=1800.0, gt=0, le=3500, description="timeout of one build in seconds, at most 3500"
    )


class GitSettings(Value):
    """Restrictions and options for fetching repositories."""

    allow_file: bool = Field(default=False, description="allow local repositories (`file://`)")
    shared_directory: Path | None = Field(
        default=None, description="the local repositories that anyone may deploy; others need `node.read_files`"
    )
    allow_http: bool = Field(default=False, description="allow unencrypted `http://` URLs")
    allow_private_hosts: bool = Field(default=False, description="allow hosts in private and loopback networks")
    max_bytes: SizeBytes = Field(default=GIB, gt=0, description="maximum repository size")
    max_files: int = Field(default=200_000, gt=0, description="maximum number of files in a commit")
    max_upload_size: SizeBytes = Field(
        default=UploadLimits().max_bytes, gt=0, description="maximum size of an uploaded directory"
    )
    max_upload_storage: SizeBytes = Field(
        default=UploadLimits().max_project_bytes, gt=0, description="maximum size of all uploads of a project"
    )
    timeout_s: float = Field(default=300.0, gt=0, le=590, description="timeout of one fetch in seconds, at most 590")
    ca_bundle: FilePath | None = Field(default=None, description="CA certificates to trust for HTTPS (PEM)")
    proxy: str = Field(default="", description="proxy URL for HTTPS")
    binary: str = Field(default="git", min_length=1, description="name or path of the `git` binary")


class SecretsSettings(Value):
    """Encryption of stored secrets."""

    key_file: FilePath = Field(
        description="encryption key of stored secrets, generated on first start with mode 0600"
    )
