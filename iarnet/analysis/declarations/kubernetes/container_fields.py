"""Parsers for the fields of a Kubernetes container (core/v1): ports, environment, probes, resources, volumes."""

import re
from collections.abc import Callable
from typing import Any, Literal

from iarnet.analysis.base import FieldEvidence
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.kubernetes.manifests import KubernetesManifests, KubernetesObject
from iarnet.analysis.declarations.quantities import is_memory_only_reserved, parse_cpu_millis, parse_memory_bytes
from iarnet.analysis.declarations.yaml_tree import (
    YamlNode,
    get_yaml_node,
    yaml_list_items,
    yaml_scalar_mapping,
    yaml_scalar_text,
)
from iarnet.models.component import EnvVar, HealthCheck, Port, Volume
from iarnet.models.resources import Resources

_INT_LIMIT = 65_536
_GPU_COUNT = re.compile(r"[0-9]{1,3}")
_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")


def parse_container_spec(
    manifest: KubernetesObject, container: YamlNode, manifests: KubernetesManifests
) -> tuple[dict[str, Any], list[FieldEvidence]]:
    """Return the `Component` fields that a container declares, and the evidence for them.

    Raises `InvalidComponent` for an invalid resource quantity.
    """
    facts: dict[str, Any] = {}
    evidence: list[FieldEvidence] = []
    readers: dict[str, tuple[YamlNode | None, Callable[[YamlNode], Any]]] = {
        "ports": (get_yaml_node(container, "ports"), _parse_ports),
        "entrypoint": (get_yaml_node(container, "command"), _argv),
        "command": (get_yaml_node(container, "args"), _argv),
        "resources": (get_yaml_node(container, "resources"), parse_container_resources),
        "memory_burst": (get_yaml_node(container, "resources"), is_memory_only_reserved),
        "replicas": (manifest.get("spec", "replicas"), parse_positive_int),
        "working_dir": (get_yaml_node(container, "workingDir"), lambda node: yaml_scalar_text(node) or None),
    }
    for name, (node, read) in readers.items():
        value = read(node) if node else None
        if node and value:
            facts[name] = value
            evidence.append(FieldEvidence(name, flatten_for_evidence(node), node.path, node.line))
    probe = get_yaml_node(container, "readinessProbe") or get_yaml_node(container, "livenessProbe")
    check = parse_kubernetes_probe(probe, container) if probe else None
    if probe and check:
        facts["health"] = check
        evidence.append(FieldEvidence("health", flatten_for_evidence(probe), probe.path, probe.line))
    volumes = _volumes(manifest, container)
    if volumes:
        facts["volumes"] = tuple(volume for volume, _ in volumes)
        evidence += [FieldEvidence("volumes", volume.path, node.path, node.line) for volume, node in volumes]
    variables = _environment(container, manifests)
    if variables:
        facts["env"] = tuple(variable for variable, _ in variables)
        evidence += [FieldEvidence(f"env.{variable.name}", "", node.path, node.line) for variable, node in variables]
    return facts, evidence


def _parse_ports(node: YamlNode | None) -> tuple[Port, ...]:
    """Parse a container's `ports` and drop duplicates."""
    found: dict[int, Port] = {}
    for item in yaml_list_items(node):
        port_number = parse_positive_int(get_yaml_node(item, "containerPort"))
        if port_number:
            found.setdefault(port_number, Port(port=port_number, protocol=_protocol(item)))
    return tuple(found.values())


def _protocol(port: YamlNode) -> Literal["http", "grpc", "udp"]:
    if yaml_scalar_text(get_yaml_node(port, "protocol")) == "UDP":
        return "udp"
    return "grpc" if yaml_scalar_text(get_yaml_node(port, "name")).startswith("grpc") else "http"


def parse_kubernetes_probe(probe: YamlNode, container: YamlNode) -> HealthCheck | None:
    """Convert a probe to a health check. Named ports are looked up in `container`."""
    timing: dict[str, Any] = {
        name: n for key, name in _TIMINGS.items() if (n := parse_positive_int(get_yaml_node(probe, key)))
    }
    http, tcp, grpc, command = (get_yaml_node(probe, key) for key in ("httpGet", "tcpSocket", "grpc", "exec"))
    if http:
        port = _port(get_yaml_node(http, "port"), container)
        return HealthCheck(
            type="http", path=yaml_scalar_text(get_yaml_node(http, "path")) or "/", port=port, **timing
        )
    if tcp:
        return HealthCheck(type="tcp", port=_port(get_yaml_node(tcp, "port"), container), **timing)
    if grpc:
        return HealthCheck(type="grpc", port=_port(get_yaml_node(grpc, "port"), container), **timing)
    argv = _argv(get_yaml_node(command, "command"))
    return HealthCheck(type="command", command=argv, **timing) if argv else None


_TIMINGS = {"periodSeconds": "interval_s", "timeoutSeconds": "timeout_s", "failureThreshold": "retries"}


def parse_container_resources(node: YamlNode | None) -> Resources | None:
    """Parse `resources`. Limits take precedence over requests; unspecified amounts are zero."""
    amounts = {
        **yaml_scalar_mapping(get_yaml_node(node, "requests")),
        **yaml_scalar_mapping(get_yaml_node(node, "limits")),
    }
    where = node.where if node else ""
    found = Resources(
        cpu_millis=parse_cpu_millis(amounts["cpu"], where) if "cpu" in amounts else 0,
        memory_bytes=parse_memory_bytes(amounts["memory"], where) if "memory" in amounts else 0,
        gpu_millis=sum(
            1000 * int(n) for name, n in amounts.items() if name.endswith("/gpu") and _GPU_COUNT.fullmatch(n)
        ),
    )
    return found if found != Resources() else None


def parse_positive_int(node: YamlNode | None) -> int | None:
    """Parse an integer from 1 to 65535, or return None."""
    text = yaml_scalar_text(node)
    return int(text) if re.fullmatch(r"[1-9][0-9]{0,4}", text) and int(text) < _INT_LIMIT else None


def flatten_for_evidence(node: YamlNode) -> str:
    """Flatten a node into up to 200 characters for the analysis evidence."""
    if isinstance(node.value, dict):
        return " ".join(f"{key}: {flatten_for_evidence(value)}" for key, value in node.value.items())[:200]
    if isinstance(node.value, list):
        return " ".join(flatten_for_evidence(item) for item in node.value)[:200]
    return node.raw[:200]


def _environment(container: YamlNode, manifests: KubernetesManifests) -> list[tuple[EnvVar, YamlNode]]:
    """Return the container's variables. `env` overrides `envFrom`, and later entries override earlier ones."""
    found: dict[str, tuple[EnvVar, YamlNode]] = {}
    for item in yaml_list_items(get_yaml_node(container, "envFrom")):
        prefix = yaml_scalar_text(get_yaml_node(item, "prefix"))
        for key, kind in _ENV_SOURCES:
            for name, entry_value in manifests.config_data(
                kind, yaml_scalar_text(get_yaml_node(item, f"{key}Ref", "name"))
            ).items():
                if _ENV_NAME.fullmatch(prefix + name):
                    found[prefix + name] = EnvVar(name=prefix + name, value=entry_value), item
    for item in yaml_list_items(get_yaml_node(container, "env")):
        name = yaml_scalar_text(get_yaml_node(item, "name"))
        if _ENV_NAME.fullmatch(name) and not _is_downward_api(item):
            value = _value(item, manifests)
            found[name] = EnvVar(name=name, value=value, required=value is None and not _is_optional(item)), item
    return list(found.values())


_ENV_SOURCES = (("configMap", "ConfigMap"), ("secret", "Secret"))


def _value(item: YamlNode, manifests: KubernetesManifests) -> str | None:
    """Return a variable's value, or None if it refers to a ConfigMap or Secret that is not in the repository."""
    for key, kind in _ENV_SOURCES:
        source = get_yaml_node(item, "valueFrom", f"{key}KeyRef")
        if source:
            return manifests.config_data(kind, yaml_scalar_text(get_yaml_node(source, "name"))).get(
                yaml_scalar_text(get_yaml_node(source, "key"))
            )
    return yaml_scalar_text(get_yaml_node(item, "value"))


def _is_optional(item: YamlNode) -> bool:
    return any(
        yaml_scalar_text(get_yaml_node(item, "valueFrom", f"{key}KeyRef", "optional")) == "true"
        for key, _ in _ENV_SOURCES
    )


def _is_downward_api(item: YamlNode) -> bool:
    """Return whether a variable comes from the Downward API, which IARNet has no equivalent of."""
    return (
        get_yaml_node(item, "valueFrom", "fieldRef") is not None
        or get_yaml_node(item, "valueFrom", "resourceFieldRef") is not None
    )


def _volumes(manifest: KubernetesObject, container: YamlNode) -> list[tuple[Volume, YamlNode]]:
    """Return the mounts of persistent volume claims. Other volume types hold no persistent data."""
    pod = manifest.pod_spec()
    claims = {
        yaml_scalar_text(get_yaml_node(item, "name"))
        for item in yaml_list_items(get_yaml_node(pod, "volumes"))
        if get_yaml_node(item, "persistentVolumeClaim")
    }
    claims |= {
        yaml_scalar_text(get_yaml_node(item, "metadata", "name"))
        for item in yaml_list_items(manifest.get("spec", "volumeClaimTemplates"))
    }
    found: list[tuple[Volume, YamlNode]] = []
    for mount in yaml_list_items(get_yaml_node(container, "volumeMounts")):
        name, path = (
            yaml_scalar_text(get_yaml_node(mount, "name")),
            yaml_scalar_text(get_yaml_node(mount, "mountPath")),
        )
        if name in claims and path.startswith("/"):
            found.append((Volume(name=to_component_name(name), path=path), mount))
    return found


def _port(node: YamlNode | None, container: YamlNode) -> int | None:
    named = {
        yaml_scalar_text(get_yaml_node(item, "name")): get_yaml_node(item, "containerPort")
        for item in yaml_list_items(get_yaml_node(container, "ports"))
    }
    return parse_positive_int(node) or parse_positive_int(named.get(yaml_scalar_text(node)))


def _argv(node: YamlNode | None) -> tuple[str, ...]:
    return tuple(yaml_scalar_text(item) for item in yaml_list_items(node))
