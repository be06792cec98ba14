"""Child processes that do not outlive the test run."""

import shutil
from pathlib import Path


def bind_to_parent(*argv: str | Path, signal: str = "TERM") -> list[str | Path]:
    """Return a command that runs `argv` and sends it `signal` when its parent dies.

    `preexec_fn` could do the same, but it forks. gRPC then restarts its threads in the network namespace of the
    forking thread, and later tests of the process cannot connect to their own servers.
    """
    return [shutil.which("setpriv") or "setpriv", "--pdeathsig", signal, *argv]
