"""A GraphQL client for tests, and the means to compare its results with those of the REST API."""

import asyncio
import itertools
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import cache
from pathlib import Path
from typing import Any

import httpx
from graphql import GraphQLSchema, build_schema, get_named_type, is_leaf_type
from strawberry.utils.str_converters import to_camel_case
from websockets.asyncio.client import ClientConnection, connect

from api.graphql.fields import LINKS

COMMITTED_SCHEMA = Path(__file__).parents[2] / "docs/schemas/schema.graphql"
PROTOCOL: Any = "graphql-transport-ws"


async def execute(client: httpx.AsyncClient, query: str, **variables: Any) -> Any:
    """Return the whole result, with `data` and `errors`."""
    return (await client.post("/graphql", json={"query": query, "variables": variables})).raise_for_status().json()


async def fetch(client: httpx.AsyncClient, query: str, **variables: Any) -> Any:
    """Return the value of the only root field. The result must have no errors."""
    result = await execute(client, query, **variables)
    assert "errors" not in result, result["errors"]
    (value,) = result["data"].values()
    return value


class Socket:
    """An acknowledged connection."""

    def __init__(self, connection: ClientConnection) -> None:
        self.connection = connection
        self._ids = map(str, itertools.count(1))

    async def subscribe(self, query: str, **variables: Any) -> str:
        id, payload = next(self._ids), {"query": query, "variables": variables}
        await self.connection.send(json.dumps({"type": "subscribe", "id": id, "payload": payload}))
        return id

    async def complete(self, id: str) -> None:
        await self.connection.send(json.dumps({"type": "complete", "id": id}))

    async def receive(self) -> Any:
        async with asyncio.timeout(60):
            return json.loads(await self.connection.recv())

    async def receive_value(self) -> Any:
        """Return the value of the next result, or None if the operation is complete."""
        message = await self.receive()
        if message["type"] == "complete":
            return None
        assert message["type"] == "next", message
        assert "errors" not in message["payload"], message
        (value,) = message["payload"]["data"].values()
        return value

    async def receive_line(self) -> Any:
        """Return the next result of a log subscription that has a line, rather than only a cursor."""
        while not (value := await self.receive_value())["line"]:
            pass
        return value


@asynccontextmanager
async def open_socket(url: str, token: str = "", *, subprotocols: tuple[Any, ...] = ()) -> AsyncIterator[Socket]:
    """Connect to the node at an HTTP URL."""
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    address = f"ws{url.removeprefix('http')}/graphql"
    async with connect(address, subprotocols=[PROTOCOL, *subprotocols], additional_headers=headers) as connection:
        socket = Socket(connection)
        await connection.send(json.dumps({"type": "connection_init"}))
        assert await socket.receive() == {"type": "connection_ack"}
        yield socket


@cache
def load_schema() -> GraphQLSchema:
    return build_schema(COMMITTED_SCHEMA.read_text())


def select_all(type_name: str) -> str:
    """Return the selection of everything that the REST API has for a type, which leaves out the links."""
    fields = load_schema().type_map[type_name].fields
    types = {name: get_named_type(each.type) for name, each in fields.items() if name not in LINKS.get(type_name, {})}
    selections = (name if is_leaf_type(each) else f"{name} {select_all(each.name)}" for name, each in types.items())
    return f"{{ {' '.join(selections)} }}"


def convert_rest(value: Any, type_name: str) -> Any:
    """Return the JSON of the REST API with the names of GraphQL fields. The keys of maps are kept."""
    kind = load_schema().type_map[type_name]
    if isinstance(value, list):
        return [convert_rest(each, type_name) for each in value]
    if value is None or is_leaf_type(kind):
        return value
    renamed = {to_camel_case(key): each for key, each in value.items()}
    return {name: convert_rest(each, get_named_type(kind.fields[name].type).name) for name, each in renamed.items()}
