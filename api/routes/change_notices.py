"""The WebSocket that pushes state changes and events. Its messages are described in docs/live-updates.md."""

import asyncio
from contextlib import suppress
from typing import Annotated

from fastapi import Query, WebSocket, WebSocketDisconnect, status

from api.deps import ContextDep
from api.permissions import PrincipalDep, VisibleProjectsDep, require
from api.router import Router
from api.schemas.requests import MAX_ID
from api.streaming.change_feed import ChangeFeed, Subscription
from api.streaming.notice_filter import NoticeFilter
from iarnet.errors import StoreUnavailable
from iarnet.models.base import AppName
from iarnet.store.interfaces.apps import EventRepository

router = Router(prefix="/api/v1", tags=["events"])

_MIN_MESSAGE_INTERVAL_S = 0.1
"""A client reads the state again for each message, so changes in quick succession are sent together."""


@router.websocket("/changes", dependencies=[require("app.read", "app")])
async def follow_changes(
    socket: WebSocket,
    context: ContextDep,
    principal: PrincipalDep,
    projects: VisibleProjectsDep,
    *,
    app: AppName | None = None,
    events: bool = False,
    after: Annotated[int | None, Query(ge=0, le=MAX_ID)] = None,
) -> None:
    """Send the subjects of changes. With `events`, also send new events; with `after`, those after that ID."""
    if events and after is None:
        after = await context.store.events.get_last_id()
    await socket.accept()
    feed: ChangeFeed = socket.app.state.change_feed
    notices = NoticeFilter(context.store.projects, principal, projects)
    with feed.subscribe(app) as subscription:
        tasks = (
            asyncio.create_task(
                _send_changes(socket, subscription, notices, context.store.events, app=app, after=after)
            ),
            asyncio.create_task(_wait_for_disconnect(socket)),
        )
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
    with suppress(WebSocketDisconnect):
        try:
            for task in done:
                task.result()
        except StoreUnavailable as error:
            await socket.close(status.WS_1013_TRY_AGAIN_LATER, error.code)


async def _send_changes(
    socket: WebSocket,
    subscription: Subscription,
    notices: NoticeFilter,
    events: EventRepository,
    *,
    app: str | None,
    after: int | None,
) -> None:
    """Send until cancelled. A send waits for a slow client, while the subscription merges what follows."""
    while True:
        batch = await notices.apply(await subscription.take())
        if batch == frozenset():
            continue
        await socket.send_json(
            {"reset": True} if batch is None else {"changes": [n._asdict() for n in sorted(batch)]}
        )
        while after is not None and (found := await events.list(app, after=after, projects=notices.projects)):
            readable = (event for event in found if event.app or notices.principal.is_allowed("peer.read"))
            await socket.send_json({"events": [event.model_dump(mode="json") for event in readable]})
            after = found[-1].id
        await asyncio.sleep(_MIN_MESSAGE_INTERVAL_S)


async def _wait_for_disconnect(socket: WebSocket) -> None:
    while (await socket.receive())["type"] != "websocket.disconnect":
        pass
