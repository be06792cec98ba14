"""Checks that each port a node needs is free or held by the node itself."""

import errno
import json
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass

import psutil

from iarnet.cli.doctor.result import CheckState, DoctorCheckContext, DoctorCheckResult


@dataclass(frozen=True)
class _Port:
    """A required port. `key` is its config key; if it is unavailable, `state` and `consequence` are reported."""

    name: str
    host: str
    number: int
    key: str
    state: CheckState
    consequence: str = ""


def check_ports(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check the API, gRPC, Temporal and gateway ports."""
    for port in _required_ports(machine):
        yield _check_port(machine, port)


def _required_ports(machine: DoctorCheckContext) -> Iterator[_Port]:
    settings = machine.settings
    yield _Port("API port", settings.api_address.host, settings.api_address.port, "listen_addr", "fail")
    if grpc := settings.peer_address:
        grpc_note = "gRPC starts once the port is free. "
        yield _Port("gRPC port", grpc.host, grpc.port, "peer_listen_addr", "warn", grpc_note)
    host, temporal = settings.api_address.host, settings.temporal
    temporal_note = "No action is required: a free port is used instead. "
    yield _Port("Temporal port", host, temporal.port, "temporal.port", "warn", temporal_note)
    if temporal.has_ui:
        yield _Port("Temporal UI port", host, temporal.ui_port, "temporal.ui_port", "warn", temporal_note)
    if settings.gateway.enabled and settings.docker.host_network:
        host, gateway, gateway_note = (
            settings.docker.publish_address,
            settings.gateway,
            "Domains can't be served on this port. ",
        )
        yield _Port("gateway HTTP port", host, gateway.http_port, "gateway.http_port", "warn", gateway_note)
        yield _Port("gateway HTTPS port", host, gateway.https_port, "gateway.https_port", "warn", gateway_note)


def _check_port(machine: DoctorCheckContext, port: _Port) -> DoctorCheckResult:
    address = f"{port.host}:{port.number}"
    if port.number == 0:
        return DoctorCheckResult(name=port.name, state="ok", message="assigned automatically")
    with closing(socket.socket(socket.AF_INET6 if ":" in port.host else socket.AF_INET)) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((port.host, port.number))
        except OSError as error:
            return _report_own_listener(machine, port, error) or _report_bind_error(machine, port, error)
    return DoctorCheckResult(name=port.name, state="ok", message=f"{address} is free")


def _report_own_listener(machine: DoctorCheckContext, port: _Port, error: OSError) -> DoctorCheckResult | None:
    """Return a passing result if this node holds the port, or its gateway, which outlives the node."""
    if error.errno == errno.EACCES and _may_node_bind(machine, port.number):
        return DoctorCheckResult(name=port.name, state="ok", message=f"the running node may bind port {port.number}")
    if error.errno != errno.EADDRINUSE:
        return None
    of_gateway = port.key.startswith("gateway.")
    holder = _find_listener(port.number)
    if holder.pid == _gateway_pid(machine) if of_gateway and holder else machine.running and not of_gateway:
        by = "the gateway" if of_gateway else "the running node"
        return DoctorCheckResult(name=port.name, state="ok", message=f"{port.host}:{port.number} is in use by {by}")
    return None


def _may_node_bind(machine: DoctorCheckContext, port: int) -> bool:
    """Check the running node, because a system service has a capability that this process lacks."""
    from iarnet.providers.docker.engine_info import lowest_bindable_port
    from workers.process.data_directory import find_lock_holder

    with suppress(OSError):
        return lowest_bindable_port(find_lock_holder(machine.settings.data_dir)) <= port if machine.running else False
    return False


def _report_bind_error(machine: DoctorCheckContext, port: _Port, error: OSError) -> DoctorCheckResult:
    message = f"can't bind {port.host}:{port.number}: {error.strerror or error}"
    action = "Free the port"
    if error.errno == errno.EADDRINUSE and (holder := _find_listener(port.number)):
        message = f"{port.host}:{port.number} is in use by {_describe_process(holder)}"
        action = "Stop that process"
    elif error.errno == errno.EACCES:
        lowest = min(each.number for each in _required_ports(machine) if each.number)
        write = f"echo net.ipv4.ip_unprivileged_port_start={lowest} | sudo tee /etc/sysctl.d/60-iarnet.conf"
        action = (
            f"Run the node as a system service, or let all users bind the port (`{write} && sudo sysctl --system`)"
        )
    fix = f"{port.consequence}{action}, or set `{port.key}` to another port."
    return DoctorCheckResult(name=port.name, state=port.state, message=message, fix=fix)


def _find_listener(port: int) -> psutil.Process | None:
    """Return the process that listens on a port, if this user can see it."""
    with suppress(psutil.Error):
        for each in psutil.net_connections("tcp"):
            if each.status == psutil.CONN_LISTEN and each.laddr and each.laddr.port == port and each.pid:
                return psutil.Process(each.pid)
    return None


def _describe_process(process: psutil.Process) -> str:
    with suppress(psutil.Error):
        return f"{process.name()} (process {process.pid})"
    return f"process {process.pid}"


def _gateway_pid(machine: DoctorCheckContext) -> int | None:
    try:
        return int(json.loads((machine.settings.data_dir / "gateway" / "process.json").read_text())["pid"])
    except (OSError, ValueError, KeyError, TypeError):
        return None
