"""Permission declarations of HTTP and WebSocket routes.

Every route lists `require(action, resource)` or `PUBLIC` in its `dependencies`. A route with neither is denied.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated

from fastapi import Depends, params
from fastapi.routing import APIRoute, APIWebSocketRoute
from starlette.requests import HTTPConnection
from starlette.routing import BaseRoute

from api.access import authorize, create_undeclared_error
from iarnet.models.access import Action, Principal, Resource, ResourceKind

# The path parameter that names a resource of each kind. Without it, a route acts on all resources of the kind.
_PATH_PARAMETERS: dict[ResourceKind, str] = {
    "app": "app",
    "deployment": "deployment_id",
    "domain": "host",
    "endpoint": "instance",
    "group": "group",
    "lease": "lease_id",
    "peer": "peer",
    "provider": "provider_id",
    "registry": "registry",
    "route": "route_id",
    "run": "workflow_id",
    "secret": "name",
    "task": "task_id",
}


async def get_principal(connection: HTTPConnection) -> Principal:
    """Return the principal that `AuthMiddleware` identified."""
    principal: Principal = connection.user
    return principal


PrincipalDep = Annotated[Principal, Depends(get_principal)]


@dataclass(frozen=True)
class Requirement:
    """A dependency that authorizes the request before the route runs."""

    action: Action
    kind: ResourceKind

    async def __call__(self, connection: HTTPConnection, principal: PrincipalDep) -> None:
        """Authorize the request. Raises `Forbidden`."""
        name = connection.path_params.get(_PATH_PARAMETERS.get(self.kind, ""), "")
        authorize(principal, self.action, Resource(kind=self.kind, name=name))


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


def _list_dependencies(route: BaseRoute) -> list[params.Depends]:
    return route.dependencies if isinstance(route, APIRoute | APIWebSocketRoute) else []
