"""Restarts a killed node immediately, by forking it from a supervisor process that has already loaded the code.

This is safe because all of a node's state is in its store and in Temporal.
"""

import ctypes
import os
import signal
import sys
import time
from typing import NoReturn

_PR_SET_PDEATHSIG = 1
# These signals request a shutdown; death by any other signal is a crash.
_SHUTDOWN_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
_RESTART_STATUS = 75  # EX_TEMPFAIL
_STABLE_UPTIME_S = 5.0
_MIN_BACKOFF_S, _MAX_BACKOFF_S = 0.1, 30.0


def fork_with_respawn() -> bool:
    """Return in a child process, and again in a new child whenever a signal kills the previous one.

    The supervisor exits with the last child's status, and killing it kills the child. That guarantee needs Linux; on
    other systems, this function returns False without forking.
    """
    if sys.platform != "linux":
        return False
    # Block the signals and wait for them: a handler would miss one that arrives just before the wait.
    original_mask = signal.pthread_sigmask(signal.SIG_BLOCK, {*_SHUTDOWN_SIGNALS, signal.SIGCHLD})
    parent, pause = os.getpid(), 0.0
    while True:
        started = time.monotonic()
        sys.stdout.flush()
        child = os.fork()
        if child == 0:
            _die_with_parent(parent)
            signal.pthread_sigmask(signal.SIG_SETMASK, original_mask)
            return True
        status = _wait_for_child(child)
        if status == _RESTART_STATUS:
            signal.pthread_sigmask(signal.SIG_SETMASK, original_mask)
            restart_program(is_supervised=False)
        if status >= 0:
            raise SystemExit(status)
        if -status in _SHUTDOWN_SIGNALS:
            raise SystemExit(128 - status)
        print(f"The node was killed by {signal.Signals(-status).name}; restarting.", file=sys.stderr, flush=True)
        if received := signal.sigtimedwait(_SHUTDOWN_SIGNALS, pause):
            raise SystemExit(128 + received.si_signo)
        stable = time.monotonic() - started > _STABLE_UPTIME_S
        pause = 0.0 if stable else min(pause * 2 or _MIN_BACKOFF_S, _MAX_BACKOFF_S)


def restart_program(*, is_supervised: bool) -> NoReturn:
    """Run the command line again in its original process, so that a terminal or service manager sees no exit."""
    if is_supervised:
        raise SystemExit(_RESTART_STATUS)
    sys.stdout.flush()
    os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])


def _wait_for_child(child: int) -> int:
    """Forward signals to the child until it exits. Return its exit status, or minus the signal that killed it."""
    while True:
        number = signal.sigwait({*_SHUTDOWN_SIGNALS, signal.SIGCHLD})
        if number != signal.SIGCHLD:
            os.kill(child, number)
            continue
        exited, status = os.waitpid(child, os.WNOHANG)  # SIGCHLD also reports a stopped child
        if exited:
            return os.waitstatus_to_exitcode(status)


def _die_with_parent(parent: int) -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != parent:  # the parent died before prctl took effect
        os.kill(os.getpid(), signal.SIGKILL)
