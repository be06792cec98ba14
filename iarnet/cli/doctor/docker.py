"""Docker engine checks. They use the engine's socket directly, to report exactly why it is unreachable."""

# Untyped data: this module reads responses of the Docker Engine API.

import asyncio
import os
import re
import socket
from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import UTC, datetime
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import httpx

from iarnet.cli.doctor.devices import check_devices
from iarnet.cli.doctor.egress import check_engine_egress
from iarnet.cli.doctor.engine_features import check_engine_kind, check_helper_images
from iarnet.cli.doctor.firewall import check_firewall
from iarnet.cli.doctor.result import CHECK_TIMEOUT_S, DoctorCheckContext, DoctorCheckResult
from iarnet.errors import IarnetError, InvalidConfig, PrerequisiteMissing
from iarnet.providers.docker.host_network_interfaces import list_ipv4_interfaces

MIN_API_VERSION = (1, 41)


def check_docker(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check the Docker engine, its networks, the firewall and the clock, or report why no engine responds."""
    if not _uses_docker(machine):
        yield DoctorCheckResult(name="docker", state="ok", message="not used in this configuration")
        return
    errors = []
    for address in _addresses(machine):
        try:
            with closing(_connect(address)) as engine:
                yield from list(_check_engine(machine, engine, address))
            return
        except (httpx.HTTPError, OSError, ValueError, KeyError) as error:
            errors.append((address, error))
    yield _report_unreachable(errors)


def _uses_docker(machine: DoctorCheckContext) -> bool:
    from workers.process.node_mode import inspect_environment, resolve_node_mode, uses_local_docker

    environment = inspect_environment(machine.settings, machine.environ)
    try:
        return uses_local_docker(resolve_node_mode(machine.settings, environment))
    except (InvalidConfig, PrerequisiteMissing):  # the check of the mode reports it
        return False


def _addresses(machine: DoctorCheckContext) -> list[str]:
    """Return the configured engine address, or the default sockets."""
    from iarnet.providers.docker.factory import default_docker_sockets

    configured = machine.settings.docker.host
    return [configured] if configured else list(default_docker_sockets(Path.home(), os.getuid()))


def _connect(address: str) -> httpx.Client:
    parts = urlsplit(address)
    if parts.scheme == "unix":
        with closing(socket.socket(socket.AF_UNIX)) as probe:
            # httpx does not distinguish a missing socket from a denied one.
            probe.settimeout(CHECK_TIMEOUT_S)
            probe.connect(parts.path)
        transport = httpx.HTTPTransport(uds=parts.path)
        return httpx.Client(transport=transport, base_url="http://docker", timeout=CHECK_TIMEOUT_S)
    if parts.scheme in ("tcp", "http"):
        return httpx.Client(base_url=f"http://{parts.netloc}", timeout=CHECK_TIMEOUT_S, trust_env=False)
    raise ValueError(f"doctor can't check {parts.scheme}:// engines")


def _check_engine(machine: DoctorCheckContext, engine: httpx.Client, address: str) -> Iterator[DoctorCheckResult]:
    version = engine.get("/version").raise_for_status().json()
    api = tuple(int(part) for part in version["ApiVersion"].split("."))
    if api < MIN_API_VERSION:
        message = f"{version['Version']} at {address} is too old"
        yield DoctorCheckResult(
            name="docker", state="fail", message=message, fix="Install Docker Engine 20.10 or newer."
        )
        return
    info = engine.get("/info").raise_for_status().json()
    missing = [w for w in info.get("Warnings") or () if "limit" in w]
    message = f"{version['Version']} at {address}"
    if missing:
        yield DoctorCheckResult(
            name="docker",
            state="warn",
            message=f"{message}: {missing[0]}",
            fix="Enable the cgroup controller in the kernel.",
        )
    else:
        yield DoctorCheckResult(name="docker", state="ok", message=message)
    clock_check = _check_clock(machine, info)  # before the slow checks, whose time would count as skew
    yield from check_engine_kind(version, info)
    yield from check_helper_images(machine.settings, engine, info)
    networks = engine.get("/networks").raise_for_status().json()
    network_check = _check_network_pool(machine, networks)
    yield network_check
    is_local = address.startswith("unix:") and machine.settings.docker.host_network
    if network_check.state != "fail" and machine.settings.gateway.enabled and is_local:
        yield check_firewall(engine, machine.settings.docker.network_pool, networks)
    yield _check_build_limits(machine, address, info)
    yield from check_engine_egress(machine.settings, info)
    yield clock_check
    yield from check_devices(machine, info, is_local=address.startswith("unix:"))


def _report_unreachable(errors: Sequence[tuple[str, Exception]]) -> DoctorCheckResult:
    denied = [address for address, error in errors if isinstance(error, PermissionError)]
    if denied:
        fix = "Add your user to the group `docker` (`sudo usermod -aG docker $USER`) and log in again."
        return DoctorCheckResult(name="docker", state="fail", message=f"permission denied for {denied[0]}", fix=fix)
    message = "; ".join(f"{address}: {error}" for address, error in errors)
    fix = "Start Docker (`sudo systemctl start docker`), or set `docker.host`. Use `none` to run without Docker."
    return DoctorCheckResult(name="docker", state="fail", message=f"no engine is reachable ({message})", fix=fix)


def _check_network_pool(machine: DoctorCheckContext, networks: list[dict[str, Any]]) -> DoctorCheckResult:
    pool = IPv4Network(machine.settings.docker.network_pool)
    configs = [c for n in networks for c in (n.get("IPAM") or {}).get("Config") or ()]
    subnets = {c["Subnet"] for c in configs if "." in c.get("Subnet", "")}
    taken = [s for s in map(IPv4Network, subnets) if s.overlaps(pool)]
    host_networks = [(name, interface.network) for name, interface in list_ipv4_interfaces()]
    foreign = [(name, net) for name, net in host_networks if net.overlaps(pool) and net not in taken]
    if names := [f"{name} ({net})" for name, net in foreign if net.supernet_of(pool)]:
        message = f"{pool} is inside the network of {', '.join(names)}"
        return DoctorCheckResult(
            name="networks", state="fail", message=message, fix="Set `docker.network_pool` to an unused range."
        )
    used = sum(net.num_addresses for net in {*taken, *(net for _, net in foreign)})
    free = max(0, 100 - 100 * used // pool.num_addresses)
    message = f"{pool}: {len(taken)} Docker networks, {free}% free"
    fix = "" if free > 10 else "Set a larger `docker.network_pool`."
    return DoctorCheckResult(name="networks", state="warn" if fix else "ok", message=message, fix=fix)


def _check_build_limits(machine: DoctorCheckContext, address: str, info: dict[str, Any]) -> DoctorCheckResult:
    from iarnet.providers.builds.limits import BuildLimiter

    try:
        limits = asyncio.run(BuildLimiter(address, machine.settings).check(info))
    except IarnetError as error:
        message = f"cannot limit the memory, CPU and processes of builds: {error.message}"
        return DoctorCheckResult(name="build limits", state="warn", message=message, fix=error.hint)
    return DoctorCheckResult(name="build limits", state="ok", message=str(limits))


def _check_clock(machine: DoctorCheckContext, info: dict[str, Any]) -> DoctorCheckResult:
    text = re.sub(r"(\.\d{6})\d*", r"\1", str(info["SystemTime"]).replace("Z", "+00:00"))
    skew = abs(datetime.fromisoformat(text).timestamp() - machine.now())
    local_time = datetime.fromtimestamp(machine.now(), UTC)
    if skew <= 5:
        return DoctorCheckResult(
            name="clock", state="ok", message=f"{local_time:%Y-%m-%d %H:%M:%S} UTC, in sync with the engine"
        )
    message = f"clock skew of {skew:.0f} s from the engine"
    return DoctorCheckResult(
        name="clock",
        state="warn",
        message=message,
        fix="Enable time synchronization on both hosts (chrony, systemd-timesyncd).",
    )
