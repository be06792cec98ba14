"""The supervisor restarts a killed child but not one that exits. Tested with small scripts."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import psutil
import pytest

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="respawning requires Linux")

PROGRAM = "import os, signal, sys, time; from iarnet.cli.respawn import fork_with_respawn; fork_with_respawn(); "
PRINT_PID = "print(os.getpid(), flush=True); "
# A single long sleep would miss a signal that arrives just before it.
SLEEPS = "[time.sleep(0.05) for _ in range(1200)]"


@contextmanager
def run_supervised(code: str) -> Iterator[subprocess.Popen[str]]:
    process = subprocess.Popen([sys.executable, "-c", PROGRAM + code], stdout=subprocess.PIPE, text=True)
    with process:
        yield process
        process.kill()


def read_child(process: subprocess.Popen[str]) -> psutil.Process:
    assert process.stdout
    return psutil.Process(int(process.stdout.readline()))


def test_restarts_killed_child() -> None:
    with run_supervised(PRINT_PID + "time.sleep(60)") as process:
        pids = {process.pid}
        for _ in range(3):
            node = read_child(process)
            pids.add(node.pid)
            node.kill()
        assert len(pids) == 4
        assert process.poll() is None


def test_supervisor_has_no_other_threads() -> None:
    """A library's threads are missing after a fork, and the child would wait for them forever."""
    loads = "import os, workers.node, iarnet.analysis.engine; print(len(os.listdir('/proc/self/task')))"
    assert subprocess.run([sys.executable, "-c", loads], capture_output=True, text=True, check=True).stdout == "1\n"


@pytest.mark.parametrize("status", [0, 1, 5])
def test_exits_with_child_status(status: int) -> None:
    with run_supervised(f"sys.exit({status})") as process:
        assert process.wait(20) == status


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_forwards_shutdown_signals(number: signal.Signals) -> None:
    install_handler = f"signal.signal({number:d}, lambda *_: sys.exit(3)); "
    with run_supervised(install_handler + PRINT_PID + SLEEPS) as process:
        node = read_child(process)
        process.send_signal(number)
        assert process.wait(20) == 3
        assert not node.is_running()


def test_does_not_restart_child_killed_by_shutdown_signal() -> None:
    with run_supervised(PRINT_PID + "time.sleep(60)") as process:
        read_child(process).terminate()
        assert process.wait(20) == 128 + signal.SIGTERM


def test_killing_supervisor_kills_child() -> None:
    with run_supervised(PRINT_PID + "time.sleep(60)") as process:
        node = read_child(process)
        process.kill()
        psutil.wait_procs([node], 20)
        assert not node.is_running()


def test_does_not_duplicate_buffered_output() -> None:
    result = subprocess.run(
        [sys.executable, "-c", f"print('before'); {PROGRAM} print('after')"],
        capture_output=True,
        text=True,
        check=True,
        env=os.environ | {"PYTHONUNBUFFERED": ""},
    )
    assert result.stdout == "before\nafter\n"
