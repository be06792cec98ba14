"""The choice of the embedded server's `temporal` binary."""

import sys
from pathlib import Path

import pytest

from iarnet.errors import PrerequisiteMissing
from workers.temporal.embedded_server import MIN_SERVER_VERSION, find_temporal_binary

BUNDLED = str(Path(sys.executable).parent / "temporal")
MAJOR, MINOR = MIN_SERVER_VERSION


def write_program(directory: Path, output: str) -> str:
    (program := directory / "temporal").write_text(f"#!/bin/sh\necho '{output}'\n")
    program.chmod(0o755)
    return str(program)


@pytest.mark.parametrize(
    ("output", "is_used"),
    [
        (f"temporal version 9.0.0 (Server {MAJOR}.{MINOR}.0, UI 2.0.0)", True),
        (f"temporal version 1.0.0 (Server {MAJOR}.{MINOR - 1}.9, UI 2.0.0)", False),
        ("another program", False),
    ],
)
def test_prefers_a_recent_binary_on_the_path(
    output: str, is_used: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = write_program(tmp_path, output)
    monkeypatch.setenv("PATH", f"{Path(BUNDLED).parent}:{tmp_path}")
    assert find_temporal_binary("") == (program if is_used else BUNDLED)
    assert find_temporal_binary(program) == program


def test_missing_configured_binary_has_no_fallback(tmp_path: Path) -> None:
    with pytest.raises(PrerequisiteMissing, match="not found at"):
        find_temporal_binary(str(tmp_path / "temporal"))
