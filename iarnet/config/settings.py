"""The node's configuration, and the origin of each value.

In increasing precedence: defaults, `config.yaml`, `IARNET_*` environment variables, flags. The configuration is read
once at the entry point and passed down; nothing else reads the environment. `docs/configuration.md` lists every key.
"""

import json
import os
import re
import socket
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

from pydantic import BaseModel, Field, SecretStr, ValidationError, ValidationInfo, field_validator
from pydantic.fields import FieldInfo

from iarnet.config.agent import NODE_NAME_PATTERN, AgentSettings
from iarnet.config.alerts import AlertSettings
from iarnet.config.auth import AuthSettings
from iarnet.config.backups import BackupSettings
from iarnet.config.devices import DeviceList
from iarnet.config.discovery import DiscoverySettings
from iarnet.config.gossip import GossipSettings
from iarnet.config.hub import HubSettings
from iarnet.config.kubernetes import KubernetesSettings
from iarnet.config.locations import (
    ADDRESS_FILE_NAME,
    CERTIFICATE_FILE_NAME,
    KEY_FILE_NAME,
    TOKEN_FILE_NAME,
    find_config_file,
    get_default_data_dir,
)
from iarnet.config.logs import AppLogSettings
from iarnet.config.network import NetworkSettings
from iarnet.config.quantities import Millis
from iarnet.config.rate_limits import ProxyNetwork, RateLimitSettings
from iarnet.config.resources import ResourceSettings
from iarnet.config.retention import RetentionSettings
from iarnet.config.scheduler import SchedulerSettings
from iarnet.config.sections import (
    AnalysisSettings,
    BaseDomainName,
    BuildSettings,
    DatabaseUrl,
    DockerSettings,
    FilePath,
    GatewaySettings,
    GitSettings,
    GrpcSettings,
    ListenAddress,
    ListenAddressOrNone,
    LoggingSettings,
    PeerAddress,
    PublicHost,
    ResourceLimits,
    SecretsSettings,
    SocketAddress,
    SystemReservedResources,
    TemporalSettings,
    TlsSettings,
    is_loopback,
    parse_address,
)
from iarnet.config.services import ServiceGatewaySettings
from iarnet.config.sharing import SharingSettings
from iarnet.config.sources import (
    CollectionKind,
    ConfigLayer,
    ConfigOrigin,
    ConfigValue,
    mask_secrets,
    nest_config_layer,
    parse_config_file_layer,
    read_config_text,
    read_env_config_layer,
    read_flag_config_layer,
)
from iarnet.config.tasks import TaskSettings
from iarnet.config.telemetry import TelemetrySettings
from iarnet.config.volumes import VolumeSettings
from iarnet.errors import InvalidConfig
from iarnet.models.base import Value
from iarnet.models.domains import BaseDomain
from iarnet.models.egress import EgressSettings
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.scheduler import NodeLocation, PlacementContext, ProviderAttributes
from iarnet.models.service_registry import ExternalServiceName, ServiceDeclaration
from iarnet.models.task_files import FileStorage

_PROGRAM_KEY_SUFFIXES = (".binary", ".restic", ".bubblewrap")


class Settings(Value):
    """The configuration of a node. Only `data_dir` is required."""

    data_dir: FilePath = Field(description="directory that holds the node's state")
    node_name: str = Field(
        default_factory=lambda: derive_node_name(socket.gethostname()),
        pattern=f"^{NODE_NAME_PATTERN}$",
        description="name of this node, unique among all nodes; defaults to the host name",
    )
    mode: Literal["", "standalone", "k8s"] = Field(
        default="", description="`standalone` (Docker) or `k8s` (in a cluster); empty detects it"
    )
    listen_addr: ListenAddress = Field(
        default=":8083", description="listen address of the HTTP API; see *Network access* if it has no host"
    )
    peer_listen_addr: ListenAddressOrNone = Field(
        default=":50051", description="listen address of the gRPC services; `none` accepts no connections"
    )
    internal_listen_addr: ListenAddress = Field(
        default=":0",
        description="address at which the other processes of a node on PostgreSQL reach this one; without a "
        "host, the one from which it reaches the database; port 0 is a free one",
    )
    respawn: bool = Field(default=True, description="restart the node automatically if it is killed (Linux only)")
    insecure_listen: bool = Field(
        default=False, description="bind addresses without a host to all interfaces, even without TLS"
    )
    public_host: PublicHost = Field(
        default="", description="name or IP address of this machine in links; empty uses the first of `allowed_hosts`"
    )
    base_domain: BaseDomainName = Field(
        default="", description="domain under which the console and each published application get a name"
    )
    allowed_hosts: tuple[str, ...] = Field(
        default=(), description="additional host names that the API accepts in the `Host` header"
    )
    trusted_proxies: tuple[ProxyNetwork, ...] = Field(
        default=(), description="addresses or networks of the reverse proxies whose `X-Forwarded-For` header is used"
    )
    initial_peers: tuple[PeerAddress, ...] = Field(default=(), description="peers to contact first (`host:port`)")
    workspace_dir: FilePath = Field(
        default_factory=lambda data: data["data_dir"] / "workspaces",
        description="directory that holds fetched Git repositories",
    )
    database_url: DatabaseUrl = Field(
        default_factory=lambda data: f"sqlite:///{data['data_dir'] / 'iarnet.db'}",
        description="`sqlite:///path` or `postgresql://user:password@host/name`",
    )
    token_file: FilePath = Field(
        default_factory=lambda data: data["data_dir"] / TOKEN_FILE_NAME,
        description="API token, generated on first start with mode 0600; API processes must share it",
    )
    devices: DeviceList = Field(
        default=(),
        description="devices that NVML does not report, each with `id`, `kind`, `model`, `memory` and `paths`",
    )
    services: dict[ExternalServiceName, ServiceDeclaration] = Field(
        default={}, description="external services of the project `default` by name, each with its `endpoints`"
    )
    agent: AgentSettings = AgentSettings()
    resources: ResourceSettings = ResourceSettings()
    resource_limits: ResourceLimits = ResourceLimits()
    system_reserve: SystemReservedResources = SystemReservedResources()
    logging: LoggingSettings = LoggingSettings()
    logs: AppLogSettings = AppLogSettings()
    tls: TlsSettings = TlsSettings()
    rate_limits: RateLimitSettings = RateLimitSettings()
    auth: AuthSettings = AuthSettings()
    grpc: GrpcSettings = GrpcSettings()
    discovery: DiscoverySettings = DiscoverySettings()
    network: NetworkSettings = NetworkSettings()
    sharing: SharingSettings = SharingSettings()
    tasks: TaskSettings = TaskSettings()
    alerts: AlertSettings = AlertSettings()
    backups: BackupSettings = BackupSettings()
    retention: RetentionSettings = RetentionSettings()
    volumes: VolumeSettings = VolumeSettings()
    hub: HubSettings = HubSettings()
    scheduler: SchedulerSettings = SchedulerSettings()
    provider_attributes: ProviderAttributes = ProviderAttributes()
    gossip: GossipSettings = GossipSettings()
    temporal: TemporalSettings = TemporalSettings()
    docker: DockerSettings = DockerSettings()
    kubernetes: KubernetesSettings = KubernetesSettings()
    gateway: GatewaySettings = GatewaySettings()
    service_gateway: ServiceGatewaySettings = ServiceGatewaySettings()
    egress: EgressSettings = EgressSettings()
    analysis: AnalysisSettings = AnalysisSettings()
    builds: BuildSettings = BuildSettings()
    git: GitSettings = GitSettings()
    telemetry: TelemetrySettings = TelemetrySettings()
    secrets: SecretsSettings = Field(
        default_factory=lambda data: SecretsSettings(key_file=data["data_dir"] / "secrets.key")
    )

    @field_validator("tls")
    @classmethod
    def _default_to_self_signed(cls, tls: TlsSettings, info: ValidationInfo) -> TlsSettings:
        if not tls.enabled or tls.cert_file or not (directory := info.data.get("data_dir")):
            return tls
        return TlsSettings(
            enabled=True, cert_file=directory / CERTIFICATE_FILE_NAME, key_file=directory / KEY_FILE_NAME
        )

    @property
    def is_self_signed(self) -> bool:
        """Whether the node generates the certificate of its API."""
        return self.tls.enabled and self.tls.cert_file == self.data_dir / CERTIFICATE_FILE_NAME

    @property
    def console_host(self) -> str:
        """The console's name under the base domain, or "" without one."""
        return self.base_domain and f"console.{self.base_domain}"

    @property
    def default_domains(self) -> BaseDomain | None:
        """The base domain, if any, with the issuer of its certificates."""
        name, gateway = self.base_domain, self.gateway
        kind = "internal" if gateway.is_internal_name(name) else "acme"
        return BaseDomain(name=name, certificate=kind, https_port=gateway.https_port) if name else None

    @property
    def api_address(self) -> SocketAddress:
        """The API's listen address. Without a host, it is loopback unless TLS or `insecure_listen` is enabled."""
        return self._resolve_listen_address(self.listen_addr, tls_enabled=self.tls.enabled)

    @property
    def api_hosts(self) -> tuple[str, ...]:
        """The names that the API accepts in the `Host` header besides loopback. Some may be empty."""
        return (*self.allowed_hosts, self.public_host, self.console_host, self.api_address.host)

    @property
    def link_host(self) -> str:
        """The host at which other machines reach this one, or "" if no setting names one."""
        hosts = (*self.allowed_hosts, self.api_address.host)
        return self.public_host or next((h for h in hosts if h not in ("0.0.0.0", "::") and not is_loopback(h)), "")

    def get_public_url(self, port: int) -> str:
        """Return the URL at which other machines reach the API on its bound port, or "" if there is none."""
        if not self.link_host or is_loopback(self.api_address.host):
            return ""
        return f"{'https' if self.tls.enabled else 'http'}://{SocketAddress(self.link_host, port)}"

    @property
    def peer_address(self) -> SocketAddress | None:
        """The gRPC listen address, resolved like `api_address`; None if gRPC is disabled."""
        if self.peer_listen_addr == "none":
            return None
        return self._resolve_listen_address(self.peer_listen_addr, tls_enabled=self.grpc_tls.enabled)

    @property
    def member_peer_address(self) -> SocketAddress | None:
        """The listen address of a member of a network. It always uses mTLS, so no host means all interfaces."""
        if self.peer_listen_addr == "none":
            return None
        return self._resolve_listen_address(self.peer_listen_addr, tls_enabled=True)

    @property
    def analysis_address(self) -> SocketAddress | None:
        """The separate listen address of `CodeAnalysisService`, if any, resolved like `api_address`."""
        text = self.grpc.analysis_listen_addr
        return self._resolve_listen_address(text, tls_enabled=self.grpc_tls.enabled) if text else None

    @property
    def direct_call_address(self) -> SocketAddress:
        """The service gateway's listen address, resolved like `api_address`."""
        return self._resolve_listen_address(self.service_gateway.listen_addr, tls_enabled=self.tls.enabled)

    @property
    def grpc_tls(self) -> TlsSettings:
        """The TLS settings of gRPC: its own if enabled, otherwise the API's."""
        return self.grpc.tls if self.grpc.tls.enabled else self.tls

    @property
    def shares_store(self) -> bool:
        """Whether other nodes may use the same database."""
        return not self.database_url.startswith("sqlite")

    @property
    def placement_context(self) -> PlacementContext:
        """The configured policy and the node's location."""
        agent, own = self.agent, self.provider_attributes
        here = NodeLocation(
            region=agent.region, datacenter=agent.datacenter, latitude=own.latitude, longitude=own.longitude
        )
        return PlacementContext(policy=self.scheduler.policy, location=here)

    @property
    def address_file(self) -> Path:
        """The file in which a running node stores the base URL of its API."""
        return self.data_dir / ADDRESS_FILE_NAME

    @property
    def backup_dir(self) -> Path:
        """The directory of the backup target `local`, which has a repository for each project."""
        return (self.backups.directory or self.data_dir / "backups").absolute()

    @property
    def task_file_storage(self) -> FileStorage:
        """The directory of the uploads and outputs of tasks, and its limits."""
        directory = (self.tasks.directory or self.data_dir / "task-files").absolute()
        return FileStorage(directory, self.system_reserve.storage_bytes, self.tasks.max_files)

    @property
    def vm_image_dir(self) -> Path:
        """The directory of the disk images that tasks select by name."""
        return self.tasks.vm.image_dir or self.data_dir / "vm-images"

    @property
    def grpc_address_file(self) -> Path:
        """The file in which a running node stores the `host:port` of its `CodeAnalysisService`."""
        return self.data_dir / "grpc_address"

    def _resolve_listen_address(self, text: str, *, tls_enabled: bool) -> SocketAddress:
        address = parse_address(text)
        if address.host:
            return address
        return SocketAddress("0.0.0.0" if tls_enabled or self.insecure_listen else "127.0.0.1", address.port)


@dataclass(frozen=True)
class LoadedSettings:
    """Settings together with the origin of every configuration key."""

    settings: Settings
    origins: dict[str, ConfigOrigin]

    @property
    def config_files(self) -> tuple[Path, ...]:
        """The files from which any setting was read, starting with that in the data directory."""
        files = {Path(origin.name).absolute() for origin in self.origins.values() if origin.source == "file"}
        return tuple(sorted(files, key=lambda file: file.parent != self.settings.data_dir))


def load_settings(
    config: Path | ConfigLayer | None,
    environ: Mapping[str, str],
    flags: Mapping[str, Any],
    *,
    defaults: ConfigLayer | None = None,
) -> LoadedSettings:
    """Merge and validate the defaults, the configuration file, environment variables and flags.

    `config` is a file or its parsed content. Without it, use `config.yaml` in the data directory, if that exists.
    `defaults` override only the built-in defaults.

    Raises:
        InvalidConfig: A key is unknown, a value is invalid, or the file cannot be read.
    """
    known = _list_collection_kinds()
    overrides = read_env_config_layer(environ, known) | read_flag_config_layer(flags, known)
    data_dir = overrides["data_dir"].value if "data_dir" in overrides else get_default_data_dir(environ)
    if config is None:
        config = find_config_file(Path(str(data_dir)).expanduser()) or {}
    if isinstance(config, Path):
        config = parse_config_file(config, read_config_text(config))
    layer = _read_standard_variables(environ) | {"data_dir": ConfigValue(str(data_dir), ConfigOrigin())}
    layer |= (defaults or {}) | config | overrides
    layer = {key: _normalize(key, entry) for key, entry in layer.items()}
    settings = _validate(layer)
    if aliased := _resolve_agent_aliases(settings, layer):
        layer |= aliased
        settings = _validate(layer)
    if settings.base_domain and (missing := _find_base_domain_requirement(settings)):
        where, hint = str(layer["base_domain"].origin), "See docs/how-to/domains.md."
        raise InvalidConfig(f"`base_domain` requires {missing}.", where=where, hint=hint)
    return LoadedSettings(settings, {key: layer[key].origin if key in layer else ConfigOrigin() for key in known})


def parse_config_file(file: Path, text: str) -> ConfigLayer:
    """Parse `text` as the content of `file`, without validating the values. Raises `InvalidConfig`."""
    return parse_config_file_layer(file, text, _list_collection_kinds())


def parse_config_flags(flags: Mapping[str, Any]) -> ConfigLayer:
    """Parse values by their dotted keys, without validating them. Raises `InvalidConfig` for an unknown key."""
    return read_flag_config_layer(flags, _list_collection_kinds())


def is_secret_key(key: str) -> bool:
    """Return whether the value of a dotted key must not be shown."""
    field = list_config_keys().get(key)
    return field is not None and SecretStr in (field.annotation, *get_args(field.annotation))


def list_config_keys() -> dict[str, FieldInfo]:
    """Return every configuration field by its dotted key, in documentation order."""
    return dict(_walk_keys(Settings, ""))


def get_config_value(settings: Settings, key: str) -> Any:
    """Return the value of a dotted key, formatted as in a configuration file."""
    value: Any = settings
    for part in key.split("."):
        fields = type(value).model_fields
        name = next(n for n, f in fields.items() if part in (n, f.alias))
        unit, value = name, getattr(value, name)
    return format_config_value(unit, value)


def format_config_value(field: str, value: Any) -> Any:
    """Format a value as in a configuration file. The suffix of the Python name `field` gives the unit."""
    if value is None or isinstance(value, bool):
        return value
    if field.endswith("_bytes"):
        return format_size(value)
    if field.endswith("_millis"):
        return format_milli_units(value)
    if isinstance(value, SecretStr):
        return "***"
    if isinstance(value, Path):
        return str(value)
    if isinstance(value, BaseModel):
        fields = type(value).model_fields
        return {fields[name].alias or name: format_config_value(name, each) for name, each in value}
    if isinstance(value, dict):
        return {name: format_config_value("", each) for name, each in value.items()}
    return [format_config_value("", each) for each in value] if isinstance(value, tuple) else value


def derive_node_name(host: str) -> str:
    """Derive a node name from a host name: up to 40 lowercase letters, digits and dashes."""
    name = re.sub(r"[^a-z0-9]+", "-", host.split(".")[0].lower())[:40].strip("-")
    return name or "node"


def _read_standard_variables(environ: Mapping[str, str]) -> ConfigLayer:
    """Read the standard variables of other tools. The configuration file overrides them."""
    names = {
        "docker.host": "DOCKER_HOST",
        "hub.endpoint": "HF_ENDPOINT",
        "hub.timeout_s": "HF_HUB_DOWNLOAD_TIMEOUT",
        "hub.offline": "HF_HUB_OFFLINE",
        "telemetry.endpoint": "OTEL_EXPORTER_OTLP_ENDPOINT",
        "telemetry.headers": "OTEL_EXPORTER_OTLP_HEADERS",
        "telemetry.ca_file": "OTEL_EXPORTER_OTLP_CERTIFICATE",
    }
    return {
        key: ConfigValue(environ[name], ConfigOrigin("environment", name))
        for key, name in names.items()
        if environ.get(name)
    }


def _walk_keys(model: type[BaseModel], prefix: str) -> Iterator[tuple[str, FieldInfo]]:
    for name, field in model.model_fields.items():
        key = prefix + (field.alias or name)
        if isinstance(field.annotation, type) and issubclass(field.annotation, BaseModel):
            yield from _walk_keys(field.annotation, f"{key}.")
        else:
            yield key, field


def _list_collection_kinds() -> dict[str, CollectionKind]:
    return {key: _collection_kind(field) for key, field in list_config_keys().items()}


def _collection_kind(field: FieldInfo) -> CollectionKind:
    kind = get_origin(field.annotation)
    return "list" if kind is tuple else "mapping" if kind is dict else ""


def _normalize(key: str, entry: ConfigValue) -> ConfigValue:
    field = list_config_keys()[key]
    if Millis in get_args(field.annotation) or field.alias in ("cpu", "gpu"):
        return replace(entry, value=str(entry.value))  # in YAML 8 means cores, not millicores
    if not isinstance(entry.value, str) or entry.value.startswith("~"):
        return entry
    if not (_is_path(field) or (key.endswith(_PROGRAM_KEY_SUFFIXES) and "/" in entry.value)):
        return entry
    # Resolve a relative path against its file, so that it does not depend on the working directory.
    base = Path(entry.origin.name).parent if entry.origin.source == "file" else Path()
    return replace(entry, value=os.path.normpath(base.absolute() / entry.value))


def _is_path(field: FieldInfo) -> bool:
    return field.annotation is Path or Path in get_args(field.annotation) or FilePath in get_args(field.annotation)


def _validate(layer: ConfigLayer) -> Settings:
    try:
        return Settings.model_validate(nest_config_layer(layer))
    except ValidationError as error:
        raise _to_config_error(error, layer) from error


def _find_base_domain_requirement(settings: Settings) -> str:
    gateway = settings.gateway
    if not (settings.tls.enabled and gateway.enabled):
        return "tls.enabled and gateway.enabled"
    if not (settings.docker.host_network or gateway.remote):
        return "gateway.remote or docker.host_network"
    if not (gateway.acme.agree or gateway.is_internal_name(settings.base_domain)):
        return "gateway.acme.agree, or an entry in gateway.internal_ca_names"
    return ""


def _resolve_agent_aliases(settings: Settings, layer: ConfigLayer) -> ConfigLayer:
    """Return the values of `node_name` and `listen_addr` that the `agent` section sets."""
    agent, address = settings.agent, parse_address(settings.listen_addr)
    aliased: ConfigLayer = {}
    if agent.node_name:
        _reject_conflict(layer, "agent.node_name", "node_name", differs=agent.node_name != settings.node_name)
        aliased["node_name"] = layer["agent.node_name"]
    if agent.address:
        _reject_conflict(layer, "agent.address", "listen_addr", differs=address.host not in ("", agent.address))
        address = address._replace(host=agent.address)
        aliased["listen_addr"] = ConfigValue(str(address), layer["agent.address"].origin)
    if agent.port is not None:
        _reject_conflict(layer, "agent.port", "listen_addr", differs=agent.port != address.port)
        aliased["listen_addr"] = ConfigValue(str(address._replace(port=agent.port)), layer["agent.port"].origin)
    return aliased


def _reject_conflict(layer: ConfigLayer, alias: str, key: str, *, differs: bool) -> None:
    if differs and key in layer:
        first, second = layer[alias], layer[key]
        raise InvalidConfig(
            f"`{alias}` is {first.value} ({first.origin}), but `{key}` is {second.value} ({second.origin}).",
            where=str(first.origin),
            hint="Both keys set the same value. Remove one of them.",
        )


def _to_config_error(error: ValidationError, layer: ConfigLayer) -> InvalidConfig:
    problems = [p for p in error.errors(include_url=False) if p["type"] != "default_factory_not_called"]
    lines, where = [], ""
    for problem in problems:
        loc = ".".join(str(part) for part in problem["loc"])
        key = next((k for k in layer if f"{loc}.".startswith(f"{k}.") or k.startswith(f"{loc}.")), loc)
        origin = layer[key].origin if key in layer else ConfigOrigin()
        where = where or str(origin)
        shown = {**problem, "input": "***"} if is_secret_key(loc) else problem
        lines.append(f"`{loc}` {_describe_problem(shown)} ({origin})")
    return InvalidConfig(
        "\n".join(lines), where=where, hint="See docs/configuration.md for the valid values of each key."
    )


def _describe_problem(problem: Mapping[str, object]) -> str:
    rule = str(problem["msg"]).removeprefix("Value error, ").replace("Input should be", "must be")
    rule = rule.replace("a valid tuple", "a list").replace("a valid dictionary", "a mapping")
    if isinstance(problem["input"], (Mapping, BaseModel)):
        return rule
    quote = " (put it in quotes)" if problem["type"] == "string_type" else ""
    return f"{rule}{quote}, not {json.dumps(mask_secrets(problem['input']), default=str)}"
