"""Reading untrusted archives, and writing safe ones."""

import hashlib
import io
import tarfile
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.cli.task_download import find_missing_files
from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.task_files import TaskFile, is_safe_path
from iarnet.providers.file_archive import ArchiveIndex, ArchiveReader, locate_files, open_archive
from tests.support.archives import DIRECTORY, pack_files, unpack_files

_TWO_FILES = pack_files({"a": b"1", "b/" + "n" * 150: b"2" * 600})
_SPARSE = {"GNU.sparse.map": "0,0", "GNU.sparse.size": str(2**50)}


def read_index(archive: bytes) -> ArchiveIndex:
    return ArchiveReader(io.BytesIO(archive), 10).finish(len(archive))


def test_only_files_and_directories_survive_a_rewrite(tmp_path: Path) -> None:
    (source := tmp_path / "archive").write_bytes(
        pack_files(
            {
                "./": DIRECTORY,
                "./a/b/文件": b"data",
                "setuid": {"mode": 0o6777, "uid": 7},
                "copy": {"type": tarfile.LNKTYPE, "linkname": "./a/b/文件"},
                "link": {"type": tarfile.SYMTYPE, "linkname": "/etc"},
                "link/passwd": b"x",
                "disk": {"type": tarfile.BLKTYPE},
                "pipe": {"type": tarfile.FIFOTYPE},
                "escape\x1b[2J": b"",
            }
        )
    )
    files, skipped = read_index(source.read_bytes())
    with open_archive([(file, source) for file in files], 0) as view:
        rewritten = io.BytesIO(view.read())
        for file in (each for each in locate_files(files, 0) if each.type == "file"):
            view.seek(file.offset)
            assert hashlib.sha256(view.read(file.size_bytes)).hexdigest() == file.sha256
    assert skipped == ["link", "disk", "pipe", "escape?[2J"]
    expected = {"a/b/文件": b"data", "copy": b"data", "link/passwd": b"x", "setuid": b""}
    assert unpack_files(rewritten.getvalue()) == expected
    with tarfile.open(fileobj=rewritten) as archive:
        assert [each.name for each in archive if each.isdir()] == ["a", "a/b", "link"]
        assert {(each.mode, each.uid) for each in archive} == {(0o644, 0), (0o755, 0)}


@pytest.mark.parametrize(
    "archive",
    [
        pytest.param(pack_files({"a/../../b": b""}), id="traversal"),
        pytest.param(pack_files({"/etc/passwd": b""}), id="absolute"),
        pytest.param(pack_files({"a": {"type": tarfile.LNKTYPE, "linkname": "/etc/shadow"}}), id="outside link"),
        pytest.param(pack_files({"a": b"", "./a": b""}), id="duplicate"),
        pytest.param(pack_files({"a/b": b"", "a": b""}), id="file as directory"),
        pytest.param(pack_files({"a": {"pax_headers": _SPARSE}}), id="sparse"),
        pytest.param(pack_files({"a": {"pax_headers": {"comment": "1" * 10**6}}}), id="huge header"),
        pytest.param(pack_files({"a": {"pax_headers": {"size": "-1024"}}}), id="negative size"),
        pytest.param(_TWO_FILES[:1024], id="cut between files"),
        pytest.param(_TWO_FILES[:2700], id="cut within a file"),
        pytest.param(b"", id="empty"),
        pytest.param(_TWO_FILES + bytes(2**21), id="endless"),
    ],
)
def test_hostile_or_damaged_archive_is_refused(archive: bytes) -> None:
    with pytest.raises(InvalidInput):
        read_index(archive)


@pytest.mark.parametrize(
    "archive",
    [
        pytest.param(pack_files({"d/" * 10 + "a": b""}), id="implied directories"),
        pytest.param(pack_files({str(n): {"type": tarfile.FIFOTYPE} for n in range(12)}), id="skipped entries"),
    ],
)
def test_limits_count_everything(archive: bytes) -> None:
    with pytest.raises(PayloadTooLarge):
        read_index(archive)


@given(st.dictionaries(st.integers(0, 4000), st.integers(0, 255), max_size=4))
def test_corrupted_archive_is_refused_or_has_safe_paths(changes: dict[int, int]) -> None:
    archive = bytes(changes.get(position, byte) for position, byte in enumerate(_TWO_FILES))
    try:
        files = read_index(archive).files
    except (InvalidInput, PayloadTooLarge):
        return
    assert all(is_safe_path(file.path) for file in files)


@given(st.integers(100, 30_000))
def test_index_does_not_depend_on_how_the_archive_arrives(step: int) -> None:
    archive = pack_files({"a": bytes(range(256)) * 70, "b/" + "n" * 150: b"2" * 8000, "c": b""})
    reader = ArchiveReader(file := io.BytesIO(), 10)
    for start in range(0, len(archive), step):
        file.seek(start)
        reader.advance(start + file.write(archive[start : start + step]))
    assert reader.finish(len(archive)) == read_index(archive)


def test_download_writes_nothing_outside_its_directory(tmp_path: Path) -> None:
    target, outside = tmp_path / "target", tmp_path / "outside"
    target.mkdir()
    outside.mkdir()
    (target / "a").symlink_to(outside / "file")
    (target / "b").symlink_to(outside)
    first, *others = read_index(_TWO_FILES).files
    with find_missing_files([first], target)[0].partial.open() as write:
        write(b"1")
    for files in (others, [TaskFile(path="../outside/file")]):
        with pytest.raises(InvalidInput):
            find_missing_files(files, target)
    assert ((target / "a").read_bytes(), list(outside.iterdir())) == (b"1", [])
