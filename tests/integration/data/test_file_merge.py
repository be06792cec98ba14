"""The volume agent's `merge`, with GNU tar and hostile archives."""

import io
import os
import subprocess
import sys
import tarfile
from pathlib import Path

from iarnet.data.volumes import agent


def merge(directory: Path, entries: dict[str, str | Path]) -> dict[str, str]:
    """Merge files, and links to the given paths, into the volume at `/data`. Return the volume's regular files."""
    (volume := directory / "volume").mkdir(exist_ok=True)
    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w") as archive:
        for name, value in entries.items():
            member = tarfile.TarInfo(name)
            member.uid, member.gid = os.getuid(), os.getgid()
            if isinstance(value, Path):
                member.type, member.linkname = tarfile.SYMTYPE, str(value)
            else:
                member.size = len(value)
            archive.addfile(member, io.BytesIO(str(value).encode()))
    data = agent.encode_message({"mount": "/data", "directory": "/data", "conflicts": "old"}) + buffer.getvalue()
    frames = agent.FRAME_HEADER.pack(agent.DATA, len(data)) + data + agent.FRAME_HEADER.pack(agent.END, 0)
    command = [sys.executable, "-I", agent.__file__, "merge", str(directory), str(volume)]
    subprocess.run(command, input=frames, capture_output=True, check=True)
    return {str(path.relative_to(volume)): path.read_text() for path in volume.rglob("*") if path.is_file()}


def test_sets_older_database_aside_with_its_journal(tmp_path: Path) -> None:
    merge(tmp_path, {"data/db": "new", "data/same": "s", "other/file": "x"})
    for _ in range(2):
        found = merge(tmp_path, {"data/db": "old", "data/db-wal": "w", "data/same": "s", "data/a/b": "b"})
        assert found == {"db": "new", "same": "s", "a/b": "b", "old/db": "old", "old/db-wal": "w"}


def test_neither_reads_nor_writes_outside_the_volume(tmp_path: Path) -> None:
    (outside := tmp_path / "outside").mkdir()
    (outside / "key").write_text("secret")
    assert merge(tmp_path, {"data": outside}) == {}
    assert merge(tmp_path, {"../../outside/a": "x"}) == {}
    assert merge(tmp_path, {str(outside / "b"): "x"}) == {}
    assert merge(tmp_path, {"data/link": outside, "data/link/c": "x"}) == {}
    merge(tmp_path, {"data/link": outside})
    assert merge(tmp_path, {"data/link/d": "x"}) == {"old/link/d": "x"}
    assert os.listdir(outside) == ["key"]
