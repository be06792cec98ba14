"""The composition root: runs one process of a node, as its leader or as a follower (decision 0342).

`workers.adapters` creates the shared objects, and `workers.wiring` lists what each domain runs. This module only
orders the startup. The shutdown is its reverse.

The leader runs the whole node. A follower runs no Temporal worker, because even local activities need the leader's
providers, gateways and network.
"""

import asyncio
import signal
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import structlog
from temporalio.client import Interceptor, WorkflowExecution
from temporalio.service import RPCError

from api.context import ApiContext
from iarnet.config.settings import LoadedSettings, Settings
from iarnet.errors import PrerequisiteMissing, StoreUnavailable
from iarnet.models.node_process import ProcessRole
from iarnet.monitoring.node_log import logging
from iarnet.providers.base import Provider
from iarnet.runtime import fault_injection
from iarnet.runtime.address_file import publish_address
from iarnet.runtime.connection_limits import raise_descriptor_limit
from iarnet.runtime.local_health import NodeEventLoop
from workers import pools
from workers.adapters.analysis import create_source_store
from workers.adapters.follower import open_follower_context
from workers.adapters.follower_ports import serve_follower_ports
from workers.adapters.local import open_local_adapters
from workers.adapters.node import NodeAdapters, open_node_adapters
from workers.adapters.process import ProcessAdapters, open_process_adapters
from workers.adapters.services import open_service_registry
from workers.process import data_directory, node_mode, roles
from workers.process.api_certificates import generate_certificate
from workers.process.api_server import describe_console_link, format_docs_url, run_api_server
from workers.process.exposure import EXPOSURE_HINT, describe_exposure
from workers.process.forwarding_server import run_forwarding_server, run_leader_api
from workers.process.grpc_server import GrpcServers, LateApiContext
from workers.process.leadership import Term
from workers.process.migration_lock import publish_config_source
from workers.process.node_mode import NodeEnvironment
from workers.recovery.missing_workflows import ensure_gossip, start_missing_workflows
from workers.recovery.stale_activities import StaleActivityRecovery, new_worker_identity
from workers.temporal import log_forwarding
from workers.temporal.adaptive_timeouts import AdaptiveTimeoutInterceptor
from workers.temporal.client import TemporalConnection, connect_temporal
from workers.wiring.access import wire_access
from workers.wiring.analysis import wire_analysis
from workers.wiring.api import create_api_context, create_grpc_servers
from workers.wiring.apps import wire_apps
from workers.wiring.base import Wiring, enter_stage
from workers.wiring.data import wire_data
from workers.wiring.federation import wire_federation
from workers.wiring.inference import wire_inference
from workers.wiring.leadership import wire_leadership
from workers.wiring.monitoring import wire_monitoring
from workers.wiring.network import wire_network
from workers.wiring.planning import wire_planning
from workers.wiring.providers import wire_providers
from workers.wiring.scheduling import wire_scheduling
from workers.wiring.tasks import wire_tasks
from workers.wiring.traffic import wire_traffic
from workers.wiring.versioning import wire_versioning

WIRING_FUNCTIONS = (
    wire_planning,
    wire_scheduling,
    wire_access,
    wire_analysis,
    wire_network,
    wire_providers,
    wire_tasks,
    wire_traffic,
    wire_data,
    wire_monitoring,
    wire_apps,
    wire_federation,
    wire_inference,
    wire_versioning,
    wire_leadership,
)

log = structlog.get_logger()


@dataclass(frozen=True)
class RunningNode:
    """A running node.

    Attributes:
        url: Base URL of the API; empty for a worker.
        token: The API token.
        life: Ends early if the process cannot go on. The block of `run_node` should then end, and raises the error.
    """

    url: str
    token: str
    life: asyncio.Task[None]


def main(loaded: LoadedSettings, environ: Mapping[str, str], role: ProcessRole, config_file: Path) -> None:
    """Run `iarnet up`, `iarnet node api` or `iarnet node worker` until SIGTERM or SIGINT."""
    environment = replace(node_mode.inspect_environment(loaded.settings, environ), config_files=loaded.config_files)
    settings = roles.apply_process_role(node_mode.resolve_node_mode(loaded.settings, environment), role)
    fault_injection.enable_fault_injection(environ.get("IARNET_FAULTS", ""))
    raise_descriptor_limit()
    with (
        data_directory.lock_data_directory(settings.data_dir),
        publish_config_source(loaded, config_file),
        asyncio.Runner(loop_factory=NodeEventLoop) as runner,
    ):
        runner.run(_run_until_signal(settings, role, environment))


@asynccontextmanager
async def run_node(
    settings: Settings,
    role: ProcessRole = "node",
    extra_providers: Sequence[Provider] = (),
    environment: NodeEnvironment = NodeEnvironment(),
) -> AsyncIterator[RunningNode]:
    """Run a process of a node for the duration of the block, and shut it down cleanly.

    The caller must hold the data directory lock and have resolved the mode and role in `settings`. `extra_providers`
    are attached in addition to the detected and registered ones. Cancellation during the start undoes its steps.
    """
    async with AsyncExitStack() as stack:
        process = await open_process_adapters(stack, settings, role, environment, utc_now)
        if settings.is_self_signed:
            await asyncio.to_thread(generate_certificate, settings, utc_now())
        follower = await open_follower_context(stack, process) if process.internal and role != "worker" else None
        await stack.enter_async_context(process.leadership.run())
        ready: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        life = asyncio.create_task(_lead_or_follow(process, follower, extra_providers, ready))
        try:
            await asyncio.wait(list[asyncio.Future[Any]]((ready, life)), return_when=asyncio.FIRST_COMPLETED)
            if ready.done():
                url = ready.result()
                if follower and process.internal:
                    server = run_forwarding_server(process.settings, follower, role, process.internal)
                    url = await _serve_api(stack, settings, server)
                yield RunningNode(url, process.token, life)
                log.info("stopping")
        finally:
            process.leadership.stop()
            if not ready.done():
                life.cancel()
            await life


def utc_now() -> datetime:
    """Return the current UTC time."""
    return datetime.now(UTC)


async def _run_until_signal(settings: Settings, role: ProcessRole, environment: NodeEnvironment) -> None:
    logging.configure_logging(settings.logging)
    log_forwarding.forward_temporal_core_logs()
    stop_requested, start = asyncio.Event(), asyncio.current_task()

    def request_stop() -> None:
        if start and not stop_requested.is_set():
            log.info("stopping before the start has finished")
            start.cancel()
        stop_requested.set()

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, request_stop)
    try:
        async with run_node(settings, role, environment=environment) as node:
            start = None
            _print_addresses(settings, node)
            node.life.add_done_callback(lambda _: stop_requested.set())
            await stop_requested.wait()
    except asyncio.CancelledError:
        if not (start and stop_requested.is_set()):
            raise


def _print_addresses(settings: Settings, node: RunningNode) -> None:
    if not node.url:
        print(f"IARNet is up.  Running as worker node {settings.node_name}.", flush=True)
        return
    url = settings.get_public_url(port := urlsplit(node.url).port or 0) or node.url
    print(f"IARNet is up.  Web console:  {describe_console_link(url, node.token)}")
    print(f"               Listening on: {settings.api_address._replace(port=port)}")
    print(f"               API and docs: {format_docs_url(url, node.token)}", flush=True)
    if settings.temporal.has_ui:
        print("               Temporal:     `iarnet node temporal ui` opens its web UI", flush=True)
    if exposure := describe_exposure(settings):
        print(f"warning: {exposure} {EXPOSURE_HINT}", file=sys.stderr, flush=True)


async def _lead_or_follow(
    process: ProcessAdapters,
    follower: ApiContext | None,
    extra_providers: Sequence[Provider],
    ready: asyncio.Future[str],
) -> None:
    """Lead whenever this process holds the lease, and otherwise follow. `ready` gets the first result of `_lead`."""
    leadership = process.leadership

    def report_ready(url: str) -> None:
        log.info("ready", role=process.role, url=url, node=process.settings.node_name, leads=bool(leadership.term))
        if not ready.done():
            ready.set_result(url)

    while not leadership.is_stopping:
        async with AsyncExitStack() as following:
            if leadership.term is None:
                if follower:
                    await _follow(following, process, follower)
                report_ready("")
            if (term := await leadership.wait_for_term()) is None:
                return
        try:
            with term.fence.apply():
                async with AsyncExitStack() as leading:
                    report_ready(await _lead(leading, process, term, extra_providers))
                    await term.ended.wait()
        except Exception as error:
            is_outage = isinstance(error, (StoreUnavailable, PrerequisiteMissing, RPCError))
            if not (term.fence.is_closed or (is_outage and ready.done())):
                raise
            log.warning("leadership ended with an error", problem=repr(error))
            await leadership.resign(has_failed=not term.ended.is_set())
        else:
            await leadership.resign()


async def _follow(stack: AsyncExitStack, process: ProcessAdapters, context: ApiContext) -> None:
    """Serve gRPC, the ports of a member and the exposed services until `stack` closes."""
    settings, own, api = process.settings, process.leadership.process, LateApiContext()
    sources = create_source_store(settings, context.secrets, settings.workspace_dir, context.store)
    servers = create_grpc_servers(settings, context, sources, api)
    await serve_follower_ports(stack, process, context, servers)
    if own.engine_id != process.leadership.table.node.engine_id:
        # Otherwise, the registry would take this machine's loopback ports for those of `local-docker`.
        settings = settings.model_copy(update={"node_name": own.name})
    opening = open_service_registry(settings, context.store, context.controllers, context.clock)
    api.context = replace(context, service_registry=await stack.enter_async_context(opening))


async def _lead(
    stack: AsyncExitStack, process: ProcessAdapters, term: Term, extra_providers: Sequence[Provider]
) -> str:
    """Start the whole node until `stack` closes. Return the URL of its API, or "" if it can have other processes."""
    settings = process.settings
    log.info("leading", epoch=term.fence.epoch, process=process.leadership.process.name)
    local = await open_local_adapters(stack, process, term)
    node = await open_node_adapters(stack, local, await _connect_temporal(stack, settings, term.fence.epoch))
    domains = [wire(node) for wire in WIRING_FUNCTIONS]
    await enter_stage(stack, node.runner, domains, "process")
    await _attach_providers(stack, node, extra_providers)
    await _start_workers(stack, node, domains)
    await enter_stage(stack, node.runner, domains, "workers")
    recovery = StaleActivityRecovery(node.client)
    health_watches = await _recover(node, recovery)
    await enter_stage(stack, node.runner, domains, "recovered")
    api = LateApiContext()
    servers = create_grpc_servers(settings, node, node.sources, api)
    await stack.enter_async_context(await asyncio.to_thread(_create_network, node, domains, servers))
    await enter_stage(stack, node.runner, domains, "network")
    await enter_stage(stack, node.runner, domains, "api")
    await node.supervisor.wait_for_host_providers()
    registry = await stack.enter_async_context(open_service_registry(settings, node.store, node.runner, node.clock))
    api.context = create_api_context(node, registry)
    url = ""
    if process.internal:
        await stack.enter_async_context(run_leader_api(settings, api.context, process.internal, term.fence))
    else:
        url = await _serve_api(stack, settings, run_api_server(settings, api.context, process.role))
    # Health watches are recovered last: there are many, and they are rarely busy.
    stack.callback(asyncio.create_task(recovery.recover_slowly(health_watches)).cancel)
    return url


async def _connect_temporal(stack: AsyncExitStack, settings: Settings, epoch: int) -> TemporalConnection:
    interceptors = [AdaptiveTimeoutInterceptor(), *await _start_tracing(stack, settings)]
    identity = new_worker_identity(settings.node_name, epoch)
    return await stack.enter_async_context(connect_temporal(settings, identity, interceptors))


async def _start_tracing(stack: AsyncExitStack, settings: Settings) -> Sequence[Interceptor]:
    if not settings.telemetry.endpoint:
        return []
    try:
        exporting = await asyncio.to_thread(_create_trace_export, settings)
    except ImportError as error:
        # `xds-protos` ships old copies of some OpenTelemetry files, and an installer may overwrite the new ones.
        raise PrerequisiteMissing(
            f"Cannot export traces with the installed packages: {error}",
            where="telemetry.endpoint",
            hint="pip install --force-reinstall --no-deps opentelemetry-proto googleapis-common-protos",
        ) from error
    return await stack.enter_async_context(exporting)


def _create_trace_export(settings: Settings) -> AbstractAsyncContextManager[Sequence[Interceptor]]:
    # Imported lazily: most nodes export no traces.
    from workers.process.telemetry import export_traces

    return export_traces(settings.telemetry, settings.node_name)


async def _attach_providers(stack: AsyncExitStack, node: NodeAdapters, extra_providers: Sequence[Provider]) -> None:
    for provider in extra_providers:
        await node.supervisor.attach_existing(provider)
    await stack.enter_async_context(node.supervisor.supervise(node.runner))
    await stack.enter_async_context(node.peer_providers.supervise())


async def _start_workers(stack: AsyncExitStack, node: NodeAdapters, domains: Sequence[Wiring]) -> None:
    name, build_id = node.settings.node_name, node.settings.temporal.build_id
    fence = node.term.fence if node.leadership.is_shared else None
    pool = pools.create_workers(node.client, name, pools.merge_activities(domains), node.secrets, build_id, fence)
    await stack.enter_async_context(pools.run_workers(pool, fence))


async def _recover(node: NodeAdapters, recovery: StaleActivityRecovery) -> Sequence[WorkflowExecution]:
    """Recover the previous process's work, except for the health watches, which are returned."""
    await node.term.fence.confirm()
    settings, runs = node.settings, await recovery.list_open_runs()
    await recovery.recover([run for run in runs if run.workflow_type != "HealthWatch"])
    await start_missing_workflows(node.client, node.store, node.watches, {run.id for run in runs})
    await ensure_gossip(node.client, settings.node_name, runs, is_only_node=not settings.temporal.address)
    return [run for run in runs if run.workflow_type == "HealthWatch"]


def _create_network(
    node: NodeAdapters, domains: Sequence[Wiring], servers: GrpcServers
) -> AbstractAsyncContextManager[None]:
    # Imported late and in a thread, so that the workers resume their work first.
    from workers.adapters.network import open_network

    for domain in domains:
        for register in domain.peer_methods:
            register(node.network.methods)
    return open_network(
        node.settings,
        node.store,
        servers,
        node.clock,
        node.network,
        node.peer_providers.refresh,
        identity=node.identity,
        fence=node.term.fence,
    )


async def _serve_api(stack: AsyncExitStack, settings: Settings, server: AbstractAsyncContextManager[str]) -> str:
    """Run a server of the HTTP API until the stack closes, and return its URL."""
    url = await stack.enter_async_context(server)
    stack.enter_context(publish_address(settings.address_file, url))
    return url
