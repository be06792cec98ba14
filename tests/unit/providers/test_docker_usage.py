"""Measurement of an engine's disk."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from iarnet.providers.docker.usage import engine_disk_usage
from tests.conftest import skip_missing

_NOBODY = 65534


@contextmanager
def _as_nobody() -> Iterator[None]:
    if os.geteuid() != 0:
        skip_missing("permission to switch users")
    os.seteuid(_NOBODY)
    try:
        yield
    finally:
        os.seteuid(0)


def test_measures_parent_of_unreadable_data_directory(tmp_path: Path) -> None:
    hidden = tmp_path / "hidden"
    (hidden / "engine").mkdir(parents=True)
    hidden.chmod(0o700)
    with _as_nobody():
        usage = engine_disk_usage({"DockerRootDir": str(hidden / "engine")})
    assert usage is not None
    assert usage.total == shutil.disk_usage(tmp_path).total


def test_missing_data_directory_has_no_disk_usage(tmp_path: Path) -> None:
    assert engine_disk_usage({"DockerRootDir": str(tmp_path / "elsewhere")}) is None
