"""Downloads that resume and are verified."""

import hashlib
from pathlib import Path

import pytest

from iarnet.cli.transfers import PartialFile, has_content
from iarnet.errors import Conflict

_CONTENT = b"0123456789"
_SHA256 = hashlib.sha256(_CONTENT).hexdigest()


def receive(target: Path, data: bytes) -> int:
    """Append to the download as a new command would, and return where it has continued."""
    partial = PartialFile(target, len(_CONTENT), _SHA256)
    start = partial.position
    with partial.open() as write:
        write(data)
    return start


def test_file_gets_its_name_once_it_is_complete(tmp_path: Path) -> None:
    (target := tmp_path / "file").write_bytes(b"9876543210")
    assert receive(target, _CONTENT[:4]) == 0
    assert (target.read_bytes(), has_content(target, 10, _SHA256)) == (b"9876543210", False)
    assert receive(target, _CONTENT[4:]) == 4
    assert (list(tmp_path.iterdir()), has_content(target, 10, _SHA256)) == ([target], True)


def test_damaged_content_is_discarded(tmp_path: Path) -> None:
    receive(tmp_path / "file", b"xxxx")
    with pytest.raises(Conflict, match="checksum"):
        receive(tmp_path / "file", _CONTENT[4:])
    assert list(tmp_path.iterdir()) == []
