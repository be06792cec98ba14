"""The `Gossip` workflow with its real activities, a real store and a real Temporal server."""

import asyncio
import dataclasses
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import pytest
from temporalio.client import Client, WorkflowExecutionStatus
from temporalio.exceptions import ApplicationError
from temporalio.testing import ActivityEnvironment

from activities.gossip import GossipActivities
from activities.options import SHARED_TASK_QUEUE
from iarnet.models.network import NodeLoad
from iarnet.models.peer_feed import FollowPeersInput, GossipState, PeerChangeBatch, PeerTableSize
from iarnet.runtime.controllers import ControllerRunner
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store import peers
from iarnet.store.sql import SqlStore
from tests.support.network.peers import LAST_SEEN, build_peer
from tests.support.stores import new_store
from workers import pools
from workers.recovery.missing_workflows import create_gossip_controller, ensure_gossip

clock = partial(datetime.now, UTC)


class Node:
    """A node's store and workers."""

    def __init__(self, client: Client, store: SqlStore) -> None:
        self.name = f"n{secrets.token_hex(4)}"
        self.store = store
        self.client = client
        self.gossip = self.client.get_workflow_handle(f"gossip.{self.name}")
        self.record = partial(store.peers.record, self.name)

    @asynccontextmanager
    async def run(self, cursor: int = 0) -> AsyncIterator[None]:
        """Run the workers and the workflow, until its activity is attached to the feed."""
        activities = GossipActivities(self.store.peers, self.client)
        shared = [activities.sync_discovered_providers]
        groups = pools.ActivityGroups(shared=shared, node_local=[], watches=[activities.follow_peers], builds=shared)
        secret_store = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        pool = pools.create_workers(self.client, self.name, groups, secret_store)
        async with pools.run_workers(pool):
            state = GossipState(node=self.name, cursor=cursor)
            await self.client.start_workflow("Gossip", state, id=self.gossip.id, task_queue=SHARED_TASK_QUEUE)
            try:
                await self.wait_for_heartbeats(1)
                yield
            finally:
                await self.gossip.terminate()

    async def wait_for_cursor(self, cursor: int) -> GossipState:
        async def has_cursor() -> bool:
            return (await self.query()).cursor == cursor

        await until(has_cursor)
        return await self.query()

    async def query(self) -> GossipState:
        return await self.gossip.query("state", result_type=GossipState)

    async def wait_for_heartbeats(self, count: int) -> None:
        seen: set[int] = set()

        async def has_enough() -> bool:
            pending = (await self.gossip.describe()).raw_description.pending_activities
            seen.update(a.last_heartbeat_time.ToNanoseconds() for a in pending if a.HasField("heartbeat_details"))
            return len(seen) >= count

        await until(has_enough)

    async def list_provider_nodes(self) -> list[str]:
        return [found.node_name for found in await self.store.peers.list_providers(self.name)]


async def until(condition: Callable[[], Awaitable[bool]]) -> None:
    async with asyncio.timeout(90):
        while True:
            if await condition():
                return
            await asyncio.sleep(0.05)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield store
    await store.aclose()


async def test_history_does_not_grow_while_the_network_is_quiet(client: Client, store: SqlStore) -> None:
    node = Node(client, store)
    async with node.run():
        await node.record([build_peer("a"), build_peer("b")])
        assert (await node.wait_for_cursor(2)).tables == PeerTableSize(peers=2, providers=2)
        length = (await node.gossip.describe()).history_length

        for n in range(1, 50):
            measured = {"last_seen": LAST_SEEN + timedelta(seconds=n), "rtt_s": n / 1000, "is_connected": n % 2}
            await node.record([build_peer("a", load=NodeLoad(cpu=n / 50), **measured)])
        await node.wait_for_heartbeats(3)
        assert (await node.gossip.describe()).history_length == length

        await node.record([build_peer("a", status="dead")])
        state = await node.wait_for_cursor(3)
        assert (state.changes, state.recent[-1].name) == ({"joined": 2, "failed": 1}, "a")
        assert await node.list_provider_nodes() == ["b"]
        assert (await node.gossip.describe()).history_length > length


async def test_continue_as_new_loses_no_change(continue_as_new_client: Client, store: SqlStore) -> None:
    """Peers keep joining while every run hands over after its first batch."""
    node = Node(continue_as_new_client, store)
    names: list[str] = []
    runs: set[str] = set()

    async def join_until_third_run() -> bool:
        names.append(f"p{len(names):04}")
        await node.record([build_peer(names[-1])])
        runs.add((await node.gossip.describe()).run_id)
        return len(runs) >= 3

    async with node.run():
        await until(join_until_third_run)
        state = await node.wait_for_cursor(len(names))
        assert (state.changes, state.resynchronizations) == ({"joined": len(names)}, 0)
        assert await node.list_provider_nodes() == names
        for run_id in runs - {(await node.gossip.describe()).run_id}:
            closed = await node.client.get_workflow_handle(node.gossip.id, run_id=run_id).describe()
            assert closed.status == WorkflowExecutionStatus.CONTINUED_AS_NEW
            assert not closed.raw_description.pending_activities


async def test_signals_are_at_most_64_kb_and_the_state_stays_small(client: Client, store: SqlStore) -> None:
    node = Node(client, store)
    async with node.run():
        await node.record([build_peer("\x01" * 200 + "\U0001f5a5" * 55, id=f"{n:0255}") for n in range(120)])
        state = await node.wait_for_cursor(120)
        signals = [e.workflow_execution_signaled_event_attributes async for e in node.gossip.fetch_history_events()]
    sizes = [signal.input.ByteSize() for signal in signals if signal.signal_name]
    assert len(sizes) > 1
    assert max(sizes) <= 64_000
    assert (state.changes, len(state.recent)) == ({"joined": 120}, 20)


async def test_cursor_older_than_the_feed_resynchronizes(
    client: Client, store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(peers, "FEED_LENGTH", 2)
    node = Node(client, store)
    async with node.run():
        await node.record([build_peer("a")])
        await node.wait_for_cursor(1)
        await node.record([build_peer("a", status="left"), *map(build_peer, "bcd")])
        assert (await node.wait_for_cursor(5)).resynchronizations == 1
        assert await node.list_provider_nodes() == ["b", "c", "d"]


@pytest.mark.parametrize("cursor", [2, 100])
async def test_replaced_database_loses_no_provider(client: Client, store: SqlStore, cursor: int) -> None:
    node = Node(client, store)
    await node.record([*map(build_peer, "abc")])
    async with node.run(cursor):
        await node.wait_for_cursor(3)
        assert await node.list_provider_nodes() == ["a", "b", "c"]


async def test_repeated_batch_is_dropped_and_a_gap_resynchronizes(client: Client, store: SqlStore) -> None:
    node = Node(client, store)
    async with node.run():
        await node.record([build_peer("a")])
        await node.wait_for_cursor(1)
        await node.gossip.signal("peer_changes", await store.peers.read_changes(node.name, 0))
        await node.gossip.signal("peer_changes", PeerChangeBatch(after=7, cursor=7))
        state = await node.wait_for_cursor(7)
    assert (state.changes, state.resynchronizations) == ({"joined": 1}, 1)


async def test_newest_attachment_wins(client: Client, store: SqlStore) -> None:
    activities = GossipActivities(store.peers, client)

    def attach(attempt: int) -> tuple[asyncio.Future[None], asyncio.Event]:
        environment, is_attached = ActivityEnvironment(), asyncio.Event()
        environment.info = dataclasses.replace(environment.info, attempt=attempt)
        environment.on_heartbeat = lambda *_: is_attached.set()
        following = environment.run(activities.follow_peers, FollowPeersInput(node="here", cursor=0))
        return asyncio.ensure_future(following), is_attached

    older, is_attached = attach(1)
    await is_attached.wait()
    newer, _ = attach(2)
    with pytest.raises(ApplicationError, match="newer attempt"):
        await asyncio.wait_for(older, 30)
    assert not newer.done()
    newer.cancel()
    await asyncio.wait([newer])


@pytest.mark.parametrize("is_only_node", [True, False])
async def test_workflow_of_a_former_name_is_cancelled(client: Client, store: SqlStore, is_only_node: bool) -> None:
    old = Node(client, store)
    await ensure_gossip(client, old.name)
    runs = [await old.gossip.describe()]
    await ensure_gossip(client, f"{old.name}-new", runs, is_only_node=is_only_node)
    events = [event async for event in old.gossip.fetch_history_events()]
    await old.gossip.terminate()
    await client.get_workflow_handle(f"gossip.{old.name}-new").terminate()
    assert any(e.HasField("workflow_execution_cancel_requested_event_attributes") for e in events) == is_only_node


@pytest.mark.parametrize("end", ["terminate", "cancel"])
async def test_ended_workflow_is_started_again(client: Client, store: SqlStore, end: str) -> None:
    node = Node(client, store)

    async def has_provider() -> bool:
        return await node.list_provider_nodes() == ["a"]

    async def has_ended() -> bool:
        return (await node.gossip.describe()).close_time is not None

    async with node.run():
        await getattr(node.gossip, end)()
        await until(has_ended)
        await node.record([build_peer("a")], [])
        async with ControllerRunner().run(create_gossip_controller(node.client, node.name, 0.1)):
            await until(has_provider)
            await node.record([build_peer("b")], [])
            assert (await node.wait_for_cursor(2)).tables.peers == 2
