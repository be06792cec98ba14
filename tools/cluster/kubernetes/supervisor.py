"""Start and stop a cluster. A background process owns it, and removes its data and control groups at the end."""

import fcntl
import json
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from tools.cluster.engines import create_data_directory
from tools.cluster.hosts import ClusterError
from tools.cluster.reaper import remove_engine_data

_ROOT = Path(__file__).resolve().parents[3]
_LOCK_FILE, _RECORD_FILE, _LOG_FILE = "supervisor.lock", "cluster.json", "supervisor.log"
_INSTALL_TIMEOUT_S = 1800
_TIMEOUT_S = 280


@dataclass(frozen=True)
class RunningCluster:
    """A cluster that is ready for pods.

    Attributes:
        kubeconfig: A self-contained kubeconfig of an administrator.
        registry: `localhost:PORT`. Pods pull what Docker pushes there by the same name. It also mirrors Docker Hub.
        data: A directory that all nodes see, and that is removed with the cluster.
    """

    kubeconfig: Path
    registry: str
    data: Path


def install_programs() -> Path:
    """Install what is missing, and return the directory with `kubectl` and `helm`. Raises `ClusterError`."""
    argv = [sys.executable, str(_ROOT / "tools" / "setup" / "machine.py"), "kubernetes"]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=_INSTALL_TIMEOUT_S, check=False)
    if done.returncode:
        raise ClusterError(done.stderr.strip())
    return Path(done.stdout.splitlines()[-1])


def ensure_cluster(directory: Path, programs: Path, *, owner_pid: int | None = None) -> RunningCluster:
    """Return the cluster that keeps its kubeconfig and logs in `directory`, starting it if necessary. Needs root.

    Args:
        programs: The result of `install_programs`.
        owner_pid: A process with whose end the cluster is removed. Without it, it runs until `stop_cluster`.

    Raises:
        ClusterError: A program did not start.
    """
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    record = directory / _RECORD_FILE
    with _serialize_callers(directory):
        if not is_running(directory):
            record.unlink(missing_ok=True)
            _start_supervisor(directory, programs, owner_pid)
        deadline = time.monotonic() + _TIMEOUT_S
        while not record.exists():
            if not is_running(directory) or time.monotonic() > deadline:
                log = (directory / _LOG_FILE).read_text(errors="replace")
                raise ClusterError(f"The Kubernetes cluster did not start. Its logs are in {directory}.\n{log}")
            time.sleep(0.1)
    details = json.loads(record.read_text())
    return RunningCluster(Path(details["kubeconfig"]), details["registry"], Path(details["data"]))


def stop_cluster(directory: Path) -> None:
    """Remove the cluster with its pods and volumes, if it is running. The logs stay."""
    deadline = time.monotonic() + _TIMEOUT_S
    if is_running(directory):
        with suppress(ProcessLookupError):
            os.kill(int((directory / _LOCK_FILE).read_text()), signal.SIGTERM)
    while is_running(directory):
        if time.monotonic() > deadline:
            raise ClusterError(
                f"The Kubernetes cluster still runs after {_TIMEOUT_S} s. Its logs are in {directory}."
            )
        time.sleep(0.1)


def is_running(directory: Path) -> bool:
    """Return whether a supervisor holds the lock in `directory`."""
    try:
        with (directory / _LOCK_FILE).open() as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except FileNotFoundError:
        return False
    except BlockingIOError:
        return True
    return False


def main(directory: Path, owner_descriptors: list[int]) -> None:
    """Run the cluster until SIGTERM, or until its process 1 or its owner ends."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with ExitStack() as stack:
        data = create_data_directory(stack)
        stack.callback(remove_engine_data, data)
        argv = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation=slave"]
        argv += [sys.executable, "-m", "tools.cluster.kubernetes.init", str(data), str(directory / _RECORD_FILE)]
        # The pipe ends the cluster even if this process is killed. The next cluster or engine removes the data then.
        init = stack.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE))
        stack.callback(init.kill)
        stack.callback(signal.signal, signal.SIGTERM, signal.SIG_IGN)
        select.select([os.pidfd_open(init.pid), *owner_descriptors], [], [])


def _start_supervisor(directory: Path, programs: Path, owner_pid: int | None) -> None:
    with ExitStack() as stack:
        # The supervisor inherits the lock, so that it counts as running from the start.
        lock = stack.enter_context((directory / _LOCK_FILE).open("w"))
        fcntl.flock(lock, fcntl.LOCK_EX)
        log = stack.enter_context((directory / _LOG_FILE).open("wb"))
        owners = [os.pidfd_open(owner_pid)] if owner_pid else []
        for descriptor in owners:
            stack.callback(os.close, descriptor)
        supervisor = subprocess.Popen(
            [sys.executable, "-m", "tools.cluster.kubernetes.supervisor", directory, *map(str, owners)],
            # No proxy variables: the programs talk only to each other.
            env={key: os.environ[key] for key in ("HOME", "IARNET_CACHE", "XDG_CACHE_HOME") if key in os.environ}
            | {"PATH": f"{programs}:{os.environ['PATH']}:/usr/sbin"},
            cwd=_ROOT,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=[lock.fileno(), *owners],
            start_new_session=True,
        )
        print(supervisor.pid, file=lock, flush=True)


@contextmanager
def _serialize_callers(directory: Path) -> Iterator[None]:
    with (directory / "start.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


if __name__ == "__main__":
    main(Path(sys.argv[1]), [int(descriptor) for descriptor in sys.argv[2:]])
