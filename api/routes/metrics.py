"""Prometheus scrape endpoint."""

import asyncio
from contextlib import suppress
from itertools import chain

from fastapi.responses import PlainTextResponse

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleAppsDep, VisibleProjectsDep, require
from api.router import Router
from api.views.apps import load_app_views
from api.views.model_usage import list_monthly_usage
from iarnet.errors import GatewayError, StoreUnavailable
from iarnet.models.access import Principal
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.models.usage import sum_component_storage
from iarnet.monitoring.lost_providers import load_reported_records

router = Router(tags=["node"])


@router.get(
    "/metrics",
    operation_id="getMetrics",
    summary="Get Prometheus metrics",
    response_class=PlainTextResponse,
    responses=error_responses(),
    dependencies=[require("node.read", "node")],
)
async def get_metrics(
    context: ContextDep, principal: PrincipalDep, projects: VisibleProjectsDep, apps: VisibleAppsDep
) -> PlainTextResponse:
    """Return metrics of traffic, applications, providers, the queue and peers, as far as the caller may see them."""
    # Imported lazily: the Prometheus client would add about 70 ms to every node's startup.
    from api.views import node_metrics
    from api.views.prometheus import METRICS_CONTENT_TYPE, render_metrics

    try:
        traffic, up = (await context.gateway.traffic_stats(), True) if context.gateway else ([], False)
    except GatewayError:
        traffic, up = [], False
    text = await asyncio.to_thread(render_metrics, [each for each in traffic if is_visible(each.app, apps)], up=up)
    stored = ""
    with suppress(StoreUnavailable):  # traffic continues without the store, and must stay observable
        stored = await _render_stored_metrics(context, principal, projects)
    host = node_metrics.build_host_families(await context.host.get_usage(context.clock))
    controllers = node_metrics.build_controller_families(context.controllers.list_statuses())
    processes = node_metrics.build_process_families(table) if (table := context.get_process_table()) else ()
    store_up = node_metrics.build_store_family(up=bool(stored))
    node = node_metrics.render_families([*host, *controllers, *processes, store_up])
    return PlainTextResponse(node + stored + text, media_type=METRICS_CONTENT_TYPE)


async def _render_stored_metrics(context: ApiContext, principal: Principal, projects: ProjectFilter) -> str:
    from api.views import node_metrics
    from api.views.availability_metrics import collect_availability_metrics
    from api.views.prometheus import render_task_metrics

    store = context.store
    views = await load_app_views(store, await store.apps.list(projects))
    queued = await store.tasks.list_tasks(["queued"], projects=projects)
    storage = sum_component_storage(await store.usage.list_reports(), context.clock())
    groups = [
        iter([node_metrics.build_storage_family(storage, views)]),
        node_metrics.build_app_families(views, await load_reported_records(store)),
        node_metrics.build_deployment_families(views),
        node_metrics.build_replication_families(await store.resources.list_resources(projects), context.clock()),
        node_metrics.build_queue_families(queued, context.clock()),
        node_metrics.build_model_families(await list_monthly_usage(context, principal, projects=projects)),
    ]
    if principal.is_allowed("provider.read"):
        states = await store.providers.list_states()
        groups += (node_metrics.build_provider_families(states), node_metrics.build_device_families(states))
    if principal.is_allowed("peer.read"):
        groups.append(node_metrics.build_gossip_families(await store.peers.list_peers(context.node)))
    text = await asyncio.to_thread(node_metrics.render_families, chain(*groups))
    text += await collect_availability_metrics(store, projects, context.clock())
    return text + render_task_metrics(await store.tasks.count_states(projects=projects))
