"""The format check of the data directory."""

import os
import subprocess
from pathlib import Path

import pytest

from iarnet.errors import InvalidConfig
from iarnet.store.schema_upgrade import HEAD_REVISION
from tests.support.migrations import hash_directory, set_revision
from tests.support.node.harness import PROGRAMS
from tests.support.stores import build_migrated_database
from workers.process import data_directory


def test_new_directory_is_marked_and_can_be_reopened(tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text("")
    for _ in range(2):
        with data_directory.lock_data_directory(tmp_path):
            assert (tmp_path / "format").read_text().strip() == str(data_directory.DATA_FORMAT)


@pytest.mark.parametrize(
    ("marker", "revision", "message", "hint"),
    [
        (None, "0001", "pre-release version", "move the directory aside"),
        ("2", "0165_from_0164", "pre-release version", "move the directory aside"),
        (data_directory.DATA_FORMAT, "0165_from_0164", "pre-release version", "move the directory aside"),
        (data_directory.DATA_FORMAT, "9999", "newer version", "Install that version"),
        ("10", HEAD_REVISION, "newer version", "Install that version"),
        ("three", HEAD_REVISION, "not a number", "restore a backup"),
    ],
)
def test_directory_of_another_version_is_refused_untouched(
    tmp_path: Path, marker: object, revision: str, message: str, hint: str
) -> None:
    create_directory(tmp_path, marker, revision)
    before = hash_directory(tmp_path)
    with pytest.raises(InvalidConfig, match=message) as raised, data_directory.lock_data_directory(tmp_path):
        pass
    assert raised.value.where.startswith(str(tmp_path))
    assert (hint in raised.value.hint, hash_directory(tmp_path)) == (True, before)


@pytest.mark.parametrize(
    "command",
    ["up", "node temporal rebuild", "node migrate postgresql://127.0.0.1:1/x", "node backup create b --key-file k"],
)
def test_commands_leave_the_directory_of_a_newer_version_untouched(tmp_path: Path, command: str) -> None:
    create_directory(directory := tmp_path / "data", data_directory.DATA_FORMAT, "9999")
    before = hash_directory(directory)
    done = subprocess.run(
        [PROGRAMS / "iarnet", *command.split()],
        env={"HOME": str(tmp_path), "PATH": os.environ["PATH"], "IARNET_DATA_DIR": str(directory)},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode
    assert "written by a newer version" in " ".join(done.stderr.split()), done.stderr
    assert hash_directory(directory) == before


def create_directory(directory: Path, marker: object, revision: str) -> None:
    (directory / "temporal").mkdir(parents=True)
    (directory / "temporal" / "temporal.db").write_text("histories")
    (directory / "node.lock").write_text("17")
    (directory / "iarnet.db").write_bytes(build_migrated_database())
    set_revision(directory / "iarnet.db", revision, "WAL")
    if marker:
        (directory / "format").write_text(f"{marker}\n")
