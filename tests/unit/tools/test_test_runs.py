"""A test run does not depend on its caller, and its shards together run each test once."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tools.setup.shards import MEASUREMENTS, ROOT, split_files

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
    names = ("COLUMNS", "TERM", "FORCE_COLOR", "NO_COLOR", "IARNET_SERVER", "IARNET_TEST_KEPT")
    caller = ("env", "--ignore-signal=INT,QUIT,HUP", "--block-signal=TERM,WINCH", *(f"{name}=17" for name in names))
    run(tmp_path, "sh", "-c", 'umask 027; exec "$@"', "sh", *caller, *PYTEST)


def test_shards_are_a_partition_of_the_files(tmp_path: Path) -> None:
    for name, marker in {"a": "e2e", "b": "slow", "c": "e2e"}.items():
        tests = "def test_one(): pass\ndef test_two(): pass\n"
        (tmp_path / f"test_{name}.py").write_text(f"import pytest\npytestmark = pytest.mark.{marker}\n{tests}")
    for shard in ("1/2", "2/2"):
        run(tmp_path, *PYTEST, f"--shard={shard}")
    measured = [list(json.loads(path.read_text())) for path in sorted((tmp_path / MEASUREMENTS).iterdir())]
    assert measured == [["test_b.py slow"], ["test_a.py", "test_c.py"]]


@pytest.mark.parametrize("count", [1, 3, 10, 200])
def test_split_is_complete_balanced_and_independent_of_the_order(count: int) -> None:
    seconds = {f"test_{number}.py": number**2 % 37 for number in range(100)}
    shards = split_files(seconds, count)
    assert sorted(file for shard in shards for file in shard) == sorted(seconds)
    totals = [sum(seconds[file] for file in shard) for shard in shards]
    assert max(totals) - min(totals) <= max(seconds.values())
    assert split_files(dict(reversed(seconds.items())), count) == shards


@pytest.mark.parametrize("shard", ["0/3", "4/3", "1/0", "3", "a/b", "-1/3", "1 / 3"])
def test_invalid_shard_is_refused_before_any_setup(shard: str) -> None:
    argv = ["make", "test-all", f"SHARD={shard}", f"PYTHON={sys.executable}"]
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith(f"Invalid shard {shard!r}. Use i/n")
