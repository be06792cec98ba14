"""FastAPI application factory for a node's HTTP API."""

import asyncio
from functools import cache, partial
from typing import Any

from fastapi import FastAPI
from fastapi.openapi.constants import REF_TEMPLATE
from fastapi.openapi.utils import get_openapi
from fastapi.routing import APIRoute
from pydantic.json_schema import models_json_schema
from starlette.middleware import Middleware
from starlette.routing import BaseRoute

from api import errors
from api.access import Authenticator, create_authenticator
from api.console.middleware import ConsoleMiddleware
from api.context import ApiContext
from api.idempotency import declare_idempotency_keys
from api.middleware.audit import AuditMiddleware
from api.middleware.auth import AuthMiddleware
from api.middleware.body_limit import MAX_PUBLIC_BODY_BYTES, BodyLimitMiddleware
from api.middleware.client_version import ClientVersionMiddleware
from api.middleware.forwarded_requests import ForwardingMiddleware, serve_forwarded_request
from api.middleware.idempotency import IdempotencyMiddleware
from api.middleware.openai_conventions import OpenAiConventionsMiddleware
from api.middleware.request_log import RequestLogMiddleware
from api.middleware.stream_revocation import StreamRevocationMiddleware
from api.openapi import swagger_ui
from api.openapi.schema import tighten_openapi_schema
from api.permissions import deny_if_undeclared, list_public_paths
from api.router import Router
from api.routes import (
    adoptions,
    alert_receivers,
    alerts,
    allocations,
    app_analysis,
    apps,
    audit,
    auth,
    autoscalers,
    availability,
    backup_schedules,
    backup_targets,
    backups,
    bindings,
    ca,
    change_notices,
    changes,
    claims,
    code,
    costs,
    deployments,
    devices,
    domains,
    drafts,
    endpoints,
    env,
    environments,
    events,
    exec,
    firewall,
    graphql,
    groups,
    health,
    host,
    jobs,
    leases,
    logs,
    metrics,
    model_servers,
    models,
    moves,
    network,
    node,
    node_backups,
    node_log,
    openai,
    overrides,
    peers,
    placements,
    pools,
    port_forwarding,
    projects,
    providers,
    push,
    quotas,
    reconciliation,
    registries,
    repository_analysis,
    resources,
    retention,
    roles,
    rollouts,
    runs,
    saved_files,
    scheduler,
    secrets,
    services,
    task_exec,
    task_files,
    task_templates,
    tasks,
    temporal,
    tokens,
    traffic_routes,
    uploads,
    usage,
    users,
    volume_files,
    volumes,
    workflow_replay,
)
from api.routes.compat import (
    agent_status,
    application,
    balancing_strategy,
    deploy,
    nodes,
    resource,
    resource_form,
    status,
)
from api.routes.compat import claims as compat_claims
from api.routes.compat import host as compat_host
from api.routes.compat import tasks as compat_tasks
from api.runs.status import RunEnd, WorkflowRunMonitor
from api.streaming.change_feed import ChangeFeed
from api.views.logs import LogMarker
from iarnet.errors import NotFound
from iarnet.models.access import Principal

DESCRIPTION = """
IARNet deploys applications from Git repositories.

Every change runs as a workflow. Starting one returns **202** with the workflow ID, the run ID and a link (`follow`)
to its progress. Errors are `application/problem+json` with a stable `code` and a `hint`. Under `/api/v1`, field names
state their units; routes tagged *compat* use cores, MiB and GiB.
"""
TAGS = [
    {"name": "applications", "description": "Applications, their components and their addresses"},
    {"name": "analysis", "description": "Repository import and component detection"},
    {"name": "changes", "description": "Deploy, stop, scale, retry and roll back"},
    {"name": "deployments", "description": "Deployment history, revisions and instances"},
    {"name": "push", "description": "Deploy on push: webhooks, polling and their deliveries"},
    {"name": "environments", "description": "Environments, promotions between them, and previews"},
    {"name": "code", "description": "Source files, diffs, and edits that the node holds"},
    {"name": "claims", "description": "Containers with GPUs that are kept running until they are stopped"},
    {"name": "tasks", "description": "Containers, processes and virtual machines that run to completion"},
    {"name": "jobs", "description": "Scheduled jobs and one-off commands of applications"},
    {"name": "runs", "description": "Workflow progress and replay"},
    {"name": "logs", "description": "Instance logs, build logs and exec"},
    {"name": "placement", "description": "Placement decisions, their reasons, and simulations"},
    {"name": "events", "description": "Event logs of applications and of the node"},
    {"name": "alerts", "description": "Alerts, their rules, silences and receivers"},
    {"name": "audit", "description": "The tamper-evident record of who did what"},
    {"name": "settings", "description": "Overrides that apply without a commit"},
    {"name": "registries", "description": "Credentials of private image registries"},
    {"name": "secrets", "description": "Encrypted, write-only secrets"},
    {"name": "rollouts", "description": "Canary, blue-green and A/B releases"},
    {"name": "moves", "description": "Moves of components and their volumes between providers"},
    {"name": "resources", "description": "Databases, stores and capacity as resources of their own"},
    {"name": "models", "description": "AI models across the network, and their servers"},
    {"name": "volumes", "description": "Volumes and the providers that hold them"},
    {"name": "communication", "description": "Gateway endpoints, routes and domains"},
    {"name": "firewall", "description": "Access between applications, source restrictions and egress"},
    {"name": "backups", "description": "Backups, restores, their schedules and targets"},
    {"name": "services", "description": "The service registry: health, calls and configuration"},
    {"name": "authentication", "description": "Signing in and out, and the caller's permissions"},
    {"name": "users", "description": "Users, API tokens and the signing key"},
    {"name": "projects", "description": "Projects, roles, and the roles of users and groups"},
    {"name": "providers", "description": "Providers that run instances"},
    {"name": "allocations", "description": "Capacity that is held without an instance"},
    {"name": "devices", "description": "GPUs and other devices, and what holds them"},
    {"name": "pools", "description": "Named sets of nodes and providers, with their summed capacity"},
    {"name": "quotas", "description": "The limits of projects, and their use"},
    {"name": "usage", "description": "Usage of applications and providers, and availability"},
    {"name": "costs", "description": "Metered usage, its cost, and advice on savings"},
    {"name": "network", "description": "Membership, join tokens, revocation and access lists"},
    {"name": "peers", "description": "Other nodes, their health and the topology"},
    {"name": "groups", "description": "Nodes that share their providers and one queue, under an elected leader"},
    {"name": "leases", "description": "Applications that other members run on this node"},
    {"name": "node", "description": "Node identity, health, metrics and log; its host's hardware and usage"},
    {"name": "compat", "description": "Unversioned compatibility API"},
]


def _create_compat_alias(router: Router) -> Router:
    """Return a router that serves the same routes without the `/api/v1` prefix, under distinct operation IDs."""
    alias = Router(tags=["compat"])
    for route in router.routes:
        assert isinstance(route, APIRoute)
        assert route.operation_id
        alias.add_api_route(
            route.path.removeprefix("/api/v1"),
            route.endpoint,
            methods=sorted(route.methods or ()),
            operation_id=f"compat{route.operation_id[0].upper()}{route.operation_id[1:]}",
            summary=route.summary,
            status_code=route.status_code,
            responses=route.responses,
            dependencies=route.dependencies,
        )
    return alias


_GATEWAY_ROUTERS = (endpoints.router, traffic_routes.router, domains.router)
ROUTERS = (
    # First, because routes are matched in order, and the time to the first token counts.
    openai.router,
    *(health.router, metrics.router, resource.router, application.router, nodes.router),
    deploy.router,
    compat_tasks.router,
    compat_claims.router,
    *map(_create_compat_alias, _GATEWAY_ROUTERS),
    *(node.router, apps.router, uploads.router, app_analysis.router, repository_analysis.router, changes.router),
    *(deployments.router, runs.router, events.router, logs.router, exec.router, overrides.router, env.router),
    *_GATEWAY_ROUTERS,
    firewall.router,
    services.router,
    resources.router,
    models.router,
    model_servers.router,
    *(alerts.router, alert_receivers.router),
    *(backups.router, backup_schedules.router, backup_targets.router, node_backups.router),
    autoscalers.router,
    retention.router,
    drafts.router,
    push.router,
    moves.router,
    rollouts.router,
    bindings.router,
    environments.router,
    registries.router,
    *(ca.router, providers.router, reconciliation.router, secrets.router, volumes.router, workflow_replay.router),
    saved_files.router,
    volume_files.router,
    resource_form.router,
    change_notices.router,
    graphql.router,
    *(usage.router, availability.router, status.router),
    *(host.router, compat_host.router, node_log.router),
    peers.router,
    *(auth.router, users.router, tokens.router),
    *(projects.router, roles.router),
    groups.router,
    *(pools.router, allocations.router),
    quotas.router,
    *(scheduler.router, balancing_strategy.router),
    *(devices.router, agent_status.router),
    task_templates.router,
    leases.router,
    costs.router,
    *(tasks.router, jobs.router, port_forwarding.router),
    placements.router,
    task_files.router,
    task_exec.router,
    claims.router,
    adoptions.router,
    code.router,
    temporal.router,
    audit.router,
    network.router,
    swagger_ui.router,
)


def create_app(context: ApiContext, authenticate: Authenticator | None = None) -> FastAPI:
    """Create the FastAPI application with all routes, middleware and error handlers.

    Args:
        context: Dependencies of the routes.
        authenticate: Identifies the callers. By default, it accepts the node's token and those of users.
    """

    async def authenticate_user(token: str) -> Principal | None:
        current: ApiContext = app.state.context
        return await current.identity.verifier.authenticate(token)

    routes = _list_routes()
    public_limits = dict.fromkeys(list_public_paths(routes), MAX_PUBLIC_BODY_BYTES)
    app = FastAPI(
        openapi_url=None,
        redirect_slashes=False,
        middleware=[
            Middleware(OpenAiConventionsMiddleware),
            Middleware(AuditMiddleware),
            Middleware(RequestLogMiddleware),
            Middleware(ConsoleMiddleware, allowed_hosts=context.allowed_hosts),
            Middleware(
                AuthMiddleware,
                token=context.token,
                authenticate=authenticate or create_authenticator(context.token, authenticate_user),
                public_paths=list_public_paths(routes),
                allowed_hosts=context.allowed_hosts,
            ),
            Middleware(StreamRevocationMiddleware),
            Middleware(
                BodyLimitMiddleware,
                path_limits=public_limits | task_files.BODY_LIMITS | uploads.BODY_LIMITS | push.BODY_LIMITS,
                route_limits=volume_files.BODY_LIMITS | openai.BODY_LIMITS,
            ),
            Middleware(ForwardingMiddleware, routes=routes),
            Middleware(ClientVersionMiddleware, routes=routes),
            Middleware(IdempotencyMiddleware, routes=routes),
        ],
    )
    app.state.context = context
    app.state.write_lock = asyncio.Lock()
    app.state.change_feed = ChangeFeed(
        context.store, WorkflowRunMonitor(client=context.temporal, store=context.store)
    )
    app.state.graphql = graphql.LazyServer()
    errors.install_error_handlers(app)
    # `include_router` would rebuild every route, which takes longer than the rest of startup.
    app.router.routes.extend(routes)
    app.openapi = cache(build_openapi)  # type: ignore[method-assign]
    if context.forwarding:
        context.forwarding.handler = partial(serve_forwarded_request, app)
    return app


def build_openapi() -> dict[str, Any]:
    """Return the OpenAPI document, extended with the error model and bearer authentication."""
    routes = _list_routes()
    schema = get_openapi(title="IARNet", version="1", description=DESCRIPTION, tags=TAGS, routes=routes)
    parts = schema["components"]
    parts["schemas"] |= {"ProblemDetails": errors.ProblemDetails.model_json_schema()}
    # FastAPI collects only the models of JSON responses, and these appear only in event streams.
    _, streamed = models_json_schema([(RunEnd, "validation"), (LogMarker, "validation")], ref_template=REF_TEMPLATE)
    parts["schemas"] |= {name: each for name, each in streamed["$defs"].items() if name not in parts["schemas"]}
    parts["securitySchemes"] = {"token": {"type": "http", "scheme": "bearer"}}
    schema["security"] = [{"token": []}]
    for path in list_public_paths(routes):
        for operation in schema["paths"].get(path, {}).values():
            operation["security"] = []
    # The dependency that declares the parameter `project` also rejects a project that does not exist.
    missing_project = errors.error_responses(NotFound)[NotFound.status]
    for operation in (operation for methods in schema["paths"].values() for operation in methods.values()):
        if any(parameter["name"] == "project" for parameter in operation.get("parameters", ())):
            operation["responses"].setdefault(str(NotFound.status), missing_project)
    declare_idempotency_keys(schema, routes)
    errors.share_error_responses(schema)
    return tighten_openapi_schema(schema)


def _list_routes() -> list[BaseRoute]:
    return [deny_if_undeclared(route) for router in ROUTERS for route in router.routes]
