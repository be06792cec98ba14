"""Lifecycle of an Envoy that runs in a container on a remote Docker engine.

All communication is tunneled through the engine's API. Each of the remote Envoy's sockets has a local counterpart.
"""

import asyncio
import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import structlog

from iarnet.errors import GatewayUnavailable, IarnetError
from iarnet.traffic.gateway.envoy.config.bootstrap import (
    GLIBC_TUNABLES_ENV,
    build_envoy_bootstrap,
    envoy_command_line_options,
)
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths

REMOTE_SOCKET_DIR = "/run/iarnet"
"""The directory of the sockets inside the container."""

REMOTE_ACCESS_LOG = Path("/dev/stdout")
"""The access log goes to the container's output, which `docker logs` shows and the engine rotates."""

ENVOY_ENTRYPOINT = ("sh", "-c", f'ulimit -n "$(ulimit -H -n)"; exec env {GLIBC_TUNABLES_ENV} envoy "$@"', "envoy")
"""Raises the open file limit: each listener uses one socket per thread, which soon exhausts the usual 1,024."""

_REMOTE_PATHS = EnvoyPaths(Path(REMOTE_SOCKET_DIR), Path(REMOTE_SOCKET_DIR))
_READ_BYTES = 1 << 16
_READY_TIMEOUT_S = 20.0
_POLL_INTERVAL_S = 0.05
_RETRY_INTERVAL_S = 1.0

log = structlog.get_logger()


class SocketTunnel(Protocol):
    """A byte stream to a Unix socket in the gateway container."""

    stderr_tail: str
    """The reason why the stream closed, if known."""

    async def read(self) -> bytes:
        """Return the next bytes, or no bytes at the end of the stream."""

    async def write(self, data: bytes) -> None:
        """Send bytes. Raises `OSError` if the stream is closed."""

    def close(self) -> None:
        """Close the stream."""


class EnvoyContainer(Protocol):
    """The container that runs Envoy on the remote host's network. Every method raises `ProviderError`."""

    async def ensure(self, image: str, command: Sequence[str], *, replace: bool) -> bool:
        """Ensure that the container is running, and return whether it uses this image and command.

        With `replace`, a container that has another image or command is recreated.
        """
        ...

    async def connect(self, where: str) -> SocketTunnel:
        """Connect to a Unix socket in the container. Raises `OSError` if nothing listens on it."""
        ...

    async def listen(self, path: str) -> SocketTunnel:
        """Listen on a Unix socket in the container for one connection, replacing any previous listener."""
        ...

    async def last_lines(self) -> tuple[str, ...]:
        """Return the last lines of the container's output."""

    async def remove(self) -> None:
        """Remove the container."""


class RemoteEnvoy:
    """Runs Envoy on a remote engine and tunnels its admin and xDS sockets.

    `paths` holds the local sockets: the xDS server listens on `paths.ads`, and this class creates `paths.admin`.
    """

    def __init__(
        self, container: EnvoyContainer, image: str, paths: EnvoyPaths, *, concurrency: int = 0, access_log: float = 0
    ) -> None:
        self._container = container
        self._image = image
        self._paths = paths
        self._command = [
            *ENVOY_ENTRYPOINT,
            *("--config-yaml", json.dumps(build_envoy_bootstrap(_REMOTE_PATHS, access_log), sort_keys=True)),
            *envoy_command_line_options(concurrency),
        ]
        self._server: asyncio.Server | None = None
        self._admin_tunnels: set[asyncio.Task[None]] = set()

    async def start(self, *, replace: bool) -> None:
        """Start or adopt the container and open the local admin socket.

        With `replace`, a container that has another image or command is recreated. Raises `ProviderError` or
        `GatewayUnavailable`.
        """
        if not await self._container.ensure(self._image, self._command, replace=replace):
            log.warning("remote gateway is outdated; keeping it while it serves apps", image=self._image)
        self._paths.admin.unlink(missing_ok=True)
        self._server = await asyncio.start_unix_server(self._accept, self._paths.admin)
        self._paths.admin.chmod(0o600)
        try:
            await self._wait_until_ready()
        except BaseException:
            await self.aclose()
            raise

    async def run_xds_tunnel(self) -> None:
        """Tunnel Envoy's xDS connection to the local server, reconnecting whenever it closes, until cancelled."""
        last_problem = ""
        while True:
            try:
                await self._container.ensure(self._image, self._command, replace=False)
                problem = await self._relay_xds()
            except (IarnetError, OSError) as error:
                problem = str(error)
            if problem and problem != last_problem:
                log.warning("remote gateway is unreachable; it keeps serving traffic", problem=problem)
            last_problem = problem
            if problem:
                await asyncio.sleep(_RETRY_INTERVAL_S)

    async def aclose(self) -> None:
        """Close the admin tunnels. The remote Envoy keeps running."""
        if self._server:
            self._server.close()
        for task in self._admin_tunnels:
            task.cancel()
        await asyncio.gather(*self._admin_tunnels, return_exceptions=True)

    async def _relay_xds(self) -> str:
        """Relay one xDS connection until it closes. Return the error if it could not be established, else ""."""
        channel = await self._container.listen(str(_REMOTE_PATHS.ads))
        try:
            first = await channel.read()
            if not first:
                return channel.stderr_tail or "the tunnel was closed by another process"
            # No timeout: it connects to a socket of this process.
            reader, writer = await asyncio.open_unix_connection(self._paths.ads)
            writer.write(first)
            await _relay(channel, reader, writer)
            return ""
        finally:
            channel.close()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(self._relay_admin(reader, writer))
        self._admin_tunnels.add(task)
        task.add_done_callback(self._admin_tunnels.discard)

    async def _relay_admin(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            channel = await self._container.connect(str(_REMOTE_PATHS.admin))
            try:
                await _relay(channel, reader, writer)
            finally:
                channel.close()
        except (IarnetError, OSError) as error:
            log.debug("remote gateway admin request failed", problem=str(error))
        finally:
            writer.close()

    async def _wait_until_ready(self) -> None:
        admin = EnvoyAdminClient(self._paths.admin)
        try:
            async with asyncio.timeout(_READY_TIMEOUT_S):
                while not await admin.is_responding():  # noqa: ASYNC110 - polls another process
                    await asyncio.sleep(_POLL_INTERVAL_S)
        except TimeoutError:
            raise GatewayUnavailable(
                f"Envoy on the remote host did not respond within {_READY_TIMEOUT_S:g} s.",
                hint="Check `docker logs` of the gateway container. Its image needs glibc and Perl.",
                log=await self._container.last_lines(),
            ) from None
        finally:
            await admin.aclose()


async def _relay(channel: SocketTunnel, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy bytes in both directions until either side closes."""

    async def copy_to_local() -> None:
        with suppress(OSError):
            while data := await channel.read():
                writer.write(data)
                await writer.drain()

    async def copy_to_remote() -> None:
        with suppress(OSError):
            while data := await reader.read(_READ_BYTES):
                await channel.write(data)

    tasks = [asyncio.create_task(copy_to_local()), asyncio.create_task(copy_to_remote())]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        writer.close()
