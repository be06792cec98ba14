"""The GraphQL API on a real store. `test_access_matrix.py` covers the permissions of its root fields."""

import asyncio
import base64
import json
import re
import subprocess
import sys
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import httpx
import pytest
from fastapi import FastAPI
from graphql import get_introspection_query, get_named_type, is_object_type, parse, validate
from sqlalchemy import Engine, event
from websockets.exceptions import ConnectionClosed, InvalidStatus

from api.context import ApiContext
from api.graphql import limits
from api.graphql.fields import LINKS
from api.graphql.schema import build_schema
from api.rate_limits import RateLimiter
from api.runs.status import WorkflowRunMonitor
from api.streaming.change_feed import ChangeFeed
from iarnet.config.rate_limits import RateLimitSettings
from iarnet.errors import StoreUnavailable
from iarnet.models.app import AppEvent, Revision
from iarnet.models.audit import AuditFilter
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.instance import InstanceSpec
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.resources import GIB
from iarnet.models.task import TaskLogLine
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from tests.contract.store.builders import ManualClock, begin_input
from tests.support.graphql_client import (
    COMMITTED_SCHEMA,
    convert_rest,
    execute,
    fetch,
    load_schema,
    open_socket,
    select_all,
)
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.task_service import add_task_service
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import COMMIT, DB, GIT, TOKEN, TREE, WEB
from tests.unit.api.loopback_server import serve_on_loopback
from tests.unit.api.two_projects import FOREIGN, OVERRIDE, OWN, Names, create_project

INSTANCE = "iarnet-shop-web-r2-0"
SUBMIT = "mutation($task: TaskSpecInput!) { submitTasks(input: { tasks: [$task] }) { id } }"
TASK = {"image": "busybox:stable", "command": ["true"]}
STATE = 'subscription { application(app: "shop") { title } }'
LOGS = 'subscription($cursor: String) { logs(app: "shop", tail: 2, cursor: $cursor) { line { text } cursor } }'


@pytest.fixture
async def url(app: FastAPI, shop: ApiContext) -> AsyncIterator[str]:
    # The application is shared between tests, and its feed would watch the store of the first one.
    app.state.change_feed = ChangeFeed(shop.store, WorkflowRunMonitor(client=shop.temporal, store=shop.store))
    async with serve_on_loopback(app) as served:
        yield served


@pytest.fixture
async def projects(
    app: FastAPI, api_context: ApiContext, client: httpx.AsyncClient, tmp_path: Path
) -> dict[str, Names]:
    secrets = EncryptedSecretStore(api_context.store.secrets, b"k" * 32)
    context = replace(api_context, secrets=secrets, registries=OfflineRegistryClient(secrets))
    app.state.context = add_task_service(context, tmp_path)
    return {name: await create_project(app.state.context, client, name) for name in (OWN, FOREIGN)}


async def read_error(client: httpx.AsyncClient, query: str, **variables: Any) -> dict[str, Any]:
    (error,) = (await execute(client, query, **variables))["errors"]
    return {"message": error["message"], **error["extensions"]}


async def add_apps(context: ApiContext, numbers: range) -> None:
    """Store running applications with two components, one instance and one deployment each."""
    store, provider = context.store, MemoryProvider()
    template = InstanceSpec(
        name="x", app="x", component="web", kind="web", owner="here", revision=1, replica=0, epoch=1, image="nginx"
    )
    instance = await provider.deploy(template)
    for name in (f"app-{number}" for number in numbers):
        await store.deployments.begin(begin_input(app=name, git=GIT, run_id=name))
        revision = Revision(
            app=name, number=1, commit=COMMIT, tree=TREE, components=(WEB, DB), created_at=context.clock()
        )
        await store.revisions.save(revision)
        await store.instances.record_intent(template.model_copy(update={"name": name, "app": name}), "memory")
        await store.instances.record(instance.model_copy(update={"name": name, "app": name}))
        await store.apps.set_running(name, 1, COMMIT, 1)


def test_committed_schema_is_current(app: FastAPI) -> None:
    is_current = COMMITTED_SCHEMA.read_text() == f"{build_schema(app.openapi())}\n"
    assert is_current, "docs/schemas/schema.graphql is out of date. Run `make openapi`."


def test_examples_of_the_guide_are_valid() -> None:
    guide = (COMMITTED_SCHEMA.parents[1] / "how-to/query-with-graphql.md").read_text()
    examples = re.findall(r"```graphql\n(.*?)```", guide, re.DOTALL)
    assert [validate(load_schema(), parse(each)) for each in examples] == [[]] * 3


def test_api_starts_without_importing_strawberry() -> None:
    script = "import sys, api.app; assert not {'strawberry', 'graphql'} & sys.modules.keys()"
    subprocess.run([sys.executable, "-c", script], check=True, timeout=120)


@pytest.mark.usefixtures("shop")
async def test_queries_return_the_data_of_rest(client: httpx.AsyncClient) -> None:
    task = (await fetch(client, SUBMIT, task=TASK | {"resources": {"memoryBytes": 4 * GIB}}))[0]["id"]
    for field, type_name, path in (
        ("applications", "AppList", "apps"),
        ('application(app: "shop")', "AppView", "apps/shop"),
        ('deployment(deploymentId: "shop.1")', "Deployment", "deployments/shop.1"),
        ('provider(providerId: "far")', "ProviderState", "providers/far"),
        (f'task(taskId: "{task}")', "Task", f"tasks/{task}"),
        ('tasks(state: ["queued", "running"], limit: 1)', "TaskPage", "tasks?state=queued&state=running&limit=1"),
    ):
        expected = convert_rest((await client.get(f"/api/v1/{path}")).json(), type_name)
        assert await fetch(client, f"{{ {field} {select_all(type_name)} }}") == expected, field
    assert expected["tasks"][0]["spec"]["resources"]["memoryBytes"] == 4 * GIB


@pytest.mark.usefixtures("shop")
async def test_links_lead_to_related_objects(client: httpx.AsyncClient) -> None:
    query = """{ deployment(deploymentId: "shop.1") { plan { revision } application {
        components { instances { provider { capacity { total { storageBytes } } } } }
        deployments(limit: 1) { id } events { kind } revisions { components { pullPolicy rewriteSource } } } } }"""
    found = await fetch(client, query)
    app = found["application"]
    assert app["components"][0]["instances"][0]["provider"]["capacity"]["total"]["storageBytes"] == 500 * GIB
    assert (found["plan"], app["deployments"]) == ({"revision": 2}, [{"id": "shop.1"}])
    assert app["events"] == [{"kind": "deployed"}]
    # The REST API leaves out these two while they have their defaults.
    assert app["revisions"][0]["components"][0] == {"pullPolicy": "missing", "rewriteSource": True}


@pytest.mark.parametrize("count", [20, pytest.param(1000, marks=pytest.mark.release)])
async def test_number_of_statements_is_independent_of_the_number_of_apps(
    shop: ApiContext, client: httpx.AsyncClient, count: int
) -> None:
    query = """{ applications { apps { name status addresses deployment { status application { name } }
        components { name state addresses provider { status } instances { name provider { info { id } } } } } } }"""

    async def count_statements(expected_apps: int) -> int:
        statements = []

        def record(connection, cursor, statement, *rest) -> None:
            statements.append(statement)

        event.listen(Engine, "before_cursor_execute", record)
        try:
            apps = (await fetch(client, query))["apps"]
        finally:
            event.remove(Engine, "before_cursor_execute", record)
        assert [len(each["components"]) for each in apps] == [2] * expected_apps
        assert {each["components"][0]["instances"][0]["provider"]["info"]["id"] for each in apps} == {"memory"}
        return len(statements)

    await add_apps(shop, range(1))
    for_two = await count_statements(2)
    await add_apps(shop, range(1, count - 1))
    assert await count_statements(count) == for_two > 0


async def test_no_nested_field_leads_to_another_project_or_an_override(
    app: FastAPI, client: httpx.AsyncClient, projects: dict[str, Names]
) -> None:
    context: ApiContext = app.state.context
    own, foreign = projects[OWN].by_parameter, projects[FOREIGN].by_parameter
    await context.store.resource_bindings.add(
        ResourceBinding(app=own["app"], resource=own["resource"], created_at=context.clock(), created_by="admin")
    )
    roots = {
        "applications": "AppList",
        f'application(app: "{own["app"]}")': "AppView",
        "deployments": "Deployment",
        "providers": "ProviderState",
        "resources": "ManagedResourceView",
        "tasks": "TaskPage",
    }
    reached = set()

    def list_selections(type_name: str, links_left: int) -> list[str]:
        """Return a selection of the whole target of each link, for every path with up to this many links."""
        found = []
        for name, field in load_schema().type_map[type_name].fields.items():
            target, is_link = get_named_type(field.type), name in LINKS.get(type_name, {})
            if is_link:
                reached.add((type_name, name))
                found.append(f"{{ {name} {select_all(target.name)} }}")
            if is_object_type(target) and links_left > is_link:
                found += [f"{{ {name} {each} }}" for each in list_selections(target.name, links_left - is_link)]
        return found

    queries = [
        f"{{ {root} {each} }}"
        for root, type_name in roots.items()
        for each in (select_all(type_name), *list_selections(type_name, 1 if "app" in root else 2))
    ]
    assert reached == {(type_name, name) for type_name, links in LINKS.items() for name in links}

    async def read_all(role: Any, project: str | None) -> str:
        client.headers.update(bearer(await add_user(context, f"{role}-{project}".lower(), role, project)))
        return json.dumps([await fetch(client, query) for query in queries])

    seen = await read_all("viewer", OWN)
    assert own["instance"] in seen
    assert [marker for marker in (*projects[FOREIGN].markers, OVERRIDE) if marker in seen] == []
    seen = await read_all("deployer", None)
    assert [each for each in (OVERRIDE, foreign["instance"], foreign["task_id"]) if each not in seen] == []


@pytest.mark.usefixtures("shop")
async def test_errors_are_those_of_rest(client: httpx.AsyncClient) -> None:
    for query, method, path, body in (
        ('{ application(app: "shops") { name } }', "GET", "apps/shops", None),
        ("{ deployments(limit: 0) { id } }", "GET", "deployments?limit=0", None),
        ('mutation { stopApplication(app: "shop") { runId } }', "POST", "apps/shop/stop", None),
        (
            'mutation { scaleApplication(app: "shop", input: { replicas: { wbe: 2 } }) { runId } }',
            *("POST", "apps/shop/scale", {"replicas": {"wbe": 2}}),
        ),
    ):
        problem = (await client.request(method, f"/api/v1/{path}", json=body)).json()
        expected = {key: value for key, value in problem.items() if key not in ("type", "title", "detail")}
        assert await read_error(client, query) == expected | {"message": problem["detail"]}
    result = await execute(client, '{ node { node } application(app: "none") { name } }')
    assert result["data"] == {"node": {"node": "here"}, "application": None}
    assert (result["errors"][0]["path"], result["errors"][0]["locations"]) == (
        ["application"],
        [{"line": 1, "column": 17}],
    )


@pytest.mark.parametrize(
    ("query", "where"),
    [
        ("", "query:1:1"),
        ("{ node {", "query:1:9"),
        ("{ node { nome } }", "query:1:10"),
        ("query A { node { id } } query B { nope }", "query:1:35"),
        ("fragment F on Query { node { id } }", "query"),
        ("{ ...F } fragment F on Query { ...F }", "query:1:32"),
        ("query($app: String!) { application(app: $app) { name } }", "query:1:7"),
        ('{ taskLogs(taskId: "0123456789ab", after: "1") { text } }', "query:1:43"),
        ('query($n: Int64 = 1.5) { taskLogs(taskId: "0123456789ab", after: $n) { text } }', "query:1:19"),
        ("{" * 5000, None),
        (STATE, "query"),
        ('{ application(app: "shop/settings") { name } }', "path"),
        ('mutation { deleteApplication(app: "shop/autoscalers/web") { runId } }', "path"),
        ('{ task(taskId: "queue") { id } }', "path"),
    ],
    ids=lambda value: str(value)[:40],
)
async def test_malformed_operation_is_invalid_input(client: httpx.AsyncClient, query: str, where: str | None) -> None:
    error = await read_error(client, query)
    assert (error["code"], error["where"]) == ("InvalidInput", where or error["where"])
    assert error["hint"]


async def test_malformed_request_is_refused(client: httpx.AsyncClient) -> None:
    for body in (b"{", b"[]", b'{"query": 1}', b'{"query": "{ node { id } }", "variables": {"a": "\\ud800"}}'):
        response = await client.post("/graphql", content=body, headers={"Content-Type": "application/json"})
        assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")
    response = await client.get("/graphql", params={"query": 'mutation { stopApplication(app: "shop") { runId } }'})
    assert (response.status_code, response.json()["code"]) == (405, "MethodNotAllowed")


async def test_invalid_input_is_neither_repeated_nor_logged(
    client: httpx.AsyncClient, caplog: pytest.LogCaptureFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    query = 'mutation($input: ChangeInput) { deployApplication(app: "shop", input: $input) { runId } }'
    error = await read_error(client, query, input={"secretEnv": {"KEY": "sesame"}, "typo": 1})
    await read_error(client, 'mutation { deployApplication(input: { secretEnv: { KEY: "sesame" } }) { runId } }')
    assert "typo" in error["message"]
    mistyped = await read_error(client, SUBMIT, task=TASK | {"resources": {"memoryBytes": "4Gi"}})
    assert (mistyped["code"], "memoryBytes" in mistyped["message"]) == ("InvalidInput", True)
    assert "sesame" not in error["message"] + caplog.text + "".join(capsys.readouterr())


_DOUBLING_FRAGMENTS = "".join(f"fragment F{n} on Query {{ ...F{n + 1} ...F{n + 1} }}" for n in range(12))


@pytest.mark.parametrize(
    ("query", "reason"),
    [
        ("{ node { id } }" + " " * limits.MAX_DOCUMENT_LENGTH, "characters"),
        ("{ deployments {" + "application { deployment {" * 7 + "id" + "}" * 16, "levels"),
        ("{" + "".join(f"a{n}: __typename " for n in range(limits.MAX_ALIASES + 1)) + "}", "aliases"),
        ("{ ...F ...F } fragment F on Query {" + "".join(f"a{n}: __typename " for n in range(11)) + "}", "aliases"),
        ("{ ...F0 } fragment F12 on Query { __typename }" + _DOUBLING_FRAGMENTS, "fields and fragments"),
        ("{ __typename } fragment Unused on Query {" + "node " * 600 + "}", "fields and fragments"),
        ("{ __schema { a: types { name } } }", "introspection"),
    ],
    ids=lambda value: value[:24],
)
async def test_oversized_document_is_refused(client: httpx.AsyncClient, query: str, reason: str) -> None:
    error = await read_error(client, query)
    assert (error["code"], error["where"], reason in error["message"]) == ("PayloadTooLarge", "query", True)


async def test_expensive_operation_is_refused(
    shop: ApiContext, client: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Reaching the real limit takes seconds. The query would cost millions.
    monkeypatch.setattr(limits, "MAX_COST", 20_000)
    for number in range(50):
        last = await shop.store.deployments.begin(begin_input(app="shop", run_id=f"more-{number}"))
    await shop.store.deployments.finish(last.id, "succeeded", DeploymentProgress(app="shop"), None)
    # Two requests, whose results multiply at each level.
    cycle = "deployments { application { deployments { application { deployments { application { deployments {"
    result = await execute(client, f'{{ application(app: "shop") {{ {cycle} id {"}" * 9}')
    (error,) = result["errors"]
    assert (result["data"], error["extensions"]["code"], "cost" in error["message"]) == (
        None,
        "PayloadTooLarge",
        True,
    )

    query = (
        'mutation { updateApplication(app: "shop", input: { title: "New" }) { title deployments { plan { app } } } }'
    )
    result = await execute(client, query)
    assert result["data"]["updateApplication"]["title"] == "New"
    assert f"more than {limits.MAX_REQUESTS} requests" in result["errors"][0]["message"]


async def test_long_values_count_by_their_length(
    shop: ApiContext, client: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "MAX_COST", 40)
    query = '{ application(app: "shop") { ' + " ".join(f"a{n}: description" for n in range(20)) + " } }"
    assert "errors" not in await execute(client, query)
    (await client.patch("/api/v1/apps/shop", json={"description": "x" * 200})).raise_for_status()
    assert "cost" in (await read_error(client, query))["message"]


async def test_standard_introspection_is_within_the_limits(client: httpx.AsyncClient) -> None:
    assert "AppView" in {each["name"] for each in (await fetch(client, get_introspection_query()))["types"]}


async def test_mutations_run_in_order_and_are_audited_as_in_rest(shop: ApiContext, client: httpx.AsyncClient) -> None:
    async def list_records(actor: str) -> list[tuple[Any, ...]]:
        await shop.audit.seal()
        records = await shop.audit.list_records(AuditFilter(actor=actor), limit=10)
        return [(r.action, r.project, r.target, r.outcome, r.source, r.details["operation"]) for r in records]

    client.headers.update(bearer(await add_user(shop, "rest", "deployer")))
    for title in "AB":
        await client.patch("/api/v1/apps/shop", json={"title": title})
    await client.delete("/api/v1/apps/shop")

    client.headers.update(bearer(await add_user(shop, "graph", "deployer")))
    await fetch(client, "{ applications { total } }")
    update = 'updateApplication(app: "shop", input: { title: "%s" }) { deployment { application { title } } }'
    query = f'mutation {{ a: {update % "C"} b: {update % "D"} deleteApplication(app: "shop") {{ runId }} }}'
    result = await execute(client, query)
    assert [result["data"][alias]["deployment"]["application"]["title"] for alias in "ab"] == ["C", "D"]
    assert [error["extensions"]["code"] for error in result["errors"]] == ["Forbidden"]
    assert await list_records("graph") == await list_records("rest")
    assert [record[3] for record in await list_records("graph")] == ["denied", "succeeded", "succeeded"]


async def test_each_request_counts_against_the_rate_limit(
    app: FastAPI, url: str, shop: ApiContext, client: httpx.AsyncClient
) -> None:
    limiter = RateLimiter.from_settings(RateLimitSettings(per_principal="4/hour"), ManualClock())
    app.state.context = replace(shop, rate_limiter=limiter)
    client.headers.update(bearer(token := await add_user(shop, "ada", "viewer")))
    async with open_socket(url, token) as socket:
        error = await read_error(client, "{ node { id } providers { status } deployments { id } }")
        assert (error["code"], error["where"]) == ("TooManyRequests", "rate_limits.per_principal")
        assert error["retryAfterS"] > 0
        assert (await client.post("/graphql", json={"query": "{ __typename }"})).status_code == 429
        await socket.subscribe("{ __typename }")
        assert (await socket.receive())["payload"][0]["extensions"]["where"] == "rate_limits.per_principal"


async def test_state_is_pushed_until_the_application_is_deleted(url: str, shop: ApiContext) -> None:
    offered = f"iarnet.token.{base64.urlsafe_b64encode(TOKEN.encode()).decode().rstrip('=')}"
    async with open_socket(url, subprotocols=(offered,)) as socket:
        await socket.subscribe(
            'subscription { application(app: "shop") { title deployment { application { title } } } }'
        )
        assert (await socket.receive_value())["title"] == "Web Shop"
        await shop.store.apps.set_description("shop", title="New", description=None)
        assert await socket.receive_value() == {"title": "New", "deployment": {"application": {"title": "New"}}}
        await shop.store.apps.delete("shop")
        assert (await socket.receive())["payload"]["errors"][0]["extensions"]["code"] == "NotFound"
        assert await socket.receive_value() is None


async def test_logs_resume_without_a_gap_or_a_duplicate(url: str, shop: ApiContext) -> None:
    memory, texts, cursor = cast(MemoryProvider, shop.providers.get("memory")), [], None
    for missed, live, count in (("abc", "d", 2), ("efgh", "i", 4)):
        for text in missed:
            memory.write_log(INSTANCE, text)
        async with open_socket(url, TOKEN) as socket:
            await socket.subscribe(LOGS, cursor=cursor)
            results = [await socket.receive_line() for _ in range(count)]
            memory.write_log(INSTANCE, live)
            results.append(await socket.receive_line())
        texts, cursor = [*texts, *(each["line"]["text"] for each in results)], results[-1]["cursor"]
    assert texts == list("bcdefghi")


async def test_events_and_task_output_resume(url: str, shop: ApiContext, client: httpx.AsyncClient) -> None:
    seen, missed = [
        await shop.store.events.add(AppEvent(time=shop.clock(), app="shop", kind="test", message=text))
        for text in ("seen", "missed")
    ]
    task = (await fetch(client, SUBMIT, task=TASK))[0]["id"]
    lines = [
        TaskLogLine(offset=2**32 + n, attempt=1, time=shop.clock(), stream="stdout", text=str(n)) for n in (1, 2)
    ]
    await shop.store.task_logs.append(task, lines, 1000)
    await fetch(client, f'mutation {{ stopTask(taskId: "{task}") {{ id }} }}')
    async with open_socket(url, TOKEN) as socket:
        await socket.subscribe(f'subscription {{ events(app: "shop", after: {seen.id}) {{ id }} }}')
        assert await socket.receive_value() == {"id": missed.id}
        selection = "{ log { offset } task { state } }"
        await socket.subscribe(f'subscription {{ task(taskId: "{task}", after: {lines[0].offset}) {selection} }}')
        assert [await socket.receive_value() for _ in range(3)] == [
            {"log": {"offset": lines[1].offset}, "task": None},
            {"log": None, "task": {"state": "stopped"}},
            None,
        ]
    assert await fetch(client, f'mutation {{ removeTask(taskId: "{task}") }}') is True


async def test_broken_stream_ends_with_the_error_of_rest(
    url: str, shop: ApiContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*arguments: Any, **options: Any) -> None:
        raise StoreUnavailable("The database does not respond.", where="store", hint="Retry.")

    async with open_socket(url, TOKEN) as socket:
        await socket.subscribe('subscription { events(app: "shop") { kind } }')
        assert await socket.receive_value() == {"kind": "deployed"}
        monkeypatch.setattr(shop.store.events, "list", fail)
        (error,) = (await socket.receive())["payload"]["errors"]
        assert error["extensions"].items() >= {"code": "StoreUnavailable", "where": "store", "hint": "Retry."}.items()
        assert await socket.receive_value() is None


async def test_connection_is_limited_and_survives_refused_operations(url: str) -> None:
    async def read_code(query: str) -> str:
        await socket.subscribe(query)
        message = await socket.receive()
        assert message["type"] == "error"
        return str(message["payload"][0]["extensions"]["code"])

    async with open_socket(url, TOKEN) as socket:
        assert await read_code("subscription {") == "InvalidInput"
        assert await read_code(STATE.replace("shop", "none")) == "NotFound"
        assert await read_code(STATE + " " * limits.MAX_DOCUMENT_LENGTH) == "PayloadTooLarge"
        assert await read_code('subscription { logs(app: "shop", cursor: "é") { cursor } }') == "InvalidInput"
        events = 'subscription { events(app: "shop") { kind } }'
        ids = [await socket.subscribe(events) for _ in range(limits.MAX_OPERATIONS_PER_CONNECTION)]
        assert [await socket.receive_value() for _ in ids] == [{"kind": "deployed"}] * len(ids)
        assert await read_code(STATE) == "TooManyRequests"
        await socket.complete(ids[0])
        await socket.subscribe(STATE)
        assert await socket.receive_value() == {"title": "Web Shop"}
    async with asyncio.timeout(60):
        while any("RestClient" in repr(task.get_coro()) for task in asyncio.all_tasks()):  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def test_malformed_message_closes_the_connection(url: str) -> None:
    for message in ("[]", '{"type": "complete", "id": []}', '{"type": "subscribe", "id": "1", "payload": 1}'):
        async with open_socket(url, TOKEN) as socket:
            await socket.connection.send(message)
            with pytest.raises(ConnectionClosed, match="4400"):
                await socket.receive()


async def test_subscriptions_need_a_token_and_end_with_its_revocation(url: str, shop: ApiContext) -> None:
    with pytest.raises(InvalidStatus, match="403"):
        async with open_socket(url, "wrong"):
            pass
    async with open_socket(url, await add_user(shop, "ada", "viewer")) as socket:
        await socket.subscribe(STATE)
        assert await socket.receive_value() == {"title": "Web Shop"}
        await shop.store.role_bindings.delete("user", "ada", "default")
        async with asyncio.timeout(60):
            await socket.connection.wait_closed()
        assert (socket.connection.close_code, socket.connection.close_reason) == (1008, "Unauthorized")
