"""Start node processes quickly by forking from a process that has already imported the program.

A forked node reads its settings and opens its store as usual. It exits when the test run does.
"""

import ctypes
import multiprocessing
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from iarnet.cli.main import main

_CONTEXT = multiprocessing.get_context("forkserver")
_CONTEXT.set_forkserver_preload(["tests.support.node.node_preload"])


class ForkedProcess:
    """Implements `tests.support.node.harness.Process`."""

    def __init__(self, process: multiprocessing.process.BaseProcess) -> None:
        self._process = process

    @property
    def pid(self) -> int:
        assert self._process.pid
        return self._process.pid

    def poll(self) -> int | None:
        return self._process.exitcode

    def wait(self, timeout: float) -> int:
        self._process.join(timeout)
        code = self._process.exitcode
        assert code is not None, f"the node {self.pid} has not ended within {timeout:g} s"
        return code

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            os.kill(self.pid, number)


def fork(run: Callable[[], None], environment: dict[str, str], directory: Path, log: Path) -> ForkedProcess:
    """Run an importable function in its own process."""
    process = _CONTEXT.Process(target=_run_child, args=(run, environment, directory, log))
    process.start()
    return ForkedProcess(process)


def run_command(command: str) -> None:
    """Run `iarnet COMMAND`."""
    sys.argv = ["iarnet", *command.split()]
    main()


def exit_with_parent() -> None:
    """Receive SIGTERM when the parent dies, so that a killed test run stops its nodes."""
    ctypes.CDLL(None).prctl(1, signal.SIGTERM)  # PR_SET_PDEATHSIG


def _run_child(run: Callable[[], None], environment: dict[str, str], directory: Path, log: Path) -> None:
    os.setsid()
    exit_with_parent()
    output = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for stream, file in enumerate((os.open(os.devnull, os.O_RDONLY), output, output)):
        os.dup2(file, stream)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    run()
