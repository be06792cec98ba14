"""Availability of host ports on an engine's host."""

import asyncio
import socket
from typing import Any

from iarnet.models.workload import is_task_app
from iarnet.providers.docker.container_spec import APP_LABEL, COMPONENT_LABEL
from iarnet.providers.docker_engine.client import DockerEngineClient

_WILDCARD_ADDRESS = "0.0.0.0"
_UNASSIGNED_ADDRESS = "192.0.2.1"  # https://www.rfc-editor.org/rfc/rfc5737
_IP_FREEBIND = 15
_SOCKET_TYPES = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
# A firewall may drop the connection attempt silently.
_CONNECT_TIMEOUT_S = 0.5


class HostPortChecker:
    """Checks whether host ports are free, and finds what uses them."""

    def __init__(self, engine: DockerEngineClient, publish_address: str) -> None:
        self._engine = engine
        self._address = publish_address

    async def is_free(self, port: int, protocol: str) -> bool:
        """Return whether a port can be published.

        On a remote engine, only published container ports and TCP ports that accept a connection from here are
        detected. Other conflicts show when the container starts.
        """
        if await self._containers_publishing(port, protocol):
            return False
        if self._engine.connection.local:
            return _can_bind(self._address, port, protocol)
        host = self._engine.connection.host
        return protocol != "tcp" or not host or not await _accepts_connection(host, port)

    async def is_free_privately(self, port: int, protocol: str) -> bool:
        """Return whether a gateway can bind the port on an application's private address.

        A wildcard listener conflicts, unless it is a gateway. On a remote engine this can't be checked and is assumed
        true.
        """
        return not self._engine.connection.local or _try_bind(_UNASSIGNED_ADDRESS, port, protocol, shared=True)

    async def describe_user(self, ports: list[int], app: str) -> str:
        """Return a description of what uses one of the ports, for an error message of `app`."""
        for port in ports:
            for container in await self._containers_publishing(port, "tcp", "udp"):
                return _describe_container(container, app)
        return "another process on the host"

    async def _containers_publishing(self, port: int, *protocols: str) -> list[dict[str, Any]]:
        filters = {"publish": [f"{port}/{protocol}" for protocol in protocols]}
        containers: list[dict[str, Any]] = await self._engine.query(lambda c: c.containers(filters=filters))
        return containers


def _can_bind(address: str, port: int, protocol: str) -> bool:
    """Return whether the port is free for publishing on `address`.

    Gateway listeners on applications' private addresses don't conflict. They use SO_REUSEPORT, so a shared wildcard
    bind detects only other processes. Ports that a gateway publishes are detected on the loopback address.
    """
    if address != _WILDCARD_ADDRESS:
        return _try_bind(address, port, protocol, shared=False)
    return _try_bind(_WILDCARD_ADDRESS, port, protocol, shared=True) and _try_bind(
        "127.0.0.1", port, protocol, shared=False
    )


def _try_bind(address: str, port: int, protocol: str, *, shared: bool) -> bool:
    with socket.socket(socket.AF_INET, _SOCKET_TYPES[protocol]) as attempt:
        # Without this, connections in TIME_WAIT would make the port look used.
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, int(protocol == "tcp"))
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, int(shared))
        if address == _UNASSIGNED_ADDRESS:
            attempt.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)
        try:
            attempt.bind((address, port))
        except OSError:
            return False
    return True


async def _accepts_connection(host: str, port: int) -> bool:
    try:
        async with asyncio.timeout(_CONNECT_TIMEOUT_S):
            _, writer = await asyncio.open_connection(host, port)
    except (OSError, TimeoutError):
        return False
    writer.close()
    return True


def _describe_container(container: dict[str, Any], app: str) -> str:
    name = container["Names"][0].lstrip("/")
    labels = container["Labels"]
    if APP_LABEL not in labels:
        return f"container {name}"
    # A provider does not know projects, and the tasks of all projects share one application.
    if labels[APP_LABEL] != app or is_task_app(app):
        return "another application or task"
    return f"{labels[COMPONENT_LABEL]} of {labels[APP_LABEL]} ({name})"
