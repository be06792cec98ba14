"""Commands run in a pod, as with `kubectl exec`.

The WebSocket subprotocol is `v5.channel.k8s.io` (KEP-4006): the first byte of each message names a channel.
"""

import asyncio
import contextlib
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

from iarnet.errors import Conflict, ProviderUnavailable
from iarnet.models.instance import OutputChunk
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.kinds import POD, Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import CONTAINER_NAME

if TYPE_CHECKING:
    import aiohttp

_PROTOCOL = "v5.channel.k8s.io"
_STDIN, _STDOUT, _STDERR, _STATUS, _RESIZE, _CLOSE = 0, 1, 2, 3, 4, 255
_MAX_MESSAGE_BYTES = 32 * 1024
# The exit codes of a shell, which Docker uses too.
_NOT_EXECUTABLE, _NOT_FOUND = 126, 127


async def open_exec_session(
    client: KubernetesClient,
    pod: Object,
    command: Sequence[str],
    *,
    stdin: bool = False,
    tty: bool = False,
    container: str = CONTAINER_NAME,
) -> "KubernetesExecSession":
    """Start a command in a pod. Raises `NotFound`, or `Conflict` if the container is not running."""
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    if "running" not in get_container_status(pod, container).get("state", {}):
        raise Conflict(
            f"The container of pod {name} is not running.",
            where=f"provider {client.provider_id}",
            hint="Wait until the instance has started, or read its log to see why it stopped.",
        )
    streams = {"stdin": stdin, "stdout": True, "stderr": not tty, "tty": tty}
    query = [("container", container), *(("command", argument) for argument in command)]
    query += [(stream, "true") for stream, is_attached in streams.items() if is_attached]
    return await _open_session(client, POD.build_path(namespace, name, "exec"), query, f"run a command in pod {name}")


async def attach_to_output(client: KubernetesClient, pod: Object) -> "KubernetesExecSession":
    """Attach to the output of a pod's program, from now on. Raises `ProviderRefused` without the permission."""
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    query = [("container", CONTAINER_NAME), ("stdout", "true"), ("stderr", "true")]
    return await _open_session(client, POD.build_path(namespace, name, "attach"), query, f"attach to pod {name}")


async def _open_session(
    client: KubernetesClient, path: str, query: list[tuple[str, str]], action: str
) -> "KubernetesExecSession":
    connection = contextlib.AsyncExitStack()
    websocket = await connection.enter_async_context(
        client.open_websocket(path, action=action, query=query, protocols=[_PROTOCOL])
    )
    return KubernetesExecSession(client, websocket, connection)


class KubernetesExecSession:
    """An `ExecSession` backed by a pod's `exec` subresource."""

    def __init__(
        self,
        client: KubernetesClient,
        websocket: "aiohttp.ClientWebSocketResponse",
        connection: contextlib.AsyncExitStack,
    ) -> None:
        self._client = client
        self._websocket = websocket
        self._connection = connection
        self._exit_code: int | None = None
        self._closing: asyncio.Task[None] | None = None

    async def read(self) -> OutputChunk:
        """Return the next chunk of stdout or stderr. With a TTY, all output is stdout.

        If the command could not be started, the reason is its only output.
        """
        while self._exit_code is None and isinstance(message := (await self._websocket.receive()).data, bytes):
            if len(message) < 2:
                continue
            channel, data = message[0], message[1:]
            if channel in (_STDOUT, _STDERR):
                return OutputChunk("stdout" if channel == _STDOUT else "stderr", data)
            if channel == _STATUS:
                self._exit_code, problem = _parse_status(self._client.parse_object(data))
                return OutputChunk("stderr", f"{problem}\n".encode()) if problem else OutputChunk("stdout", b"")
        return OutputChunk("stdout", b"")

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin. Raises `OSError` if the command has exited."""
        for start in range(0, len(data), _MAX_MESSAGE_BYTES):
            await self._send(_STDIN, data[start : start + _MAX_MESSAGE_BYTES])

    async def close_stdin(self) -> None:
        """Close the channel of stdin, so that the command reads end of file."""
        with contextlib.suppress(OSError):
            await self._send(_CLOSE, bytes([_STDIN]))

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the command's TTY."""
        with contextlib.suppress(OSError):
            await self._send(_RESIZE, json.dumps({"Width": columns, "Height": rows}).encode())

    async def exit_code(self) -> int:
        """Return the exit code. Raises `ProviderUnavailable` if the connection ended before the command did."""
        if self._exit_code is None:
            raise ProviderUnavailable(
                "The connection to the command was lost before it exited.",
                where=f"provider {self._client.provider_id}",
                hint="The command may still be running. Check its effects before you run it again.",
            )
        return self._exit_code

    def close(self) -> None:
        """Close the connection to the command."""
        self._closing = self._closing or self._client.close_in_background(self._connection)

    async def _send(self, channel: int, data: bytes) -> None:
        if self._exit_code is not None or self._closing:
            raise BrokenPipeError("the command has exited")
        await self._websocket.send_bytes(bytes([channel]) + data)


def _parse_status(status: Object) -> tuple[int, str]:
    """Return the exit code in a `Status` object and, if the command did not run, the reason."""
    if status.get("status") == "Success":
        return 0, ""
    for cause in (status.get("details") or {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"]), ""
    message = status.get("message") or "the command failed"
    is_missing = "executable file not found" in message or "no such file or directory" in message
    return _NOT_FOUND if is_missing else _NOT_EXECUTABLE, message
