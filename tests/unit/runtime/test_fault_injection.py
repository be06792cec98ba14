"""Fault points do nothing unless armed, and `FAULT_POINTS` matches the code."""

import re
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from iarnet.runtime import fault_injection

ROOT = Path(fault_injection.__file__).parents[2]
PACKAGES = ("iarnet", "activities", "api", "workers", "workflows")
FAULT_POINT_CALL = re.compile(r'crash_if_fault_armed\("([^"]+)"\)')
ACTIVITY_DEFINITION = re.compile(r"@activity\.defn\s+async def (\w+)")


def test_listed_points_match_the_code_exactly_once() -> None:
    texts = [file.read_text() for package in PACKAGES for file in (ROOT / package).rglob("*.py")]
    reached = Counter(name for text in texts for name in FAULT_POINT_CALL.findall(text))
    activities = {f"{name}.done" for text in texts for name in ACTIVITY_DEFINITION.findall(text)}
    assert {name for name, count in reached.items() if count > 1} == set()
    assert set(reached) | (set(fault_injection.FAULT_POINTS) & activities) == set(fault_injection.FAULT_POINTS)


def test_workflows_have_no_fault_points() -> None:
    assert [file for file in (ROOT / "workflows").rglob("*.py") if "fault_injection" in file.read_text()] == []


def test_a_point_kills_once_and_only_where_it_is_armed(tmp_path: Path) -> None:
    (tmp_path / "app.created").touch()
    assert _run_through_point(tmp_path, "app.deleted") == 0
    assert _run_through_point(tmp_path, "app.created") == -signal.SIGKILL
    assert list(tmp_path.iterdir()) == []
    assert _run_through_point(tmp_path, "app.created") == 0


def test_faults_are_disabled_by_default(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.created").touch()
    fault_injection.crash_if_fault_armed("app.created")
    assert (tmp_path / "app.created").exists()


def _run_through_point(directory: Path, point: str) -> int:
    program = (
        "from iarnet.runtime.fault_injection import crash_if_fault_armed, enable_fault_injection; "
        f"enable_fault_injection({str(directory)!r}); crash_if_fault_armed({point!r})"
    )
    return subprocess.run([sys.executable, "-c", program], check=False).returncode
