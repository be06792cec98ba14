"""Authentication and authorization, shared by the HTTP and gRPC APIs."""

import hmac
from collections.abc import Awaitable, Callable

from iarnet.errors import Forbidden
from iarnet.models.access import LOCAL_ADMINISTRATOR, Action, Principal, Resource

Authenticator = Callable[[str], Awaitable[Principal | None]]
"""Returns the principal that a bearer token identifies, or None if the token is invalid."""


def create_authenticator(token: str) -> Authenticator:
    """Return an authenticator that identifies the holder of the node's token as the local administrator."""

    async def authenticate(presented: str) -> Principal | None:
        return LOCAL_ADMINISTRATOR if compare_tokens(presented, token) else None

    return authenticate


def authorize(principal: Principal, action: Action, resource: Resource) -> None:
    """Check that a principal may perform an action on a resource. Whatever was not granted is denied.

    Raises:
        Forbidden: The principal lacks the permission.
    """
    if action in principal.actions:
        return
    where = f"{resource.kind} {resource.name[:200]!r}" if resource.name else resource.kind
    hint = "Use a token that has this permission, such as the file `token` in the data directory."
    raise Forbidden(f"{principal.name} lacks the permission {action} on {where}.", where=where, hint=hint)


def create_undeclared_error(operation: str) -> Forbidden:
    """Return the error for a route or RPC that declares no permission, which no principal may call."""
    hint = "This is a bug in IARNet. Declare the permission with `require(action, resource)`."
    return Forbidden(f"{operation} declares no permission.", where=operation, hint=hint)


def compare_tokens(presented: str, expected: str) -> bool:
    """Compare two tokens in constant time. An empty expected token never matches."""
    return bool(expected) and hmac.compare_digest(presented.encode("utf-8", "replace"), expected.encode())
