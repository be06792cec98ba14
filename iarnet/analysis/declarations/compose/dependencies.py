"""Dependencies between Compose services, and the hostnames under which services are reachable."""

import re
from collections.abc import Iterable, Mapping
from itertools import combinations

from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.models.edge import DependencyCondition

_CONDITIONS: dict[str, DependencyCondition] = {
    "service_started": "started",
    "service_healthy": "healthy",
    "service_completed_successfully": "completed",
}

ServiceDependency = tuple[YamlNode, str, DependencyCondition, float]
"""A dependency as (declaring node, target service, condition, confidence)."""
_IMPLIED_CONFIDENCE = 0.9
"""The confidence of a condition that is implied rather than written."""


def parse_depends_on(node: YamlNode | None) -> list[ServiceDependency]:
    """Parse `depends_on`. The short form implies the condition `started`."""
    if node is None:
        return []
    if not isinstance(node.value, dict):
        return [(item, item.text("depends_on"), "started", _IMPLIED_CONFIDENCE) for item in node.items("depends_on")]
    found: list[ServiceDependency] = []
    for name, details in node.value.items():
        spec = details.mapping(f"depends_on.{name}")
        text = spec["condition"].text("condition") if "condition" in spec else "service_started"
        if text not in _CONDITIONS:
            raise details.error(f"{text!r} is not a valid depends_on condition.", did_you_mean(text, _CONDITIONS))
        found.append((details, name, _CONDITIONS[text], 1.0))
    return found


def is_optional_dependency(node: YamlNode) -> bool:
    """Return whether a `depends_on` entry has `required: false`."""
    return isinstance(node.value, dict) and "required" in node.value and node.value["required"].value is False


def find_isolated_services(services: Mapping[str, YamlNode]) -> tuple[str, str] | None:
    """Return two services that have no network in common, if there are any."""
    networks: dict[str, set[str]] = {}
    for name, service in services.items():
        spec = service.mapping(name)
        declared = spec["networks"].value if "networks" in spec else None
        names = [item.raw for item in declared] if isinstance(declared, list) else declared
        if "network_mode" not in spec:
            networks[name] = set(names) if names and isinstance(names, list | dict) else {"default"}
    return next((pair for pair in combinations(networks, 2) if networks[pair[0]].isdisjoint(networks[pair[1]])), None)


def parse_link_aliases(service: YamlNode) -> list[tuple[str, str]]:
    """Return the (alias, service) pairs that a service's `links` define, as in `db:database`."""
    links = service.mapping("A service").get("links")
    parts = [item.text("links").split(":") for item in links.items("links")] if links else []
    return [(part[1], part[0]) for part in parts if len(part) > 1]


def is_valid_host_alias(alias: str, names: Iterable[str]) -> bool:
    """Return whether `alias` is a valid hostname that is neither `localhost` nor one of `names`."""
    return _HOSTNAME.fullmatch(alias) is not None and alias not in names and alias != "localhost"


_HOSTNAME = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9_.-]{0,126}[A-Za-z0-9_])?")


def parse_compose_links(node: YamlNode | None) -> list[ServiceDependency]:
    """Parse `links` into dependencies with the condition `started`."""
    items = node.items("links") if node else []
    return [(item, item.text("links").split(":")[0], "started", _IMPLIED_CONFIDENCE) for item in items]


def service_hostnames(name: str, service: YamlNode) -> list[str]:
    """Return the service name, container name, hostname, network aliases and static IPs of a service."""
    spec = service.mapping(name)
    declared_names = [spec[key].raw for key in ("container_name", "hostname") if key in spec and spec[key].raw]
    networks = spec["networks"].value if "networks" in spec else None
    joined = [node.mapping("A network") for node in networks.values()] if isinstance(networks, dict) else []
    aliases = [item.raw for network in joined if "aliases" in network for item in network["aliases"].items("aliases")]
    static_ips = [network["ipv4_address"].raw for network in joined if "ipv4_address" in network]
    return [name, *declared_names, *aliases, *static_ips]
