"""Activities of `Gossip`: follow the feed of peer changes, and update the discovered providers."""

import asyncio
from collections.abc import Iterator

from temporalio import activity
from temporalio.client import Client
from temporalio.exceptions import ApplicationError, ApplicationErrorCategory
from temporalio.service import RPCError, RPCStatusCode

from activities.heartbeat import WATCH_INTERVAL_S
from iarnet.models.peer_feed import (
    MAX_BATCH_BYTES,
    FollowPeersInput,
    PeerChange,
    PeerChangeBatch,
    PeerTableSize,
    SyncProvidersInput,
)
from iarnet.store.interfaces.peers import PeerRepository

# The workflow cancels the activity only after a batch, so heartbeats can be rarer while the feed is quiet.
_HEARTBEAT_INTERVAL_S = 1.0
# Changes that arrive during this pause share a signal, which bounds the history's growth while a network churns.
_BATCH_INTERVAL_S = 0.1
# Room for the batch's other fields.
_ENVELOPE_BYTES = 2000


class GossipActivities:
    """Activities of the `Gossip` workflow."""

    def __init__(self, peers: PeerRepository, client: Client) -> None:
        self._peers = peers
        self._client = client
        self._attachments: dict[str, object] = {}

    @activity.defn
    async def follow_peers(self, request: FollowPeersInput) -> None:
        """Signal the changes after the cursor to the calling workflow, until that has ended.

        The cursor is saved in the heartbeat details, so a retry resumes near it; the workflow drops duplicates.

        Raises:
            ApplicationError: A newer attempt has attached to the feed. Temporal may have given up on this one without
                its knowledge.
        """
        info = activity.info()
        cursor: int = info.heartbeat_details[0] if info.heartbeat_details else request.cursor
        run = self._client.get_workflow_handle(f"gossip.{request.node}", run_id=info.workflow_run_id)
        attachment = self._attachments[request.node] = object()
        # If the database was replaced or restored, the cursor may fit its feed by coincidence and skip changes.
        await self._peers.sync_providers(request.node)
        wait_s = _HEARTBEAT_INTERVAL_S
        while True:
            activity.heartbeat(cursor)
            found = await self._peers.read_changes(request.node, cursor, wait_s=wait_s)
            wait_s = WATCH_INTERVAL_S
            if self._attachments[request.node] is not attachment:
                raise ApplicationError(
                    "A newer attempt follows the feed.", type="Superseded", category=ApplicationErrorCategory.BENIGN
                )
            for batch in split_batch(found):
                try:
                    await run.signal("peer_changes", batch)
                except RPCError as error:
                    if error.status != RPCStatusCode.NOT_FOUND:
                        raise
                    return
                cursor, wait_s = batch.cursor, _HEARTBEAT_INTERVAL_S
                await asyncio.sleep(_BATCH_INTERVAL_S)

    @activity.defn
    async def sync_discovered_providers(self, request: SyncProvidersInput) -> PeerTableSize:
        """Update the discovered providers from the peer table, and return the size of both tables."""
        return await self._peers.sync_providers(request.node, request.peer_ids)


def split_batch(batch: PeerChangeBatch) -> Iterator[PeerChangeBatch]:
    """Yield consecutive batches whose payloads are at most `MAX_BATCH_BYTES`, or nothing if there is no news."""
    if batch.resynchronize:
        yield batch
        return
    after, size = batch.after, _ENVELOPE_BYTES
    pending: list[PeerChange] = []
    for change in batch.changes:
        change_bytes = len(change.model_dump_json().encode()) + 1
        if pending and size + change_bytes > MAX_BATCH_BYTES:
            yield PeerChangeBatch(after=after, cursor=pending[-1].number, changes=tuple(pending))
            after, size, pending = pending[-1].number, _ENVELOPE_BYTES, []
        pending.append(change)
        size += change_bytes
    if pending:
        yield PeerChangeBatch(after=after, cursor=batch.cursor, changes=tuple(pending))
