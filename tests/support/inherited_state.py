"""The process state that a test run inherits from its caller, and would pass on to every program that it starts."""

import os
import signal
from fnmatch import fnmatchcase

_REMOVED_VARIABLES = (
    *("IARNET_*", "TEMPORAL_*", "OTEL_*", "KUBECONFIG"),
    *("COLUMNS", "LINES", "TERM", "TERMINAL_WIDTH", "TTY_*", "*COLOR*"),
    # Set by Make, and by Git for its hooks.
    *("MAKEFLAGS", "MAKELEVEL", "MAKEOVERRIDES", "MFLAGS", "GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"),
    # Make exports the variables of its command line.
    *("ARGS", "GROUP"),
)
# IARNET_CACHE is where `tools/setup` has installed the programs that the tests need.
_KEPT_VARIABLES = ("IARNET_TEST_", "IARNET_CACHE")
_IGNORED_BY_PYTHON = {signal.SIGPIPE, signal.SIGXFSZ}


def reset_inherited_state() -> None:
    """Reset signals, the umask, and the variables of terminals and nodes. Pytest replaces the standard streams.

    A shell starts a background job with SIGINT and SIGQUIT ignored, and `nohup` adds SIGHUP.
    """
    for number in signal.valid_signals() - _IGNORED_BY_PYTHON:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    os.umask(0o022)
    for name in list(os.environ):
        if any(fnmatchcase(name, pattern) for pattern in _REMOVED_VARIABLES) and not name.startswith(_KEPT_VARIABLES):
            del os.environ[name]
