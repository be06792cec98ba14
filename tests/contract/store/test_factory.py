"""Opening and migrating databases, and the errors for those that cannot be opened."""

import asyncio
import shutil
import sqlite3
import stat
import sys
from contextlib import aclosing, closing
from pathlib import Path

import pytest
from alembic.autogenerate import compare_metadata
from alembic.runtime.migration import MigrationContext
from sqlalchemy import Connection, make_url, text

from iarnet.errors import InvalidConfig, PrerequisiteMissing, StoreUnavailable
from iarnet.store.factory import open_database, open_store
from iarnet.store.schema_upgrade import HEAD_REVISION
from iarnet.store.sqlite import SqliteDatabase
from iarnet.store.tables import metadata
from tests.contract.store.builders import GIT, ManualClock
from tests.support.migrations import ADD_COLUMN, add_migration, hash_directory, read_revision, set_revision
from tests.support.postgres import dump_database, execute_sql, reset_database
from tests.support.stores import build_migrated_database


async def test_data_survives_reopening(url: str, clock: ManualClock) -> None:
    store = await open_store(url, clock)
    written = await store.apps.create("shop", GIT)
    await store.aclose()
    store = await open_store(url, clock)
    assert await store.apps.list() == [written]
    await store.aclose()


async def test_concurrent_processes_can_open_empty_database(url: str) -> None:
    program = (
        "import asyncio, sys; from datetime import UTC, datetime; from iarnet.store.factory import open_store\n"
        "async def main():\n"
        "    store = await open_store(sys.argv[1], lambda: datetime.now(UTC))\n"
        "    print(await store.apps.list())\n"
        "    await store.aclose()\n"
        "asyncio.run(main())"
    )
    command = (sys.executable, "-c", program, url)
    processes = [await asyncio.create_subprocess_exec(*command, stdout=-1, stderr=-1) for _ in range(3)]
    for process in processes:
        out, err = await process.communicate()
        assert out == b"[]\n", err.decode()


async def test_waits_for_lock_on_new_sqlite_file(tmp_path: Path, clock: ManualClock) -> None:
    url = f"sqlite:///{tmp_path}/iarnet.db"
    other = sqlite3.connect(tmp_path / "iarnet.db", isolation_level=None)
    other.execute("BEGIN IMMEDIATE")
    opening = asyncio.ensure_future(open_store(url, clock))
    await asyncio.sleep(0.2)  # time to hit the lock; the test also passes if it arrives later
    other.execute("ROLLBACK")
    await (await opening).aclose()
    other.close()


async def test_migrations_match_table_definitions(url: str, clock: ManualClock) -> None:
    await (await open_store(url, clock)).aclose()
    database = open_database(url)

    def differences(connection: Connection) -> list[object]:
        context = MigrationContext.configure(connection, opts={"compare_server_default": True})
        assert context.get_current_revision() == HEAD_REVISION
        return list(compare_metadata(context, metadata))

    assert await database.read(differences) == []
    await database.aclose()


async def test_migration_keeps_the_rows_and_a_failed_one_changes_nothing(
    url: str, clock: ManualClock, tmp_path: Path
) -> None:
    await create_with_schema(url, clock, HEAD_REVISION)
    with add_migration(tmp_path / "failing", f"{ADD_COLUMN}; 1 / 0"), pytest.raises(ZeroDivisionError):
        await open_store(url, clock)
    assert await read_revision(url) == HEAD_REVISION
    # This would fail if the column had remained.
    with add_migration(tmp_path / "working", ADD_COLUMN) as newer:
        await (await open_store(url, clock)).aclose()
    async with aclosing(open_database(url)) as database:
        query = text("SELECT version_num, name, added FROM alembic_version, apps")
        assert await database.read(lambda connection: tuple(connection.execute(query).one())) == (newer, "shop", "x")


async def test_schema_of_another_version_is_refused_untouched(url: str, clock: ManualClock, tmp_path: Path) -> None:
    def describe_database() -> object:
        return hash_directory(tmp_path) if url.startswith("sqlite") else dump_database(url)

    await create_with_schema(url, clock, HEAD_REVISION)
    for revision, message, hint in (
        *((each, "pre-release version", "empty database") for each in ("0001", "0100", "0165_from_0164")),
        *((each, "newer version", "Install") for each in ("9999", "9999_from_9998", "9999_from_0165")),
        ("ae1027a6acf", "does not belong to IARNet", "another database"),
    ):
        if url.startswith("sqlite"):
            set_revision(tmp_path / "iarnet.db", revision, "DELETE")
        else:
            execute_sql(url.removesuffix("/postgres"), f"UPDATE alembic_version SET version_num = '{revision}'")
        before = describe_database()
        with pytest.raises(InvalidConfig, match=f"{message}.*{revision}") as raised:
            await open_store(url, clock)
        assert (hint in raised.value.hint, describe_database()) == (True, before)


async def test_log_of_a_killed_version_is_not_merged(tmp_path: Path, clock: ManualClock) -> None:
    (file := tmp_path / "iarnet.db").write_bytes(build_migrated_database())
    with closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.execute("PRAGMA journal_mode = WAL")
        database.execute("UPDATE alembic_version SET version_num = '9999'")
        copy = shutil.copytree(tmp_path, tmp_path.with_name(f"{tmp_path.name}-killed"))
    before = hash_directory(copy)
    with pytest.raises(InvalidConfig, match="newer version"):
        await open_store(f"sqlite:///{copy}/iarnet.db", clock)
    index = {"iarnet.db-shm": ""}  # holds no data
    assert hash_directory(copy) | index == before | index


async def test_opens_compatible_newer_schema(url: str, clock: ManualClock) -> None:
    """An older worker may restart next to newer ones, to finish the runs that are pinned to it."""
    await create_with_schema(
        url, clock, f"9999_from_{HEAD_REVISION}", 'UPDATE apps SET git = \'{"url": "u", "of_tomorrow": 1}\''
    )
    store = await open_store(url, clock)
    assert [app.git.url for app in await store.apps.list()] == ["u"]
    await store.aclose()


async def create_with_schema(url: str, clock: ManualClock, to: str, *changes: str) -> None:
    """Create a database with one app, and relabel its schema as revision `to`."""
    store = await open_store(url, clock)
    await store.apps.create("shop", GIT)
    await store.aclose()
    database = open_database(url)
    for change in (f"UPDATE alembic_version SET version_num = '{to}'", *changes):
        await database.write(lambda connection, change=change: connection.execute(text(change)))
    await database.aclose()


@pytest.mark.parametrize(
    ("invalid_url", "message"),
    [
        ("mysql://root@localhost/x", "mysql"),
        ("nonsense", "not a valid URL"),
        ("sqlite://", "must name a file"),
        ("sqlite:///:memory:", "must name a file"),
    ],
)
async def test_rejects_unsupported_url(invalid_url: str, message: str, clock: ManualClock) -> None:
    with pytest.raises(InvalidConfig, match=message):
        await open_store(invalid_url, clock)


async def test_sqlite_files_have_mode_0600(tmp_path: Path, clock: ManualClock) -> None:
    path = tmp_path / "new" / "folder" / "iarnet.db"
    store = await open_store(f"sqlite+aiosqlite:///{path}", clock)
    await store.apps.create("shop", GIT)
    assert {stat.S_IMODE(file.stat().st_mode) for file in path.parent.iterdir()} == {0o600}
    await store.aclose()


async def test_reports_path_that_cannot_be_created(tmp_path: Path, clock: ManualClock) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(PrerequisiteMissing) as raised:
        await open_store(f"sqlite:///{tmp_path}/file/iarnet.db", clock)
    assert raised.value.where == f"{tmp_path}/file/iarnet.db"


async def test_corrupt_file_is_unavailable(tmp_path: Path, clock: ManualClock) -> None:
    (tmp_path / "iarnet.db").write_text("a letter to my mother, certainly not a database " * 100)
    with pytest.raises(StoreUnavailable, match="not a database"):
        await open_store(f"sqlite:///{tmp_path}/iarnet.db", clock)


async def test_locked_file_is_unavailable(tmp_path: Path) -> None:
    url = make_url(f"sqlite:///{tmp_path}/iarnet.db")
    holder, other = SqliteDatabase(url), SqliteDatabase(url, busy_timeout_s=0.1)
    held, done = asyncio.Event(), asyncio.Event()
    loop = asyncio.get_running_loop()

    def hold(_connection: Connection) -> None:
        loop.call_soon_threadsafe(held.set)
        asyncio.run_coroutine_threadsafe(done.wait(), loop).result()

    holding = asyncio.create_task(holder.write(hold))
    await held.wait()
    with pytest.raises(StoreUnavailable, match="locked"):
        await other.write(lambda connection: None)
    done.set()
    await holding
    await other.write(lambda connection: None)
    await holder.aclose()
    await other.aclose()


@pytest.mark.parametrize("address", ["127.0.0.1:1/x", "localhost.invalid/x"])
async def test_unreachable_server_is_unavailable(address: str, clock: ManualClock) -> None:
    with pytest.raises(StoreUnavailable) as raised:
        await open_store(f"postgresql://iarnet:secret@{address}", clock)
    assert raised.value.retryable
    assert "secret" not in raised.value.where


@pytest.mark.parametrize("ping_after_s", [0.0, 3600.0])
async def test_reconnects_after_connection_loss(
    postgres: str, clock: ManualClock, monkeypatch: pytest.MonkeyPatch, ping_after_s: float
) -> None:
    """An idle connection is replaced transparently. A recently used one fails its next caller once."""
    monkeypatch.setattr("iarnet.store.postgresql._PING_AFTER_IDLE_S", ping_after_s)
    reset_database(postgres)
    store = await open_store(f"{postgres}/postgres", clock)
    written = await store.apps.create("shop", GIT)
    cut = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE backend_type = 'client backend'"
    execute_sql(postgres, f"{cut} AND pid <> pg_backend_pid()")
    if ping_after_s:
        with pytest.raises(StoreUnavailable):
            await store.apps.list()
    assert await store.apps.list() == [written]
    await store.apps.create("bank", GIT)
    await store.aclose()


async def test_reports_name_of_missing_database(postgres: str, clock: ManualClock) -> None:
    with pytest.raises(StoreUnavailable, match="nowhere"):
        await open_store(f"{postgres}/nowhere?sslmode=disable", clock)
