"""A snapshot of either database fills either database."""

from contextlib import aclosing
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest
from sqlalchemy import Connection, select

from iarnet.errors import Conflict, InvalidConfig
from iarnet.models.app import AppEvent
from iarnet.models.volume import VolumeRecord
from iarnet.store.factory import open_database, open_store
from iarnet.store.schema_upgrade import HEAD_REVISION
from iarnet.store.snapshots import find_owner, load_snapshot, write_snapshot
from iarnet.store.sql import SqlStore
from iarnet.store.tables import metadata
from tests.contract.store.builders import GIT, ManualClock, begin_input, lease, provider_state, revision, spec
from tests.support.migrations import ADD_COLUMN, add_migration, read_revision
from tests.support.postgres import reset_database


def read_rows(connection: Connection) -> dict[str, list[str]]:
    changed = ("apps", "change_log", "installation", "volumes")
    tables = (table for table in metadata.sorted_tables if table.name not in changed)
    return {table.name: sorted(map(repr, connection.execute(select(table)))) for table in tables}


async def take_snapshot(url: str, file: Path) -> None:
    database = open_database(url)
    try:
        await database.write(partial(write_snapshot, file=file))
    finally:
        await database.aclose()


async def test_all_rows_return_and_new_ones_follow(
    store: SqlStore, url: str, clock: ManualClock, tmp_path: Path
) -> None:
    await store.installation.get_or_create_owner("node-1")
    await store.apps.create("shop", GIT)
    deployment = await store.deployments.begin(begin_input())
    await store.revisions.save(revision(clock.now))
    await store.instances.record_intent(spec(), "box")
    await store.providers.save_state(provider_state(clock))
    await store.providers.set_cordoned("box", is_cordoned=True)
    await store.ledger.reserve([lease("web")], {"box": lease("limit", mib=10).resources})
    await store.secrets.put("key/", b"\x00\xff")
    events = [
        await store.events.add(AppEvent(time=clock.now, app="shop", kind="k", message="\0")) for _ in range(150)
    ]
    volume = VolumeRecord(app="shop", key="db/data", provider_id="box", epoch=1)
    await store.volumes.record([volume])
    assert await store.installation.get_restore_time() is None

    database = open_database(url)
    before = await database.read(read_rows)
    await take_snapshot(url, file := tmp_path / "snapshot.db")
    load = partial(load_snapshot, file=file, taken_at=clock.now, now=clock.now + timedelta(hours=1))
    with pytest.raises(Conflict, match="in use"):
        await database.write(load)
    await database.aclose()

    await store.aclose()
    if url.startswith("postgresql"):
        reset_database(url.removesuffix("/postgres"))
    for target in {f"sqlite:///{tmp_path}/restored.db", url} - {f"sqlite:///{tmp_path}/iarnet.db"}:
        database = open_database(target)
        assert await database.read(find_owner) is None
        await database.write(load)
        assert (await database.read(find_owner), await database.read(read_rows)) == ("node-1", before)
        await database.aclose()
        restored = await open_store(target, clock)
        assert (await restored.events.add(events[0])).id > events[-1].id
        assert (await restored.apps.get("shop")).epoch > deployment.epoch + 3600
        assert await restored.installation.get_restore_time() == clock.now + timedelta(hours=1)
        await restored.volumes.record([volume])
        assert [each.is_unconfirmed for each in await restored.volumes.list()] == [True]
        await restored.volumes.confirm([volume])
        assert await restored.volumes.list() == [volume]
        await restored.volumes.confirm([moved := volume.model_copy(update={"provider_id": "other"})], exclusive=True)
        assert await restored.volumes.list() == [moved]
        await restored.aclose()


async def test_older_schema_is_kept_and_a_newer_one_refused(
    store: SqlStore, url: str, clock: ManualClock, tmp_path: Path
) -> None:
    await store.installation.get_or_create_owner("old")
    with add_migration(tmp_path, ADD_COLUMN) as newer:
        await take_snapshot(url, file := tmp_path / "snapshot.db")
        assert await read_revision(f"sqlite:///{file}") == HEAD_REVISION
        for each in (f"sqlite:///{file}", url):
            async with aclosing(await open_store(each, clock)) as upgraded:
                assert await upgraded.installation.get_or_create_owner("new") == "old"
            assert await read_revision(each) == newer
    with pytest.raises(InvalidConfig, match="newer version"):
        await take_snapshot(url, tmp_path / "other.db")
