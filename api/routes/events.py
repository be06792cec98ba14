"""Routes that list and stream the events of an application or of the node."""

import asyncio
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Header, Query
from fastapi.responses import StreamingResponse
from fastapi.sse import ServerSentEvent

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import AccessibleProjectsDep, require
from api.router import Router
from api.schemas.requests import MAX_ID
from api.streaming.sse import sse_openapi_responses, sse_response
from iarnet.errors import NotFound
from iarnet.models.app import AppEvent
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.project import ProjectFilter

router = Router(prefix="/api/v1", tags=["events"])

_POLL_INTERVAL_S = 0.5
_SCAN_BATCH_SIZE = 250


class EventList(Value):
    """List of events, oldest first."""

    events: list[AppEvent]


class EventPage(Value):
    """A page of events, newest first. `next_before` selects the next page, and is null on the last."""

    events: list[AppEvent]
    next_before: int | None


@router.get(
    "/apps/{app}/events",
    operation_id="listEvents",
    summary="List or follow events",
    response_model=EventList,
    responses=error_responses(NotFound) | sse_openapi_responses({"event": AppEvent}, json_model=EventList),
    dependencies=[require("app.read", "app")],
)
async def list_events(
    app: AppName,
    context: ContextDep,
    projects: AccessibleProjectsDep,
    *,
    after: int = Query(0, ge=0, le=MAX_ID),
    limit: int = Query(200, ge=1, le=1000),
    follow: bool = False,
    last_event_id: Annotated[str | None, Header(pattern=r"^\d{1,9}$")] = None,
) -> EventList | StreamingResponse:
    """Return an application's events, even after it is deleted; with `follow`, stream them.

    `after` or the `Last-Event-ID` header resumes after an event ID.
    """
    after = max(after, int(last_event_id or 0))
    found = await context.store.events.list(app, after=after, limit=limit)
    if not found:
        await context.store.apps.get(app)
    return sse_response(_follow_events(context, app, after, projects)) if follow else EventList(events=found)


@router.get(
    "/apps/{app}/events/recent",
    operation_id="listRecentEvents",
    summary="Search events, newest first",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_recent_events(
    app: AppName,
    context: ContextDep,
    *,
    before: int = Query(MAX_ID, ge=1, le=MAX_ID, description="Return only events with a lower ID."),
    limit: int = Query(100, ge=1, le=1000),
    component: ComponentName | None = None,
    search: Annotated[PlainText, Query(description="Words in the kind, message, actor or instance.")] = "",
) -> EventPage:
    """Return an application's newest matching events, even after it is deleted."""
    found: list[AppEvent] = []
    while len(found) <= limit and (batch := await context.store.events.list_before(app, before, _SCAN_BATCH_SIZE)):
        found += [each for each in batch if component in (None, each.component) and _matches_search(each, search)]
        before = batch[-1].id
    if not found and not await context.store.events.list(app, limit=1):
        await context.store.apps.get(app)
    return EventPage(events=found[:limit], next_before=found[limit - 1].id if len(found) > limit else None)


@router.get(
    "/node/events",
    operation_id="listNodeEvents",
    summary="List or follow node events",
    response_model=EventList,
    responses=error_responses() | sse_openapi_responses({"event": AppEvent}, json_model=EventList),
    dependencies=[require("peer.read", "peer")],
)
async def list_node_events(
    context: ContextDep,
    after: int = Query(0, ge=0, le=MAX_ID),
    limit: int = Query(200, ge=1, le=1000),
    follow: bool = False,
    last_event_id: Annotated[str | None, Header(pattern=r"^\d{1,9}$")] = None,
) -> EventList | StreamingResponse:
    """Return the joins, failures, returns, departures and revocations of peers; with `follow`, stream them.

    `data.node` names the node that observed an event.
    """
    after = max(after, int(last_event_id or 0))
    if follow:
        return sse_response(_follow_events(context, "", after, None))
    return EventList(events=await context.store.events.list("", after=after, limit=limit))


@router.get(
    "/node/events/recent",
    operation_id="listRecentNodeEvents",
    summary="List node events, newest first",
    responses=error_responses(),
    dependencies=[require("peer.read", "peer")],
)
async def list_recent_node_events(
    context: ContextDep,
    before: int = Query(MAX_ID, ge=1, le=MAX_ID, description="Return only events with a lower ID."),
    limit: int = Query(100, ge=1, le=1000),
) -> EventPage:
    """Return the newest events about peers and this node's membership."""
    found = await context.store.events.list_before("", before, limit + 1)
    return EventPage(events=[*found[:limit]], next_before=found[limit - 1].id if len(found) > limit else None)


async def _follow_events(
    context: ContextDep, app: str, after: int, projects: ProjectFilter
) -> AsyncIterator[ServerSentEvent]:
    while True:
        # The name may pass to another project while the stream is open.
        for event in await context.store.events.list(app, after=after, projects=projects):
            yield ServerSentEvent(event="event", data=event, id=str(event.id))
            after = event.id
        await asyncio.sleep(_POLL_INTERVAL_S)


def _matches_search(event: AppEvent, search: str) -> bool:
    text = " ".join((event.kind, event.message, event.actor, event.instance)).casefold()
    return all(word in text for word in search.casefold().split())
