"""Runs one client call for `tests/e2e/api/test_sdks.py`, which describes the arguments and the output."""

import asyncio
import json
import sys

from iarnet_client import AsyncClient, Client, IarnetError
from iarnet_client.generated.api.applications import create_app, delete_app
from iarnet_client.generated.models import CreateAppBody, RunAccepted


def emit(value: object) -> None:
    print(json.dumps(value), flush=True)


def run_sync(client: Client, command: str, first: str, second: str = "") -> None:
    match command:
        case "delete-app":
            delete_app.sync(first, client=client)
        case "create-app":
            emit(create_app.sync(client=client, body=CreateAppBody(url=first), idempotency_key=second).run_id)
        case "wait-run":
            emit(client.wait_for_run(RunAccepted(workflow_id=first, run_id=second, follow="")).status)
        case "wait-task":
            task = client.wait_for_task(first, timeout_s=float(second))
            emit([task.state, task.exit_code])
        case "logs" | "task-logs":
            for line in client.follow_logs(first, tail=5) if command == "logs" else client.follow_task_logs(first):
                emit(line.text)


async def run_async(client: AsyncClient, command: str, first: str, second: str = "") -> None:
    match command:
        case "delete-app":
            await delete_app.asyncio(first, client=client)
        case "create-app":
            created = await create_app.asyncio(client=client, body=CreateAppBody(url=first), idempotency_key=second)
            emit(created.run_id)
        case "wait-run":
            emit((await client.wait_for_run(RunAccepted(workflow_id=first, run_id=second, follow=""))).status)
        case "wait-task":
            task = await client.wait_for_task(first, timeout_s=float(second))
            emit([task.state, task.exit_code])
        case "logs" | "task-logs":
            lines = client.follow_logs(first, tail=5) if command == "logs" else client.follow_task_logs(first)
            async for line in lines:
                emit(line.text)


def main(mode: str, url: str, token: str, reconnect_s: str, *call: str) -> None:
    try:
        if mode == "sync":
            run_sync(Client(url, token, reconnect_s=float(reconnect_s)), *call)
        else:
            asyncio.run(run_async(AsyncClient(url, token, reconnect_s=float(reconnect_s)), *call))
    except TimeoutError:
        emit("timeout")
    except IarnetError as error:
        fields = {name: getattr(error, name) for name in ("message", "where", "hint", "status")}
        emit({"code": type(error).__name__, **fields})


if __name__ == "__main__":
    main(*sys.argv[1:])
