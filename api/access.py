"""Authentication and authorization, shared by the HTTP and gRPC APIs."""

import hmac
from collections.abc import Awaitable, Callable

from iarnet.errors import Forbidden, NotFound
from iarnet.models.access import LOCAL_ADMINISTRATOR, Action, Principal, Resource
from iarnet.models.forwarded_requests import ForwardedPrincipal
from iarnet.models.project import project_not_found_error

Authenticator = Callable[[str], Awaitable[Principal | None]]
"""Returns the principal that a bearer token identifies, or None if the token is invalid. Raises `IarnetError`."""


def create_authenticator(token: str, authenticate_user: Authenticator | None = None) -> Authenticator:
    """Return an authenticator that identifies the holder of the node's token as the local administrator.

    Any other token is passed to `authenticate_user`, or without it is invalid.
    """

    async def authenticate(presented: str) -> Principal | None:
        if compare_tokens(presented, token):
            return LOCAL_ADMINISTRATOR
        return await authenticate_user(presented) if authenticate_user else None

    return authenticate


def authorize(principal: Principal, action: Action, resource: Resource) -> None:
    """Check that a principal may perform an action on a resource. Whatever was not granted is denied.

    Raises:
        Forbidden: The principal lacks the permission.
    """
    if principal.is_allowed(action, resource.project):
        return
    where = f"{resource.kind} {resource.name[:200]!r}" if resource.name else resource.kind
    if isinstance(principal, ForwardedPrincipal):
        raise principal.create_refusal(action, where)
    place = f" in the project {resource.project}" if resource.project and resource.kind != "project" else ""
    hint = "Ask an administrator for a role that has this permission; `iarnet admin roles ls` lists the roles."
    raise Forbidden(f"{principal.name} lacks the permission {action} on {where}{place}.", where=where, hint=hint)


def create_not_found_error(resource: Resource) -> NotFound:
    """Return the error for a resource that is missing or in a foreign project. It depends on the name alone."""
    if resource.kind == "project":
        return project_not_found_error(resource.name)
    name, hint = (
        resource.name[:200],
        "Check the name. `iarnet context show` shows the projects that you have access to.",
    )
    return NotFound(f"{resource.kind.capitalize()} {name!r} not found.", where=name, hint=hint)


def create_undeclared_error(operation: str) -> Forbidden:
    """Return the error for a route or RPC that declares no permission, which no principal may call."""
    hint = "This is a bug in IARNet. Declare the permission with `require(action, resource)`."
    return Forbidden(f"{operation} declares no permission.", where=operation, hint=hint)


def compare_tokens(presented: str, expected: str) -> bool:
    """Compare two tokens in constant time. An empty expected token never matches."""
    return bool(expected) and hmac.compare_digest(presented.encode("utf-8", "replace"), expected.encode())
