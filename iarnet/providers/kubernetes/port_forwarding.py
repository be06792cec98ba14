"""TCP connections to a pod's loopback address, as with `kubectl port-forward`. No NetworkPolicy blocks them.

The WebSocket subprotocol is `v4.channel.k8s.io`: the first byte of each message names the data or the error channel,
and each channel begins with the number of its port. It has no half-close, and neither has containerd's end.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from iarnet.errors import NotReady
from iarnet.providers.base import ByteStream
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.kinds import POD, Object

if TYPE_CHECKING:
    import aiohttp

HALF_CLOSE_TIMEOUT_S = 10.0
"""How long the server may be silent after the client has finished sending. Then the connection is closed."""

_PROTOCOL = "v4.channel.k8s.io"
_DATA_CHANNEL = 0
_PORT_BYTES = 2
_MAX_MESSAGE_BYTES = 32 * 1024


@asynccontextmanager
async def connect_pod(client: KubernetesClient, pod: Object, port: int) -> AsyncIterator[ByteStream]:
    """Connect to a TCP port of a pod for the block. If the pod refuses, the stream's `receive` raises `NotReady`.

    Raises:
        PermissionMissing: The account may not use `pods/portforward`.
    """
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    async with client.open_websocket(
        POD.build_path(namespace, name, "portforward"),
        action=f"connect to port {port} of pod {name}",
        query=[("ports", str(port))],
        protocols=[_PROTOCOL],
    ) as websocket:
        yield _PodStream(websocket, name, port)


class _PodStream:
    """A `ByteStream` over a pod's `portforward` subresource."""

    def __init__(self, websocket: "aiohttp.ClientWebSocketResponse", pod_name: str, port: int) -> None:
        self._websocket = websocket
        self._pod_name = pod_name
        self._port = port
        self._received_bytes = Counter[int]()
        self._silence_limit_s: float | None = None
        self._timeout: asyncio.Timeout | None = None

    async def send(self, data: bytes) -> None:
        for start in range(0, len(data), _MAX_MESSAGE_BYTES):
            await self._websocket.send_bytes(bytes([_DATA_CHANNEL]) + data[start : start + _MAX_MESSAGE_BYTES])

    async def close_send(self) -> None:
        # The server cannot be told, so it would keep the connection of a client that has left forever.
        self._silence_limit_s = HALF_CLOSE_TIMEOUT_S
        if self._timeout and not self._timeout.expired():
            self._timeout.reschedule(asyncio.get_running_loop().time() + HALF_CLOSE_TIMEOUT_S)

    async def receive(self) -> bytes | None:
        while (message := await self._receive_message()) is not None:
            channel, payload = message[0], message[1:]
            data = payload[max(0, _PORT_BYTES - self._received_bytes[channel]) :]
            self._received_bytes[channel] += len(payload)
            if data and channel == _DATA_CHANNEL:
                return data
            if data:
                raise self._translate_error(data.decode(errors="replace"))
        return None

    async def _receive_message(self) -> bytes | None:
        try:
            async with asyncio.timeout(self._silence_limit_s) as self._timeout:
                message = (await self._websocket.receive()).data
        except TimeoutError:
            await self._websocket.close()  # after all that was sent, unlike dropping the connection
            return None
        finally:
            self._timeout = None
        if isinstance(message, Exception):
            raise ConnectionResetError(f"the connection to pod {self._pod_name} was lost: {message}")
        return message if isinstance(message, bytes) and message else None

    def _translate_error(self, reason: str) -> Exception:
        if self._received_bytes[_DATA_CHANNEL] > _PORT_BYTES:
            return ConnectionResetError(reason)
        return NotReady(
            f"Pod {self._pod_name} does not accept connections on port {self._port}: {reason.rpartition(': ')[2]}",
            where=self._pod_name,
            hint="Check the port, and that the server listens on 0.0.0.0.",
        )
