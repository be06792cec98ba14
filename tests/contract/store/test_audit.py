"""Contract of the audit log: one chain, the detection of tampering, and the entries of the store itself."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest
from sqlalchemy import text

from iarnet.access.audit.chain import compute_hash
from iarnet.access.audit.log import INTENT_TIMEOUT, AuditLog
from iarnet.errors import InsufficientCapacity
from iarnet.models.app import AppEvent
from iarnet.models.audit import INITIAL_HASH, AuditEntry, AuditFilter, AuditRecord
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resources import MIB, Resources
from iarnet.store.factory import open_database, open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, ManualClock, begin_input, lease
from tests.support.stores import create_audit_log

FOUR_MIB = {"box": Resources(memory_bytes=4 * MIB)}
TAMPERING = {
    "actor = 'eve'": "was changed",
    "source = ''": "was changed",
    "project = 'other'": "was changed",
    "action = 'app.read'": "was changed",
    "target_kind = 'task'": "was changed",
    "target = 'blog'": "was changed",
    "outcome = 'denied'": "was changed",
    "outcome = 'nonsense'": "was changed",
    "time_us = time_us + 1": "was changed",
    "time_us = 9000000000000000000": "was changed",
    "details = '{}'": "was changed",
    "details = 'not JSON'": "was changed",
    "previous_hash = hash": "was changed",
    "signature = 'é'": "was not signed",
}


@pytest.fixture
def log(store: SqlStore, clock: ManualClock) -> AuditLog:
    return create_audit_log(store, clock)


def entry(clock: ManualClock, **values: Any) -> AuditEntry:
    defaults = {"actor": "ada", "source": "192.0.2.7", "project": "lab", "action": "app.deploy", "target": "shop"}
    return AuditEntry(time=clock(), **defaults | {"outcome": "succeeded", "details": {"status": "202"}} | values)


async def fill(log: AuditLog, clock: ManualClock, count: int) -> None:
    for _ in range(count):
        await log.record(entry(clock))
    await log.seal()


async def read(log: AuditLog, **filter: Any) -> list[AuditRecord]:
    return [record async for page in log.read_pages(AuditFilter(**filter)) for record in page]


async def execute(url: str, *statements: str) -> None:
    """Change the database through a connection of its own, as an intruder would."""
    database = open_database(url)
    for statement in statements:
        await database.write(lambda connection, statement=statement: connection.execute(text(statement)))
    await database.aclose()


def test_hash_of_a_record_never_changes(clock: ManualClock) -> None:
    record = entry(clock, target="caf\xe9")
    assert compute_hash(record, 1, INITIAL_HASH) == "3a9f41b9ebfa7a2f8be9fb94f2d621c40ee533057c6446fc4ec9a21e69fa7c88"


async def test_detects_a_change_of_any_column(url: str, log: AuditLog, clock: ManualClock) -> None:
    await fill(log, clock, 3)
    await execute(url, "CREATE TABLE backup AS SELECT * FROM audit_records")
    for assignment, problem in TAMPERING.items():
        await execute(url, f"UPDATE audit_records SET {assignment} WHERE sequence = 2")
        result = await log.verify(None)
        assert (result.intact, result.checkpoint.sequence) == (False, 1), assignment
        assert result.problem.startswith(f"Record 2 {problem}"), assignment
        assert len(await read(log)) == 3
        await execute(url, "DELETE FROM audit_records", "INSERT INTO audit_records SELECT * FROM backup")
    assert (await log.verify(None)).intact


async def test_detects_removed_records(url: str, log: AuditLog, clock: ManualClock) -> None:
    await fill(log, clock, 3)
    await execute(url, "DELETE FROM audit_records WHERE sequence = 2")
    assert (await log.verify(None)).problem.startswith("Record 2 is missing")
    await execute(url, "UPDATE audit_records SET sequence = 2 WHERE sequence = 3")
    assert (await log.verify(None)).problem == "Record 2 was changed."
    await execute(url, "DELETE FROM audit_records WHERE sequence = 1")
    assert (await log.verify(None)).problem.startswith("Record 1 is missing")


async def test_detects_truncation_only_against_a_checkpoint(url: str, log: AuditLog, clock: ManualClock) -> None:
    await fill(log, clock, 3)
    checkpoint = await log.get_checkpoint()
    await fill(log, clock, 1)
    assert (await log.verify(checkpoint)).intact
    await execute(url, "DELETE FROM audit_records WHERE sequence > 2")
    assert (await log.verify(None)).intact
    assert "truncated" in (await log.verify(checkpoint)).problem
    clock.advance(1)
    await fill(log, clock, 2)
    assert (await log.verify(checkpoint)).problem.startswith("Record 3 differs from the checkpoint")


async def test_detects_a_chain_that_was_computed_without_the_key(
    store: SqlStore, log: AuditLog, clock: ManualClock
) -> None:
    await fill(log, clock, 1)
    await fill(AuditLog(store.audit, clock, secrets_key=b"x" * 32, token=""), clock, 1)
    assert (await log.verify(None)).problem.startswith("Record 2 was not signed")


async def test_concurrent_writers_extend_one_chain(url: str, log: AuditLog, clock: ManualClock) -> None:
    stores = [await open_store(url, clock) for _ in range(3)]

    async def write(number: int, store: SqlStore) -> None:
        own = create_audit_log(store, clock)
        for index in range(8):
            await own.record(entry(clock, target=f"{number}-{index}"))
            await own.seal()
        await store.ledger.reserve([lease(f"lease-{number}")], {"box": Resources(memory_bytes=100 * MIB)})

    await asyncio.gather(*(write(number, store) for number, store in enumerate(stores * 2)))
    for store in stores:
        await store.aclose()
    records = await read(log)
    assert [record.sequence for record in records] == [*range(1, 55)]
    assert len({record.target for record in records}) == 54
    assert (await log.verify(None)).intact


async def test_intent_without_a_result_is_sealed_as_unknown(log: AuditLog, clock: ManualClock) -> None:
    await log.record(entry(clock, target="quick"), await log.record_intent(entry(clock, outcome="unknown")))
    slow = await log.record_intent(entry(clock, target="slow", outcome="unknown"))
    assert [record.target for record in await read(log)] == ["quick"]
    clock.advance(INTENT_TIMEOUT.total_seconds())
    await log.seal()
    await log.record_intent(entry(clock, target="crashed", outcome="unknown"))
    await log.record(entry(clock, target="slow"), slow)
    clock.advance(INTENT_TIMEOUT.total_seconds())
    found = [(record.target, record.outcome) for record in await read(log)]
    assert found[1:] == [("slow", "unknown"), ("crashed", "unknown"), ("slow", "succeeded")]


async def test_bad_entries_do_not_stop_the_log(url: str, store: SqlStore, log: AuditLog, clock: ManualClock) -> None:
    await execute(url, "INSERT INTO audit_queue (entry) VALUES ('not JSON')")
    await store.audit.enqueue(entry(clock, target="a\0b", actor="x" * 10_000, details={"name": "a\0b"}))
    assert [(each.action, each.target) for each in await read(log)] == [
        ("audit.unreadable", ""),
        ("app.deploy", "a?b"),
    ]
    assert (await log.verify(None)).intact


async def test_filters_and_pages(log: AuditLog, clock: ManualClock) -> None:
    start = clock()
    for values in ({}, {"action": "app.exec", "project": "other"}, {"action": "apple", "outcome": "denied"}):
        await log.record(entry(clock, **values))
        clock.advance(1)
    second = start + timedelta(seconds=1)
    for filter, expected in (
        ({"action": "app"}, [1, 2]),
        ({"action": "a%"}, []),
        ({"outcome": "denied", "actor": "ada"}, [3]),
        ({"since": second}, [2, 3]),
        ({"until": second}, [1]),
        ({"projects": {}}, []),
        ({"projects": {"lab": start}}, [1, 3]),
        ({"projects": {"lab": second, "other": start}}, [2, 3]),
    ):
        assert [record.sequence for record in await read(log, **filter)] == expected, filter
    assert [record.sequence for record in await log.list_records(AuditFilter(), before=3, limit=1)] == [2]


async def test_ledger_records_allocations_and_releases(store: SqlStore, log: AuditLog, clock: ManualClock) -> None:
    expiry = clock() + timedelta(seconds=5)
    for _ in range(2):
        await store.ledger.reserve([lease("a"), lease("b", expires_at=expiry)], FOUR_MIB)
    await store.ledger.activate("a")
    with pytest.raises(InsufficientCapacity):
        await store.ledger.reserve([lease("c", mib=3)], FOUR_MIB)
    clock.advance(10)
    await store.ledger.reserve([lease("a", mib=2)], FOUR_MIB)
    for _ in range(2):
        await store.ledger.release(["a"])
    records = await read(log)
    found = [f"{record.action.removeprefix('resource.')} {record.target}" for record in records]
    assert found == ["allocate a", "allocate b", "release b", "resize a", "release a"]
    assert (records[0].project, records[2].time) == ("default", expiry)
    assert records[3].details == {"provider": "box", "app": "shop", "memory_bytes": str(2 * MIB)}


async def test_records_changes_that_need_no_request(store: SqlStore, log: AuditLog, clock: ManualClock) -> None:
    begin = begin_input(git=GIT, cause="heal", actor="system")
    for _ in range(2):
        deployment = await store.deployments.begin(begin)
        await store.deployments.finish(deployment.id, "failed", DeploymentProgress(app="shop"), None)
    for kind in ("instance.restarted", "app.degraded"):
        await store.events.add(AppEvent(time=clock(), app="shop", kind=kind, message="output of the instance"))
    records = await read(log)
    assert [(record.action, record.actor, record.project, record.outcome) for record in records] == [
        ("deployment.begin", "system", "default", "succeeded"),
        ("deployment.finish", "system", "default", "failed"),
        ("instance.restarted", "system", "default", "succeeded"),
    ]
    assert "output" not in repr(records)
