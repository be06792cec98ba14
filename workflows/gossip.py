"""The `Gossip` workflow. Workflow ID: `gossip.{node}`. It runs as long as the node exists."""

from collections import Counter

from temporalio import workflow

from activities.gossip import GossipActivities
from activities.options import FOLLOW_PEERS_OPTIONS, SHARED_TASK_QUEUE, WATCH_OPTIONS, provider_watch_task_queue
from iarnet.models.peer_feed import FollowPeersInput, GossipState, PeerChangeBatch, SyncProvidersInput
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_RECENT_CHANGES = 20


@workflow.defn
class Gossip:
    """Workflow that follows the changes of a node's peers and keeps the table of their providers current.

    The gossip protocol itself runs in the node process, so a quiet network adds nothing to the history.
    """

    @single_input_workflow_init
    def __init__(self, state: GossipState) -> None:
        self._state = state
        self._inbox: list[PeerChangeBatch] = []

    @workflow.run
    async def run(self, state: GossipState) -> None:
        """Apply each batch of changes, and continue as new when the history grows."""
        require_workflow_id(f"gossip.{state.node}")
        set_search_attributes(node=state.node)
        self._update_details()
        follower = workflow.start_activity_method(
            GossipActivities.follow_peers,
            FollowPeersInput(node=state.node, cursor=state.cursor),
            task_queue=provider_watch_task_queue(state.node),
            summary=f"follow the peers of {state.node}",
            **FOLLOW_PEERS_OPTIONS,
        )
        while True:
            # No timeout: the workflow waits for changes for as long as its node exists.
            await workflow.wait_condition(lambda: bool(self._inbox) or follower.done())
            if follower.done():
                await follower  # it can only fail; a workflow without a feed must not appear healthy
            await self._apply(self._inbox.pop(0))
            if workflow.info().is_continue_as_new_suggested():
                break
        follower.cancel()
        # No timeout: the activity ends at its next heartbeat, or when that is overdue.
        await workflow.wait([follower])
        # Batches that are still in the inbox lie after the cursor, so the next run reads them from the feed again.
        workflow.continue_as_new(self._state)

    @workflow.signal
    def peer_changes(self, batch: PeerChangeBatch) -> None:
        """Queue a batch of changes."""
        self._inbox.append(batch)

    @workflow.query
    def state(self) -> GossipState:
        """Return the cursor, the numbers of peers, providers and changes, and the most recent changes."""
        return self._state

    async def _apply(self, batch: PeerChangeBatch) -> None:
        state = self._state
        # A retried activity repeats changes. A batch that starts beyond the cursor follows one that was lost.
        changes = tuple(change for change in batch.changes if change.number > state.cursor)
        resynchronize = batch.resynchronize or batch.after > state.cursor
        if not changes and not resynchronize:
            return
        peer_ids = None if resynchronize else tuple(sorted({change.peer_id for change in changes}))
        tables = await workflow.execute_activity_method(
            GossipActivities.sync_discovered_providers,
            SyncProvidersInput(node=state.node, peer_ids=peer_ids),
            task_queue=SHARED_TASK_QUEUE,
            summary="update all discovered providers" if resynchronize else f"apply changes up to {batch.cursor}",
            **WATCH_OPTIONS,
        )
        self._state = GossipState(
            node=state.node,
            cursor=batch.cursor,
            tables=tables,
            changes=Counter(state.changes) + Counter(change.kind for change in changes),
            resynchronizations=state.resynchronizations + resynchronize,
            recent=(*state.recent, *changes)[-_RECENT_CHANGES:],
        )
        self._update_details()

    def _update_details(self) -> None:
        """Update the details in the Temporal web UI. They are Markdown, so they hold no text from peers."""
        state = self._state
        workflow.set_current_details(
            f"Live peers: **{state.tables.peers}**; discovered providers: **{state.tables.providers}**; "
            f"cursor {state.cursor}"
        )
