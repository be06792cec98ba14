"""Detection of how this machine can isolate a process from the node and from other tasks (decision 0142)."""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from iarnet.errors import PrerequisiteMissing
from iarnet.providers.host.cgroups import Cgroups, find_cgroups
from iarnet.providers.process.options import ProcessOptions
from iarnet.providers.process.sandbox import build_sandbox_options, list_system_mounts
from iarnet.providers.process.seccomp import compile_filter

TASK_UIDS = range(0x7000_0000, 0x7800_0000)
"""The user IDs of tasks, from a range that https://systemd.io/UIDS-GIDS/ lists as unused."""
SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

_PROBE_TIMEOUT_S = 30.0
_INSTALL_HINT = "Install bubblewrap, for example with `apt-get install bubblewrap`."
_NAMESPACE_HINT = (
    "Allow unprivileged user namespaces: see the sysctls user.max_user_namespaces and "
    "kernel.apparmor_restrict_unprivileged_userns, or the container's seccomp profile."
)


@dataclass(frozen=True)
class Isolation:
    """The means of isolation that work on this machine.

    Attributes:
        bubblewrap: The program's path. If it is empty, there is no sandbox, and `sandbox_hint` tells how to get one.
        has_own_user: Each task runs as a user of its own. Otherwise it has the node's, and always a sandbox.
        cgroups: None means that resource limits (rlimits) apply instead.
    """

    bubblewrap: str
    has_own_user: bool
    cgroups: Cgroups | None
    sandbox_hint: str = ""

    def __str__(self) -> str:
        sandbox = "bubblewrap" if self.bubblewrap else "no sandbox"
        user = "a user per task" if self.has_own_user else "the node's user"
        return f"{sandbox}, {user}, " + (f"cgroup v{self.cgroups.version}" if self.cgroups else "rlimits")


def detect_isolation(options: ProcessOptions) -> Isolation:
    """Try the means of isolation. Blocks for a few milliseconds.

    Raises:
        PrerequisiteMissing: A task could read the node's files, or an option cannot be applied.
    """
    if sys.platform != "linux":
        raise _unavailable_error("They need Linux.", "Use container tasks.")
    if missing := next((path for path in options.read_only_paths if not os.path.exists(path)), None):
        raise _unavailable_error(f"{missing} does not exist.", "Correct tasks.process.read_only_paths.")
    try:
        compile_filter()
    except OSError as error:
        hint = "Install libseccomp 2.5 or later, for example with `apt-get install libseccomp2`."
        raise _unavailable_error(f"Their system call filter cannot be compiled: {error}", hint) from error
    is_root = os.geteuid() == 0
    if is_root and (failure := _run_as_task(["true"])):
        problem = f"The node cannot switch to the user ID {TASK_UIDS[0]}: {failure}"
        raise _unavailable_error(problem, "Run the node as another user than root, and install bubblewrap.")
    bubblewrap = shutil.which(options.bubblewrap) or ""
    problem, hint = _check_sandbox(bubblewrap, options)
    if problem and not is_root:
        raise _unavailable_error(f"Only a sandbox keeps a task away from the node's files, but {problem}", hint)
    if problem and not options.has_network:
        raise _unavailable_error(f"Only a sandbox can turn the network off, but {problem}", hint)
    if problem and (exposed := _find_exposed_path(options)):
        fix = f"{hint} Or run `chmod o-rwx {exposed}`."
        raise _unavailable_error(f"Every user can access {exposed}, and {problem}", fix)
    return Isolation("" if problem else bubblewrap, is_root, find_cgroups(), hint)


def _check_sandbox(bubblewrap: str, options: ProcessOptions) -> tuple[str, str]:
    """Return why there is no sandbox and how to get one, or empty strings."""
    if not bubblewrap:
        return "bubblewrap is not installed.", _INSTALL_HINT
    mounts = list_system_mounts(options.read_only_paths)
    sandbox = build_sandbox_options(mounts, options.private_paths, has_network=options.has_network)
    if not (failure := _run_as_task([bubblewrap, *sandbox, "true"])):
        return "", ""
    if options.read_only_paths and not _run_as_task([bubblewrap, "--ro-bind", "/", "/", "true"]):
        hint = "Make the paths in tasks.process.read_only_paths accessible to every user."
        raise _unavailable_error(f"The sandbox cannot be set up: {failure}", hint)
    return f"bubblewrap does not work: {failure}", _NAMESPACE_HINT


def _find_exposed_path(options: ProcessOptions) -> Path | None:
    for path in filter(os.path.exists, options.private_paths):
        if not _run_as_task(["test", "-x" if path.is_dir() else "-w" if path.is_socket() else "-r", str(path)]):
            return path
    return None


def _run_as_task(argv: list[str]) -> str:
    """Run a program as a task's user, and return why it failed, or "" if it succeeded."""
    # Like the supervisor, drop the capability of the node's systemd unit. bubblewrap refuses to run with it.
    if setpriv := shutil.which("setpriv"):
        argv = [setpriv, "--ambient-caps=-all", *argv]
    uid = TASK_UIDS[0] if os.geteuid() == 0 else None
    try:
        result = subprocess.run(
            argv,
            env={"PATH": SEARCH_PATH},
            cwd="/",
            user=uid,
            group=uid,
            extra_groups=None if uid is None else [],
            capture_output=True,
            timeout=_PROBE_TIMEOUT_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    return (result.stderr.decode(errors="replace").strip() or "It failed.") if result.returncode else ""


def _unavailable_error(problem: str, hint: str) -> PrerequisiteMissing:
    return PrerequisiteMissing(f"Process tasks are unavailable. {problem}", where="tasks.process", hint=hint)
