"""Run the `run_cli` CLI in its own process.

Importing it costs half a second and the tests call it hundreds of times, so each call is forked from a process that
has already imported it.
"""

import json
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from select import select
from tempfile import TemporaryDirectory
from typing import Any

import psutil


@dataclass(frozen=True)
class CommandResult:
    """The exit code and output of a command."""

    code: int
    out: str
    err: str

    @property
    def json(self) -> Any:
        return json.loads(self.out)

    @property
    def lines(self) -> list[Any]:
        return [json.loads(line) for line in self.out.splitlines() if line.startswith("{")]


def run_cli(
    words: Sequence[str], environment: dict[str, str], directory: Path, timeout_s: float, netns: str = ""
) -> CommandResult:
    """Run one command without standard input, optionally in a network namespace, and kill it after `timeout_s`."""
    server = start_fork_server()
    assert server.stdin
    assert server.stdout
    with TemporaryDirectory(prefix="iarnet-output-") as folder:
        outputs = {stream: f"{folder}/{stream}" for stream in ("out", "err")}
        request = {"words": words, "environment": environment, "directory": str(directory), "netns": netns, **outputs}
        print(json.dumps(request), file=server.stdin, flush=True)
        try:
            select([server.stdout], [], [], timeout_s)
        finally:
            # Also when the test is interrupted: an unread status would be taken for the next command's.
            for call in psutil.Process(server.pid).children():
                call.kill()
            code = int(server.stdout.readline())
        return CommandResult(code, *(Path(file).read_text() for file in outputs.values()))


@cache
def start_fork_server() -> "subprocess.Popen[str]":
    """Start the fork server in the calling thread's network namespace. It exits when its standard input closes."""
    program = Path(__file__).with_name("cli_fork_server.py")
    return subprocess.Popen([sys.executable, "-P", program], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
