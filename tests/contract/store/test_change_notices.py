"""A store reports the subjects of what another store on the same database writes."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing

import pytest
from sqlalchemy import Connection, func, select, text

from iarnet.errors import StoreUnavailable
from iarnet.federation.groups.records import create_record
from iarnet.models.app import AppEvent, AppOverrides
from iarnet.models.change_notice import MAX_BATCH_SIZE, ChangeBatch
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.group import GroupEntry
from iarnet.models.resources import GIB, Resources
from iarnet.store import tables
from iarnet.store.factory import open_database, open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import (
    GIT,
    NAME,
    ManualClock,
    begin_input,
    instance,
    lease,
    provider_state,
    revision,
    spec,
)
from tests.contract.store.test_domains import certificate, domain
from tests.contract.store.test_task_templates import build_template
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.network.peers import build_peer
from tests.support.postgres import execute_sql, reset_database

Watch = AsyncGenerator[ChangeBatch, None]
SHOP = {("app", "shop")}


@pytest.fixture
async def watch(
    store: SqlStore, url: str, clock: ManualClock, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Watch]:
    """Watch through other connections than those of `store`, as another replica does."""
    monkeypatch.setattr("iarnet.store.sqlite._POLL_INTERVAL_S", 0)
    replica = await open_store(url, clock)
    async with aclosing(replica.watch_changes()) as batches:
        assert await anext(batches) is None
        yield batches
    await replica.aclose()


async def drain(store: SqlStore, watch: Watch) -> set[tuple[str, str]] | None:
    """Return everything that was reported before a marker, or None if changes were lost."""
    await store.peers.add_address("here", "127.0.0.1:1", "marker")
    found: set[tuple[str, str]] = set()
    async with asyncio.timeout(60):
        while ("peer", "marker") not in found:
            if (batch := await anext(watch)) is None:
                return None
            found |= batch
    return found - {("peer", "marker")}


async def test_writes_of_an_application_are_reported(store: SqlStore, watch: Watch, clock: ManualClock) -> None:
    writes = {
        "create": lambda: store.apps.create("shop", GIT),
        "begin": lambda: store.deployments.begin(begin_input()),
        "status": lambda: store.apps.set_status("shop", "running"),
        "variables": lambda: store.apps.set_overrides("shop", AppOverrides(values={"A": "1"})),
        "revision": lambda: store.revisions.save(revision(clock.now)),
        "build log": lambda: store.events.save_build_log("shop", "web", "image", ("line",)),
        "intent": lambda: store.instances.record_intent(spec(), "box"),
        "instance": lambda: store.instances.record(instance()),
        "removal": lambda: store.instances.delete(NAME),
        "event": lambda: store.events.add(AppEvent(time=clock.now, app="shop", kind="test", message="")),
        "domain": lambda: store.domains.put(domain()),
        "certificate": lambda: store.domains.put_certificate(certificate()),
        "finish": lambda: store.deployments.finish("shop.1", "succeeded", DeploymentProgress(app="shop"), None),
        "delete": lambda: store.apps.delete("shop"),
    }
    for name, write in writes.items():
        await write()
        assert await drain(store, watch) == SHOP, name


async def test_providers_and_peers_are_reported(store: SqlStore, watch: Watch, clock: ManualClock) -> None:
    await store.providers.save_state(provider_state(clock))
    assert await drain(store, watch) == {("provider", "box")}
    await store.ledger.reserve([lease("one")], {"box": Resources(memory_bytes=GIB)})
    assert await drain(store, watch) == {("provider", "box")}
    for status in ("alive", "dead"):
        await store.peers.record("here", [build_peer("a", status=status)])
        assert await drain(store, watch) == {("peer", "id-a"), ("peer", "")}
    await store.peers.record("here", [build_peer("a", status="dead", rtt_s=0.5)])
    assert await drain(store, watch) == set()


async def test_task_templates_are_reported(store: SqlStore, watch: Watch, clock: ManualClock) -> None:
    for image in ("busybox", "alpine"):
        await store.task_templates.put(build_template("greet", clock, image))
        assert await drain(store, watch) == {("task_template", "greet")}
    await store.task_templates.delete("greet")
    assert await drain(store, watch) == {("task_template", "greet")}


async def test_groups_are_reported(store: SqlStore, watch: Watch, clock: ManualClock) -> None:
    record = create_record(InMemoryNetwork().add_member("ann"), "lab", 2, clock())
    for state in ("invited", "member"):
        await store.groups.save(
            entry := GroupEntry(state=state, invitation=record.seats[0].invitation, record=record)
        )
        assert await drain(store, watch) == {("group", entry.id)}
    assert await store.groups.list_entries() == [entry]
    await store.groups.delete(entry.id)
    assert await drain(store, watch) == {("group", entry.id)}


async def test_rolled_back_write_is_not_reported(store: SqlStore, watch: Watch, url: str) -> None:
    def write_and_fail(connection: Connection) -> None:
        connection.execute(tables.volumes.insert(), {"app": "shop", "key": "k", "provider_id": "box", "epoch": 1})
        raise ValueError

    async with aclosing(open_database(url)) as database:
        with pytest.raises(ValueError):
            await database.write(write_and_fail)
    assert await drain(store, watch) == set()


@pytest.mark.parametrize("subjects", [1, MAX_BATCH_SIZE + 1])
async def test_reader_that_fell_behind_is_told_so(tmp_path, clock: ManualClock, subjects: int) -> None:
    url = f"sqlite:///{tmp_path}/iarnet.db"
    count = 6000 if subjects == 1 else subjects
    rows = [{"app": f"app-{n % subjects}", "key": str(n), "provider_id": "box", "epoch": 1} for n in range(count)]
    async with (
        aclosing(await open_store(url, clock)) as store,
        aclosing(open_database(url)) as database,
        aclosing(store.watch_changes()) as watch,
    ):
        await anext(watch)
        await database.write(lambda connection: connection.execute(tables.volumes.insert(), rows))
        assert await anext(watch) is None
        assert await database.read(lambda c: c.scalar(select(func.count(tables.change_log.c.id)))) <= 5000
        await store.apps.create("shop", GIT)
        assert await drain(store, watch) == SHOP


async def test_migrations_keep_the_same_triggers_on_both_databases(postgres: str, tmp_path, clock) -> None:
    """SQLite silently drops the triggers of a table that a migration recreates."""
    reset_database(postgres)
    queries = {
        f"{postgres}/postgres": "SELECT tgname FROM pg_trigger WHERE tgname LIKE 'announce%'",
        f"sqlite:///{tmp_path}/iarnet.db": "SELECT name FROM sqlite_master WHERE name LIKE 'announce%'",
    }
    found = []
    for url, query in queries.items():
        async with aclosing(await open_store(url, clock)), aclosing(open_database(url)) as database:
            found.append(await database.read(lambda c, query=query: set(c.scalars(text(query)))))
    assert found[0] == found[1] != set()


async def test_lost_connection_ends_the_watch(postgres: str, clock: ManualClock) -> None:
    reset_database(postgres)
    async with aclosing(await open_store(f"{postgres}/postgres", clock)) as store:
        watch = store.watch_changes()
        await anext(watch)
        cut = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE backend_type = 'client backend'"
        execute_sql(postgres, f"{cut} AND pid <> pg_backend_pid()")
        with pytest.raises(StoreUnavailable):
            await anext(watch)
