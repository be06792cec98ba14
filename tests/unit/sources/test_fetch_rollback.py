"""Rollback of failed fetches."""

import resource
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from iarnet.sources.fetch_rollback import GitFetchRollback


@pytest.mark.parametrize("before", [b"the boundary\n", None])
def test_rolls_back_fetch_on_full_disk(tmp_path: Path, before: bytes | None) -> None:
    """Without the original `shallow` file, Git could not read the commits that were already fetched."""
    packs, shallow = tmp_path / "objects" / "pack", tmp_path / "shallow"
    packs.mkdir(parents=True)
    (packs / "old.pack").touch()
    if before:
        shallow.write_bytes(before)
    with pytest.raises(InterruptedError):
        _fetch_until_full(tmp_path)
    assert [path.name for path in packs.iterdir()] == ["old.pack"]
    assert (shallow.read_bytes() if shallow.exists() else None) == before
    assert {path.name for path in tmp_path.iterdir()} <= {"objects", "shallow"}


def _fetch_until_full(repository: Path) -> None:
    with ExitStack() as full, GitFetchRollback(repository):
        (repository / "objects" / "pack" / "new.pack").touch()
        (repository / "shallow.lock").write_bytes(b"another\n")
        (repository / "shallow.lock").replace(repository / "shallow")
        full.enter_context(_disk_full())
        raise InterruptedError


@contextmanager
def _disk_full() -> Iterator[None]:
    """Make every file write fail."""
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
