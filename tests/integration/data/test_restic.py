"""The restic wrapper, with the real program."""

import random
import re
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from iarnet.data.backups.restic import ResticRepository
from iarnet.errors import BackupCorrupt, BackupTargetFull, IarnetError, NotFound, PrerequisiteMissing, WrongBackupKey
from iarnet.models.backup import StoredStream
from tests.support.data.backups import damage_largest_pack, mount_small_disk, require_restic

pytestmark = pytest.mark.needs("debian-package")

DATA = random.Random(1).randbytes(3 << 20)


@pytest.fixture
def repository(tmp_path: Path) -> ResticRepository:
    require_restic()
    location, work_dir = str(tmp_path / "disk" / "repository"), tmp_path / "work"
    return ResticRepository(name="nas", location=location, password="correct horse", work_dir=work_dir)


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    with mount_small_disk(tmp_path / "disk") as disk:
        yield disk


async def stream(data: bytes, error: Exception | None = None) -> AsyncIterator[bytes]:
    for start in range(0, len(data), 100_000):
        yield data[start : start + 100_000]
    if error:
        raise error


async def read_all(repository: ResticRepository, stored: StoredStream) -> bytes:
    return b"".join([chunk async for chunk in repository.read(stored)])


@contextmanager
def raises_without_trace(kind: type[IarnetError]) -> Iterator[None]:
    with pytest.raises(kind) as raised:
        yield
    assert raised.value.log
    assert not re.search(r"\.go:\d|github\.com/restic|runtime\.|goroutine", str(raised.value.details()))


async def test_stores_only_complete_streams_and_deletes_them(repository: ResticRepository) -> None:
    with pytest.raises(NotFound, match="has no repository"):
        await repository.open()
    await repository.open(create=True)
    stored = await repository.write("db.dump", stream(DATA), ["backup=1"])
    with pytest.raises(EOFError):
        await repository.write("db.dump", stream(DATA[::-1], EOFError()), ["backup=2"])
    assert await read_all(repository, stored) == DATA
    (snapshot,) = await repository.list_snapshots(["backup=1", "backup=2"])
    assert snapshot.startswith(stored.snapshot)

    # The process that was killed above has left its lock behind.
    await repository.delete([snapshot])
    assert not any(each.is_file() for each in Path(repository.location, "data").rglob("*"))
    with raises_without_trace(BackupCorrupt):
        await repository.check(stored)


async def test_refuses_a_wrong_key_and_damaged_data(repository: ResticRepository) -> None:
    await repository.open(create=True)
    stored = await repository.write("db.dump", stream(DATA))
    with raises_without_trace(WrongBackupKey):
        await replace(repository, password="wrong").open(create=True)
    with raises_without_trace(BackupCorrupt):
        await repository.check(stored.model_copy(update={"sha256": "0" * 64}))
    damage_largest_pack(Path(repository.location))
    with raises_without_trace(BackupCorrupt):
        await repository.check(stored)
    for directory in ("index", "snapshots"):
        (file,) = Path(repository.location, directory).iterdir()
        file.chmod(0o600)
        file.write_bytes(b"short")
        with raises_without_trace(BackupCorrupt):
            await repository.check(stored)


async def test_full_target_keeps_its_backups_readable(repository: ResticRepository, small_disk: Path) -> None:
    id = await repository.open(create=True)
    stored = await repository.write("db.dump", stream(DATA))
    with raises_without_trace(BackupTargetFull):
        await repository.write("db.dump", stream(DATA[::-1]))
    (small_disk / "filler").write_bytes(bytes(shutil.disk_usage(small_disk).free))
    with raises_without_trace(BackupTargetFull):
        await repository.open()
    assert await repository.read_id() == id
    assert await read_all(repository, stored) == DATA


async def test_names_the_missing_program(repository: ResticRepository) -> None:
    with pytest.raises(PrerequisiteMissing, match="no-such-restic"):
        await replace(repository, program="no-such-restic").open()
