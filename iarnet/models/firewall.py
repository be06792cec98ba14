"""Firewall rules of applications, and what a provider has applied of them (decision 0169)."""

from collections.abc import Iterable, Sequence
from ipaddress import IPv4Address, IPv4Network, ip_interface
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, Timestamp, Value
from iarnet.models.project import DEFAULT_PROJECT, ProjectName

FirewallRuleKind = Literal["allow-app", "restrict-sources", "deny-egress"]

GATEWAY_HOST = "gateway.iarnet.internal"
"""The name at which a container reaches the ports that other applications have opened to it."""

ACCESS_PORTS = range(61000, 62000)
"""The ports at `GATEWAY_HOST`. They are above the ephemeral ports of Linux."""

RULE_ID_PATTERN = r"^[a-z0-9.-]{1,120}$"
MAX_RULES = 100
MAX_SOURCES = 100
MAX_EGRESS_DESTINATIONS = 400
MAX_EGRESS_UDP_PORTS = 100
MAX_EGRESS_NETWORKS = 16
"""Together, these keep the egress filter within the kernel's limit of 4,096 instructions."""

_Port = Annotated[int, Field(ge=1, le=65535), STRICT_NUMBER]


def normalize_cidr(text: str) -> str:
    """Return a CIDR block in its canonical form. A single address becomes a /32 or /128. Raises `ValueError`."""
    try:
        interface = ip_interface(text if "%" not in text else "")
    except ValueError:
        raise ValueError(f"{text[:60]!r} is not an IP address or a CIDR block such as 203.0.113.0/24") from None
    if interface.ip != interface.network.network_address:
        raise ValueError(f"{text} has host bits set; use {interface.network} or {interface.ip}")
    return str(interface.network)


Cidr = Annotated[str, Field(max_length=64, examples=["203.0.113.0/24"]), AfterValidator(normalize_cidr)]


class FirewallRuleSpec(Value):
    """The kind and the subject of a firewall rule.

    - `allow-app` lets the application `source_app` reach `port` of `component`.
    - `restrict-sources` admits only clients in `sources` to published ports and domains: to those of `port` of
      `component`, of all its ports, or of the whole application. The most specific rule for a port applies.
    - `deny-egress` lets the application's instances connect only to its own components, and to the ports that other
      applications have opened to it.

    `port` is the component's own port, not a host port, and stands for both TCP and UDP.
    """

    kind: FirewallRuleKind
    component: ComponentName | None = None
    port: _Port | None = None
    source_app: AppName | None = None
    sources: tuple[Cidr, ...] = Field(default=(), max_length=MAX_SOURCES)

    @model_validator(mode="after")
    def _require_applicable_fields(self) -> Self:
        required, optional = _FIELDS[self.kind]
        for name in ("component", "port", "source_app", "sources"):
            if name in required and not getattr(self, name):
                raise ValueError(f"a rule of the kind {self.kind} needs {name}")
            if name not in (*required, *optional) and getattr(self, name):
                raise ValueError(f"{name} does not apply to a rule of the kind {self.kind}")
        if self.port and not self.component:
            raise ValueError("port needs a component")
        if repeated := next((each for each in self.sources if self.sources.count(each) > 1), None):
            raise ValueError(f"{repeated} is listed twice in sources")
        return self

    def derive_id(self) -> str:
        """Return the rule's ID. An application has at most one rule for each subject."""
        return ".".join(str(part) for part in (self.kind, self.source_app, self.component, self.port) if part)

    def covers(self, component: str, port: int) -> bool:
        """Return whether a component's port is within the rule's subject."""
        return self.component in (None, component) and self.port in (None, port)


_FIELDS: dict[FirewallRuleKind, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "allow-app": (("source_app", "component"), ("port",)),
    "restrict-sources": (("sources",), ("component", "port")),
    "deny-egress": ((), ()),
}


class FirewallRule(FirewallRuleSpec):
    """A stored rule of `app`. For `allow-app`, `port` is set, and `access_port` is its port at `GATEWAY_HOST`.

    With `is_binding`, the rule is the network path of a resource binding, and exists for as long as that does.
    """

    id: str = Field(examples=["restrict-sources.web.8080"])
    app: AppName
    access_port: int | None = None
    is_binding: bool = False
    created_at: Timestamp
    created_by: str


class AppLink(Value):
    """A listener in the network of the application `source` that leads to a port of another one.

    `address`, `subnet` and `bridge` are those of the source's network. Tasks have one for each `project`.
    `origin_id` is set if the source is an adopted application, whose network is in the scope of that node.
    With `is_binding`, it is the path of a resource binding, which stays open while the resource changes controllers.
    """

    rule_id: str = Field(pattern=RULE_ID_PATTERN)
    source: AppName
    project: ProjectName = DEFAULT_PROJECT
    origin_id: str = Field(default="", max_length=200)
    component: ComponentName
    port: _Port
    address: str
    access_port: int = Field(ge=ACCESS_PORTS[0], le=ACCESS_PORTS[-1])
    subnet: str
    bridge: str
    is_binding: bool = False

    def get_name(self, app: str) -> str:
        """Return the key under which a gateway reports errors of this link to `app`."""
        return f"{app}/{self.rule_id}"


class EgressDestination(Value):
    """A listener of the gateway in an application's network, or the server of a bound resource."""

    address: IPv4Address
    port: _Port
    transport: Literal["tcp", "udp"]


class EgressPolicy(Value):
    """The exceptions to an application's denied egress, besides TCP responses to the host.

    `udp_ports` are the instances' ports from which they may answer the gateway's datagrams. The policy of a
    preview has `allows_public`, which opens public addresses, DNS and the private `networks`.
    """

    destinations: tuple[EgressDestination, ...] = Field(default=(), max_length=MAX_EGRESS_DESTINATIONS)
    udp_ports: tuple[_Port, ...] = Field(default=(), max_length=MAX_EGRESS_UDP_PORTS)
    allows_public: bool = False
    networks: tuple[IPv4Network, ...] = Field(default=(), max_length=MAX_EGRESS_NETWORKS)


class FirewallState(Value):
    """The state of an application's rules on one provider.

    Attributes:
        applied: The rules that the provider and its gateway have confirmed, as they were at that time.
        problems: Why other rules could not be applied, by rule ID.
        addresses: Where the sources of `allow-app` rules connect, as `HOST:PORT` by rule ID.
        links: The listeners for those rules. They are stored before they are opened.
        has_egress_filter: The network may have a filter. It is stored before one is attached.
    """

    app: AppName
    provider_id: str
    applied: tuple[FirewallRule, ...] = ()
    problems: dict[str, str] = {}
    addresses: dict[str, str] = {}
    links: tuple[AppLink, ...] = ()
    has_egress_filter: bool = False


def select_rules(rules: Iterable[FirewallRule], kind: FirewallRuleKind) -> list[FirewallRule]:
    """Return the rules of one kind."""
    return [rule for rule in rules if rule.kind == kind]


def find_allowed_sources(rules: Sequence[FirewallRule], component: str, port: int) -> tuple[str, ...]:
    """Return the CIDR blocks of the most specific restriction of a port, or nothing if it is unrestricted."""
    matching = (rule for rule in select_rules(rules, "restrict-sources") if rule.covers(component, port))
    rule = max(matching, key=lambda each: (bool(each.component), bool(each.port)), default=None)
    return rule.sources if rule else ()
