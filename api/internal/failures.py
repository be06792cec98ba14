"""The responses to a request that no leader has answered."""

from starlette.types import Receive, Scope, Send

from api.errors import problem_response
from api.middleware.openai_conventions import OpenAiConventionsMiddleware
from iarnet.errors import LeaderUnavailable, NodeUnreachable

_SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
_RETRY_AFTER_S = 2


def is_safe_request(scope: Scope) -> bool:
    """Return whether a request has no effect (RFC 9110, section 9.2.1). A WebSocket has none until it is accepted."""
    return scope["type"] == "websocket" or scope["method"] in _SAFE_METHODS


async def send_unavailable(scope: Scope, receive: Receive, send: Send) -> None:
    """Respond to a request that has had no effect."""
    error = LeaderUnavailable(
        "The node's leader is unavailable, so the request was not performed.",
        where="leader",
        hint="Retry in a few seconds. If that does not help, run `iarnet doctor` on the machine that serves the API.",
    )
    response = problem_response(error, {"Retry-After": str(_RETRY_AFTER_S)})
    await OpenAiConventionsMiddleware(response)(scope, receive, send)


async def send_unknown_outcome(scope: Scope, receive: Receive, send: Send) -> None:
    """Respond to a request whose leader was lost while it handled it."""
    error = NodeUnreachable(
        "The node's leader was lost before it responded. The request may have taken effect.",
        where="leader",
        hint="Check its result before you repeat it.",
    )
    await OpenAiConventionsMiddleware(problem_response(error))(scope, receive, send)
