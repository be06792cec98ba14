"""The checks of a `Requirement` against a provider, with the remedies."""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from iarnet.errors import Conflict
from iarnet.models.placement import Capability, Requirement
from iarnet.models.provider import ProviderInfo


class _Check(NamedTuple):
    """`lack` completes "the provider" where `is_met` is false. `remedy` gives a cluster the capability."""

    is_met: Callable[[ProviderInfo], bool]
    lack: str
    remedy: str = ""


_CHECKS: dict[Capability, _Check] = {
    "volumes": _Check(lambda p: p.capabilities.volumes, "does not support volumes"),
    "publish_ports": _Check(lambda p: p.capabilities.publish_ports, "cannot publish ports"),
    "port_forwarding": _Check(lambda p: p.capabilities.port_forwarding, "cannot forward ports"),
    "disk_limit": _Check(lambda p: p.capabilities.disk_limit != "none", "cannot enforce it"),
    "task_files": _Check(lambda p: p.capabilities.task_files, "cannot transfer them"),
    "allow-app": _Check(lambda p: "allow-app" in p.capabilities.firewall, "cannot connect applications"),
    "models": _Check(
        lambda p: "allow-app" in p.capabilities.firewall and p.capabilities.tunnels,
        "has no gateway that leads to this node",
        "set `builds.registry` or `gateway.image`",
    ),
    "deny-egress": _Check(lambda p: p.capabilities.filters_egress, "cannot enforce it", "set `network_policies`"),
    "restrict-sources": _Check(
        lambda p: "restrict-sources" in p.capabilities.firewall,
        "cannot enforce it",
        "set `network_policies` and `service_type=LoadBalancer`",
    ),
    "usage": _Check(
        lambda p: p.capabilities.usage,
        "does not measure usage",
        "install metrics-server, then run `iarnet providers test {id}`",
    ),
    "proxy": _Check(lambda p: p.capabilities.has_proxy, "has no proxy", "set `builds.registry` or `gateway.image`"),
    "redirects": _Check(lambda p: not p.capabilities.native_services, "cannot redirect domains"),
    "acme": _Check(
        lambda p: p.capabilities.cert_manager or not p.capabilities.native_services,
        "cannot obtain one",
        "set `cert_manager_issuer`",
    ),
    "engine": _Check(lambda p: p.type != "kubernetes", "is a Kubernetes cluster"),
    "registry": _Check(lambda p: p.capabilities.image_delivery != "none", "has no registry", "set `registry`"),
    "secrets": _Check(lambda p: p.trusted_with_secrets, "is not trusted with them"),
}


def describe_unmet(requirements: Iterable[Requirement], provider: ProviderInfo) -> str:
    """Return the first requirement that a provider does not meet as a predicate of the workload, or ""."""
    for requirement in requirements:
        if not (check := _CHECKS[requirement.capability]).is_met(provider):
            remedy = check.remedy.format(id=provider.id) if provider.type == "kubernetes" else ""
            return f"{requirement.use}, but the provider {check.lack}" + (f" ({remedy})" if remedy else "")
    return ""


def require_capable(
    app: str, component: str, requirements: Iterable[Requirement], providers: Iterable[ProviderInfo]
) -> None:
    """Raise `Conflict` if one of a component's providers does not meet the requirements of a new feature."""
    requirements = tuple(requirements)
    for provider in providers:
        if problem := describe_unmet(requirements, provider):
            raise Conflict(
                f"This would have no effect on {provider.id}: {component} {problem}.",
                where=f"{app}/{component}",
                hint=f"Change the provider, or first run `iarnet apps move -a {app} {component} --to PROVIDER`.",
            )
