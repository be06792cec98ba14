"""A pod's network settings: host names, named ports, and the delay that lets it drain."""

import math
from collections.abc import Iterable, Mapping
from typing import Any

from iarnet.errors import ProviderUnavailable
from iarnet.models.instance import InstanceSpec
from iarnet.models.listen_address import join_host_port
from iarnet.models.traffic import PENDING_PUBLIC_HOST
from iarnet.providers.kubernetes.names import (
    ADDRESS_INDEX_LABEL,
    COMPONENT_LABEL,
    KubernetesNames,
    build_port_name,
    is_dns_label,
)

DEFAULT_DRAIN_S = 5
"""How long a terminating pod keeps serving, so that every node and load balancer stops sending it connections."""

_HOSTS_ANNOTATION = "iarnet.hosts"
_HOSTS_VOLUME = "iarnet-hosts"


def add_pod_networking(
    template: dict[str, Any], spec: InstanceSpec, names: KubernetesNames, services: Iterable[Mapping[str, Any]]
) -> None:
    """Complete a pod template, whose first container runs the instance, in place.

    This sets the container's `ports` and `lifecycle.preStop`, extends `hostAliases` and
    `terminationGracePeriodSeconds`, and turns off service links. The readiness probe decides when traffic arrives.

    Args:
        template: The controller's `spec.template`, complete in every other respect.
        spec: The instance.
        names: The installation's names.
        services: Services, including those in the application's namespace. Others are ignored.

    Raises:
        ProviderUnavailable: A Service that the instance needs does not exist or has no address yet.
    """
    pod, own = template["spec"], [s for s in services if names.belongs_to(s, spec.app)]
    container = pod["containers"][0]
    # Service links such as REDIS_PORT=tcp://10.0.0.5:6379 would replace the defaults that applications expect.
    pod["enableServiceLinks"] = False
    pod |= {"hostname": spec.gang.host} if spec.gang else {}
    _add_host_names(template, _resolve_host_names(spec, own), names.controller(spec.name))
    for variable in container.get("env", ()):
        if f"//{PENDING_PUBLIC_HOST}:" in variable.get("value", ""):
            host = join_host_port(_find_public_host(spec, own), 0).removesuffix(":0")
            variable["value"] = variable["value"].replace(PENDING_PUBLIC_HOST, host)
    if spec.ports and spec.kind != "job":
        _add_ports(container, spec)
        _delay_stop_signal(pod, container, spec)


def get_load_balancer_host(service: Mapping[str, Any]) -> str:
    """Return the address of a Service's load balancer, or "" if it has none."""
    entries = service.get("status", {}).get("loadBalancer", {}).get("ingress") or ()
    return next((host for entry in entries if (host := entry.get("hostname") or entry.get("ip"))), "")


def _resolve_host_names(spec: InstanceSpec, services: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    """Return the cluster IP of each name that cluster DNS does not resolve."""
    by_index = {service["metadata"]["labels"].get(ADDRESS_INDEX_LABEL): service for service in services}
    addresses = {}
    for host, index in spec.gateway_hosts.items():
        if (service := by_index.get(str(index))) is None:
            raise _missing_service_error(spec, f"The Service for {host} does not exist")
        if service["metadata"]["name"] != host:
            addresses[host] = service["spec"]["clusterIP"]
    return addresses


def _add_host_names(template: dict[str, Any], addresses: Mapping[str, str], controller: str) -> None:
    pod = template["spec"]
    aliases = [*pod.pop("hostAliases", ()), *({"ip": ip, "hostnames": [h.lower()]} for h, ip in addresses.items())]
    if all(is_dns_label(label) for alias in aliases for host in alias["hostnames"] for label in host.split(".")):
        pod |= {"hostAliases": aliases} if aliases else {}
        return
    # The API server rejects aliases such as `my_db`, which Compose files often have, so the pod brings its own file.
    # Its address is not known yet. With 0.0.0.0, a program can both listen on its host name and connect to it.
    own_names = f"{pod.setdefault('hostname', controller)} {controller}-0"
    lines = ["127.0.0.1 localhost", "::1 localhost ip6-localhost ip6-loopback", f"0.0.0.0 {own_names}"]
    lines += [" ".join((alias["ip"], *alias["hostnames"])) for alias in aliases]
    template.setdefault("metadata", {}).setdefault("annotations", {})[_HOSTS_ANNOTATION] = "\n".join([*lines, ""])
    item = {"path": "hosts", "fieldRef": {"fieldPath": f"metadata.annotations['{_HOSTS_ANNOTATION}']"}}
    pod.setdefault("volumes", []).append({"name": _HOSTS_VOLUME, "downwardAPI": {"items": [item]}})
    mount = {"name": _HOSTS_VOLUME, "mountPath": "/etc/hosts", "subPath": "hosts", "readOnly": True}
    pod["containers"][0].setdefault("volumeMounts", []).append(mount)


def _find_public_host(spec: InstanceSpec, services: Iterable[Mapping[str, Any]]) -> str:
    own = (s for s in services if s["metadata"]["labels"].get(COMPONENT_LABEL) == spec.component)
    if host := next(filter(None, map(get_load_balancer_host, own)), ""):
        return host
    raise _missing_service_error(spec, f"The load balancer of {spec.component} has no address")


def _add_ports(container: dict[str, Any], spec: InstanceSpec) -> None:
    """Name the ports. Services select them by name, so a port that a revision drops gets no traffic in its pods."""
    container["ports"] = [
        {"name": build_port_name(port, protocol), "containerPort": port, "protocol": protocol.upper()}
        for port, protocol in dict.fromkeys((binding.port, binding.protocol) for binding in spec.ports)
    ]


def _delay_stop_signal(pod: dict[str, Any], container: dict[str, Any], spec: InstanceSpec) -> None:
    """Keep serving while the endpoint is removed, which Kubernetes does concurrently with stopping the pod.

    An instance with an exclusive volume has no successor yet that could take its traffic.
    """
    default = 0 if any(volume.is_exclusive for volume in spec.volumes) else DEFAULT_DRAIN_S
    configured = spec.container.drain_timeout_s
    if seconds := default if configured is None else math.ceil(configured):
        container.setdefault("lifecycle", {})["preStop"] = {"sleep": {"seconds": seconds}}
        pod["terminationGracePeriodSeconds"] += seconds


def _missing_service_error(spec: InstanceSpec, problem: str) -> ProviderUnavailable:
    return ProviderUnavailable(
        f"{problem}, so {spec.name} cannot start.",
        where=spec.name,
        component=spec.component,
        hint=f"IARNet restores its Services. If this persists, see `iarnet status {spec.app}`.",
    )
