"""Cache paths and command execution for the setup scripts. Everything cached is outside the repository."""

import fcntl
import hashlib
import os
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO

TAIL_LINES = 30
ATTEMPTS = 3
PAUSE_SECONDS = 3


def cache_directory() -> Path:
    """Return `IARNET_CACHE`, or `iarnet` in the user's cache directory, and create it if necessary."""
    if chosen := os.environ.get("IARNET_CACHE"):
        path = Path(chosen)
    else:
        path = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "iarnet"
    path.mkdir(parents=True, exist_ok=True)
    return path.resolve()


def runtime_directory() -> Path:
    """Return the directory for this cache's sockets and pid files.

    It is under `/run`, because a Unix socket path is limited to 107 bytes and a reboot clears stale files there.
    """
    return Path("/run") / f"iarnet-{hashlib.sha256(os.fsencode(cache_directory())).hexdigest()[:8]}"


def log_path(name: str) -> Path:
    """Return the log file of a setup step."""
    logs = cache_directory() / "logs"
    logs.mkdir(exist_ok=True)
    return logs / f"{name}.log"


def print_progress(line: str) -> None:
    """Print a progress line and flush it."""
    print(line, flush=True)


def run_logged(
    name: str,
    argv: Sequence[str],
    *,
    timeout: float,
    env: Mapping[str, str] | None = None,
    stdin: IO[bytes] | None = None,
) -> None:
    """Run `argv` with its output in the cache's `logs/NAME.log`, and exit with the log tail if it keeps failing.

    Nearly every step downloads something, so a failure is retried `ATTEMPTS` times.
    """
    log = log_path(name)
    for attempt in range(1, ATTEMPTS + 1):
        with log.open("ab") as output:
            start = output.tell()
            output.write(f"\n$ {' '.join(argv)}\n".encode())
            output.flush()
            if stdin:
                stdin.seek(0)
            result = subprocess.run(
                argv,
                stdin=stdin or subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                timeout=timeout,
                env={**os.environ, **(env or {})},
                check=False,
            )
        if not result.returncode:
            return
        if attempt < ATTEMPTS:
            print_progress(f"retry   {name}: `{argv[0]}` exited with status {result.returncode}")
            time.sleep(PAUSE_SECONDS)
    tail = "\n".join(log.read_bytes()[start:].decode(errors="replace").splitlines()[-TAIL_LINES:])
    raise SystemExit(f"{tail}\n{name}: `{argv[0]}` exited with status {result.returncode}; see {log}")


@contextmanager
def exclusive_lock(name: str) -> Iterator[None]:
    """Hold a named lock against other setup processes. The lock is released if the process is killed."""
    with (cache_directory() / f"{name}.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


class Stopwatch:
    """Elapsed time, formatted for progress lines."""

    def __init__(self) -> None:
        self._start = time.monotonic()

    def __str__(self) -> str:
        return f"{time.monotonic() - self._start:.1f} s"
