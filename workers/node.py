"""A whole node in one process, or one side of it: the composition root.

Nothing else knows which adapter stands behind which port.
"""

import asyncio
import os
import signal
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from importlib import import_module
from pathlib import Path
from secrets import token_hex

import structlog
from temporalio.client import Client, Interceptor, WorkflowExecution

from activities.analysis import Analyzing
from activities.batch import Batching
from activities.builds import Building
from activities.certificates import Certifying, watch_certificate
from activities.deployments import Recording
from activities.instances import Deploying
from activities.node_selection import Placing, always, among_several
from activities.planning import Planning
from activities.prepare.host_ports import HostPorts
from activities.prepare.revisions import Revising
from activities.reconcile import Reconciling
from activities.sources import Sourcing
from activities.watches import Watching
from api.context import Services
from iarnet.analysis.corrections import apply_corrections
from iarnet.analysis_service.project_paths import Projects
from iarnet.builds.docker import DockerBuilder
from iarnet.builds.lazy import LateBuilder
from iarnet.config.settings import Loaded, Settings
from iarnet.errors import PrerequisiteMissing
from iarnet.gateway.composite import Together
from iarnet.gateway.refresh_loop import follow
from iarnet.models.resources import Resources
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import NodeMonitors
from iarnet.observability import logging
from iarnet.providers.base import Provider
from iarnet.providers.registry import DockerOptions, ProviderRegistry, default_sockets
from iarnet.runtime import fault_injection
from iarnet.secrets.sealed import SealedSecrets
from iarnet.sources.git import GitSources
from iarnet.store.open import open_store
from iarnet.store.sql import SqlStore
from workers import pools
from workers.pools import Activities
from workers.process import data_directory, documentation, mode, roles
from workers.process.grpc_server import answering
from workers.process.http_server import serving
from workers.process.roles import Role
from workers.recovery.stale_activities import Former, identity
from workers.recovery.startup_sweep import is_open, sweep
from workers.temporal import client, log_forwarding, replay, versioning
from workers.temporal.unpin import unpin_for_ever
from workers.wiring import analysis
from workers.wiring.gateways import NodeGateways, gateways
from workers.wiring.issuers import NodeIssuers
from workers.wiring.providers import Attachments
from workers.wiring.providers_readonly import keep
from workers.wiring.remote_gateways import Remotes, base

log = structlog.get_logger()


@dataclass(frozen=True)
class Node:
    """A running node. `url` is where its API answers, empty without one; `runs` the page of the Temporal web UI
    that lists its runs, or empty."""

    url: str
    runs: str
    token: str


@dataclass(frozen=True)
class Adapters:
    """Everything behind a port that does not need Temporal. `owner` marks what they make."""

    owner: str
    store: SqlStore
    secrets: SealedSecrets
    sources: GitSources
    providers: ProviderRegistry
    builder: LateBuilder
    gateways: NodeGateways
    remotes: Remotes
    issuers: NodeIssuers
    monitors: NodeMonitors


def main(loaded: Loaded, environ: Mapping[str, str], role: Role = "node") -> None:
    """`iarnet up`, `iarnet api`, `iarnet worker`: until SIGTERM or SIGINT."""
    settings = roles.settled(mode.settled(loaded.settings, environ), role)
    fault_injection.arm(environ.get("IARNET_FAULTS", ""))
    with data_directory.held(settings.data_dir):
        asyncio.run(_until_told(settings, role))


@asynccontextmanager
async def running(settings: Settings, role: Role = "node", beside: Sequence[Provider] = ()) -> AsyncIterator[Node]:
    """A node, up; it ends cleanly with the block. The data directory must be held, mode and role be settled.

    `beside`: providers that it has besides those that it finds and those that are registered.
    """
    async with AsyncExitStack() as stack:
        adapters = await _adapters(stack, settings)
        interceptors = await _traces(stack, settings)
        itself = identity(settings.node_name)
        connected = await stack.enter_async_context(client.connection(settings, itself, interceptors))
        attachments = _attachments(settings, adapters, connected.client, role)
        before = Former(connected.client, None if settings.temporal.address else clock())
        watches: Sequence[WorkflowExecution] = ()
        if role == "api":
            reading = keep(adapters.providers, adapters.store, attachments.docker_urls)
            stack.callback(asyncio.create_task(reading).cancel)
        else:
            watches = await _work(stack, settings, adapters, attachments, connected.client, before, beside)
        token = data_directory.token(settings.token_file)
        url = ""
        if role != "worker":
            services = _services(settings, adapters, attachments, connected, token)
            url = await stack.enter_async_context(serving(settings, services))
            settings.address_file.write_text(url)
            stack.callback(settings.address_file.unlink, missing_ok=True)
            await stack.enter_async_context(answering(settings, _projects(settings, adapters), token))
        # The watches of applications come last: they are many, and rarely busy.
        stack.callback(asyncio.create_task(before.release_later(watches)).cancel)
        log.info("ready", role=role, url=url, temporal_ui=connected.ui, node=settings.node_name)
        yield Node(url, connected.runs, token)
        log.info("stopping")


async def _traces(stack: AsyncExitStack, settings: Settings) -> Sequence[Interceptor]:
    if not settings.telemetry.endpoint:
        return []
    try:
        telemetry = await asyncio.to_thread(import_module, "workers.process.telemetry")
    except ImportError as error:
        # `xds-protos` has old copies of some of its files, and an installer may have put them on top.
        raise PrerequisiteMissing(
            f"Traces can't be sent with what is installed: {error}",
            where="telemetry.endpoint",
            hint="pip install --force-reinstall --no-deps opentelemetry-proto googleapis-common-protos",
        ) from error
    made: Sequence[Interceptor] = await stack.enter_async_context(
        telemetry.tracing_to(settings.telemetry.endpoint, settings.node_name)
    )
    return made


async def _work(
    stack: AsyncExitStack,
    settings: Settings,
    adapters: Adapters,
    attachments: Attachments,
    client: Client,
    before: Former,
    beside: Sequence[Provider],
) -> Sequence[WorkflowExecution]:
    """Providers are attached and watched, and the queues of this node are served, until the stack ends. Returns the
    watches of applications, of which a former process may hold something."""
    watching = Watching(
        adapters.store, adapters.providers, adapters.monitors, adapters.gateways, client, adapters.secrets, clock
    )
    for provider in beside:
        await attachments.take(provider)
    await stack.enter_async_context(attachments.looking())
    activities = _activities(settings, adapters, watching, client)
    build = settings.temporal.build_id
    pool = pools.workers(client, settings.node_name, activities, adapters.secrets, build)
    await stack.enter_async_context(pools.serving(pool))
    if build:
        await versioning.take_over(client, build)
        stack.callback(asyncio.create_task(unpin_for_ever(client)).cancel)
    if settings.shares_store and settings.gateway.enabled:
        stack.callback(asyncio.create_task(follow(_together(settings, adapters))).cancel)
    return await _resume(adapters.store, watching, client, before)


async def _resume(store: SqlStore, watching: Watching, client: Client, before: Former) -> Sequence[WorkflowExecution]:
    """What a former process has left, but for the watches of applications, which are returned."""
    runs = await before.runs()
    watches = [run for run in runs if run.workflow_type == "HealthWatch"]
    others = [run for run in runs if run.workflow_type != "HealthWatch"]
    await before.release(others)
    await sweep(client, store, watching, {run.id for run in runs})
    return watches


def clock() -> datetime:
    return datetime.now(UTC)


async def _until_told(settings: Settings, role: Role) -> None:
    logging.configure(settings.logging)
    log_forwarding.take_over()
    told = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, told.set)
    async with running(settings, role) as node:
        if node.url:
            print(f"IARNet is up.  API and docs: {documentation.address(node.url, node.token)}", flush=True)
        else:
            print(f"IARNet is up.  This worker is the node {settings.node_name}.", flush=True)
        if node.runs:
            print(f"               Temporal:     {node.runs}", flush=True)
        await told.wait()


async def _adapters(stack: AsyncExitStack, settings: Settings) -> Adapters:
    store = await open_store(settings.database_url, clock)
    stack.push_async_callback(store.aclose)
    owner = await store.installation.owner(f"{settings.node_name}-{token_hex(3)}")
    secrets = SealedSecrets.open(store.secrets, settings.secrets.key_file)
    await secrets.check()
    logging.configure(settings.logging, secrets.redact)
    sources = analysis.git_sources(settings, secrets, settings.workspace_dir, store.facts.source_of)
    providers = ProviderRegistry(
        node=settings.node_name,
        owner=owner,
        secrets=secrets,
        docker=DockerOptions(
            network_pool=settings.docker.network_pool,
            publish_address=settings.docker.publish_address,
            local=mode.local_provider(settings),
            gateway=settings.gateway.enabled,
            companion=base(settings),
        ),
    )
    stack.push_async_callback(providers.aclose)
    remotes = Remotes(settings, store, secrets)
    stack.push_async_callback(remotes.aclose)
    leading = await stack.enter_async_context(gateways(settings, store, secrets, remotes.gateways))
    monitors = NodeMonitors(partial(_monitor, settings, store, owner, leading))
    stack.push_async_callback(monitors.aclose)
    builder = LateBuilder(partial(_builder, settings, sources, secrets))
    issuers = NodeIssuers(settings, secrets, clock)
    return Adapters(owner, store, secrets, sources, providers, builder, leading, remotes, issuers, monitors)


def _attachments(settings: Settings, adapters: Adapters, client: Client, role: Role) -> Attachments:
    attaches = role != "api" and mode.is_home(settings)
    if role != "api" and not attaches:
        log.info("registered providers are left to other nodes", hint="Set node_name to have them here.")
    return Attachments(
        node=settings.node_name,
        providers=adapters.providers,
        store=adapters.store,
        monitors=adapters.monitors,
        builder=adapters.builder,
        remotes=adapters.remotes,
        client=client,
        local=mode.local_provider(settings),
        docker_urls=_docker_urls(settings),
        shared=settings.shares_store,
        attaches=attaches,
        clock=clock,
    )


def _docker_urls(settings: Settings) -> tuple[str, ...]:
    """Where this machine's engine may be."""
    if not mode.looks_for_docker(settings):
        log.info("no Docker of this machine is used", mode=settings.mode, docker_host=settings.docker.host)
        return ()
    return (settings.docker.host,) if settings.docker.host else default_sockets(Path.home(), os.getuid())


def _builder(settings: Settings, sources: GitSources, secrets: SealedSecrets, docker_url: str) -> DockerBuilder:
    builds = settings.builds
    return DockerBuilder(
        docker_url,
        sources,
        clock=clock,
        network=builds.network,
        args=builds.args,
        base_images=builds.base_images,
        ca_bundle=builds.ca_bundle,
        proxy=builds.proxy,
        timeout_s=builds.timeout_s,
        redact=secrets.redact,
    )


def _monitor(
    settings: Settings, store: SqlStore, owner: str, leading: NodeGateways, provider: Provider
) -> ProviderMonitor:
    """What is kept back and capped is of this machine, so it concerns its own provider only."""

    def cap(total: Resources) -> Resources:
        if provider.info.origin != "internal":
            return total
        return settings.resource_limits.cap(total).minus(settings.system_reserve.resources())

    return ProviderMonitor(provider, store, owner, clock, cap, leading.get(provider.info.id))


def _activities(settings: Settings, adapters: Adapters, watching: Watching, client: Client) -> Activities:
    store, providers, secrets, sources = adapters.store, adapters.providers, adapters.secrets, adapters.sources
    node = settings.node_name
    revising = Revising(store, sources, secrets, adapters.builder.name_image, apply_corrections, clock)
    ports = HostPorts(store.ledger, settings.docker.port_range)
    https_port = settings.gateway.https_port
    planning = Planning(store, providers, ports, revising, adapters.owner, node, clock, https_port)
    sourcing = Sourcing(store, sources, secrets, adapters.builder, clock)
    analyzing = Analyzing(store, analysis.analyser(settings, sources))
    deploying = Deploying(store, providers, adapters.builder, adapters.gateways, adapters.monitors.handling)
    building = Building(store, adapters.builder)
    unnamed = partial(watch_certificate, client, changed=True)
    carrier = among_several(node, store, clock) if settings.shares_store else always(node)
    together = _together(settings, adapters)
    recording = Recording(store, carrier, "localhost", clock, unnamed, together)
    placing = Placing(carrier)
    reconciling = Reconciling(
        store,
        providers,
        adapters.gateways,
        secrets,
        adapters.owner,
        clock,
        start_change=watching.start_change,
        is_open=partial(is_open, client),
    )
    certifying = Certifying(store, secrets, together, adapters.issuers.by_kind, clock)
    return Activities(
        anywhere=[
            recording.begin_change,
            recording.get_analyzed_commit,
            recording.finish_change,
            planning.prepare_change,
            placing.select_node,
            watching.list_restart_targets,
            watching.mark_degraded,
            watching.mark_recovered,
            watching.start_change,
            watching.is_change_running,
            watching.ensure_watch,
            watching.signal_health_watch,
            watching.get_home_node,
            watching.list_provider_apps,
            certifying.get_certificate_status,
            certifying.set_domain_error,
            certifying.delete_certificate_keys,
        ],
        here=[
            sourcing.import_source,
            sourcing.delete_source,
            analyzing.analyze_source,
            planning.select_providers,
            deploying.serve_app,
            deploying.pull_image,
            deploying.deploy_instance,
            deploying.await_instance,
            deploying.remove_instance,
            deploying.release_provider,
            Batching(deploying, secrets).execute_batch,
            watching.restart_instance,
            certifying.issue_certificate,
            reconciling.reconcile_provider,
        ],
        watches=[watching.follow_provider],
        builds=[building.build_image],
    )


def _together(settings: Settings, adapters: Adapters) -> Together:
    return Together(adapters.gateways.all, adapters.store.traffic, mode.local_provider(settings))


def _projects(settings: Settings, adapters: Adapters) -> Projects:
    limits = settings.git
    return Projects(
        settings.workspace_dir,
        adapters.store.facts,
        adapters.sources,
        max_bytes=limits.max_bytes,
        max_files=limits.max_files,
    )


def _services(
    settings: Settings, adapters: Adapters, attachments: Attachments, connected: client.Connection, token: str
) -> Services:
    return Services(
        store=adapters.store,
        temporal=connected.client,
        providers=adapters.providers,
        secrets=adapters.secrets,
        token=token,
        node=settings.node_name,
        owner=adapters.owner,
        namespace=settings.temporal.namespace,
        clock=clock,
        add_provider=attachments.add,
        remove_provider=attachments.remove,
        replay=partial(replay.replay, connected.client),
        analyze=analysis.unimported(settings, adapters.secrets).analyze,
        gateway=_together(settings, adapters) if settings.gateway.enabled or not attachments.attaches else None,
        http_port=settings.gateway.http_port,
        https_port=settings.gateway.https_port,
        authority=adapters.issuers.authority,
        temporal_ui=connected.ui,
        allowed_hosts=(*settings.allowed_hosts, settings.api_address.host),
    )
