"""Servers that switch roles, and the ports of a component that they serve as its backends."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from iarnet.models.component import PortBackends
from iarnet.models.traffic import ServedPort

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class RoleServer:
    """Greets each connection with its name and role, and then echoes. Its check passes at `/ROLE`, as Patroni's."""

    def __init__(self, name: str, role: str = "replica") -> None:
        self.name = name
        self.role = role
        self.check_count = 0

    async def serve_data(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            writer.write(f"{self.name} {self.role}\n".encode())
            while data := await reader.read(1 << 16):
                writer.write(data)
        writer.close()

    async def serve_check(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, asyncio.IncompleteReadError):
            is_passing = (await reader.readuntil(b"\r\n\r\n")).startswith(f"GET /{self.role} ".encode())
            writer.write(b"HTTP/1.0 %b\r\n\r\n{}" % (b"200 OK" if is_passing else b"503 Service Unavailable"))
            self.check_count += 1
        writer.close()


def build_role_ports(members: Sequence[str], write: int, read: int, check: int) -> list[ServedPort]:
    """Return the ports of the component `server` that lead to the primary and to the replicas."""
    primary = PortBackends(components=tuple(members), port=write, check_port=check, check_path="/primary")
    replicas = primary.model_copy(update={"check_path": "/replica", "fallback_path": "/primary"})
    return [
        ServedPort(component="server", port=write, protocol="tcp", backends=primary),
        ServedPort(component="server", port=read, protocol="tcp", backends=replicas),
    ]


async def read_greeting(connection: Connection, within_s: float = 20.0) -> str:
    """Return the server's name and role, or "" if the connection is closed."""
    with suppress(ConnectionError):
        return (await asyncio.wait_for(connection[0].readline(), within_s)).decode().strip()
    return ""


async def is_open(connection: Connection) -> bool:
    connection[1].write(b"ping\n")
    return await read_greeting(connection) == "ping"
