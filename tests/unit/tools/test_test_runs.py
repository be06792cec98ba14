"""A test run does not depend on its caller."""

import os
import subprocess
import sys
from pathlib import Path

from tools.setup.tiers import ROOT

PYTEST = (sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "tests.conftest")
PROBE = """
import os, re, subprocess

def test_child():
    status = subprocess.check_output(["cat", "/proc/self/status", "-"], text=True)
    assert [int(mask, 16) & 0x7FFFFFFF for mask in re.findall(r"Sig(?:Blk|Ign):(.*)", status)] == [0, 0]
    assert "Umask:\\t0022" in status
    assert "typed" not in status
    assert {name for name, value in os.environ.items() if value == "17"} == {"IARNET_TEST_KEPT"}
"""


def run(directory: Path, *argv: str) -> None:
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
    command = [*argv, "-p", "xdist.plugin", "-n", "1", f"--basetemp={directory / 'tmp'}"]
    subprocess.run(command, cwd=directory, env=environment, input=b"typed", timeout=120, check=True)


def test_programs_inherit_nothing_from_the_caller_of_the_run(tmp_path: Path) -> None:
    (tmp_path / "test_probe.py").write_text(PROBE)
    names = ("COLUMNS", "TERM", "FORCE_COLOR", "NO_COLOR", "ARGS", "IARNET_SERVER", "IARNET_TEST_KEPT")
    caller = ("env", "--ignore-signal=INT,QUIT,HUP", "--block-signal=TERM,WINCH", *(f"{name}=17" for name in names))
    run(tmp_path, "sh", "-c", 'umask 027; exec "$@"', "sh", *caller, *PYTEST)
