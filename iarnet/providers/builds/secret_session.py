"""The BuildKit session through which an engine reads the secrets of one build.

The client opens the connection, and the engine then sends gRPC calls over it. No port is opened, and no value is
written to a file. Protocol: https://docs.docker.com/reference/api/engine/version/v1.41/#tag/Session and
https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
"""

import asyncio
import secrets
import struct
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.exceptions import StreamClosedError

from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.upgrades import open_upgraded_connection
from iarnet.rpc.buildkit_pb2 import GetSecretRequest, GetSecretResponse

_GET_SECRET = "/moby.buildkit.secrets.v1.Secrets/GetSecret"
_CHECK_HEALTH = "/grpc.health.v1.Health/Check"
_SERVING = b"\x08\x01"
"""A `HealthCheckResponse` with the status SERVING. The engine closes a session that fails a check."""
_OK, _NOT_FOUND, _UNIMPLEMENTED = "0", "5", "12"
_MESSAGE_PREFIX = struct.Struct(">BL")
_READ_BYTES = 1 << 16


@asynccontextmanager
async def serve_build_secrets(engine: DockerEngineClient, values: Mapping[str, str]) -> AsyncIterator[str | None]:
    """Serve secrets by their mount ID while the block runs. Yield the session's ID, or None if there are none.

    Raises:
        ProviderError: The engine is unreachable, or does not accept sessions.
    """
    if not values:
        yield None
        return
    session_id = secrets.token_hex(16)
    reader, writer, _ = await open_upgraded_connection(
        engine.connection,
        "/session",
        (
            "Upgrade: h2c",
            f"X-Docker-Expose-Session-Uuid: {session_id}",
            *(f"X-Docker-Expose-Session-Grpc-Method: {method}" for method in (_GET_SECRET, _CHECK_HEALTH)),
        ),
        name="build session",
        hint="Build secrets need the engine's /session route. Allow it in any proxy in front of the engine.",
    )
    task = asyncio.create_task(_SecretServer(values).serve(reader, writer))
    try:
        yield session_id
    finally:
        task.cancel()
        writer.close()
        # If the session was lost, the engine has failed the step that needed it.
        await asyncio.gather(task, return_exceptions=True)


class _SecretServer:
    """Answers unary gRPC calls on one connection. The gRPC library can serve only sockets that it listens on."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values
        self._http = H2Connection(H2Configuration(client_side=False, validate_inbound_headers=False))
        self._requests: dict[int, tuple[str, bytearray]] = {}
        self._responses: dict[int, tuple[bytes, str]] = {}

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._http.initiate_connection()
        while data := await reader.read(_READ_BYTES):
            for event in self._http.receive_data(data):
                with suppress(StreamClosedError):
                    self._handle(event)
            for stream_id in list(self._responses):
                with suppress(StreamClosedError):
                    self._send_response(stream_id)
            writer.write(self._http.data_to_send())
            await writer.drain()

    def _handle(self, event: events.Event) -> None:
        match event:
            case events.RequestReceived():
                self._requests[event.stream_id] = (dict(event.headers)[b":path"].decode(), bytearray())
            case events.DataReceived():
                self._requests[event.stream_id][1].extend(event.data)
                self._http.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            case events.StreamEnded():
                method, body = self._requests.pop(event.stream_id)
                message, status = self._call(method, bytes(body[_MESSAGE_PREFIX.size :]))
                self._http.send_headers(event.stream_id, [(":status", "200"), ("content-type", "application/grpc")])
                framed = _MESSAGE_PREFIX.pack(0, len(message)) + message if status == _OK else b""
                self._responses[event.stream_id] = (framed, status)

    def _call(self, method: str, request: bytes) -> tuple[bytes, str]:
        if method != _GET_SECRET:
            return (_SERVING, _OK) if method == _CHECK_HEALTH else (b"", _UNIMPLEMENTED)
        value = self._values.get(GetSecretRequest.FromString(request).id)
        return (
            (b"", _NOT_FOUND) if value is None else (GetSecretResponse(data=value.encode()).SerializeToString(), _OK)
        )

    def _send_response(self, stream_id: int) -> None:
        """Send as much as flow control allows, and keep the rest until the engine enlarges the window."""
        data, status = self._responses.pop(stream_id)
        while data:
            size = min(self._http.local_flow_control_window(stream_id), self._http.max_outbound_frame_size)
            if size <= 0:
                self._responses[stream_id] = (data, status)
                return
            self._http.send_data(stream_id, data[:size])
            data = data[size:]
        self._http.send_headers(stream_id, [("grpc-status", status)], end_stream=True)
