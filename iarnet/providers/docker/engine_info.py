"""The health check of a Docker engine, and detection of its capabilities."""

import asyncio
import os
import platform
import re
import time
from pathlib import Path
from typing import Any

import docker
import docker.errors

from iarnet.errors import IarnetError
from iarnet.models.provider import ProviderCapabilities, ProviderHealth
from iarnet.providers.docker.devices import has_nvidia_runtime
from iarnet.providers.docker.gateway_container import GatewayImage, has_real_host_network
from iarnet.providers.docker.host_network_interfaces import list_ipv4_interfaces
from iarnet.providers.docker.network import ipam_gateway_address
from iarnet.providers.docker.port_forwarding import can_dial_containers
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.connection import MIN_API_VERSION
from iarnet.providers.docker_engine.errors import unreachable_error

_TIMEOUT_S = 10.0
_BIND_SERVICE = 10
"""The bit of CAP_NET_BIND_SERVICE in Linux's capability.h."""

_UNPRIVILEGED = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "armv7l": "arm", "armv6l": "arm", "i686": "386"}


async def check_engine_health(
    engine: DockerEngineClient, *, gateway: bool, gateway_image: GatewayImage | None = None
) -> tuple[ProviderHealth, dict[str, Any]]:
    """Return the engine's health and the `ProviderInfo` fields detected from it. Never raises.

    Args:
        engine: The engine to check.
        gateway: Whether a gateway runs on this machine. It can serve the engine only if it can reach its networks.
        gateway_image: Base image of a gateway container on the engine, if one is allowed.
    """
    try:
        async with asyncio.timeout(_TIMEOUT_S):
            latency_s, version, info = await engine.query(_ping)
            local_gateway = (
                gateway and engine.connection.local and await engine.query(lambda c: _shares_host_network(c, info))
            )
            supported = (
                gateway_image is not None and not gateway_image.retired and gateway_image.is_supported_by(info)
            )
            remote_gateway = gateway_image is not None and supported and await engine.has_image(gateway_image.image)
    except IarnetError as e:
        return _unreachable_health(e), {}
    except TimeoutError:
        return _unreachable_health(unreachable_error(f"timed out after {_TIMEOUT_S:g} s", engine.connection.url)), {}
    problem, hint = _version_problem(version)
    health = ProviderHealth(
        reachable=True, latency_s=latency_s, version=version["Version"], problem=problem, hint=hint
    )
    return health, _detected_fields(
        info,
        gateway=local_gateway or remote_gateway,
        lowest_port=lowest_bindable_port() if local_gateway else 1,
        port_forwarding=remote_gateway or can_dial_containers(engine.connection),
    )


def parse_architecture(info: dict[str, Any]) -> str:
    """Return the CPU architecture in `docker info` data, by the name that images use."""
    machine: str = info["Architecture"]
    return _ARCHITECTURES.get(machine, machine)


def _detected_fields(
    info: dict[str, Any], *, gateway: bool, lowest_port: int, port_forwarding: bool
) -> dict[str, Any]:
    capabilities = ProviderCapabilities(
        gpu=has_nvidia_runtime(info),
        # A rootless engine has no control groups, unless they are of version 2.
        freezing=info.get("CgroupDriver") != "none",
        gateway=gateway,
        tunnels=gateway,
        overlays=has_real_host_network(info),
        firewall=("allow-app", "restrict-sources", "deny-egress") if gateway else (),
        lowest_port=lowest_port,
        port_forwarding=port_forwarding,
        disk_limit="measured",
        task_files=True,
        written_files=True,
    )
    return {"architecture": parse_architecture(info), "capabilities": capabilities}


def lowest_bindable_port(pid: int | None = None) -> int:
    """Return the lowest port that a child of this process, or of `pid`, can bind. See capabilities(7).

    A child of root inherits the bounding capability set; a child of another user inherits the ambient set.
    """
    capability_set = "CapBnd" if os.geteuid() == 0 else "CapAmb"
    status = Path(f"/proc/{pid or 'self'}/status").read_text()
    match = re.search(rf"^{capability_set}:\s*([0-9a-f]+)$", status, re.MULTILINE)
    if match and int(match[1], 16) >> _BIND_SERVICE & 1:
        return 1
    return int(_UNPRIVILEGED.read_text())


def _unreachable_health(error: IarnetError) -> ProviderHealth:
    return ProviderHealth(reachable=False, problem=error.message, hint=error.hint)


def _ping(client: docker.APIClient) -> tuple[float, dict[str, Any], dict[str, Any]]:
    started = time.monotonic()
    client.ping()
    return time.monotonic() - started, client.version(), client.info()


def _shares_host_network(client: docker.APIClient, info: dict[str, Any]) -> bool:
    """Return whether the engine's bridges are network interfaces of this machine.

    They are not for a rootless engine or one in a virtual machine (Docker Desktop). Finding the default bridge's
    address here is not enough, because another engine on this machine may use the same address.
    """
    if info.get("KernelVersion") != platform.release() or "name=rootless" in (info.get("SecurityOptions") or ()):
        return False
    try:
        pools = client.inspect_network("bridge")["IPAM"]["Config"] or ()
    except docker.errors.NotFound:
        return False
    local_addresses = {str(interface.ip) for _, interface in list_ipv4_interfaces()}
    return any(ipam_gateway_address(pool) in local_addresses for pool in pools)


def _version_problem(version: dict[str, Any]) -> tuple[str, str]:
    api_version = str(version["ApiVersion"])
    if tuple(map(int, api_version.split("."))) < tuple(map(int, MIN_API_VERSION.split("."))):
        return (
            f"Docker API {api_version} is too old; {MIN_API_VERSION} or later is required.",
            "Install Docker Engine 20.10 or later.",
        )
    return "", ""
