"""A follower forwards requests to its leader, over real sockets and mutual TLS."""

import asyncio
import hashlib
import ssl
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import httpx
import pytest
from fastapi import FastAPI
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Route, WebSocketRoute
from starlette.websockets import WebSocket, WebSocketDisconnect
from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed, InvalidStatus

from api.app import create_app
from api.context import ApiContext
from api.internal.forwarding_api import ForwardingApi
from api.internal.transport import derive_internal_tls
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.runtime.connection_limits import ConnectionLimits
from iarnet.runtime.controllers import ControllerStatus
from tests.support.conditions import wait_until
from tests.support.node.linked_processes import LinkedProcess, LinkedProcesses
from tests.support.stores import new_store
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import GIT, TOKEN, api_context, app, app_cache  # noqa: F401

CHUNK = b"x" * 65536
# Far more than the buffers of four sockets.
CHUNKS = 1500


@dataclass
class Backend:
    """The routes of a leader, which record what reaches them."""

    events: list[object] = field(default_factory=list)
    produced: int = 0
    may_continue: asyncio.Event = field(default_factory=asyncio.Event)

    def create_app(self) -> Starlette:
        routes = [
            Route("/hang", self.hang, methods=["GET", "PUT"]),
            Route("/upload", self.upload, methods=["PUT"]),
            Route("/refuse", self.refuse, methods=["PUT"]),
            Route("/download", self.download),
            Route("/events", self.stream_events),
            WebSocketRoute("/echo", self.echo),
        ]
        return Starlette(routes=routes)

    async def hang(self, request: Request) -> Response:
        self.events.append(request.method)
        await self.may_continue.wait()
        return Response("done")

    async def upload(self, request: Request) -> Response:
        await self.may_continue.wait()
        digest = hashlib.sha256()
        try:
            async for chunk in request.stream():
                self.events[:] = ["reading"]
                digest.update(chunk)
        except ClientDisconnect:
            self.events.append("incomplete")
        return Response(digest.hexdigest())

    async def refuse(self, request: Request) -> Response:
        await anext(request.stream())
        return Response("too large", 413)

    async def produce(self) -> AsyncIterator[bytes]:
        for self.produced in range(1, CHUNKS + 1):
            yield CHUNK

    async def download(self, _: Request) -> Response:
        return StreamingResponse(self.produce())

    async def stream_events(self, _: Request) -> Response:
        async def events() -> AsyncIterator[bytes]:
            try:
                yield b"data: first\n\n"
                await asyncio.Event().wait()
            finally:
                self.events.append("ended")

        return StreamingResponse(events(), media_type="text/event-stream")

    async def echo(self, socket: WebSocket) -> None:
        if "deny" in socket.query_params:
            return await socket.send_denial_response(JSONResponse({"code": "Conflict"}, 409))
        await socket.accept()
        try:
            while (text := await socket.receive_text()) != "close":
                await socket.send_bytes(text.encode())
        except WebSocketDisconnect as closed:
            return self.events.append(closed.code)
        return await socket.close(4001, "as asked")

    async def wait_for_stall(self) -> int:
        seen = -1
        while seen != self.produced or not seen:
            seen = self.produced
            await asyncio.sleep(0.2)
        return seen


@dataclass
class Node:
    processes: LinkedProcesses
    leader: LinkedProcess
    follower: LinkedProcess
    api: ForwardingApi
    address: str
    http: httpx.AsyncClient
    now: list[datetime]

    async def lead(self, process: LinkedProcess | None = None) -> Backend:
        backend, process = Backend(), process or self.leader
        await process.stack.enter_async_context(process.internal.api.lead(backend.create_app()))
        self.processes.stack.callback(backend.may_continue.set)
        await self.processes.elect(process)
        return backend

    def connect(self, path: str) -> connect:
        return connect(f"ws://{self.address}{path}", additional_headers=bearer(TOKEN), proxy=None)


@pytest.fixture
async def node(app: FastAPI, tmp_path: Path) -> AsyncIterator[Node]:  # noqa: F811
    now = [datetime.now(UTC)]
    async with AsyncExitStack() as stack:
        store = await new_store(tmp_path / "processes.db", lambda: now[0])
        stack.push_async_callback(store.aclose)
        processes = LinkedProcesses(stack, store, tmp_path)
        leader, follower = await processes.start("leader"), await processes.start("follower")
        api, address = await processes.serve(follower, app, ConnectionLimits(memory_bytes=4 << 20))
        # Another loopback address than the one from which the follower connects.
        transport = httpx.AsyncHTTPTransport(local_address="127.0.0.7")
        async with httpx.AsyncClient(
            base_url=f"http://{address}", headers=bearer(TOKEN), transport=transport, timeout=60
        ) as http:
            yield Node(processes, leader, follower, api, address, http, now)


async def test_leader_sees_the_clients_address_and_the_followers_hosts(
    node: Node,
    app: FastAPI,  # noqa: F811
    api_context: ApiContext,  # noqa: F811
) -> None:
    watch, client = node.follower.internal.watch, node.api.client
    app.state.context = replace(
        api_context,
        allowed_hosts=("follower.example.com",),
        public_url="https://follower.example.com",
        get_process_table=lambda: watch.table,
        check_leader=lambda: client.list_failing_controllers(watch.leader),
    )
    full = create_app(replace(api_context, node="the-leader", get_process_table=lambda: watch.table))
    await node.processes.elect(node.leader)
    async with node.leader.internal.api.lead(full, lambda: [ControllerStatus("mesh", is_failing=True, errors=1)]):
        identity = (await node.http.get("/api/v1/node")).json()
        assert (identity["node"], identity["public_url"]) == ("the-leader", "https://follower.example.com")
        statuses = {each["name"]: each["status"] for each in identity["processes"]["items"]}
        assert statuses == {"leader": "leader", "follower": "follower"}
        assert 'iarnet_processes{status="follower"} 1.0' in (await node.http.get("/metrics")).text

        forged = {"host": "follower.example.com", "x-forwarded-for": "192.0.2.1", "x-iarnet-request": "e30="}
        assert (await node.http.post("/api/v1/projects", json={"name": "lab"}, headers=forged)).status_code == 201
        records = (await node.http.get("/api/v1/audit")).json()["records"]
        assert {each["source"] for each in records} == {"127.0.0.7"}
        query = await node.http.post("/graphql", json={"query": "{ node { node } }"}, headers=forged)
        assert query.json() == {"data": {"node": {"node": "the-leader"}}}

        assert (await node.http.get("/api/v1/node", headers={"host": "node.example.com"})).status_code == 403
        assert (await node.http.get("/api/v1/node", headers=bearer("wrong"))).status_code == 401
        assert (await node.http.get("/engine")).status_code == 404
        viewer = bearer(await add_user(api_context, "vera", "viewer"))
        assert (await node.http.post("/api/v1/projects", json={"name": "x"}, headers=viewer)).status_code == 403

        cookie = {"cookie": "large=" + "c" * 7000}
        url, offered = f"ws://{node.address}/api/v1/changes", ["iarnet.v1", "other"]
        async with connect(url, additional_headers=viewer | cookie, subprotocols=offered, proxy=None) as socket:
            assert socket.subprotocol == "iarnet.v1"
            assert await socket.recv()

        health = (await node.http.get("/api/health")).json()
        assert (health["failing_controllers"], health["processes"]["is_leader_reachable"]) == (["mesh"], True)
    assert not (await node.http.get("/api/health")).json()["processes"]["is_leader_reachable"]


async def test_internal_listener_admits_only_processes_with_the_nodes_key(node: Node) -> None:
    await node.lead()
    anonymous, stranger = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), derive_internal_tls(b"x" * 32).client
    for context in (anonymous, stranger):
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        async with httpx.AsyncClient(verify=context, trust_env=False) as http:
            with pytest.raises((httpx.TransportError, ssl.SSLError)):
                await http.get(f"https://{node.leader.record.address}/status")

    impostor = await node.lead(await node.processes.start("impostor", key=b"x" * 32))
    node.api.wait_s = 0
    assert (await node.http.put("/hang")).json()["code"] == "LeaderUnavailable"
    assert impostor.events == []


async def test_large_bodies_move_at_the_pace_of_their_reader(node: Node) -> None:
    backend, expected = await node.lead(), hashlib.sha256(CHUNK * CHUNKS).hexdigest()
    async with node.http.stream("GET", "/download") as response:
        assert await backend.wait_for_stall() < CHUNKS
        assert hashlib.sha256(await response.aread()).hexdigest() == expected

    backend.produced = 0
    upload = asyncio.create_task(node.http.put("/upload", content=backend.produce()))
    assert await backend.wait_for_stall() < CHUNKS
    backend.may_continue.set()
    assert (await upload).text == expected

    assert (await node.http.put("/refuse", content=CHUNK * 100)).text == "too large"
    with pytest.raises(httpx.TransportError):  # above the limit of anonymous connections
        await node.http.put("/upload", content=backend.produce(), headers=bearer("wrong"))
    await wait_until(lambda: "incomplete" in backend.events)


async def test_stream_ends_in_the_leader_when_its_client_leaves(node: Node) -> None:
    backend = await node.lead()
    for body in (None, b"unread"):
        backend.events.clear()
        async with node.http.stream("GET", "/events", content=body) as response:
            assert await anext(response.aiter_bytes()) == b"data: first\n\n"
        await wait_until(lambda: backend.events == ["ended"])


async def test_websocket_keeps_its_messages_close_codes_and_refusals(node: Node) -> None:
    backend = await node.lead()
    async with node.connect("/echo") as socket:
        for text in ("é", "close"):
            await socket.send(text)
        assert await socket.recv() == "é".encode()
        await socket.wait_closed()
        assert (socket.close_code, socket.close_reason) == (4001, "as asked")
    async with node.connect("/echo") as socket:
        await socket.close(4002)
    await wait_until(lambda: backend.events == [4002])
    with pytest.raises(InvalidStatus) as refused:
        await node.connect("/echo?deny")
    assert (refused.value.response.status_code, refused.value.response.body) == (409, b'{"code":"Conflict"}')


async def test_without_a_leader_only_the_store_answers(node: Node) -> None:
    node.api.wait_s = 0
    await node.processes.elect(node.leader)  # it is still starting
    assert (await node.http.post("/api/v1/projects", json={"name": "lab"})).status_code == 201
    assert (await node.http.get("/api/v1/apps")).json()["apps"] == []
    for path in ("/api/v1/network", "/api/v1/apps/shop/logs", "/api/v1/providers", "/metrics"):
        response = await node.http.get(path)
        assert (response.status_code, response.json()["code"]) == (503, "LeaderUnavailable")
        assert response.headers["retry-after"]
    assert (await node.http.post("/api/v1/apps/shop/plan")).json()["code"] == "LeaderUnavailable"
    assert "leader" in (await node.http.post("/v1/embeddings", json={})).json()["error"]["message"]
    with pytest.raises(InvalidStatus, match="503"):
        await node.connect("/api/v1/apps/shop/components/web/exec")


async def test_without_a_leader_another_members_application_is_not_denied(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    record = ControlRecord.model_construct(claim=ControlClaim.model_construct(app="theirs", is_deleted=False))
    entries = AsyncMock(return_value=[ControlEntry.model_construct(record=record)])
    monkeypatch.setattr(node.api.local.state.context.store.controls, "list", entries)
    node.api.wait_s = 0
    responses = [await node.http.get(f"/api/v1/apps{path}") for path in ("", "/theirs", "/unknown")]
    assert [each.status_code for each in responses] == [503, 503, 404]


async def test_without_a_leader_the_status_of_a_resource_is_not_guessed(node: Node) -> None:
    store, node.api.wait_s = node.api.local.state.context.store, 0
    for name in ("plain", "database"):
        await store.apps.create(name, GIT)
    store.resources.find = AsyncMock(side_effect=lambda name: name == "database" or None)
    assert [(await node.http.get(f"/api/v1/apps/{name}")).status_code for name in ("plain", "database")] == [200, 503]


@pytest.mark.parametrize("is_own", [False, True], ids=["other-process", "own-process"])
async def test_unsent_request_waits_for_the_next_leader(node: Node, is_own: bool) -> None:
    await node.processes.elect(node.leader)
    await node.leader.stack.aclose()
    upload = asyncio.create_task(node.http.put("/upload", content=CHUNK))
    assert not (await asyncio.wait([upload], timeout=0.3))[0]
    backend = await node.lead(node.follower if is_own else await node.processes.start("next"))
    backend.may_continue.set()
    assert (await upload).text == hashlib.sha256(CHUNK).hexdigest()


async def test_requests_to_a_replaced_leader_end_and_only_reads_are_repeated(node: Node) -> None:
    frozen = await node.lead()
    read, write = (asyncio.create_task(node.http.request(method, "/hang")) for method in ("GET", "PUT"))
    async with node.http.stream("GET", "/events") as stream, node.connect("/echo") as socket:
        await wait_until(lambda: len(frozen.events) == 2)
        successor = await node.lead(await node.processes.start("next"))
        successor.may_continue.set()
        with pytest.raises(httpx.TransportError):
            await stream.aread()
        with pytest.raises(ConnectionClosed, match="1012"):
            await socket.recv()
    assert (await read).text == "done"
    assert "may have taken effect" in (await write).json()["detail"]
    assert successor.events == ["GET"]


async def test_old_heartbeat_ends_a_request_only_once_it_stays_old(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    frozen = await node.lead()
    write = asyncio.create_task(node.http.put("/hang"))
    await wait_until(lambda: frozen.events)
    node.now[0] += timedelta(minutes=1)  # as after an outage of the database
    await node.processes.refresh()
    assert node.follower.internal.watch.leader
    monkeypatch.setattr("api.internal.process_watch._CONFIRMATION_S", 0)
    assert (await write).json()["code"] == "NodeUnreachable"


async def test_end_of_a_term_ends_its_requests(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("api.internal.listener._GRACE_S", 0.1)
    backend, node.api.wait_s = Backend(), 0
    await node.processes.elect(node.leader)
    async with node.leader.internal.api.lead(backend.create_app()):
        requests = [asyncio.create_task(node.http.request(method, "/hang")) for method in ("GET", "PUT")]
        await wait_until(lambda: len(backend.events) == 2)
    assert [(await each).json()["code"] for each in requests] == ["LeaderUnavailable", "NodeUnreachable"]
