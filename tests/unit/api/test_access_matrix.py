"""Calls every route and RPC with every role, and compares the outcomes with `access_matrix.txt`.

After adding a route or changing a role, write the file again and review its diff:

    .venv/bin/python -m pytest tests/unit/api/test_access_matrix.py -n 0 --update-access-matrix

A route that names its target in the body or the query needs an entry in `REQUESTS`.
Every GraphQL root field needs one in `graphql_calls.py`.
Every MCP tool needs one in `MCP_CALLS`.
"""

import asyncio
import json
import re
import sqlite3
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode

import grpc
import httpx
import pytest
from fastapi import APIRouter, FastAPI
from fastapi.routing import APIRoute, APIWebSocketRoute
from mcp import Client
from starlette.types import Message, Receive, Scope, Send

from api.access import create_authenticator
from api.app import ROUTERS, create_app
from api.context import ApiContext
from api.permissions import list_checks, list_requirements
from api.rpc.server import PUBLIC_METHODS, REQUIRED_PERMISSIONS, create_grpc_server
from iarnet.cli.client import ApiClient
from iarnet.cli.mcp_server.server import create_server
from iarnet.errors import error_from_details
from iarnet.models.access import PROJECT_ACTIONS, ROLES
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.task_service import add_task_service
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import BASE, TOKEN, open_api_context
from tests.unit.api.graphql_calls import GRAPHQL_CALLS, call_graphql, map_root_fields
from tests.unit.api.loopback_server import serve_on_loopback
from tests.unit.api.two_projects import FOREIGN, MISSING, OVERRIDE, OWN, Names, create_project

MATRIX = Path(__file__).with_name("access_matrix.txt")
HEADER = """\
# Who may call what. `test_access_matrix.py` generates this file, and says how.
#
#   Y  allowed (the request may still fail for another reason)     -  denied with 403
#   ?  404, exactly as if the target did not exist                 .  denied with 401
#
# Callers: n has no token, and u is a user without a role. v, d, o and a are a viewer, a deployer, an operator and an
# administrator. Under `own` and `foreign` they have that role in one project, and the target is in it or in another
# one. Under `all` they have it in all projects. `foreign` is empty if the operation has nothing to do with projects.
#
#    own      foreign  all
n u  v d o a  v d o a  v d o a  operation [permissions]
"""

SPEC = {"image": "busybox:stable", "command": ["true"]}
ROUTE = {"app": "{app}", "component": "web", "path": "/new", "to": [{"component": "web"}]}
MOVE = {"app": "{app}", "components": ["web"], "to": "memory"}
DOMAIN = {"app": "{app}", "component": "web", "certificate": "none"}
_GATEWAY_REQUESTS: dict[str, dict[str, Any]] = {
    "POST /communication/domains": DOMAIN | {"host": "new.localhost"},
    "POST /communication/endpoints": {"app": "{app}", "component": "web", "address": "11.0.0.7"},
    "POST /communication/routes": ROUTE,
    **{f"GET /communication/{kind}?app": {"app": "{app}"} for kind in ("domains", "endpoints", "routes")},
}
REQUESTS: dict[str, dict[str, Any]] = {
    **{f"GraphQL {name}": {"query": document} for name, document in GRAPHQL_CALLS.items()},
    **_GATEWAY_REQUESTS,
    **{operation.replace(" ", " /api/v1"): body for operation, body in _GATEWAY_REQUESTS.items()},
    "DELETE /api/v1/apps/{app}?keep_data": {"keep_data": "false"},
    "GET /api/v1/apps/{app}/revisions/{number}/changes": {"since": "2"},
    "GET /api/v1/moves?app": {"app": "{app}"},
    "GET /api/v1/rollouts?app": {"app": "{app}"},
    "POST /api/v1/moves": MOVE,
    "POST /api/v1/providers/{provider_id}/drain": {"moves": []},
    "POST /api/v1/moves/plan": MOVE,
    "GET /api/v1/volumes?app": {"app": "{app}"},
    "POST /api/v1/volumes/{app}/confirm": {"component": "web"},
    "POST /api/v1/volumes/{app}": {"component": "web", "directories": ["/srv"]},
    "GET /api/v1/saved-files?app": {"app": "{app}"},
    "POST /api/deploy": {"id": "{app}"},
    "POST /api/v1/apps": {"url": "https://example.com/new.git"},
    "POST /api/v1/apps/{app}/bindings": {"resource": "{resource}"},
    "POST /api/v1/apps/{app}/bindings?copy_data": {"resource": "{resource}", "replaces": "db", "copy_data": True},
    "POST /api/v1/apps/{app}/environments": {"name": "staging"},
    "POST /api/v1/apps/{app}/previews": {"branch": "search"},
    "POST /api/v1/apps/{app}/promote": {"source": "staging"},
    "PUT /api/v1/apps/{app}/autoscalers/{component}": {"max_replicas": 2, "cpu_percent": 70},
    "PUT /api/v1/alert-receivers/{name}": {"url": "alertmanager://alerts.example.com:9093"},
    "PUT /api/v1/alert-rules/{name}": {"condition": {"type": "event", "events": ["change.failed"]}},
    "PATCH /api/v1/alert-rules/{name}": {"enabled": False},
    "POST /api/v1/alert-silences": {"duration_s": 60},
    "DELETE /api/v1/alert-rules/{name}?all_projects": {"all_projects": "true"},
    "POST /api/v1/backups": {"app": "{app}"},
    "POST /api/v1/replay": {"workflow_id": "{workflow_id}"},
    "POST /api/v1/services": {"name": "new", "endpoints": ["http://1.2.3.4"]},
    "POST /api/v1/services/call": {"service": "{service}"},
    "PUT /api/v1/services/{service}/config": {"values": {"size": 1}},
    "POST /api/v1/resources": {"id": "new", "type": "cpu"},
    "POST /api/v1/resources?path": {"id": "new", "type": "external", "url": "/srv/data"},
    "DELETE /api/v1/resources/{resource}?keep_data": {"keep_data": "false"},
    "POST /api/v1/simulations": {"lose": ["memory"]},
    "POST /api/v1/tasks": {"tasks": [SPEC]},
    "POST /api/v1/tasks?process": {"tasks": [{"type": "process", "command": ["true"]}]},
    "PUT /api/v1/projects/{project}/role-bindings/{subject_kind}/{subject}": {"role": "administrator"},
    "PUT /api/v1/role-bindings/{subject_kind}/{subject}": {"role": "administrator"},
}
"""The body of a POST or PUT, or else the query. An operation with `?` is an additional row for its route."""

MCP_CALLS: dict[str, dict[str, Any]] = {
    "create_app": {"app": "new", "url": "https://example.com/new.git"},
    "deploy_app": {"app": "{app}"},
    "explain_failure": {"app": "{app}", "number": 1},
    "get_app": {"app": "{app}"},
    "import_app": {"app": "{app}"},
    "list_apps": {},
    "list_deployments": {"app": "{app}"},
    "list_events": {"app": "{app}"},
    "list_providers": {},
    "plan_deployment": {"app": "{app}"},
    "read_build_log": {"app": "{app}", "component": "web"},
    "read_logs": {"app": "{app}"},
    "roll_back_app": {"app": "{app}"},
    "wait_for_run": {"workflow_id": "{workflow_id}", "run_id": "unknown"},
}
"""The arguments of each MCP tool."""

PARAMETERS = {
    "component": "web",
    "job": "report",
    "rollout_id": "absent.1",
    "move_id": "0" * 12,
    "number": "1",
    "preview": "preview",
    "silence_id": "0" * 12,
    "subject_kind": "group",
    "target": "local",
    "volume": "data",
    # These are looked up within a project. Both projects are asked for the names of the caller's own.
    "name": f"{OWN}-secret",
    "registry": f"{OWN}.example.com",
    "service": f"{OWN}-service",
    "subject": f"{OWN}-team",
    "template": f"{OWN}-template",
}
_PLACEHOLDER = re.compile(r"\{(\w+)\}")
_ROW = re.compile(r"(?P<outcomes>[-Y?. ]+)(?P<name>\w.*) \[.*\]")


class Operation(NamedTuple):
    method: str
    path: str
    variant: str
    actions: tuple[str, ...]
    has_selection: bool

    @property
    def name(self) -> str:
        return f"{self.method} {self.path}{self.variant}"

    @property
    def names_target(self) -> bool:
        """Whether the request names a resource, rather than selecting a project."""
        used = _PLACEHOLDER.findall(self.path + json.dumps(REQUESTS.get(self.name)))
        return not Names(OWN).by_parameter.keys().isdisjoint(used)

    @property
    def concerns_projects(self) -> bool:
        return self.has_selection or self.names_target or not PROJECT_ACTIONS.isdisjoint(self.actions)


class Reply(NamedTuple):
    status: int
    text: str


def list_operations(routers: Iterable[APIRouter] = ROUTERS) -> Iterator[Operation]:
    def takes_selection(dependant: Any) -> bool:
        is_selection = any(each.alias == "project" for each in dependant.query_params)
        return is_selection or any(map(takes_selection, dependant.dependencies))

    for route in (route for router in routers for route in router.routes):
        assert isinstance(route, APIRoute | APIWebSocketRoute)
        actions = tuple(each.action for each in list_requirements(route))
        for method in route.methods or () if isinstance(route, APIRoute) else ["WS"]:
            plain = Operation(method, route.path_format, "", actions, takes_selection(route.dependant))
            variants = (name.removeprefix(plain.name) for name in REQUESTS if name.startswith(f"{plain.name}?"))
            yield from (plain._replace(variant=variant) for variant in ("", *variants))


@dataclass
class Node:
    """The API on a store with two projects. The store is restored after each change."""

    app: FastAPI
    client: httpx.AsyncClient
    database: sqlite3.Connection
    names: dict[str, Names]
    tokens: dict[str, str]
    snapshot: sqlite3.Connection = field(default_factory=lambda: sqlite3.connect(":memory:"))

    async def call(self, operation: Operation, caller: str, project: str | None) -> Reply:
        """Send a request whose target is in a project. With None, it selects no project."""
        values = PARAMETERS | self.names[project or OWN].by_parameter

        def fill(text: str) -> str:
            return _PLACEHOLDER.sub(lambda found: values.get(found[1], "unknown"), text)

        path, content = fill(operation.path), json.loads(fill(json.dumps(REQUESTS.get(operation.name, {}))))
        has_body = operation.method in ("POST", "PUT", "PATCH")
        # Selecting one's own project must not open a resource of another one.
        selection = {"project": OWN if operation.names_target else project} if project else {}
        query = selection | ({} if has_body else content)
        headers = bearer(self.tokens[caller]) if caller in self.tokens else {}
        async with asyncio.timeout(120):
            if operation.method == "GraphQL":
                headers |= {"X-IARNet-Project": selection["project"]} if selection else {}
                reply = Reply(*await call_graphql(self.app, self.client, content["query"], headers))
                if path.startswith("mutation") and reply.status not in (400, 401, 403, 404):
                    self.snapshot.backup(self.database)
                return reply
            if operation.method == "WS":
                return await self._open_websocket(path, query, headers)
            response = await self.client.request(
                operation.method, path, params=query, headers=headers, json=content if has_body else None
            )
        if operation.method != "GET" and response.status_code not in (400, 401, 403, 404):
            self.snapshot.backup(self.database)
        return Reply(response.status_code, response.text)

    async def _open_websocket(self, path: str, query: dict[str, Any], headers: dict[str, str]) -> Reply:
        raw = [(b"host", b"localhost"), *((key.lower().encode(), value.encode()) for key, value in headers.items())]
        scope = {"type": "websocket", "path": path, "query_string": urlencode(query).encode(), "headers": raw}
        received, sent = asyncio.Queue[Message](), asyncio.Queue[Message]()
        received.put_nowait({"type": "websocket.connect"})
        received.put_nowait({"type": "websocket.disconnect", "code": 1000})
        await self.app(scope | {"subprotocols": []}, received.get, sent.put)
        first = sent.get_nowait()
        if first["type"] == "websocket.http.response.start":
            return Reply(first["status"], sent.get_nowait()["body"].decode())
        return Reply(101 if first["type"] == "websocket.accept" else 401, "")

    def anonymize(self, reply: Reply, project: str) -> Reply:
        """Replace what the request itself named, and what differs between any two requests."""
        text = re.sub(r'"request_id":"[^"]*"', "", reply.text)
        for marker in self.names[project].markers:
            text = text.replace(marker, "NAME")
        return Reply(reply.status, text)


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("access-matrix")


@pytest.fixture(scope="module")
async def api_context(directory: Path) -> AsyncIterator[ApiContext]:
    async with open_api_context(directory) as context:
        yield context


@pytest.fixture(scope="module")
async def node(api_context: ApiContext, directory: Path) -> AsyncIterator[Node]:
    secrets = EncryptedSecretStore(api_context.store.secrets, b"k" * 32)
    context = add_task_service(
        replace(api_context, secrets=secrets, registries=OfflineRegistryClient(secrets)), directory
    )
    app = create_app(context)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE, headers=bearer(TOKEN)) as client:
        names = {project: await create_project(context, client, project) for project in (OWN, FOREIGN)}
        del client.headers["authorization"]
        tokens = {"nobody": await add_user(context, "nobody")}
        for role in ROLES:
            tokens[role] = await add_user(context, role, role, OWN)
            tokens[f"all-{role}"] = await add_user(context, f"all-{role}", role, None)
        with closing(sqlite3.connect(directory / "store.db", timeout=60)) as database:
            found = Node(app, client, database, names | {MISSING: Names(MISSING)}, tokens)
            database.execute("PRAGMA synchronous = OFF")
            database.backup(found.snapshot)
            with closing(found.snapshot):
                yield found


def to_cell(reply: Reply) -> str:
    return {401: ".", 403: "-"}.get(reply.status, "Y")


def format_row(name: str, actions: tuple[str, ...], *groups: list[str]) -> str:
    cells = "  ".join(" ".join(group or " " * len(ROLES)) for group in groups)
    return f"{cells}  {name} [{', '.join(actions) or 'public'}]"


async def check_route(node: Node, operation: Operation, problems: list[str]) -> str:
    """Return the operation's row, and add what must never happen to `problems`."""

    async def call(caller: str, project: str | None) -> Reply:
        reply = await node.call(operation, caller, project)
        if reply.status == 500:
            problems.append(f"{operation.name} fails for {caller}: {reply.text}")
        if project != FOREIGN and caller in ROLES and any(each in reply.text for each in node.names[FOREIGN].markers):
            problems.append(f"{operation.name} shows a foreign name to {caller}: {reply.text}")
        if (
            caller.endswith("viewer")
            and (OVERRIDE in reply.text or f"{OWN}-secret" in reply.text)
            and reply.status < 300
        ):
            problems.append(f"{operation.name} shows an override or a secret to {caller}: {reply.text}")
        return reply

    outsiders = [to_cell(await call(caller, OWN)) for caller in ("anonymous", "nobody")]
    own, foreign = [to_cell(await call(role, OWN)) for role in ROLES], []
    for role in ROLES if operation.concerns_projects else ():
        other, missing = [node.anonymize(await call(role, each), each) for each in (FOREIGN, MISSING)]
        foreign.append("?" if other.status == 404 else to_cell(other))
        if other != missing and other.status >= 400:
            problems.append(f"{operation.name} tells {role} a foreign target from a missing one: {other}, {missing}")
        if other.status < 400 and operation.names_target:
            problems.append(f"{operation.name} lets {role} reach a foreign target")
        if operation.method == "GET" and not operation.names_target:
            await call(role, None)
    everywhere = [to_cell(await call(f"all-{role}", FOREIGN)) for role in ROLES]
    return format_row(operation.name, operation.actions, outsiders, own, foreign, everywhere)


async def check_graphql_fields(node: Node, problems: list[str]) -> list[str]:
    """Return a row for each root field of the served schema. Its outcomes must be those of its route."""
    fields = await map_root_fields(node.client)
    assert fields.keys() == GRAPHQL_CALLS.keys(), "Every GraphQL root field needs an entry in GRAPHQL_CALLS."
    by_name = {each.name: each for each in list_operations()}
    stored_rows = read_matrix()
    rows = []
    for name, route_name in sorted(fields.items()):
        route = by_name[route_name]
        row = await check_route(node, route._replace(method="GraphQL", path=name), problems)
        route_row = stored_rows[route.name]
        if parse_row(row)["outcomes"] != parse_row(route_row)["outcomes"]:
            problems.append(f"The outcomes differ: {row}, and {route_row}")
        rows.append(row)
    return rows


async def check_rpcs(node: Node) -> list[str]:
    authenticate = create_authenticator(TOKEN, node.app.state.context.identity.verifier.authenticate)
    server = await create_grpc_server(
        authenticate, CodeAnalysisServiceServicer(), get_context=lambda: node.app.state.context
    )
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    cells = {grpc.StatusCode.UNAUTHENTICATED: ".", grpc.StatusCode.PERMISSION_DENIED: "-"}
    rows = []
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:

            async def call(method: str, caller: str) -> str:
                metadata = [("authorization", f"Bearer {node.tokens[caller]}")] if caller in node.tokens else []
                stream = channel.unary_stream(method)(b"", metadata=metadata, timeout=120)
                try:
                    await stream.read()
                except grpc.aio.AioRpcError as error:
                    return cells.get(error.code(), "Y")
                finally:
                    stream.cancel()
                return "Y"

            # `test_permissions.py` checks that these are all of the server's methods.
            for method in sorted(PUBLIC_METHODS | REQUIRED_PERMISSIONS.keys()):
                groups = (("anonymous", "nobody"), ROLES, (), [f"all-{role}" for role in ROLES])
                outcomes = [[await call(method, caller) for caller in group] for group in groups]
                actions = (REQUIRED_PERMISSIONS[method][0],) if method in REQUIRED_PERMISSIONS else ()
                rows.append(format_row(f"RPC {method}", actions, *outcomes))
    finally:
        await server.stop(None)
    return rows


async def check_mcp_tools(node: Node, problems: list[str]) -> list[str]:
    """Return a row for each tool. Its permissions are those that the node checks for an administrator."""
    requests: list[Scope] = []

    async def record_request(scope: Scope, receive: Receive, send: Send) -> None:
        requests.append(scope)
        await node.app(scope, receive, send)

    async def call(tool: str, caller: str, project: str) -> str:
        nonlocal api
        template = json.dumps(MCP_CALLS[tool])
        arguments = _PLACEHOLDER.sub(lambda found: node.names[project].by_parameter[found[1]], template)
        api = ApiClient(url, node.tokens.get(caller, ""), project=project if arguments == template else None)
        requests.clear()
        result = await assistant.call_tool(tool, json.loads(arguments))
        text = "".join(each.text for each in result.content if each.type == "text")
        status = error_from_details(json.loads(text)).status if result.is_error else 200
        if status in (400, 500) or OVERRIDE in text or (project == OWN and FOREIGN in text):
            problems.append(f"MCP {tool} fails for {caller}, or shows an override or a foreign name: {text}")
        if any(each["method"] != "GET" for each in requests):
            node.snapshot.backup(node.database)
        return "?" if status == 404 and project == FOREIGN and caller in ROLES else to_cell(Reply(status, text))

    rows, api = [], ApiClient("", "")
    async with (
        serve_on_loopback(record_request) as url,
        Client(create_server(lambda: api, allow_writes=True)) as assistant,
    ):
        tools = {each.name: each for each in (await assistant.list_tools()).tools}
        assert tools.keys() == MCP_CALLS.keys(), "Every MCP tool needs an entry in MCP_CALLS."
        for name, tool in sorted(tools.items()):
            outsiders = [await call(name, caller, OWN) for caller in ("anonymous", "nobody")]
            own, foreign = [[await call(name, role, project) for role in ROLES] for project in (OWN, FOREIGN)]
            everywhere = [await call(name, f"all-{role}", FOREIGN) for role in ROLES]
            actions = tuple(dict.fromkeys(action for each in requests for action, _ in list_checks(each)))
            foreign = [] if PROJECT_ACTIONS.isdisjoint(actions) else foreign
            rows.append(format_row(f"MCP {name}", actions, outsiders, own, foreign, everywhere))
            changes = {each["route"].operation_id for each in requests if each["method"] != "GET"} - {"planApp"}
            if tool.annotations and tool.annotations.read_only_hint and changes:
                problems.append(f"MCP {name} is read-only, but calls {changes}")
    return rows


def list_row_names() -> list[str]:
    """Return the operations that the matrix must have, in its order."""
    routes = sorted(list_operations(), key=lambda each: (each.path, each.name))
    return [
        *(each.name for each in routes),
        *(f"GraphQL {name}" for name in sorted(GRAPHQL_CALLS)),
        *(f"MCP {name}" for name in sorted(MCP_CALLS)),
        *(f"RPC {name}" for name in sorted(PUBLIC_METHODS | REQUIRED_PERMISSIONS.keys())),
    ]


def parse_row(row: str) -> re.Match[str]:
    parsed = _ROW.fullmatch(row)
    assert parsed, f"Not a row of the matrix: {row}"
    return parsed


def read_matrix() -> dict[str, str]:
    """Return the stored row of each operation."""
    rows = MATRIX.read_text().splitlines()[HEADER.count("\n") :]
    return {parse_row(row)["name"]: row for row in rows}


def format_matrix(rows: dict[str, str]) -> str:
    return HEADER + "".join(f"{rows[name]}\n" for name in list_row_names() if name in rows)


def compare_with_matrix(rows: list[str], problems: list[str], config: pytest.Config) -> None:
    """Fail if there are problems or the rows differ from the stored ones. On request, store them first."""
    observed = {parse_row(row)["name"]: row for row in rows}
    if config.getoption("update_access_matrix"):
        MATRIX.write_text(format_matrix(read_matrix() | observed))

    assert not problems, "\n".join(problem[:600] for problem in problems)
    stored = read_matrix()
    assert rows == [stored.get(name) for name in observed], "See this module's docstring."


def name_router(router: APIRouter) -> str:
    """Return the module of a router's first route, such as `apps`."""
    route = router.routes[0]
    assert isinstance(route, APIRoute | APIWebSocketRoute)
    return route.endpoint.__module__.removeprefix("api.").removeprefix("routes.")


@pytest.mark.parametrize("router", ROUTERS, ids=name_router)
async def test_outcomes_match_the_matrix(node: Node, router: APIRouter, pytestconfig: pytest.Config) -> None:
    problems: list[str] = []
    rows = [await check_route(node, operation, problems) for operation in list_operations([router])]
    compare_with_matrix(rows, problems, pytestconfig)


async def test_graphql_fields_match_the_matrix(node: Node, pytestconfig: pytest.Config) -> None:
    problems: list[str] = []
    rows = await check_graphql_fields(node, problems)
    compare_with_matrix(rows, problems, pytestconfig)


async def test_mcp_tools_match_the_matrix(node: Node, pytestconfig: pytest.Config) -> None:
    problems: list[str] = []
    rows = await check_mcp_tools(node, problems)
    compare_with_matrix(rows, problems, pytestconfig)


async def test_rpcs_match_the_matrix(node: Node, pytestconfig: pytest.Config) -> None:
    compare_with_matrix(await check_rpcs(node), [], pytestconfig)


def test_matrix_has_one_row_for_each_operation() -> None:
    stored = read_matrix()
    assert list(stored) == list_row_names(), "See this module's docstring."
    assert MATRIX.read_text() == format_matrix(stored)
    assert REQUESTS.keys() <= stored.keys()


async def test_foreign_names_and_overrides_are_there_to_be_found(node: Node) -> None:
    """Otherwise the searches for them in the other tests would prove nothing."""
    operations = list(list_operations())
    lists = [each for each in operations if each.method == "GET" and not each.names_target]
    revealing = {each.path for each in lists if FOREIGN in (await node.call(each, "all-administrator", None)).text}
    kinds = ("apps", "claims", "deployments", "placements", "role-bindings", "tasks", "usage", "volumes", "workloads")
    assert revealing >= {"/metrics", "/api/status", "/communication/routes", *(f"/api/v1/{kind}" for kind in kinds)}
    reads = [each for each in operations if each.method == "GET" and each.actions == ("app.read",)]
    configured = [each.path for each in reads if OVERRIDE in (await node.call(each, "deployer", OWN)).text]
    assert {path.rpartition("/")[2] for path in configured} >= {
        "analysis",
        "applications",
        "changes",
        "plan",
        "revisions",
    }
