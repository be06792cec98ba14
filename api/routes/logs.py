"""Routes for instance logs and build logs."""

from datetime import UTC, datetime
from functools import partial
from typing import Annotated

from fastapi import Header, Query
from fastapi.responses import StreamingResponse
from pydantic import AwareDatetime, Field, TypeAdapter, ValidationError

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.streaming.log_position import EPOCH, LogPosition
from api.streaming.sse import sse_openapi_responses, sse_response
from api.views.apps import load_app_records
from api.views.logs import MAX_BUFFERED_TAIL, LogEntry, LogMarker, LogProblem, LogReader, LogSelection, MergedLog
from api.views.replication import find_replication_template
from iarnet.errors import InvalidInput, NotFound, ProviderUnavailable
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.instance import Instance
from iarnet.store.base import Store

router = Router(prefix="/api/v1/apps/{app}", tags=["logs"])

_MAX_FOLLOWED_TAIL = 100_000
_SEARCH = "Include only lines that contain this text, in any case. It is not a pattern."
_CURSOR_TIME = TypeAdapter[datetime](AwareDatetime)
_AFTER = "With `follow`, resume an instance after the `time` of its last received line: `INSTANCE@TIME`."
_RESUMABLE = "With `follow`, give each event an ID for `Last-Event-ID`, and add the events `position` and `end`."
_LAST_EVENT_ID = "With `resumable`, continue after this event. `tail` then no longer limits the lines."


class BuildLogView(Value):
    """Output of a component's image build."""

    component: str
    lines: tuple[str, ...] = Field(examples=[["Step 1/5 : FROM node:20-slim"]])


@router.get(
    "/logs",
    operation_id="getLogs",
    summary="Get or follow logs",
    response_model=MergedLog,
    responses=error_responses(NotFound, ProviderUnavailable)
    | sse_openapi_responses(
        {"line": LogEntry, "problem": LogProblem, "position": LogMarker, "end": LogMarker}, json_model=MergedLog
    ),
    dependencies=[require("logs.read", "app")],
)
async def get_logs(
    app: AppName,
    context: ContextDep,
    component: ComponentName | None = None,
    tail: int = Query(200, ge=0, le=_MAX_FOLLOWED_TAIL, description=f"At most {MAX_BUFFERED_TAIL} without `follow`."),
    follow: bool = False,
    after: Annotated[tuple[PlainText, ...], Query(max_length=1000, description=_AFTER)] = (),
    since: Annotated[AwareDatetime | None, Query(description="Include only lines from this time on.")] = None,
    until: Annotated[AwareDatetime | None, Query(description="Include only lines before this time.")] = None,
    search: Annotated[str, Query(max_length=200, description=_SEARCH)] = "",
    resumable: Annotated[bool, Query(description=_RESUMABLE)] = False,
    last_event_id: Annotated[str | None, Header(description=_LAST_EVENT_ID)] = None,
) -> MergedLog | StreamingResponse:
    """Return the last `tail` matching lines of each replica; with `follow`, stream new lines too.

    The retained lines of former instances and of scheduled jobs are included.
    """
    since, until = _to_utc(since, "since"), _to_utc(until, "until")
    if until and (follow or (since and since >= until)):
        message = "`until` cannot be combined with `follow`." if follow else "`until` must be later than `since`."
        raise InvalidInput(message, where="until", hint="Omit `until`.")
    if resumable and (after or not follow):
        message = "`resumable` requires `follow`, and cannot be combined with `after`."
        raise InvalidInput(message, where="resumable", hint="Add `follow=true`, and omit `after`.")
    if last_event_id and not resumable:
        message = "`Last-Event-ID` requires `resumable`."
        raise InvalidInput(message, where="Last-Event-ID", hint="Add `follow=true&resumable=true`.")
    if await find_replication_template(context, app, component):
        component = None  # the address of a replicated resource stands for all its members
    selection = LogSelection(app, component, tail, since, until, search)
    if not follow:
        if after or tail > MAX_BUFFERED_TAIL:
            message = f"`after` and a `tail` above {MAX_BUFFERED_TAIL} require `follow`."
            raise InvalidInput(message, where="after" if after else "tail", hint="Add `follow=true`.")
        return await read_log_tail(context, selection)
    cursors = dict(map(_parse_cursor, after))
    position = LogPosition.decode(last_event_id) if last_event_id else None
    await _find_logged_instances(context.store, app, component)  # report 404 before streaming
    poll = partial(_poll_instances, context.store, app, component)
    reader = LogReader(context, selection)
    return sse_response(reader.follow_resumable(poll, position) if resumable else reader.follow(poll, cursors))


@router.get(
    "/components/{component}/build-log",
    operation_id="getBuildLog",
    summary="Get a build log",
    responses=error_responses(NotFound),
    dependencies=[require("logs.read", "app")],
)
async def get_build_log(app: AppName, component: ComponentName, context: ContextDep) -> BuildLogView:
    """Return the output of a component's current or last build."""
    await context.store.apps.get(app)
    lines = await context.store.events.get_build_log(app, component)
    if not lines:
        hint = "Components with a prebuilt image are not built, and a build that just started has no output yet."
        raise NotFound(f"Component {component!r} has no build log.", where=f"{app}/{component}", hint=hint)
    redact = await context.secrets.load_app_redactor(app)
    return BuildLogView(component=component, lines=tuple(redact(line) for line in lines))


async def read_log_tail(context: ApiContext, selection: LogSelection) -> MergedLog:
    """Return the selected lines of current and former instances. Raises `NotFound`."""
    instances = await _find_logged_instances(context.store, selection.app, selection.component)
    last = await context.store.deployments.list(selection.app, limit=1)
    return await LogReader(context, selection).read(instances, next(iter(last), None))


async def _find_logged_instances(store: Store, app: str, component: str | None) -> list[Instance]:
    """Return the current instances. A job or a removed component has none, but may have retained lines."""
    try:
        return await find_instances(store, app, component)
    except NotFound:
        if any(chunk.source.component == component for chunk in await store.app_logs.list_chunks(app)):
            return []
        raise


def _to_utc(time: datetime | None, where: str) -> datetime | None:
    """Convert a time to UTC. Engines accept no time before 1970, and no line is that old."""
    try:
        return time and max(time.astimezone(UTC), EPOCH)
    except OverflowError:
        hint = "Use a time such as 2026-01-31T12:00:00Z."
        raise InvalidInput(f"`{where}` is out of range.", where=where, hint=hint) from None


def _parse_cursor(cursor: str) -> tuple[str, datetime]:
    instance, _, time = cursor.rpartition("@")
    try:
        if instance:
            return instance, _CURSOR_TIME.validate_python(time).astimezone(UTC)
    except (ValidationError, OverflowError):
        pass
    hint = "Use INSTANCE@TIME, such as `iarnet-shop-web-r1-0@2026-01-31T12:00:00.123456Z`."
    raise InvalidInput(f"Invalid log cursor {cursor!r}.", where="after", hint=hint)


async def _poll_instances(store: Store, app: str, component: str | None) -> list[Instance] | None:
    """Return the current instances, or None once the application is stopped or deleted."""
    try:
        status = (await store.apps.get(app)).status
    except NotFound:
        return None
    if status in ("idle", "importing", "stopped", "deleting"):
        return None
    return [i for i in await store.instances.list(app=app) if component in (None, i.component)]


async def find_instances(store: Store, app: str, component: str | None) -> list[Instance]:
    """Return the instances of an application or component. Raises `NotFound` if either does not exist."""
    records = await load_app_records(store, await store.apps.get(app))
    if component is None:
        return records.instances
    names = {i.component for i in records.instances} | {
        c.name for part in (records.revision, records.analysis) if part for c in part.components
    }
    if component not in names:
        hint = (
            f"Available components: {', '.join(sorted(names))}."
            if names
            else "The application has no components yet."
        )
        raise NotFound(f"Application {app!r} has no component {component!r}.", where=component, hint=hint)
    return [i for i in records.instances if i.component == component]
