"""An application's life cycle through GraphQL on a real node, compared with REST and the WebSocket of changes."""

import asyncio
import json
from pathlib import Path
from typing import Any

import httpx
from websockets.asyncio.client import connect

from tests.support.graphql_client import convert_rest, fetch, open_socket, select_all
from tests.support.node.busybox import SERVE, application, render_manifest, server, worker
from tests.support.node.harness import NodeProcess
from tests.support.users import bearer

APP = "graphql-shop"
COUNTER = worker("counter", "sh -c 'for i in `seq 100000`; do echo $i; sleep 0.1; done'")
RUN = "subscription($workflowId: String!, $runId: String!) { run(workflowId: $workflowId, runId: $runId) { status } }"
LOGS = """subscription($app: String!, $cursor: String) {
    logs(app: $app, component: "counter", tail: 1, cursor: $cursor) { line { text } cursor } }"""


def drop_traffic(app: dict[str, Any]) -> dict[str, Any]:
    """Remove the rates, which depend on the time of the request."""
    return app | {"traffic": None, "components": [each | {"traffic": None} for each in app["components"]]}


async def test_life_cycle_and_agreement_with_rest(running: NodeProcess, repositories: Path) -> None:
    source, url, token = application(repositories / "shop", server(), COUNTER), running.url, running.token
    state_query = f'{{ application(app: "{APP}") {select_all("AppView")} }}'

    async def change(name: str, *arguments: str) -> None:
        target = () if name == "createApplication" else (f'app: "{APP}"',)
        run = await fetch(client, f"mutation {{ {name}({', '.join((*target, *arguments))}) {{ workflowId runId }} }}")
        async with open_socket(url, token) as socket:
            await socket.subscribe(RUN, **run)
            statuses = []
            while progress := await socket.receive_value():
                statuses.append(progress["status"])
        assert statuses[-1] == "succeeded", name

    async def read_page() -> str:
        return (await client.get((await fetch(client, state_query))["addresses"]["web"])).text

    async with httpx.AsyncClient(base_url=url, headers=bearer(token), timeout=120, trust_env=False) as client:
        await change("createApplication", f'input: {{ name: "{APP}", url: "{source.url}" }}')
        changes_url = f"ws{url.removeprefix('http')}/api/v1/changes?app={APP}&after=0"
        async with (
            open_socket(url, token) as states,
            open_socket(url, token) as events,
            connect(changes_url, additional_headers=bearer(token)) as changes,
        ):
            await states.subscribe(f"subscription {state_query}")
            await events.subscribe(f'subscription {{ events(app: "{APP}") {select_all("AppEvent")} }}')
            assert (await states.receive_value())["revision"] == 0
            await change("deployApplication")

            rest = drop_traffic(convert_rest((await client.get(f"/api/v1/apps/{APP}")).json(), "AppView"))
            assert (rest["status"], [len(each["instances"]) for each in rest["components"]]) == ("running", [1, 1])
            assert drop_traffic(await fetch(client, state_query)) == rest
            while (pushed := drop_traffic(await states.receive_value()))["status"] != "running" or not (
                pushed["deployment"]["finishedAt"]
            ):
                pass
            assert pushed == rest

            # The WebSocket of changes names the application, and carries its events.
            rest_events = (await client.get(f"/api/v1/apps/{APP}/events")).json()["events"]
            notices, sent_events = [], []
            async with asyncio.timeout(120):
                while len(sent_events) < len(rest_events) or not notices:
                    message = json.loads(await changes.recv())
                    notices += message.get("changes", [])
                    sent_events += message.get("events", [])
            assert rest_events
            assert sent_events[: len(rest_events)] == rest_events
            assert [await events.receive_value() for _ in rest_events] == convert_rest(rest_events, "AppEvent")
            assert notices[0] == {"kind": "app", "name": APP}
        assert await read_page() == "ok\n"

        numbers, cursor = [], None
        for _ in range(3):
            async with open_socket(url, token) as socket:
                await socket.subscribe(LOGS, app=APP, cursor=cursor)
                results = [await socket.receive_line() for _ in range(4)]
            # The cursor of the second line makes the next connection repeat the other two.
            numbers, cursor = [*numbers, *(int(each["line"]["text"]) for each in results[:2])], results[1]["cursor"]
        assert numbers == list(range(numbers[0], numbers[0] + 6))

        source.write("iarnet.yaml", render_manifest(server(command=SERVE.replace("ok", "new")), COUNTER)).commit()
        await change("deployApplication", 'input: { onFailure: "rollback" }')
        assert await read_page() == "new\n"
        await change("rollBackApplication")
        assert await read_page() == "ok\n"
        await change("scaleApplication", "input: { replicas: { web: 2 } }")
        await change("restartApplication", 'input: { component: "web" }')
        assert len(running.instances(APP)) == 3
        await change("stopApplication")
        assert (await fetch(client, state_query))["status"] == "stopped"
        await change("startApplication")
        assert [each["name"] for each in await fetch(client, "{ nodes { name } }")] == [
            (await fetch(client, "{ node { node } }"))["node"]
        ]
        await change("deleteApplication", "keepData: false")
        assert await fetch(client, "{ applications { total } }") == {"total": 0}
