"""The GraphQL endpoint. It accepts no GET, so a link or a token in a URL cannot run an operation."""

import asyncio
from typing import TYPE_CHECKING

from fastapi import FastAPI, Request, Response, WebSocket

from api.permissions import require
from api.router import Router
from api.schemas.graphql import GraphQLRequest

if TYPE_CHECKING:
    from api.graphql.server import GraphQLServer

router = Router()

# Every token has this action, unless it is for models. Each field is authorized by the REST route that it calls.
_SIGNED_IN = [require("account.read", "user")]


class LazyServer:
    """Creates the GraphQL server on first use and in a thread, because that takes seconds."""

    def __init__(self) -> None:
        self._server: GraphQLServer | None = None
        self._lock = asyncio.Lock()

    async def get(self, app: FastAPI) -> "GraphQLServer":
        """Return the server of an application."""
        async with self._lock:
            if self._server is None:
                self._server = await asyncio.to_thread(_create_server, app)
            return self._server


@router.post("/graphql", include_in_schema=False, dependencies=_SIGNED_IN)
async def execute_graphql(body: GraphQLRequest, request: Request) -> Response:
    """Run a query or a mutation."""
    server: GraphQLServer = await request.app.state.graphql.get(request.app)
    return await server.execute(request, body)


@router.websocket("/graphql", dependencies=_SIGNED_IN)
async def serve_graphql(socket: WebSocket) -> None:
    """Run subscriptions and other operations, with the protocol `graphql-transport-ws`."""
    server: GraphQLServer = await socket.app.state.graphql.get(socket.app)
    await server.serve(socket)


def _create_server(app: FastAPI) -> "GraphQLServer":
    from api.graphql.server import GraphQLServer

    return GraphQLServer(app.openapi())
