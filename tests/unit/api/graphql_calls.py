"""The GraphQL operations of the access matrix: one for each root field."""

import asyncio
import json

import httpx
from fastapi import FastAPI
from starlette.types import Message

from api.graphql.fields import APPLICATION_STATE, MUTATIONS, QUERIES, STREAMS
from tests.support.users import bearer
from tests.unit.api.conftest import TOKEN

_APP, _TASK, _RESOURCE = 'app: "{app}"', 'taskId: "{task_id}"', 'resource: "{resource}"'
_RUN = 'workflowId: "{workflow_id}", runId: "unknown"'
_SELECTIONS = {
    "query application": f"({_APP}) {{ name revisions {{ settings {{ values }} }} }}",
    "query applications": " { apps { name } }",
    "query deployment": '(deploymentId: "{deployment_id}") { plan { operations { spec { env { value } } } } }',
    "query deployments": " { id }",
    "query logs": f"({_APP}) {{ lines {{ instance }} }}",
    "query node": " { node }",
    "query nodes": " { name }",
    "query peers": " { status }",
    "query provider": '(providerId: "memory") { status }',
    "query providers": " { status }",
    "query resource": f"({_RESOURCE}) {{ id }}",
    "query resources": " { id }",
    "query run": f"({_RUN}) {{ app }}",
    "query task": f"({_TASK}) {{ id }}",
    "query taskLogs": f"({_TASK}) {{ text }}",
    "query tasks": " { tasks { id } }",
    "mutation cancelDeployment": f"({_APP}) {{ runId }}",
    "mutation createApplication": '(input: { url: "https://example.com/new.git" }) { app }',
    "mutation createResource": '(input: { id: "new", type: "cpu" }) { id }',
    "mutation deleteApplication": f"({_APP}) {{ runId }}",
    "mutation deleteResource": f"({_RESOURCE}) {{ id }}",
    "mutation deployApplication": f"({_APP}) {{ runId }}",
    "mutation removeTask": f"({_TASK})",
    "mutation restartApplication": f"({_APP}) {{ runId }}",
    "mutation retryApplication": f"({_APP}) {{ runId }}",
    "mutation rollBackApplication": f"({_APP}) {{ runId }}",
    "mutation scaleApplication": f"({_APP}, input: {{ replicas: {{ web: 2 }} }}) {{ runId }}",
    "mutation startApplication": f"({_APP}) {{ runId }}",
    "mutation stopApplication": f"({_APP}) {{ runId }}",
    "mutation stopTask": f"({_TASK}) {{ id }}",
    "mutation submitTasks": '(input: { tasks: [{ image: "busybox:stable", command: ["true"] }] }) { id }',
    "mutation updateApplication": f'({_APP}, input: {{ title: "New" }}) {{ name }}',
    "mutation updateResource": f"({_RESOURCE}, input: {{ config: {{ }} }}) {{ id }}",
    "subscription application": f"({_APP}) {{ name }}",
    "subscription events": f"({_APP}) {{ app }}",
    "subscription logs": f"({_APP}) {{ cursor }}",
    "subscription run": f"({_RUN}) {{ app }}",
    "subscription task": f"({_TASK}) {{ task {{ id }} }}",
}
GRAPHQL_CALLS = {name: f"{name.replace(' ', ' { ')}{rest} }}" for name, rest in _SELECTIONS.items()}

_ROOT_FIELDS = "{ __schema { queryType { ...F } mutationType { ...F } subscriptionType { ...F } } }"
_FRAGMENT = "fragment F on __Type { name fields { name } }"


async def map_root_fields(client: httpx.AsyncClient) -> dict[str, str]:
    """Return the root fields of the served schema, such as `query node`, each with the route that it calls."""
    response = await client.post("/graphql", json={"query": _ROOT_FIELDS + _FRAGMENT}, headers=bearer(TOKEN))
    routes = {
        operation["operationId"]: f"{method.upper()} {path}"
        for path, methods in (await client.get("/openapi.json", headers=bearer(TOKEN))).json()["paths"].items()
        for method, operation in methods.items()
    }
    declared = {
        "Query": QUERIES,
        "Mutation": MUTATIONS,
        "Subscription": {"application": APPLICATION_STATE, **STREAMS},
    }
    return {
        f"{root['name'].lower()} {field['name']}": routes[declared[root["name"]][field["name"]].operation]
        for root in response.json()["data"]["__schema"].values()
        for field in root["fields"]
    }


async def call_graphql(
    app: FastAPI, client: httpx.AsyncClient, document: str, headers: dict[str, str]
) -> tuple[int, str]:
    """Return the status of the first error, or 200, and the text of the first result."""
    if document.startswith("subscription"):
        status, text = await _subscribe(app, document, headers)
    else:
        response = await client.post("/graphql", json={"query": document}, headers=headers)
        status, text = response.status_code, response.text
    if status != 200 or not (errors := json.loads(text).get("errors")):
        return status, text
    assert not errors[0]["extensions"]["where"].startswith("query:"), f"{document} is invalid: {text}"
    return errors[0]["extensions"]["status"], text


async def _subscribe(app: FastAPI, document: str, headers: dict[str, str]) -> tuple[int, str]:
    raw = [(b"host", b"localhost"), *((key.lower().encode(), value.encode()) for key, value in headers.items())]
    scope = {"type": "websocket", "path": "/graphql", "query_string": b"", "headers": raw}
    received, sent = asyncio.Queue[Message](), asyncio.Queue[Message]()
    received.put_nowait({"type": "websocket.connect"})
    for message in ({"type": "connection_init"}, {"type": "subscribe", "id": "1", "payload": {"query": document}}):
        received.put_nowait({"type": "websocket.receive", "text": json.dumps(message)})
    serving = asyncio.create_task(app(scope | {"subprotocols": ["graphql-transport-ws"]}, received.get, sent.put))
    try:
        if (await sent.get())["type"] != "websocket.accept":
            return 401, ""
        _, first = [json.loads((await sent.get())["text"]) for _ in range(2)]
        return 200, json.dumps({"errors": first["payload"]} if first["type"] == "error" else first["payload"])
    finally:
        received.put_nowait({"type": "websocket.disconnect", "code": 1000})
        await serving
