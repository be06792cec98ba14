"""Checks that the firewall lets containers connect to the host, where the gateway listens."""

# Untyped data: this module reads responses of the Docker Engine API.

import json
import os
import socket
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import httpx
import psutil

from iarnet.cli.doctor.result import DoctorCheckResult
from iarnet.errors import InsufficientCapacity
from iarnet.providers.docker.host_network_interfaces import list_ipv4_interfaces

PROBE_LABEL = "iarnet.doctor"

_CONNECT_TIMEOUT_S = 3.0
_MAX_IMAGES = 3
_PREFERRED_IMAGES = ("busybox", "alpine")
_COMMAND_NOT_FOUND = 127
_PROBE_SCRIPT = (
    f'if command -v nc; then nc -w {_CONNECT_TIMEOUT_S:.0f} "$0" "$1"; elif command -v bash;'
    f' then bash -c "exec 3<>/dev/tcp/$0/$1"; else exit {_COMMAND_NOT_FOUND}; fi'
)


def check_firewall(engine: httpx.Client, pool: str, networks: Iterable[dict[str, Any]]) -> DoctorCheckResult:
    """Test container-to-host connectivity with a temporary network and container.

    If no local image can run the probe, fall back to reading the firewall's configuration.
    """
    try:
        _prune_leftovers(engine)
        with _temporary_network(engine, pool, networks) as (network, address):
            if address not in {str(interface.ip) for _, interface in list_ipv4_interfaces()}:
                message = "the engine's networks are not on this host; components connect to each other directly"
                return DoctorCheckResult(name="firewall", state="ok", message=message)
            return _to_result(_probe(engine, network, address), pool)
    except (httpx.HTTPError, OSError, InsufficientCapacity) as error:
        message = f"can't test container-to-host connectivity: {_error_message(error)}"
        return DoctorCheckResult(
            name="firewall", state="warn", message=message, fix="See the `networks` check, or try again."
        )


def _to_result(connected: bool | None, pool: str) -> DoctorCheckResult:
    if connected:
        return DoctorCheckResult(name="firewall", state="ok", message="containers can reach the host")
    if connected is False:
        message = f"containers can't reach the host: a firewall blocks traffic from {pool}"
        return DoctorCheckResult(name="firewall", state="fail", message=message, fix=_suggest_rule(pool))
    message = "container-to-host connectivity not tested: no local image has nc or bash (pull busybox)"
    if _is_ufw_enabled():
        return DoctorCheckResult(
            name="firewall", state="warn", message=f"{message}; ufw is enabled", fix=_suggest_rule(pool)
        )
    return DoctorCheckResult(name="firewall", state="ok", message=message)


def _suggest_rule(pool: str) -> str:
    if _is_ufw_enabled():
        return f"`sudo ufw allow from {pool}`"
    if any(process.info["name"] == "firewalld" for process in psutil.process_iter(["name"])):
        add = f"--zone=trusted --add-source={pool}"
        return f"`sudo firewall-cmd --permanent {add} && sudo firewall-cmd --reload`"
    rule = f"`sudo iptables -I INPUT -s {pool} -j ACCEPT`"
    return f"{rule}; with nftables, `ip saddr {pool} accept` in the `input` chain"


def _is_ufw_enabled() -> bool:
    with suppress(OSError):
        return "ENABLED=yes" in Path("/etc/ufw/ufw.conf").read_text().splitlines()
    return False


def _probe(engine: httpx.Client, network: str, address: str) -> bool | None:
    """Return whether a container can connect to the host, or None if no image can run the probe."""
    with socket.create_server((address, 0)) as server:
        server.settimeout(_CONNECT_TIMEOUT_S)
        port = str(server.getsockname()[1])
        for image in _probe_images(engine.get("/images/json").raise_for_status().json()):
            connected = _probe_with_image(engine, image, network, server, [address, port])
            if connected is not None:
                return connected
    return None


def _probe_images(images: list[dict[str, Any]]) -> Iterator[str]:
    """Yield probe images: first those most likely to contain `nc`, then the smallest."""

    def unlikely(image: dict[str, Any]) -> tuple[bool, int]:
        names = {tag.rpartition(":")[0].rpartition("/")[2] for tag in image["RepoTags"] or ()}
        return not names & set(_PREFERRED_IMAGES), image["Size"]

    yield from (image["Id"] for image in sorted(images, key=unlikely)[:_MAX_IMAGES])


def _probe_with_image(
    engine: httpx.Client, image: str, network: str, server: socket.socket, target: list[str]
) -> bool | None:
    body = {
        "Image": image,
        "Entrypoint": ["sh", "-c", _PROBE_SCRIPT, *target],
        "Cmd": [],
        "Labels": {PROBE_LABEL: ""},
        "HostConfig": {"NetworkMode": network, "CapDrop": ["ALL"], "SecurityOpt": ["no-new-privileges"]},
    }
    container_id = engine.post("/containers/create", json=body).raise_for_status().json()["Id"]
    try:
        if engine.post(f"/containers/{container_id}/start").is_error:
            return None
        with suppress(TimeoutError):
            server.accept()[0].close()
            return True
        state = engine.get(f"/containers/{container_id}/json").raise_for_status().json()["State"]
        return None if state["ExitCode"] == _COMMAND_NOT_FOUND else False
    finally:
        engine.delete(f"/containers/{container_id}", params={"force": True, "v": True})


@contextmanager
def _temporary_network(
    engine: httpx.Client, pool: str, networks: Iterable[dict[str, Any]]
) -> Iterator[tuple[str, str]]:
    """Create a temporary network like an application's. Yield its ID and the host's address in it."""
    from iarnet.providers.docker.network import free_subnets

    name = f"iarnet-doctor.{os.getpid()}"
    configs = [c for n in networks for c in (n.get("IPAM") or {}).get("Config") or ()]
    taken = [IPv4Network(c["Subnet"]) for c in configs if "." in c.get("Subnet", "")]
    taken += [interface.network for _, interface in list_ipv4_interfaces()]
    subnet = next(free_subnets(pool, name, taken), None)
    if subnet is None:
        raise InsufficientCapacity(f"No subnet of {pool} is free.")
    address = str(subnet[1])
    body = {
        "Name": name,
        "Driver": "bridge",
        "Labels": {PROBE_LABEL: ""},
        "IPAM": {"Config": [{"Subnet": str(subnet), "Gateway": address}]},
    }
    network_id = engine.post("/networks/create", json=body).raise_for_status().json()["Id"]
    try:
        yield network_id, address
    finally:
        engine.delete(f"/networks/{network_id}")


def _prune_leftovers(engine: httpx.Client) -> None:
    """Remove probe containers and networks that a killed `doctor` left behind."""
    filters = {"filters": json.dumps({"label": [PROBE_LABEL], "until": ["10m"]})}
    for kind in ("containers", "networks"):
        engine.post(f"/{kind}/prune", params=filters)


def _error_message(error: Exception) -> str:
    if isinstance(error, httpx.HTTPStatusError):
        with suppress(ValueError, KeyError, TypeError):
            return str(error.response.json()["message"])
    return str(error)
