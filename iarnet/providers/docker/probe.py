"""Health checks of containers: over the network where possible, otherwise from inside the container."""

import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from ipaddress import IPv6Address, ip_address
from pathlib import Path

from iarnet.errors import Conflict, IarnetError, NotFound, ProviderUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.instance import Instance, ListeningSocket, ProbeResult
from iarnet.providers.base import SecretReader
from iarnet.providers.docker.exec import COMMAND_NOT_FOUND_CODES, open_exec_session
from iarnet.providers.docker.exec_stream import ExecStream
from iarnet.providers.docker.gateway_container import GatewayContainer
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.ssh import SshTunnel
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.probe import Dialer, StreamPair, probe_port
from iarnet.secrets.base import resolve_secret_references

_TABLES = ("tcp", "tcp6")
_CAT_TABLES = ["cat", *(f"/proc/net/{name}" for name in _TABLES)]
_HEADING = "local_address"
_TCP_LISTEN_STATE = "0A"
_OUTPUT_TAIL_CHARS = 200
_REFUSAL_TIMEOUT_S = 0.5


class ContainerProber:
    """Runs health checks against containers. On a remote engine it can connect through the gateway container."""

    def __init__(
        self, engine: DockerEngineClient, secrets: SecretReader, gateway_container: GatewayContainer | None = None
    ) -> None:
        self._engine = engine
        self._secrets = secrets
        self._gateway_container = gateway_container

    async def probe(self, instance: Instance, check: HealthCheck) -> ProbeResult:
        """Run a health check once. A check without a port uses the instance's first TCP port."""
        if instance.state != "running":
            return ProbeResult(ready=False, running=False, detail=_describe_state(instance))
        if check.type == "none":
            return ProbeResult(ready=True, detail="running")
        if check.type == "command":
            return await self._probe_command(instance, check)
        port = check.port or next((p.port for p in instance.ports if p.protocol == "tcp"), None)
        if port is None:
            return ProbeResult(ready=False, detail=f"neither the {check.type} check nor the component has a port")
        return await self._probe_port(instance, check, port)

    async def list_listeners(self, instance: Instance, pid: int) -> tuple[ListeningSocket, ...] | None:
        """Return the instance's listening TCP sockets, or None if they can't be read.

        On a local engine they are read from `/proc` for the host process ID `pid`, which is much faster. Otherwise
        they are read with `cat` inside the container.
        """
        if instance.state != "running":
            return ()
        if self._engine.connection.local and instance.address:
            table = await asyncio.to_thread(_read_host_socket_tables, pid, instance.address)
            if table is not None:
                return parse_listening_sockets(table)
        _, output = await self._run(instance, _CAT_TABLES)
        return parse_listening_sockets(output) if _HEADING in output else None

    async def _probe_port(self, instance: Instance, check: HealthCheck, port: int) -> ProbeResult:
        connection = self._engine.connection
        if connection.local and instance.address:
            return await self._probe_directly(check, instance.address, port)
        if connection.tunnel and instance.address:
            # Through the tunnel, a gRPC check only tests the TCP connection.
            refusal_timeout_s = 0 if check.type == "http" else _REFUSAL_TIMEOUT_S
            return await probe_port(
                check, instance.address, port, create_ssh_dialer(connection.tunnel, refusal_timeout_s)
            )
        published = next((p.host_port for p in instance.ports if p.port == port and p.host_port), None)
        # The engine binds no port for a container without a network, so another process could answer.
        if published and instance.address and connection.host:
            return await self._probe_directly(check, connection.host, published)
        if self._gateway_container and instance.address:
            with suppress(NotFound, Conflict):
                return await probe_port(check, instance.address, port, _gateway_dialer(self._gateway_container))
        return await self._probe_socket_table(instance, check, port)

    async def _probe_directly(self, check: HealthCheck, host: str, port: int) -> ProbeResult:
        if check.type != "grpc":
            return await probe_port(check, host, port)
        probe_grpc = await asyncio.to_thread(_load_grpc_probe)
        return await probe_grpc(check, host, port)

    async def _probe_command(self, instance: Instance, check: HealthCheck) -> ProbeResult:
        command_line = " ".join(check.command)
        command = [await resolve_secret_references(self._secrets.get, instance.app, word) for word in check.command]
        try:
            async with asyncio.timeout(check.timeout_s):
                code, output = await self._run(instance, command)
        except TimeoutError:
            return ProbeResult(ready=False, detail=f"{command_line}: timed out after {check.timeout_s:g} s")
        suffix = f": {output.strip()[-_OUTPUT_TAIL_CHARS:]}" if output.strip() else ""
        return ProbeResult(ready=code == 0, detail=f"{command_line}: exit code {code}{suffix}")

    async def _probe_socket_table(self, instance: Instance, check: HealthCheck, port: int) -> ProbeResult:
        """Check only that the port is listening: the fallback for containers that can't be reached."""
        code, output = await self._run(instance, _CAT_TABLES)
        if code in COMMAND_NOT_FOUND_CODES:
            return ProbeResult(
                ready=False,
                detail=f"can't check port {port}: {self._engine.connection.url} is remote, the port is not "
                "published and the image has no `cat`; publish the port or use a command check",
            )
        target = f"port {port}, checked inside the container (no {check.type} request on a remote engine)"
        is_listening = ListeningSocket(port=port) in parse_listening_sockets(output)
        return ProbeResult(ready=is_listening, detail=f"{target}: {'listening' if is_listening else 'not listening'}")

    async def _run(self, instance: Instance, command: Sequence[str]) -> tuple[int, str]:
        try:
            result = await collect_exec_result(await open_exec_session(self._engine, instance.id, command))
        except ProviderUnavailable:
            raise
        except IarnetError as e:
            return 1, e.message
        return result.exit_code, result.output


def _load_grpc_probe() -> Callable[[HealthCheck, str, int], Awaitable[ProbeResult]]:
    """Import the gRPC probe on first use. The import is slow, so call this off the event loop."""
    from iarnet.providers.grpc_health import probe_grpc

    return probe_grpc


def parse_listening_sockets(table: str) -> tuple[ListeningSocket, ...]:
    """Parse the listening sockets from the text of `/proc/net/tcp` and `/proc/net/tcp6` (see proc(5))."""
    rows = [line.split() for line in table.splitlines()]
    addresses = {r[1] for r in rows if len(r) > 3 and r[3] == _TCP_LISTEN_STATE}
    return tuple(_parse_listener(*entry.split(":")) for entry in sorted(addresses))


def _parse_listener(address: str, port: str) -> ListeningSocket:
    """Parse a hexadecimal address, which consists of 4-byte words in host byte order, and port."""
    words = [bytes.fromhex(address[at : at + 8]) for at in range(0, len(address), 8)]
    parsed = ip_address(b"".join(word[::-1] if sys.byteorder == "little" else word for word in words))
    mapped = parsed.ipv4_mapped if isinstance(parsed, IPv6Address) else None
    return ListeningSocket(port=int(port, 16), loopback=(mapped or parsed).is_loopback)


def _read_host_socket_tables(pid: int, address: str) -> str | None:
    """Read a local process's socket tables from `/proc`, or return None unless it has `address`.

    An engine in a virtual machine reports that machine's process IDs, which may belong to unrelated processes here.
    """
    net = Path(f"/proc/{pid}/net")
    try:
        if address not in (net / "fib_trie").read_text().split():
            return None
        return "".join((net / name).read_text() for name in _TABLES if (net / name).exists())
    except OSError:
        return None


def create_ssh_dialer(tunnel: SshTunnel, refusal_timeout_s: float) -> Dialer:
    """Return a dialer that connects from the engine's host over the open SSH connection.

    `ssh -W` reports a refused connection but not a successful one, so no refusal within `refusal_timeout_s` counts as
    success.
    """

    @asynccontextmanager
    async def dial(host: str, port: int) -> AsyncIterator[StreamPair]:
        pipe = asyncio.subprocess.PIPE
        command = tunnel.dial_command(host, port)
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
        assert process.stdout is not None
        assert process.stdin is not None
        try:
            await _raise_if_refused(process, refusal_timeout_s)
            yield process.stdout, process.stdin
        finally:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()

    return dial


def _gateway_dialer(gateway_container: GatewayContainer) -> Dialer:
    """Return a dialer that connects from the gateway container.

    Dialing raises `NotFound` or `Conflict` if the container is not running.
    """

    @asynccontextmanager
    async def dial(host: str, port: int) -> AsyncIterator[StreamPair]:
        stream, reader = await gateway_container.connect(f"{host}:{port}"), asyncio.StreamReader()
        feeder = asyncio.create_task(_feed(reader, stream))
        try:
            yield reader, stream.writer
        finally:
            feeder.cancel()
            stream.close()

    return dial


async def _feed(reader: asyncio.StreamReader, stream: ExecStream) -> None:
    while data := await stream.read():
        reader.feed_data(data)
    reader.feed_eof()


async def _raise_if_refused(process: asyncio.subprocess.Process, refusal_timeout_s: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(refusal_timeout_s):
            await process.wait()
    if process.returncode is not None:
        stderr = await process.stderr.read() if process.stderr else b""
        raise ConnectionRefusedError(0, stderr.decode(errors="replace").strip().partition("\n")[0])


def _describe_state(instance: Instance) -> str:
    exit_reason = "" if instance.exit_code is None else f": it {instance.exit_description}"
    return f"{instance.state}{exit_reason}{': ' + instance.message if instance.message else ''}"
