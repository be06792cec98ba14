"""Connects a node to its embedded Temporal server or to an external one."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path

from google.protobuf.duration_pb2 import Duration
from temporalio.api.enums.v1 import NamespaceState
from temporalio.api.namespace.v1 import NamespaceConfig
from temporalio.api.workflowservice.v1 import (
    DescribeNamespaceRequest,
    RegisterNamespaceRequest,
    UpdateNamespaceRequest,
)
from temporalio.client import Client, Interceptor, TLSConfig
from temporalio.service import GrpcCompression, RPCError, RPCStatusCode

from iarnet.config.sections import TemporalSettings, TemporalTlsSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, PrerequisiteMissing
from workers.payload_converter import DATA_CONVERTER
from workers.temporal import embedded_server, search_attributes
from workers.temporal.connection_errors import to_connection_error
from workers.temporal.database import REBUILD_HINT

_RETENTION = timedelta(days=30)
_CONNECT_TIMEOUT_S = 10.0
_CONNECT_ATTEMPTS, _RETRY_INTERVAL_S = 20, 0.25
_NAMESPACE_TIMEOUT_S = 45.0
_ATTRIBUTE_PROPAGATION_S = 2.5


@dataclass(frozen=True)
class TemporalConnection:
    """A connected Temporal client, and the Unix socket of the web UI, which only the embedded server has."""

    client: Client
    ui_socket: Path | None


@asynccontextmanager
async def connect_temporal(
    settings: Settings, identity: str, interceptors: Sequence[Interceptor] = ()
) -> AsyncIterator[TemporalConnection]:
    """Connect to Temporal, and register the namespace and search attributes.

    Without `temporal.address`, an embedded server runs for the duration of the block.

    Raises:
        PrerequisiteMissing: The server is unreachable, or lacks something that this node may not create.
        InvalidConfig: The namespace is deprecated or deleted.
    """
    connect = partial(_connect, settings.temporal, identity, interceptors)
    if settings.temporal.address:
        yield await connect(settings.temporal.address, None)
        return
    try:
        server = await embedded_server.start_temporal_server(settings)
    except asyncio.CancelledError:
        await embedded_server.stop_temporal_server(settings.data_dir)
        raise
    supervisor = asyncio.create_task(embedded_server.supervise_temporal_server(server, settings))
    try:
        with embedded_server.open_temporal_sockets(settings.data_dir) as sockets:
            yield await _connect_with_retries(partial(connect, embedded_server.PROXIED_ADDRESS, sockets))
    except RPCError as error:
        message, hint = f"The embedded Temporal server failed: {error.message}", f"If this persists: {REBUILD_HINT}"
        raise PrerequisiteMissing(message, where=str(settings.data_dir / "temporal"), hint=hint) from error
    finally:
        supervisor.cancel()
        await asyncio.wait([supervisor])
        await embedded_server.stop_temporal_server(settings.data_dir)


async def _connect_with_retries(connect: Callable[[], Awaitable[TemporalConnection]]) -> TemporalConnection:
    """Connect with retries: the server may just have been killed, and is then restarted at the same address."""
    for _ in range(_CONNECT_ATTEMPTS):
        with suppress(PrerequisiteMissing):
            return await connect()
        await asyncio.sleep(_RETRY_INTERVAL_S)
    return await connect()


async def _connect(
    temporal: TemporalSettings,
    identity: str,
    interceptors: Sequence[Interceptor],
    address: str,
    sockets: embedded_server.TemporalSockets | None,
) -> TemporalConnection:
    try:
        async with asyncio.timeout(_CONNECT_TIMEOUT_S):
            client = await Client.connect(
                address,
                namespace=temporal.namespace,
                identity=identity,
                data_converter=DATA_CONVERTER,
                interceptors=interceptors,
                tls=load_tls_config(temporal.tls),
                # For a nearby server, decompression takes longer than the transfer it saves.
                grpc_compression=GrpcCompression.GZIP if temporal.tls.enabled else GrpcCompression.NONE,
                api_key=_read_file("api_key_file", temporal.api_key_file).decode().strip() or None,
                http_connect_proxy_config=sockets.proxy if sockets else None,
            )
            await _ensure_namespace(client, is_embedded=bool(sockets))
        await _ensure_attributes(client)
    except (RPCError, RuntimeError, ValueError, TimeoutError) as error:
        raise to_connection_error(str(sockets.grpc) if sockets else address, error) from error
    return TemporalConnection(client, sockets.ui if sockets else None)


def load_tls_config(tls: TemporalTlsSettings) -> TLSConfig | bool:
    """Return the `tls` argument of `Client.connect`. Raises `InvalidConfig` if a file cannot be read."""
    return tls.enabled and TLSConfig(
        domain=tls.server_name or None,
        server_root_ca_cert=_read_file("tls.ca_file", tls.ca_file) or None,
        client_cert=_read_file("tls.cert_file", tls.cert_file) or None,
        client_private_key=_read_file("tls.key_file", tls.key_file) or None,
    )


def _read_file(key: str, file: Path | None) -> bytes:
    """Read an optional file, or raise `InvalidConfig`."""
    try:
        return file.read_bytes() if file else b""
    except OSError as error:
        raise InvalidConfig(
            f"Cannot read {file}: {error.strerror}.",
            where=f"temporal.{key}",
            hint="Check the path and its permissions.",
        ) from error


async def _ensure_attributes(client: Client) -> None:
    """Register the search attributes and wait for them to propagate.

    A new namespace takes several seconds to reach all server components. So do new attributes, and a run that sets
    one too early loses ten seconds. Each component refreshes every two seconds, and nothing signals when all have.
    """
    deadline = asyncio.get_running_loop().time() + _NAMESPACE_TIMEOUT_S
    while True:
        try:
            if await search_attributes.register_search_attributes(client):
                await asyncio.sleep(_ATTRIBUTE_PROPAGATION_S)
            return
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND or asyncio.get_running_loop().time() > deadline:
                raise
        await asyncio.sleep(0.2)


async def _ensure_namespace(client: Client, *, is_embedded: bool) -> None:
    """Create the namespace or raise its retention to 30 days. Without permission, the retention stays."""
    retention = Duration()
    retention.FromTimedelta(_RETENTION)
    service = client.workflow_service
    try:
        found = await service.describe_namespace(DescribeNamespaceRequest(namespace=client.namespace))
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
        await service.register_namespace(
            RegisterNamespaceRequest(
                namespace=client.namespace, workflow_execution_retention_period=retention, description="IARNet"
            )
        )
        return
    if found.namespace_info.state != NamespaceState.NAMESPACE_STATE_REGISTERED:
        raise InvalidConfig(
            f"Temporal's namespace {client.namespace} is deprecated or deleted, so no workflow can start.",
            where="temporal.namespace",
            hint=REBUILD_HINT if is_embedded else "Choose a new name. The node rebuilds its workflows there.",
        )
    current_retention = found.config.workflow_execution_retention_ttl.ToTimedelta()
    if current_retention < _RETENTION:
        try:
            await service.update_namespace(
                UpdateNamespaceRequest(
                    namespace=client.namespace,
                    config=NamespaceConfig(workflow_execution_retention_ttl=retention),
                )
            )
        except RPCError as error:
            if error.status != RPCStatusCode.PERMISSION_DENIED:
                raise
