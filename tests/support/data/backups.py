"""Builders and checks for the tests of backups."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from iarnet.models.backup import Backup
from tests.conftest import skip_missing
from tests.support.tiers import require

MIDNIGHT = datetime(2026, 12, 24, tzinfo=UTC)


def require_restic() -> None:
    require("debian-package")
    if not shutil.which("restic"):
        skip_missing("restic")


def build_backup(number: int = 1, **fields: Any) -> Backup:
    defaults = {"app": "shop", "project": "default", "target": "local", "status": "succeeded", "created_at": MIDNIGHT}
    return Backup.model_validate({"id": f"{number:012x}", "actor": "alice", "run_id": "run"} | defaults | fields)


@contextmanager
def mount_small_disk(disk: Path) -> Iterator[Path]:
    """Mount a file system of 4 MiB on a new directory."""
    require("root")
    disk.mkdir()
    if os.geteuid() or subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "none", disk], timeout=60).returncode:
        skip_missing("the right to mount a file system")
    try:
        yield disk
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True, timeout=60)


def damage_largest_pack(repository: Path) -> None:
    """Overwrite some bytes in the middle of the restic pack file that holds the most data."""
    pack = max((each for each in (repository / "data").rglob("*") if each.is_file()), key=lambda p: p.stat().st_size)
    content = bytearray(pack.read_bytes())
    content[len(content) // 2 : len(content) // 2 + 8] = b"damaged!"
    pack.chmod(0o600)
    pack.write_bytes(content)
