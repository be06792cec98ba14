"""Middleware that applies the conventions of OpenAI's API below `/v1/`: its project header and its errors."""

import json
from dataclasses import dataclass

from starlette.datastructures import Headers, MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.model_response import describe_error, format_error_event
from iarnet.errors import IarnetError, error_from_details

_ERROR_EVENT = b"event: error\ndata: "
_PROJECT_HINT = "Name the project in the header `OpenAI-Project`. List projects with `iarnet admin projects ls`."
_PATHS_HINT = "Use `GET /v1/models`, or `POST` to `/v1/chat/completions`, `/v1/completions` or `/v1/embeddings`."
_KEY_HINT = "Send an API token of this node as the key. Create one with `iarnet admin tokens create`."


@dataclass(frozen=True)
class OpenAiConventionsMiddleware:
    """The outermost ASGI middleware, so that it translates the problem documents of all the others."""

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on."""
        if scope["type"] != "http" or not scope["path"].startswith("/v1/"):
            return await self.app(scope, receive, send)
        if project := Headers(scope=scope).get("openai-project"):
            MutableHeaders(scope=scope)["x-iarnet-project"] = project
        start: Message | None = None

        async def send_translated(message: Message) -> None:
            nonlocal start
            if message["type"] == "http.response.start":
                if Headers(scope=message).get("content-type") == "application/problem+json":
                    start = message
                    return None
            elif start:
                body = json.dumps(describe_error(_parse_problem(message["body"]), start["status"])).encode()
                MutableHeaders(scope=start).update(
                    {"content-type": "application/json", "content-length": str(len(body))}
                )
                message = {**message, "body": body}
                await send(start)
            elif not message.get("more_body") and message.get("body", b"").startswith(_ERROR_EVENT):
                error = _parse_problem(message["body"].removeprefix(_ERROR_EVENT))
                message = {**message, "body": format_error_event(error)}
            return await send(message)

        return await self.app(scope, receive, send_translated)


def _parse_problem(body: bytes) -> IarnetError:
    problem = json.loads(body)
    error = error_from_details(problem | {"message": problem["detail"]})
    if error.code == "InvalidInput" and error.where in ("project", "header.x-iarnet-project"):
        error.message = error.message.replace(error.where, "OpenAI-Project") if "." in error.where else error.message
        error.where, error.hint = "OpenAI-Project", _PROJECT_HINT
    elif error.code == "Unauthorized":
        error.hint = _KEY_HINT
    elif problem["status"] in (404, 405) and not error.where:
        error.hint = _PATHS_HINT
    return error
