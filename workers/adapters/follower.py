"""The dependencies of the API that a process has whether it leads or not: only the store and Temporal."""

from contextlib import AsyncExitStack
from functools import partial
from secrets import token_hex
from typing import Any

from api.context import ApiContext, require_leader
from api.rate_limits import RateLimiter
from iarnet.access.audit.log import AuditLog
from iarnet.data.resources.catalog import load_catalog
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import IDLE_S, Controller, ControllerRunner
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.factory import open_database
from iarnet.store.sql import SqlStore
from workers.adapters.process import ProcessAdapters
from workers.adapters.registries import create_registry_client
from workers.temporal import replay
from workers.temporal.client import connect_temporal


async def open_follower_context(stack: AsyncExitStack, process: ProcessAdapters) -> ApiContext:
    """Return a context for the routes in `api.internal.local_routes` and for gRPC, until `stack` closes."""
    settings, clock, key = process.settings, process.clock, process.secrets_key
    # With connections of its own, a flood of requests cannot delay the heartbeats.
    database = open_database(settings.database_url, process.leadership.process.id)
    stack.push_async_callback(database.aclose)
    store = SqlStore(database, clock)
    owner = await store.installation.get_or_create_owner(f"{settings.node_name}-{token_hex(3)}")
    secrets, runner = EncryptedSecretStore(store.secrets, key, store.secret_usage), ControllerRunner(store)
    await secrets.check()
    masking = Controller("masking", secrets.refresh_masking, interval_s=IDLE_S)
    await stack.enter_async_context(runner.run(masking))
    audit = AuditLog(store.audit, clock, secrets_key=key, token=process.token)
    stack.push_async_callback(audit.aclose)
    temporal = await stack.enter_async_context(connect_temporal(settings, process.leadership.process.name))
    return ApiContext(
        store=store,
        audit=audit,
        rate_limiter=RateLimiter.from_settings(settings.rate_limits, clock),
        temporal=temporal.client,
        providers=ProviderRegistry(node=settings.node_name, owner=owner, secrets=secrets),
        secrets=secrets,
        registries=create_registry_client(settings, secrets),
        token=process.token,
        node=settings.node_name,
        owner=owner,
        namespace=settings.temporal.namespace,
        clock=clock,
        add_provider=_refuse,
        inspect_provider=_refuse,
        refresh_provider=_refuse,
        remove_provider=_refuse,
        analyze=_refuse,
        replay=partial(replay.replay_workflow, temporal.client),
        resource_catalog=load_catalog(settings.resources.type_dir, settings.resources.plugins),
        http_port=settings.gateway.http_port,
        https_port=settings.gateway.https_port,
        allowed_hosts=settings.api_hosts,
        trace_viewer_url=settings.telemetry.viewer_url,
        shared_git_directory=settings.git.shared_directory,
        network_pool=settings.docker.network_pool,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        configured_policy=settings.scheduler.policy,
        controllers=runner,
        auth=settings.auth,
        process_id=process.leadership.process.id,
    )


async def _refuse(*_: object) -> Any:
    return require_leader(None)
