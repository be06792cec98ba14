"""The `discovery` section: where a node looks for the addresses of its peers."""

import ipaddress
import re
from typing import Annotated, Literal, Self, get_args
from urllib.parse import urlsplit

from pydantic import AfterValidator, BeforeValidator, Field, SecretStr, model_validator

from iarnet.config.sections import FilePath, PeerAddress, is_loopback, parse_address
from iarnet.models.base import Value

DiscoveryMethod = Literal["dns", "consul", "etcd", "broadcast"]

_DNS_NAME = r"(?:[A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?"


def _split_names(value: object) -> object:
    return [name.strip() for name in value.split(",") if name.strip()] if isinstance(value, str) else value


def _drop_duplicates(names: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))


def _validate_dns_name(text: str) -> str:
    match = re.fullmatch(rf"_{_DNS_NAME}|{_DNS_NAME}:([0-9]{{1,5}})", text) if len(text) <= 253 else None
    if not match or not 1 <= int(match[1] or 1) <= 65535:
        raise ValueError("must be a name with a port, or an SRV name such as _iarnet._tcp.example.com")
    return text


def _validate_name_server(text: str) -> str:
    try:
        ipaddress.ip_address(parse_address(text).host)
    except ValueError as error:
        raise ValueError("must be an IP address with a port, such as 10.0.0.2:53") from error
    return text


def _validate_server(text: str) -> str:
    host = rf"(?:\[[0-9a-fA-F:.]+\]|{_DNS_NAME})"
    try:
        if re.fullmatch(rf"{host}:[0-9]+|https?://{host}(?::[0-9]+)?/?", text) and _parse_port(text) != 0:
            return text
    except ValueError:
        pass  # the port is out of range, or the IPv6 address is malformed
    raise ValueError("must be host:port, or a URL without a path that starts with http:// or https://")


def _parse_port(server: str) -> int | None:
    return urlsplit(format_server_url(server)).port


def format_server_url(server: str) -> str:
    """Return the base URL of a Consul or etcd server. `host:port` means plain HTTP."""
    return server.removesuffix("/") if "://" in server else f"http://{server}"


def _require_tls(servers: tuple[str, ...], tls: "RegistryTlsSettings", *, secret: str) -> None:
    plaintext = [url for url in (urlsplit(format_server_url(s)) for s in servers) if url.scheme == "http"]
    if plaintext and (tls.ca_file or tls.cert_file):
        raise ValueError("requires https:// addresses with the `tls` section")
    if secret and not all(is_loopback(url.hostname or "") for url in plaintext):
        raise ValueError(f"requires https:// or a loopback address, so that the {secret} is not sent in plaintext")


_Server = Annotated[str, AfterValidator(_validate_server)]


class RegistryTlsSettings(Value):
    """TLS for the connection to Consul or etcd. It applies to `https://` addresses."""

    ca_file: FilePath | None = Field(
        default=None, description="CA certificates to trust (PEM); defaults to the system's"
    )
    cert_file: FilePath | None = Field(default=None, description="client certificate (PEM)")
    key_file: FilePath | None = Field(default=None, description="client private key (PEM)")

    @model_validator(mode="after")
    def _require_both_files(self) -> Self:
        if bool(self.cert_file) != bool(self.key_file):
            raise ValueError("requires both cert_file and key_file, or neither")
        return self


class DnsDiscoverySettings(Value):
    """Discovery by DNS."""

    names: tuple[Annotated[str, AfterValidator(_validate_dns_name)], ...] = Field(
        default=(),
        description="names to look up: `name:port` for A and AAAA records, `_service._tcp.name` for SRV records",
    )
    servers: tuple[Annotated[str, AfterValidator(_validate_name_server)], ...] = Field(
        default=(), description="name servers to ask (`ip:port`); empty uses those in `/etc/resolv.conf`"
    )


class ConsulDiscoverySettings(Value):
    """Discovery by Consul."""

    address: _Server = Field(
        default="127.0.0.1:8500", description="HTTP API of a Consul agent: `host:port` or `https://host:port`"
    )
    service_name: str = Field(
        default="iarnet",
        pattern=r"^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$",
        description="service under which nodes register and look for each other",
    )
    token: SecretStr | None = Field(default=None, description="ACL token with write access to the service")
    tls: RegistryTlsSettings = RegistryTlsSettings()

    @model_validator(mode="after")
    def _check_connection(self) -> Self:
        # Checked here, because the error for a single field would show its value.
        if self.token and not re.fullmatch(r"[!-~]+", self.token.get_secret_value()):
            raise ValueError("requires a token of printable ASCII characters without spaces")
        _require_tls((self.address,), self.tls, secret="token" if self.token else "")
        return self


class EtcdDiscoverySettings(Value):
    """Discovery by etcd."""

    endpoints: tuple[_Server, ...] = Field(
        default=("127.0.0.1:2379",),
        min_length=1,
        description="client addresses of an etcd cluster, version 3.4 or newer: `host:port` or `https://host:port`",
    )
    prefix: str = Field(
        default="/iarnet/nodes/", pattern=r"^[!-~]{0,200}/$", description="prefix of the nodes' keys; ends with `/`"
    )
    username: str = Field(default="", description="etcd user with read and write access to the prefix")
    password: SecretStr | None = Field(default=None, description="password of the etcd user")
    tls: RegistryTlsSettings = RegistryTlsSettings()

    @model_validator(mode="after")
    def _check_connection(self) -> Self:
        if bool(self.username) != bool(self.password):
            raise ValueError("requires both username and password, or neither")
        _require_tls(self.endpoints, self.tls, secret="password" if self.password else "")
        return self


class BroadcastDiscoverySettings(Value):
    """Discovery by UDP broadcast."""

    port: int = Field(default=50051, ge=1, le=65535, description="UDP port, the same on all nodes")
    interfaces: tuple[str, ...] = Field(
        default=(), description="network interfaces to use; empty uses all except Docker's bridges"
    )


class DiscoverySettings(Value):
    """The sources of peer addresses. Any number of them can be used at once."""

    enabled: bool = Field(
        default=True, description="look for peers; `false` turns off all sources, including `initial_peers`"
    )
    servers: tuple[PeerAddress, ...] = Field(
        default=(), description="nodes to ask for their peers (`host:port`), in addition to `initial_peers`"
    )
    method: Annotated[
        tuple[DiscoveryMethod, ...], BeforeValidator(_split_names), AfterValidator(_drop_duplicates)
    ] = Field(default=(), description="one or more of `dns`, `consul`, `etcd` and `broadcast`")
    interval_s: float = Field(
        default=10.0,
        ge=0.1,
        le=3600,
        description="seconds between lookups, announcements and renewals; a registration expires after three",
    )
    dns: DnsDiscoverySettings = DnsDiscoverySettings()
    consul: ConsulDiscoverySettings = ConsulDiscoverySettings()
    etcd: EtcdDiscoverySettings = EtcdDiscoverySettings()
    broadcast: BroadcastDiscoverySettings = BroadcastDiscoverySettings()

    @model_validator(mode="after")
    def _reject_unused_sections(self) -> Self:
        fields = type(self).model_fields
        # A complete dump of the settings has every section, also those that nobody has set.
        is_dump = self.model_fields_set == fields.keys()
        for name in get_args(DiscoveryMethod):
            is_set = getattr(self, name) != fields[name].default if is_dump else name in self.model_fields_set
            if is_set and name not in self.method:
                raise ValueError(f"has a `{name}` section without effect; add `{name}` to `method`, or remove it")
        if "dns" in self.method and not self.dns.names:
            raise ValueError("requires dns.names with the method `dns`")
        return self
