"""Reading untrusted archives, and extracting them."""

import io
import tarfile
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.cli.task_transfer import extract_files
from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.task_files import FileLimits, is_safe_path
from iarnet.providers.file_archive import read_index, write_archive
from tests.support.archives import DIRECTORY, pack_files, unpack_files

_LIMITS = FileLimits(max_bytes=1000, max_files=10)
_TWO_FILES = pack_files({"a": b"1", "b/" + "n" * 150: b"2" * 600})
_SPARSE = {"GNU.sparse.map": "0,0", "GNU.sparse.size": str(2**50)}


def test_only_files_and_directories_survive_a_rewrite() -> None:
    source = io.BytesIO(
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
    entries, skipped = read_index(source, _LIMITS)
    write_archive(source, entries, rewritten := io.BytesIO(), 0)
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
    ],
)
def test_hostile_or_damaged_archive_is_refused(archive: bytes) -> None:
    with pytest.raises(InvalidInput):
        read_index(io.BytesIO(archive), _LIMITS)


@pytest.mark.parametrize(
    "archive",
    [
        pytest.param(pack_files({"a": bytes(600), "b": {"type": tarfile.LNKTYPE, "linkname": "a"}}), id="copies"),
        pytest.param(pack_files({"d/" * 10 + "a": b""}), id="implied directories"),
        pytest.param(pack_files({str(n): {"type": tarfile.FIFOTYPE} for n in range(12)}), id="skipped entries"),
    ],
)
def test_limits_count_everything(archive: bytes) -> None:
    with pytest.raises(PayloadTooLarge):
        read_index(io.BytesIO(archive), _LIMITS)


@given(st.dictionaries(st.integers(0, 4000), st.integers(0, 255), max_size=4))
def test_corrupted_archive_is_refused_or_has_safe_paths(changes: dict[int, int]) -> None:
    archive = bytes(changes.get(position, byte) for position, byte in enumerate(_TWO_FILES))
    try:
        entries = read_index(io.BytesIO(archive), _LIMITS).entries
    except (InvalidInput, PayloadTooLarge):
        return
    assert all(is_safe_path(entry.file.path) for entry in entries)


def test_extraction_follows_no_link_in_the_target(tmp_path: Path) -> None:
    target, outside = tmp_path / "target", tmp_path / "outside"
    target.mkdir()
    outside.mkdir()
    (target / "a").symlink_to(outside / "file")
    (target / "b").symlink_to(outside)
    archive = io.BytesIO(_TWO_FILES)
    with pytest.raises(InvalidInput, match="symbolic link"):
        extract_files(archive, read_index(archive, _LIMITS).entries, target)
    assert ((target / "a").read_bytes(), list(outside.iterdir())) == (b"1", [])
