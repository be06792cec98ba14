"""Permission declarations of HTTP and WebSocket routes.

Every route lists `require(action, resource)` or `PUBLIC` in its `dependencies`. A route with neither is denied.

A project-scoped action is checked in the project of the resource that the path names. A route whose path names none
takes `ProjectDep` to act in one project, `VisibleProjectsDep` to filter a list, or `AccessDep` to check a resource in
its body. Without any of them, it needs the action in all projects.

An action on a model server that does not only read also needs `model.manage`. See `authorize_model_server`.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated

from fastapi import Depends, Header, Query, params
from fastapi.dependencies.models import Dependant
from fastapi.routing import APIRoute, APIWebSocketRoute
from starlette.requests import HTTPConnection
from starlette.routing import BaseRoute
from starlette.types import Scope

from api.access import authorize, create_not_found_error, create_undeclared_error
from api.audit import RequestAudit, get_request_audit, note_check, record_intent
from iarnet.errors import Forbidden, InvalidInput
from iarnet.models.access import OWNED_KINDS, PROJECT_ACTIONS, Action, Principal, Resource, ResourceKind
from iarnet.models.project import (
    DEFAULT_PROJECT,
    PROJECT_NAME_PATTERN,
    AppFilter,
    ProjectFilter,
    is_visible,
    project_not_found_error,
)
from iarnet.models.service_registry import ServiceId
from iarnet.models.task import WORKFLOW_ID_PREFIXES
from iarnet.secrets.base import find_secret_app
from iarnet.store.base import Store

# The path parameter that names a resource of each kind. Without it, a route acts on all resources of the kind.
_PATH_PARAMETERS: dict[ResourceKind, str] = {
    "alert": "name",
    "app": "app",
    "backup": "backup_id",
    "backup_target": "target",
    "binding": "subject",
    "deployment": "deployment_id",
    "domain": "host",
    "endpoint": "instance",
    "group": "group",
    "lease": "lease_id",
    "peer": "peer",
    "project": "project",
    "provider": "provider_id",
    "registry": "registry",
    "resource": "resource",
    "route": "route_id",
    "run": "workflow_id",
    "secret": "name",
    "service": "service",
    "task": "task_id",
    "token": "token_id",
    "user": "username",
}
# Claims and allocations are rows of the same queue.
_TASK_PARAMETERS = ("task_id", "claim_id", "allocation_id")
_APP_WORKFLOW_ID_PREFIXES = (
    "adopt",
    "analyze",
    "bind",
    "change",
    "import",
    "plan",
    "rollout",
    "rotate",
    "select",
    "serve",
    "watch",
)
_CHECKS_KEY = "iarnet.checks"
_SELECTION_HELP = "The project to act in or to list. The header `X-IARNet-Project` has the same effect."


async def get_principal(connection: HTTPConnection) -> Principal:
    """Return the principal that `AuthMiddleware` identified."""
    principal: Principal = connection.user
    return principal


PrincipalDep = Annotated[Principal, Depends(get_principal)]


async def get_selected_project(
    in_query: Annotated[
        str | None, Query(alias="project", pattern=PROJECT_NAME_PATTERN, description=_SELECTION_HELP)
    ] = None,
    x_iarnet_project: Annotated[str | None, Header(pattern=PROJECT_NAME_PATTERN, include_in_schema=False)] = None,
) -> str | None:
    """Return the project that the request selects, if any. It has not been checked."""
    return in_query or x_iarnet_project


SelectedProjectDep = Annotated[str | None, Depends(get_selected_project)]


async def get_project(connection: HTTPConnection, principal: PrincipalDep, selected: SelectedProjectDep) -> str:
    """Return the project that a request acts in, after authorizing all of the route's actions there.

    That is the project of the resource in the path, the selected one, the caller's only one, or `default`.
    """
    if owner := _find_owner(connection):
        for each in _list_project_requirements(connection):
            authorize(principal, each.action, Resource(kind=each.kind, project=owner))
        return owner
    # Any project's administrator can add a member, which must not redirect someone who has a role in all projects.
    has_one_project = len(principal.projects) == 1 and not principal.can_see_all_projects
    project = selected or (next(iter(principal.projects)) if has_one_project else DEFAULT_PROJECT)
    if not (selected or principal.can_see(project)):
        hint = (
            "Pass `--project NAME`, or the query parameter `project`. List projects with `iarnet admin projects ls`."
        )
        raise InvalidInput(
            f"{principal.name} has several projects, and none is selected.", where="project", hint=hint
        )
    await _enter_project(connection, principal, project)
    await record_intent(connection)
    return project


async def get_accessible_projects(connection: HTTPConnection, principal: PrincipalDep) -> ProjectFilter:
    """Return the projects in which the caller has all of the route's actions, whichever one is selected.

    On a route without a project-scoped action, these are the projects whose applications the caller may read.
    """
    actions = [each.action for each in _list_project_requirements(connection)]
    return principal.list_projects(*actions or ["app.read"])


AccessibleProjectsDep = Annotated[ProjectFilter, Depends(get_accessible_projects)]


async def get_visible_projects(
    connection: HTTPConnection,
    principal: PrincipalDep,
    accessible: AccessibleProjectsDep,
    selected: SelectedProjectDep,
) -> ProjectFilter:
    """Return the projects that a list includes: the selected one, or else all accessible ones."""
    if not selected:
        return accessible
    await _enter_project(connection, principal, selected)
    return frozenset({selected} if is_visible(selected, accessible) else ())


ProjectDep = Annotated[str, Depends(get_project)]
VisibleProjectsDep = Annotated[ProjectFilter, Depends(get_visible_projects)]


async def get_visible_apps(connection: HTTPConnection, projects: VisibleProjectsDep) -> AppFilter:
    """Return the names of the applications that a list includes, or None for all."""
    return None if projects is None else frozenset(await _get_store(connection).projects.map_app_names(projects))


VisibleAppsDep = Annotated[AppFilter, Depends(get_visible_apps)]


@dataclass(frozen=True)
class Access:
    """Further checks of a request, for what its query or body names."""

    connection: HTTPConnection

    async def authorize(self, kind: ResourceKind, name: str) -> None:
        """Authorize all of the route's project-scoped actions on a resource. Raises as `authorize_resource`."""
        for each in _list_project_requirements(self.connection):
            await authorize_resource(self.connection, each.action, Resource(kind=kind, name=name))
        await record_intent(self.connection)


async def get_access(connection: HTTPConnection) -> Access:
    """Return the checks for a route whose target is not in its path. The route must call `Access.authorize`."""
    return Access(connection)


AccessDep = Annotated[Access, Depends(get_access)]


async def get_may_configure(connection: HTTPConnection, principal: PrincipalDep) -> bool:
    """Return whether the caller may see the overrides of the application that the path leads to."""
    return principal.is_allowed("app.configure", _find_owner(connection))


MayConfigureDep = Annotated[bool, Depends(get_may_configure)]


@dataclass(frozen=True)
class Requirement:
    """A dependency that authorizes the request before the route runs."""

    action: Action
    kind: ResourceKind

    async def __call__(self, connection: HTTPConnection, principal: PrincipalDep) -> None:
        """Authorize the request. Raises `Forbidden`, or `NotFound` for a resource in a foreign project."""
        await self._authorize(connection, principal)
        # A route of the node's API may ask for no more than `model.call`.
        if principal.models is not None and not connection.scope["path"].startswith("/v1/"):
            hint = "Send it only to the OpenAI-compatible endpoint, below `/v1/`."
            raise Forbidden("This token can only call models.", where="Authorization", hint=hint)
        await record_intent(connection)

    async def _authorize(self, connection: HTTPConnection, principal: Principal) -> None:
        keys = _TASK_PARAMETERS if self.kind == "task" else (_PATH_PARAMETERS.get(self.kind, ""),)
        name = next((connection.path_params[key] for key in keys if key in connection.path_params), "")
        resource = Resource(kind=self.kind, name=name)
        if name and (self.kind in OWNED_KINDS or self.kind == "run"):
            await authorize_resource(connection, self.action, resource)
            return
        _record_check(connection, self.action, resource)
        # Without one of these dependencies, the route would show or change the resources of every project.
        if not (principal.list_projects(self.action) and _narrows_by_project(connection.scope["route"].dependant)):
            authorize(principal, self.action, resource)


async def authorize_resource(connection: HTTPConnection, action: Action, resource: Resource) -> Resource:
    """Authorize an action in the project of a named resource, and return the resource with that project.

    `require` calls this for the path; a route calls it for a resource that its query or body names.

    Raises:
        Forbidden: The caller has the action in no project, or is a member of this one and lacks it there.
        NotFound: The resource is missing or in a foreign project; both get the same error. For a caller who has the
            action in all projects, a missing resource is left to the route, and has no project.
    """
    principal: Principal = connection.user
    is_held = principal.list_projects(action) != frozenset()
    project = await _find_project(_get_store(connection), resource)
    located = resource.model_copy(update={"project": project})
    _record_check(connection, action, located)
    if is_held and action not in principal.actions and not (project and principal.can_see(project)):
        raise create_not_found_error(resource)
    # Without the action, the caller must not learn the project.
    authorize(principal, action, located if is_held else resource.model_copy(update={"project": None}))
    await authorize_model_server(_get_store(connection), principal, action, located, get_request_audit(connection))
    return located


async def authorize_model_server(
    store: Store, principal: Principal, action: Action, resource: Resource, audit: RequestAudit | None
) -> None:
    """Require `model.manage` for an action that does not only read, if `resource` is a part of a model server.

    A server gets the prompts of all projects, so a role in its own project is not enough. Every API calls this after
    it has authorized the action in `resource.project`.

    Raises:
        Forbidden: The caller lacks `model.manage`.
    """
    if action.endswith(".read") or principal.is_allowed("model.manage"):
        return
    name = await _find_app(store, resource)
    server = await store.resources.find(name) if name and name.isprintable() else None
    if not (server and server.is_model_server and server.project == resource.project):
        return
    if audit:
        audit.missing = ("model.manage", Resource(kind="model", name=server.name, project=server.project))
    raise Forbidden(
        f"{server.name} is a model server, so {action} also needs the permission model.manage, which "
        f"{principal.name} lacks.",
        where=server.name,
        hint="Ask an operator of all projects. To use its models, call `/v1` on the node's API port.",
    )


def list_checks(scope: Scope) -> list[tuple[Action, Resource]]:
    """Return the actions that were checked for a request, in order. If it was denied, the last one is the reason."""
    checks: list[tuple[Action, Resource]] = scope.get(_CHECKS_KEY, [])
    return checks


def require(action: Action, resource: ResourceKind) -> params.Depends:
    """Declare the permission that a route needs, as in `dependencies=[require("app.deploy", "app")]`."""
    return params.Depends(Requirement(action, resource))


async def _allow_anyone() -> None:
    return None


PUBLIC = params.Depends(_allow_anyone)
"""Declares that a route needs no token. Its path must have no parameters."""


def list_requirements(route: BaseRoute) -> list[Requirement]:
    """Return the permissions that a route declares."""
    return [each.dependency for each in _list_dependencies(route) if isinstance(each.dependency, Requirement)]


def is_public(route: BaseRoute) -> bool:
    """Return whether a route is declared public."""
    return PUBLIC in _list_dependencies(route)


def list_public_paths(routes: Iterable[BaseRoute]) -> frozenset[str]:
    """Return the paths of the public routes."""
    return frozenset(route.path for route in routes if isinstance(route, APIRoute) and is_public(route))


def deny_if_undeclared(route: BaseRoute) -> BaseRoute:
    """Return the route if it has a declaration, and otherwise one that responds with 403 in its place."""
    assert isinstance(route, APIRoute | APIWebSocketRoute)
    if is_public(route) or list_requirements(route):
        return route

    async def deny() -> None:
        raise create_undeclared_error(route.path)

    if isinstance(route, APIWebSocketRoute):
        return APIWebSocketRoute(route.path, deny)
    return APIRoute(route.path, deny, methods=route.methods, include_in_schema=False)


def find_run_app(workflow_id: str) -> str:
    """Return the application that a workflow ID names, or an empty string."""
    prefix, _, rest = workflow_id.partition(".")
    return rest.partition(".")[0] if prefix in _APP_WORKFLOW_ID_PREFIXES else ""


def _list_dependencies(route: BaseRoute) -> list[params.Depends]:
    return route.dependencies if isinstance(route, APIRoute | APIWebSocketRoute) else []


def _get_store(connection: HTTPConnection) -> Store:
    store: Store = connection.app.state.context.store
    return store


def _record_check(connection: HTTPConnection, action: Action, resource: Resource) -> None:
    connection.scope.setdefault(_CHECKS_KEY, []).append((action, resource))
    note_check(connection, action, resource)


def _list_project_requirements(connection: HTTPConnection) -> list[Requirement]:
    return [each for each in list_requirements(connection.scope["route"]) if each.action in PROJECT_ACTIONS]


def _find_owner(connection: HTTPConnection) -> str | None:
    return next((resource.project for _, resource in list_checks(connection.scope) if resource.project), None)


def _narrows_by_project(dependant: Dependant) -> bool:
    is_narrowing = dependant.call in (get_project, get_accessible_projects, get_access)
    return is_narrowing or any(map(_narrows_by_project, dependant.dependencies))


async def _enter_project(connection: HTTPConnection, principal: Principal, project: str) -> None:
    """Authorize the route's project-scoped actions in a project. A foreign project is reported as missing."""
    for each in _list_project_requirements(connection):
        name = connection.path_params.get(_PATH_PARAMETERS.get(each.kind, ""), "")
        resource = Resource(kind=each.kind, name=name, project=project)
        _record_check(connection, each.action, resource)
        if principal.can_see(project):
            authorize(principal, each.action, resource)
            audit = get_request_audit(connection)
            await authorize_model_server(_get_store(connection), principal, each.action, resource, audit)
    if not principal.can_see(project):
        raise project_not_found_error(project)
    # Bindings are deleted with their project, so a member's project exists.
    if project != DEFAULT_PROJECT and project not in principal.projects:
        await _get_store(connection).projects.get(project)


async def _find_app(store: Store, resource: Resource) -> str | None:
    """Return the name of the application or managed resource that `resource` is, or is a part of."""
    if not (name := resource.name):
        return None
    match resource.kind:
        case "app" | "resource":
            return name
        case "secret":
            return find_secret_app(name)
        case "service":
            return ServiceId(resource.project or "", name).owner
        case "domain":
            return next((each.app for each in await store.domains.list() if each.host == name), None)
        case "route":
            return next((each.app for each in await store.traffic.list_routes() if each.id == name), None)
        case "endpoint":
            return next((each.app for each in await store.traffic.list_endpoints() if each.instance == name), None)
    return None


async def _find_project(store: Store, resource: Resource) -> str | None:
    if resource.kind != "run":
        return await store.projects.find_project(resource)
    prefix, _, rest = resource.name.partition(".")
    if prefix in WORKFLOW_ID_PREFIXES.values():
        return await store.projects.find_project(Resource(kind="task", name=rest))
    if app := find_run_app(resource.name):
        return await store.projects.find_project(Resource(kind="app", name=app))
    return None
