"""Purging the backups that were deleted."""

from contextlib import aclosing
from pathlib import Path
from unittest.mock import NonCallableMock

from iarnet.data.backups.janitor import BackupJanitor
from tests.contract.store.builders import GIT, ManualClock
from tests.support.data.backups import build_backup
from tests.support.stores import new_store


async def test_dry_run_lists_a_deleted_backup_and_purges_nothing(tmp_path: Path) -> None:
    clock = ManualClock()
    async with aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        # The deleted backup has written nothing, so purging it needs no target.
        await store.apps.create("shop", GIT)
        kept = await store.backups.add(build_backup(1))
        deleted = await store.backups.add(build_backup(2, status="deleting"))
        unused = NonCallableMock(spec=[])
        janitor = BackupJanitor(store=store, targets=unused, restorer=unused, is_open=unused, clock=clock)

        preview = await janitor.purge_deleted("node", dry_run=True)
        assert preview.backups == (deleted.id,)
        assert await store.backups.get(deleted.id) == deleted

        assert await janitor.purge_deleted("node", dry_run=False) == preview
        assert await store.backups.list_backups() == [kept]
