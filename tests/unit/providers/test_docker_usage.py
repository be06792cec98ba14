"""Measurement of an engine's disk."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest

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


@pytest.mark.needs("root")
def test_measures_parent_of_unreadable_data_directory(tmp_path: Path) -> None:
    hidden = tmp_path / "hidden"
    (hidden / "engine").mkdir(parents=True)
    hidden.chmod(0o700)
    with _as_nobody():
        usage = engine_disk_usage({"DockerRootDir": str(hidden / "engine")})
    assert usage is not None
    disk = shutil.disk_usage(tmp_path)
    assert usage.total == pytest.approx(disk.used + disk.free, rel=0.001)


def test_provider_and_host_report_the_same_share_of_a_disk(tmp_path: Path) -> None:
    usage = engine_disk_usage({"DockerRootDir": str(tmp_path)})
    assert usage is not None
    share = 1 - usage.free / usage.total
    assert 100 * share == pytest.approx(psutil.disk_usage(str(tmp_path)).percent, abs=0.5)


def test_missing_data_directory_has_no_disk_usage(tmp_path: Path) -> None:
    assert engine_disk_usage({"DockerRootDir": str(tmp_path / "elsewhere")}) is None
