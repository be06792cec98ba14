"""Runs the node's membership in a network."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import datetime

import structlog

from iarnet.config.sections import parse_address
from iarnet.config.settings import Settings
from iarnet.errors import StoreUnavailable
from iarnet.models.app import AppEvent
from iarnet.network.membership.service import Membership
from iarnet.store.interfaces.apps import EventRepository

_EVENT_FLUSH_TIMEOUT_S = 2.0
log = structlog.get_logger()


@asynccontextmanager
async def open_membership(
    settings: Settings,
    clock: Callable[[], datetime],
    events: EventRepository | None = None,
    save: Callable[[], Awaitable[None]] | None = None,
) -> AsyncIterator[Membership]:
    """Load the node's identity, and run its join listener, zero-touch join and renewals during the block.

    The caller sets `Membership.hooks`, and then reads the current state once. Membership events go to `events`.

    Raises:
        InvalidConfig: The stored key or membership is damaged.
    """
    writes: set[asyncio.Task[None]] = set()

    def record_event(kind: str, message: str, actor: str) -> None:
        # In the background, because renewing must work while the database is down.
        if events is not None:
            data = {"node": settings.node_name}
            event = AppEvent(time=clock(), app="", kind=kind, actor=actor, message=message, data=data)
            writes.add(write := asyncio.create_task(_store_event(events, event)))
            write.add_done_callback(writes.discard)

    peer_host = "" if settings.peer_listen_addr == "none" else parse_address(settings.peer_listen_addr).host
    membership = Membership(
        settings.data_dir / "network",
        settings.network,
        name=settings.node_name,
        listen_host=peer_host or "0.0.0.0",
        clock=clock,
        on_event=record_event,
        save=save,
    )
    task = asyncio.create_task(membership.run())
    try:
        yield membership
    finally:
        task.cancel()
        await asyncio.wait([task])
        if writes:
            await asyncio.wait(writes, timeout=_EVENT_FLUSH_TIMEOUT_S)


async def _store_event(events: EventRepository, event: AppEvent) -> None:
    try:
        await events.add(event)
    except StoreUnavailable as error:
        log.warning("membership event not stored", kind=event.kind, reason=error.message)
