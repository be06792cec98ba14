"""Host ports of an engine: which are free, and who holds the others."""

import asyncio
import socket
from typing import Any

from iarnet.providers.docker.client import Engine
from iarnet.providers.docker.spec import APP, COMPONENT

ANY = "0.0.0.0"
_OF_NOBODY = "192.0.2.1"  # https://www.rfc-editor.org/rfc/rfc5737
_IP_FREEBIND = 15
_KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
# A firewall may just not answer.
_CONNECT_S = 0.5


class Ports:
    def __init__(self, engine: Engine, publish_address: str) -> None:
        self._engine = engine
        self._address = publish_address

    async def free(self, port: int, protocol: str) -> bool:
        """On a remote engine besides its containers only what lets us connect is seen; a start finds out the rest."""
        if await self._publishing(port, protocol):
            return False
        if self._engine.connection.local:
            return _can_bind(self._address, port, protocol)
        return protocol != "tcp" or not await _answers(self._engine.connection.host, port)

    async def free_inside(self, port: int, protocol: str) -> bool:
        """What listens at all addresses is in the way, but for gateways. Of a remote engine that can't be seen."""
        return not self._engine.connection.local or _binds(_OF_NOBODY, port, protocol, shared=True)

    async def holder(self, ports: list[int]) -> str:
        for port in ports:
            for found in await self._publishing(port, "tcp", "udp"):
                return _described(found)
        return "another program on that host"

    async def _publishing(self, port: int, *protocols: str) -> list[dict[str, Any]]:
        wanted = {"publish": [f"{port}/{protocol}" for protocol in protocols]}
        found: list[dict[str, Any]] = await self._engine.ask(lambda c: c.containers(filters=wanted))
        return found


def _can_bind(address: str, port: int, protocol: str) -> bool:
    """What gateways serve applications at are addresses of their own, and in nobody's way. They share their ports, so
    that at all addresses only others are seen; what they publish is seen at the one that applications don't have."""
    if address != ANY:
        return _binds(address, port, protocol, shared=False)
    return _binds(ANY, port, protocol, shared=True) and _binds("127.0.0.1", port, protocol, shared=False)


def _binds(address: str, port: int, protocol: str, *, shared: bool) -> bool:
    with socket.socket(socket.AF_INET, _KINDS[protocol]) as attempt:
        # Else connections that ended a moment ago would count as a holder.
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, int(protocol == "tcp"))
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, int(shared))
        if address == _OF_NOBODY:
            attempt.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)
        try:
            attempt.bind((address, port))
        except OSError:
            return False
    return True


async def _answers(host: str, port: int) -> bool:
    try:
        async with asyncio.timeout(_CONNECT_S):
            _, writer = await asyncio.open_connection(host, port)
    except (OSError, TimeoutError):
        return False
    writer.close()
    return True


def _described(container: dict[str, Any]) -> str:
    name = container["Names"][0].lstrip("/")
    labels = container["Labels"]
    if APP not in labels:
        return f"the container {name}"
    return f"{labels[COMPONENT]} of {labels[APP]} ({name})"
