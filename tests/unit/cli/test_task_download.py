"""Failures of the local disk during the download of a task's outputs."""

from pathlib import Path

import pytest

from iarnet.cli.transfers import translate_os_errors
from iarnet.errors import InsufficientCapacity, InvalidInput


@pytest.mark.parametrize(("path", "error"), [("/dev/full", InsufficientCapacity), ("/dev/null/a", InvalidInput)])
def test_full_disk_is_not_reported_as_a_wrong_path(path: str, error: type[Exception]) -> None:
    with pytest.raises(error), translate_os_errors("write", Path(path)):
        Path(path).write_bytes(b"model")
