"""Serves the GraphQL schema over HTTP and over a WebSocket with the protocol `graphql-transport-ws`."""

import json
from collections.abc import Mapping
from contextlib import aclosing
from typing import Any

from pydantic import BaseModel, ValidationError
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.websockets import WebSocket
from strawberry.asgi import GraphQL
from strawberry.http import process_result
from strawberry.subscriptions import GRAPHQL_TRANSPORT_WS_PROTOCOL
from strawberry.subscriptions.protocols.graphql_transport_ws.handlers import BaseGraphQLTransportWSHandler
from strawberry.subscriptions.protocols.graphql_transport_ws.types import SubscribeMessage
from strawberry.types.graphql import OperationType

from api.audit import get_request_audit
from api.graphql.execution import convert_error
from api.graphql.limits import MAX_OPERATIONS_PER_CONNECTION
from api.graphql.schema import build_schema
from api.middleware.body_limit import MAX_BODY_BYTES
from api.schemas.graphql import GraphQLRequest
from iarnet.errors import TooManyRequests


class GraphQLServer:
    """The GraphQL API for an OpenAPI document."""

    def __init__(self, openapi: Mapping[str, Any]) -> None:
        self._schema = build_schema(openapi)
        self._websocket_view = _WebSocketView(
            self._schema,
            graphql_ide=None,
            subscription_protocols=[GRAPHQL_TRANSPORT_WS_PROTOCOL],
        )

    async def execute(self, request: Request, body: GraphQLRequest) -> JSONResponse:
        """Run a query or a mutation. The status is 200, also if the result has errors."""
        results = await self._schema.stream(
            body.query,
            body.variables,
            request,
            operation_name=body.operation_name,
            allowed_operation_types=(OperationType.QUERY, OperationType.MUTATION),
        )
        async with aclosing(results):
            return JSONResponse(process_result(await anext(results)))

    async def serve(self, socket: WebSocket) -> None:
        """Run the operations of a WebSocket until it is closed."""
        await self._websocket_view.run(socket, context=socket)


class _ClientMessage(BaseModel):
    type: str
    id: str = ""


class _ProtocolHandler(BaseGraphQLTransportWSHandler[WebSocket, None]):
    async def handle_subscribe(self, message: SubscribeMessage) -> None:
        """Apply the rate limit, and that of running operations. Strawberry's gives an error without a code."""
        socket = self.context
        try:
            socket.app.state.context.rate_limiter.admit_request(socket.user, get_request_audit(socket).source)
            if len(self.operations) >= MAX_OPERATIONS_PER_CONNECTION:
                reason = f"The connection already has {MAX_OPERATIONS_PER_CONNECTION} running operations."
                raise TooManyRequests(reason, where="connection", hint="Complete a subscription first.")
        except TooManyRequests as error:
            await self.send_message(
                {"type": "error", "id": message["id"], "payload": [convert_error(error).formatted]}
            )
        else:
            await super().handle_subscribe(message)


class _WebSocketView(GraphQL[WebSocket, None]):
    graphql_transport_ws_handler_class = _ProtocolHandler

    def decode_json(self, data: str | bytes) -> object:
        """Check the size and structure of a message, which Strawberry does not. An error closes with code 4400."""
        try:
            if len(data) <= MAX_BODY_BYTES:
                kind, message = _ClientMessage.model_validate_json(data).type, json.loads(data)
                if kind == "subscribe":
                    GraphQLRequest.model_validate(message.get("payload"))
                # Some clients send a null payload, which the protocol allows.
                return {key: value for key, value in message.items() if value is not None}
        except ValidationError:
            pass
        raise json.JSONDecodeError("Invalid message", "", 0)
