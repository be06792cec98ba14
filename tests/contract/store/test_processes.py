"""The lease of a node's leader, its epoch, and the election on top of them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from typing import Any

import pytest
from sqlalchemy import Connection, text

from iarnet.errors import InvalidConfig, StoreUnavailable
from iarnet.models.node_process import NodeProcess, NodeRecord, ProcessTable
from iarnet.store.factory import open_database
from iarnet.store.fenced_database import FencedDatabase
from iarnet.store.processes import SqlProcessRepository
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock
from tests.support.conditions import wait_until
from workers.adapters.process import require_same_node
from workers.process import leadership
from workers.process.leadership import Leadership

on_postgresql = pytest.mark.parametrize(
    "url", [pytest.param("postgresql", marks=pytest.mark.needs("postgresql"))], indirect=True
)


class Link(SqlProcessRepository):
    """A process's access to the store, which a test can cut."""

    is_cut = False
    heartbeats = 0

    async def heartbeat(self, process: NodeProcess) -> ProcessTable:
        self.heartbeats += 1
        if self.is_cut:
            raise StoreUnavailable("The link is cut.")
        return await super().heartbeat(process)

    async def wait_for_heartbeats(self, count: int) -> None:
        wanted = self.heartbeats + count
        await wait_until(lambda: self.heartbeats >= wanted)


@pytest.fixture(autouse=True)
def short_lease(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lease lasts for at least ten heartbeats, however slow the machine is."""
    monkeypatch.setattr(leadership, "HEARTBEAT_INTERVAL_S", 0.01)
    monkeypatch.setattr(leadership, "LEASE_DURATION_S", 0.2)


def describe(id: str, **fields: Any) -> NodeProcess:
    now = ManualClock()()
    return NodeProcess(**{"id": id, "name": id, "role": "node", "started_at": now, "heartbeat_at": now} | fields)


@asynccontextmanager
async def join(url: str, id: str, **fields: Any) -> AsyncIterator[tuple[Leadership, Link]]:
    async with aclosing(open_database(url, id)) as database:
        link = Link(database, ManualClock())
        member = Leadership(link, describe(id, **fields), await link.read(), is_shared=True, is_alone=False)
        async with member.run():
            yield member, link


async def test_renewed_lease_cannot_be_acquired(store: SqlStore) -> None:
    processes = store.processes
    first = await processes.acquire("a", await processes.heartbeat(describe("a")))
    seen = await processes.read()
    await processes.heartbeat(describe("a", address="renewed:1"))
    assert await processes.acquire("b", seen) is None
    seen = await processes.read()
    winners = [each for each in await asyncio.gather(*(processes.acquire(id, seen) for id in "bcd")) if each]
    assert first
    assert [each.epoch for each in winners] == [first.epoch + 1]
    await processes.release(first.epoch)
    assert (await processes.read()).lease == winners[0]


@pytest.mark.parametrize("method", ["write", "write_serializable", "write_durable"])
async def test_former_leader_can_make_no_kind_of_write(url: str, store: SqlStore, method: str) -> None:
    def delete_projects(connection: Connection) -> None:
        connection.execute(text("DELETE FROM projects WHERE name = 'red'"))

    await store.projects.create("red")
    former = await store.processes.acquire("a", await store.processes.read())
    assert former
    assert await store.processes.acquire("b", await store.processes.read())

    async with aclosing(FencedDatabase(open_database(url, "a"), former.epoch)) as fenced:
        with pytest.raises(StoreUnavailable, match="no longer leads"):
            await getattr(fenced, method)(delete_projects)
    assert await store.projects.get("red")


async def test_first_process_names_the_node(store: SqlStore) -> None:
    initialize = store.processes.initialize_node
    await initialize(NodeRecord(name="first"))
    assert await initialize(NodeRecord(name="second", engine_id="e")) == NodeRecord(name="first", engine_id="e")
    assert await initialize(NodeRecord(name="new"), replace=True) == NodeRecord(name="new", engine_id="e")
    await store.processes.forget_engine()
    assert (await store.processes.read()).node == NodeRecord(name="new")


@pytest.mark.parametrize(
    ("field", "where"),
    [("temporal_id", "temporal.address"), ("key_id", "secrets.key_file"), ("token_id", "token_file")],
)
@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
async def test_process_that_differs_is_refused(store: SqlStore, field: str, where: str) -> None:
    table = await store.processes.heartbeat(describe("running"))
    require_same_node(describe("same"), table)
    require_same_node(describe("running", **{field: "changed"}), table)
    with pytest.raises(InvalidConfig, match="running") as raised:
        require_same_node(describe("other", **{field: "other"}), table)
    assert raised.value.where == where


@on_postgresql
async def test_silent_leader_is_replaced_and_fenced_although_it_holds_a_lock(
    url: str, store: SqlStore, clock: ManualClock
) -> None:
    def stall(connection: Connection) -> None:
        connection.execute(text("DELETE FROM projects"))
        is_locked.set()
        connection.execute(text("SELECT pg_sleep(60)"))

    is_locked = asyncio.Event()
    async with (
        join(url, "a") as (first, link),
        join(url, "b") as (second, _),
        aclosing(open_database(url, "a")) as own,
    ):
        term = first.term
        assert term
        assert not second.term
        fenced = FencedDatabase(own, term.fence.epoch)
        await SqlStore(fenced, clock).projects.create("before")
        stalled = asyncio.create_task(fenced.write(stall))
        await is_locked.wait()
        link.is_cut = True
        successor = await second.wait_for_term()
        assert successor
        assert (successor.fence.epoch, successor.is_takeover) == (term.fence.epoch + 1, True)
        with pytest.raises(StoreUnavailable):
            await stalled
        with pytest.raises(StoreUnavailable, match="no longer leads"):
            await SqlStore(fenced, clock).projects.create("after")
        assert {"before", "after"} & {each.name for each in await store.projects.list_projects()} == {"before"}
        link.is_cut = False
        await term.ended.wait()
        with pytest.raises(StoreUnavailable):
            await term.fence.confirm()


@on_postgresql
async def test_outage_of_the_database_changes_no_leader(url: str, store: SqlStore) -> None:
    async with join(url, "a") as (first, one), join(url, "b") as (second, other):
        one.is_cut = other.is_cut = True
        await other.wait_for_heartbeats(50)
        other.is_cut = False
        await other.wait_for_heartbeats(2)
        one.is_cut = False
        await other.wait_for_heartbeats(30)
        assert first.term
        assert not first.term.ended.is_set()
        assert not second.term


@on_postgresql
async def test_lead_returns_to_the_process_with_the_local_engine(url: str, store: SqlStore) -> None:
    await store.processes.initialize_node(NodeRecord(name="node", engine_id="first"))
    async with join(url, "api", role="api") as (api, _), join(url, "b", engine_id="second") as (other, _):
        term = other.term
        assert not api.term
        assert term
        assert not term.has_local_engine
        async with join(url, "a", engine_id="first") as (owner, _):
            await term.ended.wait()
            assert term.fence.is_current, "it shuts down cleanly"
            await other.resign()
            regained = await owner.wait_for_term()
            assert regained
            assert regained.has_local_engine
            assert not regained.is_takeover
            assert not other.term


@on_postgresql
async def test_shutdown_that_hangs_does_not_keep_the_lease(
    url: str, store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leadership, "_SHUTDOWN_TIMEOUT_S", 0.05)
    async with join(url, "a") as (first, _), join(url, "b") as (second, _):
        first.hand_over()
        assert await second.wait_for_term()
        assert first.term
        assert first.term.fence.is_closed


@on_postgresql
async def test_leader_without_temporal_yields_only_to_a_candidate_that_has_it(
    url: str, store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leadership, "_TEMPORAL_GRACE_S", 0.05)
    monkeypatch.setattr(leadership, "_PREFERENCE_WAIT_S", 0.0)
    await store.processes.initialize_node(NodeRecord(name="node", engine_id="first"))
    async with (
        join(url, "a", engine_id="first") as (first, link),
        join(url, "b", reaches_temporal=False) as (second, other),
        join(url, "api", role="api"),
    ):
        term = first.term
        assert term
        first.publish(reaches_temporal=False)
        await link.wait_for_heartbeats(20)
        assert not term.ended.is_set()

        second.publish(reaches_temporal=True)
        await term.ended.wait()
        await first.resign()
        successor = await second.wait_for_term()
        assert successor
        await other.wait_for_heartbeats(20)
        assert (first.term, successor.is_takeover, successor.ended.is_set()) == (None, True, False)

        first.publish(reaches_temporal=True)
        await successor.ended.wait()
