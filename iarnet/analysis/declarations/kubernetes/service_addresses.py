"""Translation of Kubernetes Service names and ports to component addresses."""

import re
from dataclasses import dataclass

from iarnet.analysis.base import DeclaredComponent
from iarnet.analysis.declarations.kubernetes.manifests import KubernetesManifests, KubernetesObject
from iarnet.analysis.declarations.yaml_tree import get_yaml_node, yaml_list_items, yaml_scalar_text
from iarnet.models.component import EnvVar

_EXTERNAL_TYPES = ("LoadBalancer", "NodePort")


@dataclass(frozen=True)
class ServiceTarget:
    """A Kubernetes Service and the component that it selects. `ports` maps Service ports to container ports."""

    name: str
    component: str
    ports: dict[str, str]


def resolve_service_targets(
    manifests: KubernetesManifests, workloads: dict[str, KubernetesObject]
) -> list[ServiceTarget]:
    """Match each Service to the first workload with all of its selector's labels.

    `workloads` is keyed by component name.
    """
    found = []
    for service in manifests.of_kind("Service"):
        selector = service.labels().items()
        target = next(
            (name for name, workload in workloads.items() if selector and selector <= workload.labels().items()), None
        )
        if target:
            found.append(ServiceTarget(service.name, target, _port_mapping(service, workloads[target])))
    return found


def find_exposed_components(manifests: KubernetesManifests, targets: list[ServiceTarget]) -> set[str]:
    """Return the components behind an Ingress, a LoadBalancer or a NodePort."""
    exposed = {backend for ingress in manifests.of_kind("Ingress") for backend in _backends(ingress)}
    exposed |= {
        s.name for s in manifests.of_kind("Service") if yaml_scalar_text(s.get("spec", "type")) in _EXTERNAL_TYPES
    }
    return {host.component for host in targets if host.name in exposed}


def rewrite_service_addresses(declared: DeclaredComponent, targets: list[ServiceTarget]) -> None:
    """Replace Service names and ports in a component's environment with component names and container ports."""
    variables: tuple[EnvVar, ...] = declared.facts.get("env", ())
    if variables:
        declared.facts["env"] = tuple(
            v.model_copy(update={"value": _rewrite_value(v.value, targets)}) for v in variables
        )


def _rewrite_value(value: str | None, targets: list[ServiceTarget]) -> str | None:
    for host in targets:
        if value and host.name in value:
            expression = _ADDRESS.format(re.escape(host.name))
            value = re.sub(expression, lambda found, host=host: _address(found, host), value)  # type: ignore[misc]
    return value


_ADDRESS = (
    r"(?P<scheme>\w{{1,20}}://(?:[^\s/@]{{1,200}}@)?|^|[,@(])"
    r"(?:{0})(?:\.[a-z0-9-]{{1,63}}(?:\.svc(?:\.cluster\.local)?)?)?"
    r"(?::(?P<port>\d{{1,5}})|(?=$|[/,)]))"
)
"""A hostname, with or without its namespace, as a whole value, in a URL or in a list."""


def _address(found: re.Match[str], host: ServiceTarget) -> str:
    """Build the replacement address. A URL without a port uses its scheme's default."""
    default_port = {"http://": "80", "https://": "443"}.get(found["scheme"], "")
    container_port = host.ports.get(found["port"] or default_port, found["port"] or "")
    port = "" if container_port == default_port else container_port
    return f"{found['scheme']}{host.component}{':' + port if port else ''}"


def _port_mapping(service: KubernetesObject, workload: KubernetesObject) -> dict[str, str]:
    containers = yaml_list_items(get_yaml_node(workload.pod_spec(), "containers"))
    named = {
        yaml_scalar_text(get_yaml_node(port, "name")): yaml_scalar_text(get_yaml_node(port, "containerPort"))
        for container in containers
        for port in yaml_list_items(get_yaml_node(container, "ports"))
    }
    found = {}
    for port in yaml_list_items(service.get("spec", "ports")):
        number, target = (
            yaml_scalar_text(get_yaml_node(port, "port")),
            yaml_scalar_text(get_yaml_node(port, "targetPort")),
        )
        found[number] = named.get(target, target) or number
    return found


def _backends(ingress: KubernetesObject) -> list[str]:
    paths = [
        path
        for rule in yaml_list_items(ingress.get("spec", "rules"))
        for path in yaml_list_items(get_yaml_node(rule, "http", "paths"))
    ]
    backends = [ingress.get("spec", "defaultBackend"), *(get_yaml_node(path, "backend") for path in paths)]
    return [
        yaml_scalar_text(get_yaml_node(workload, "service", "name"))
        or yaml_scalar_text(get_yaml_node(workload, "serviceName"))
        for workload in backends
    ]
