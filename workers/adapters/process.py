"""The adapters that a process keeps for its whole life, whether it leads its node or follows."""

import asyncio
import hashlib
import hmac
import socket
from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field
from datetime import timedelta
from secrets import token_hex
from typing import TYPE_CHECKING

from temporalio.api.workflowservice.v1 import DescribeNamespaceRequest
from temporalio.service import RPCError

from iarnet import __version__
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, ProviderError
from iarnet.models.node_process import NodeProcess, NodeRecord, ProcessRole, ProcessTable
from iarnet.models.provider import ENGINE_ID_KEY
from iarnet.monitoring.node_log import logging
from iarnet.providers.docker_engine.client import read_engine_id
from iarnet.runtime.controllers import IDLE_S, Controller, ControllerRunner
from iarnet.runtime.local_health import get_slowdown
from iarnet.secrets.encrypted_store import EncryptedSecretStore, load_or_create_encryption_key
from iarnet.store.base import Clock
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from workers.process import data_directory, node_mode
from workers.process.leadership import Leadership
from workers.process.node_mode import NodeEnvironment
from workers.process.shared_directories import identify_directories
from workers.temporal.client import connect_temporal

if TYPE_CHECKING:
    from workers.adapters.internal import InternalAdapters

_ENGINE_TIMEOUT_S, _ENGINE_RETRY_INTERVAL_S = 5.0, 2.0
_TEMPORAL_TIMEOUT, _TEMPORAL_PROBE_INTERVAL_S = timedelta(seconds=3), 2.0
# Longer than the lease, because no process sends heartbeats while the database restarts.
_RECENT_HEARTBEAT = timedelta(seconds=30)
_SHARED_SETTINGS = {
    "temporal_id": (
        "another Temporal server or namespace",
        "temporal.address",
        "Set `temporal.address` and "
        "`temporal.namespace` to the same in all processes. An embedded server cannot be shared.",
    ),
    "key_id": ("another encryption key", "secrets.key_file", "Copy that process's key file to this one."),
    "token_id": ("another API token", "token_file", "Copy that process's token file to this one."),
}


@dataclass(frozen=True, kw_only=True)
class ProcessAdapters:
    """A process of a node.

    Attributes:
        settings: Its settings, with the node's stored name as `node_name`. The configured one is the process's name.
        token: The API token.
        secrets_key: The encryption key, which all processes of the node share.
        store: Not fenced. A leader has a store of its own, so that its work cannot delay the heartbeats.
        internal: None if the node can have no other process.
    """

    settings: Settings
    role: ProcessRole
    environment: NodeEnvironment
    clock: Clock
    token: str = field(repr=False)
    secrets_key: bytes = field(repr=False)
    store: SqlStore
    leadership: Leadership
    internal: "InternalAdapters | None" = None


async def open_process_adapters(
    stack: AsyncExitStack, settings: Settings, role: ProcessRole, environment: NodeEnvironment, clock: Clock
) -> ProcessAdapters:
    """Join the node of the configured store until `stack` closes. The election has not started yet.

    Raises:
        InvalidConfig: A running process of the node has another Temporal server, key or token.
        PortTaken: The address of the internal listener is in use.
    """
    id = _derive_process_id(settings)
    store = await open_store(settings.database_url, clock, process_id=id)
    stack.push_async_callback(store.aclose)
    key = load_or_create_encryption_key(settings.secrets.key_file)
    token = data_directory.read_or_create_token(settings.token_file)
    process = NodeProcess(
        id=id,
        name=settings.node_name,
        role=role,
        peer_port=settings.peer_address.port if settings.peer_address else 0,
        version=__version__,
        build_id=settings.temporal.build_id,
        key_id=_fingerprint(key, "key"),
        token_id=_fingerprint(key, f"token {token}"),
        started_at=clock(),
        heartbeat_at=clock(),
    )
    if settings.shares_store:
        process = process.model_copy(update={"temporal_id": await _identify_temporal(settings, id)})
        require_same_node(process, await store.processes.read())
        secrets = EncryptedSecretStore(store.secrets, key)
        await secrets.check()
        logging.configure_logging(settings.logging, secrets.redact, token)
    is_alone = not (settings.shares_store and settings.temporal.address)
    if is_alone and settings.internal_listen_addr != Settings.model_fields["internal_listen_addr"].default:
        raise InvalidConfig(
            "`internal_listen_addr` has no effect, because this node can have no other process.",
            where="internal_listen_addr",
            hint="Remove the setting, or set both database_url and temporal.address to shared servers.",
        )
    node = await store.processes.initialize_node(NodeRecord(name=settings.node_name), replace=is_alone)
    table = await store.processes.read()
    leadership = Leadership(store.processes, process, table, is_shared=settings.shares_store, is_alone=is_alone)
    internal = None if is_alone else await _open_internal(stack, settings, leadership, store, key)
    await _watch_engine(stack, leadership, store, node_mode.list_docker_urls(settings), internal)
    if not is_alone and role != "api":
        await _watch_temporal(stack, settings, leadership)
    return ProcessAdapters(
        settings=settings.model_copy(update={"node_name": node.name}),
        role=role,
        environment=environment,
        clock=clock,
        token=token,
        secrets_key=key,
        store=store,
        leadership=leadership,
        internal=internal,
    )


def require_same_node(process: NodeProcess, table: ProcessTable) -> None:
    """Raise `InvalidConfig` if another running process lacks something that all must have in common."""
    others = (p for p in table.processes if p.id != process.id and table.read_at - p.heartbeat_at < _RECENT_HEARTBEAT)
    for other in others:
        for name, (difference, setting, hint) in _SHARED_SETTINGS.items():
            if getattr(other, name) != getattr(process, name):
                raise InvalidConfig(
                    f"The process {other.name} uses the same database with {difference}.",
                    where=setting,
                    hint=f"{hint} To run a separate node, choose another database_url.",
                )


async def _open_internal(
    stack: AsyncExitStack, settings: Settings, leadership: Leadership, store: SqlStore, key: bytes
) -> "InternalAdapters":
    # Imported lazily: a node on SQLite resumes its work before it loads the web server.
    from workers.adapters.internal import open_internal_adapters

    internal = await open_internal_adapters(stack, settings, store.processes, key)
    leadership.publish(address=internal.address)
    if leadership.process.role != "api":
        leadership.publish(directory_ids=await asyncio.to_thread(identify_directories, settings))
    return internal


async def _find_engine(urls: Sequence[str]) -> tuple[str, str]:
    """Return the ID and the URL of the first Docker engine that answers, or two empty strings."""
    for url in urls:
        with suppress(ProviderError, TimeoutError):
            async with asyncio.timeout(_ENGINE_TIMEOUT_S):
                return await read_engine_id(url), url
    return "", ""


def _derive_process_id(settings: Settings) -> str:
    """Return an ID that survives a restart, but not a copy of the data directory to another place."""
    seed = ""
    if settings.shares_store:
        file = settings.data_dir / "process_id"
        if not file.exists():
            file.write_text(token_hex(16))
        seed = file.read_text()
    return hashlib.sha256(f"{seed} {socket.gethostname()} {settings.data_dir}".encode()).hexdigest()[:16]


def _fingerprint(key: bytes, subject: str) -> str:
    return hmac.new(key, f"process fingerprint: {subject}".encode(), "sha256").hexdigest()[:16]


async def _identify_temporal(settings: Settings, process_id: str) -> str:
    if not settings.temporal.address:
        return f"embedded-{process_id}"
    async with connect_temporal(settings, settings.node_name) as temporal:
        request = DescribeNamespaceRequest(namespace=temporal.client.namespace)
        return (await temporal.client.workflow_service.describe_namespace(request)).namespace_info.id


async def _watch_temporal(stack: AsyncExitStack, settings: Settings, leadership: Leadership) -> None:
    """Publish whether this process reaches Temporal, until `stack` closes."""
    client = (await stack.enter_async_context(connect_temporal(settings, leadership.process.name))).client
    request = DescribeNamespaceRequest(namespace=client.namespace)

    async def probe() -> None:
        try:
            await client.workflow_service.describe_namespace(request, timeout=_TEMPORAL_TIMEOUT * get_slowdown())
        except RPCError:
            leadership.publish(reaches_temporal=False)
            raise
        leadership.publish(reaches_temporal=True)

    controller = Controller(
        "temporal-probe",
        probe,
        interval_s=_TEMPORAL_PROBE_INTERVAL_S,
        keeps_real_time=True,
        expected_errors=(RPCError,),
    )
    await stack.enter_async_context(ControllerRunner().run(controller))


async def _watch_engine(
    stack: AsyncExitStack,
    leadership: Leadership,
    store: SqlStore,
    urls: Sequence[str],
    internal: "InternalAdapters | None",
) -> None:
    """Publish the ID of this process's engine once it answers. The first process to do so defines `local-docker`."""

    async def identify() -> float | None:
        engine_id, url = await _find_engine(urls)
        if not engine_id:
            return None
        if internal:
            internal.engine.id, internal.engine.url = engine_id, url
        registered = {each.config.get(ENGINE_ID_KEY) for each in await store.providers.list_registrations()}
        if leadership.process.role != "api" and engine_id not in registered:
            await store.processes.initialize_node(NodeRecord(engine_id=engine_id), replace=leadership.is_alone)
        leadership.publish(engine_id=engine_id)
        return IDLE_S

    if not urls:
        return
    if not leadership.is_alone:  # the election depends on it
        await identify()
    controller = Controller("engine", identify, interval_s=_ENGINE_RETRY_INTERVAL_S)
    await stack.enter_async_context(ControllerRunner().run(controller))
