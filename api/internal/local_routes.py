"""The requests that a follower answers itself. A route that is not listed here is always left to the leader."""

from collections.abc import Iterable

from starlette.routing import BaseRoute, Match
from starlette.types import Scope

from api.console.middleware import is_console_request
from api.middleware.forwarded_requests import match_app_route
from api.openapi import swagger_ui
from api.routes import (
    alerts,
    audit,
    auth,
    availability,
    change_notices,
    changes,
    deployments,
    env,
    events,
    health,
    overrides,
    projects,
    registries,
    roles,
    runs,
    secrets,
    task_templates,
    temporal,
    tokens,
    usage,
    users,
)
from api.views.apps import load_app_records
from iarnet.errors import NotFound, StoreUnavailable
from iarnet.store.base import Store

# Temporal's routes name the ports of this process's proxies.
_LOCAL_PATHS = frozenset(getattr(route, "path", "") for each in (health, temporal) for route in each.router.routes)

# These need only the store and Temporal. A change that they start waits in Temporal for the next leader.
_STORE_ROUTERS = (
    *(auth.router, users.router, tokens.router, projects.router, roles.router, audit.router),
    *(secrets.router, registries.router, task_templates.router, alerts.router, swagger_ui.router),
    *(changes.router, deployments.router, runs.router, events.router, overrides.router, env.router),
    *(usage.router, availability.router, change_notices.router),
)
_STATUS_OPERATIONS = ("getApp", "listComponents")
_STORE_OPERATIONS = (*_STATUS_OPERATIONS, "listApps", "getBuildLog", "listTasks")
# These wait for the result of a workflow, and only the leader runs workers.
_WORKER_OPERATIONS = ("planApp", "patchVariables")


def is_local_request(scope: Scope) -> bool:
    """Return whether a request is about this process, so that it is never forwarded."""
    return is_console_request(scope) or scope["path"] in _LOCAL_PATHS


async def is_served_without_leader(routes: Iterable[BaseRoute], store: Store, scope: Scope) -> bool:
    """Return whether a follower gives the same answer to a request as the leader, apart from live traffic."""
    route = next((each for each in routes if each.matches(scope)[0] is Match.FULL), None)
    is_listed = any(route is each for router in _STORE_ROUTERS for each in router.routes)
    operation = getattr(route, "operation_id", "")
    if not (route and (is_listed or operation in _STORE_OPERATIONS)) or operation in _WORKER_OPERATIONS:
        return False
    if (target := match_app_route([route], scope)) is None:
        return True
    try:
        if await _has_other_controller(store, target.app):
            return False
        return operation not in _STATUS_OPERATIONS or not await _has_live_status(store, target.app)
    except StoreUnavailable:
        return True  # the route reports that


async def _has_other_controller(store: Store, app: str) -> bool:
    """Return whether another member of the network controls an application, or with "" any application."""
    claims = (entry.record.claim for entry in await store.controls.list() if entry.role != "controller")
    return any(app in ("", claim.app) and not claim.is_deleted for claim in claims)


async def _has_live_status(store: Store, app: str) -> bool:
    """Return whether an application's status depends on the leader's providers, models or gateways."""
    if await store.resources.find(app):
        return True
    try:
        revision = (await load_app_records(store, await store.apps.get(app))).revision
    except NotFound:
        return False
    return bool(revision and (revision.list_models() or revision.high_availability))
