"""Runs the node's membership in a network."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import datetime

import structlog

from iarnet.config.sections import parse_address
from iarnet.config.settings import Settings
from iarnet.network.membership.service import Membership

log = structlog.get_logger()


@asynccontextmanager
async def open_membership(settings: Settings, clock: Callable[[], datetime]) -> AsyncIterator[Membership]:
    """Load the node's identity, and run its join listener, zero-touch join and renewals during the block.

    The caller sets `Membership.hooks`, and then reads the current state once.

    Raises:
        InvalidConfig: The stored key or membership is damaged.
    """
    peer_host = "" if settings.peer_listen_addr == "none" else parse_address(settings.peer_listen_addr).host
    membership = Membership(
        settings.data_dir / "network",
        settings.network,
        name=settings.node_name,
        listen_host=peer_host or "0.0.0.0",
        clock=clock,
    )
    task = asyncio.create_task(membership.run())
    task.add_done_callback(_log_failure)
    try:
        yield membership
    finally:
        task.cancel()
        await asyncio.wait([task])


def _log_failure(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()):
        log.error("membership maintenance failed", exc_info=error)
