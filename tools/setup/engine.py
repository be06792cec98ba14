"""Find a running Docker engine, or start a private one that outlives this process."""

import json
import os
import shutil
import signal
import socket
import subprocess
import time
from contextlib import suppress
from pathlib import Path

from packages import require_programs
from paths import Stopwatch, cache_directory, log_path, print_progress, runtime_directory

NO_ENGINE = (
    "No Docker engine responds at DOCKER_HOST or the Docker CLI's default address. Start Docker, or "
    "give this user access (on Linux, the group `docker`). As root on Debian, this command installs "
    "and starts a private engine."
)
READY_SECONDS = 60
STOP_SECONDS = 30
ISOLATION_RULE = ("DOCKER-USER", "-j", "DOCKER-ISOLATION-STAGE-1")
"""A second jump to the network isolation chain: Docker removes its own whenever it creates a network."""


def find_host() -> str | None:
    """Return the first engine that responds: `DOCKER_HOST`, the CLI's context, the default socket, or ours."""
    candidates = (os.environ.get("DOCKER_HOST"), _context_host(), "unix:///var/run/docker.sock", _private_host())
    return next((host for host in candidates if host and _is_responding(host)), None)


def start_engine() -> str:
    """Return the host of a running engine, after starting a private one if there was none."""
    if host := find_host():
        return host
    if os.geteuid() != 0:
        raise SystemExit(NO_ENGINE)
    require_programs(
        {"dockerd": "docker.io", "docker": "docker.io", "iptables": "iptables", "ip": "iproute2", "ps": "procps"}
    )
    if host := find_host():  # installing the package may have started the system engine
        return host
    watch = Stopwatch()
    _remove_stale_files()
    process = _launch()
    deadline = time.monotonic() + READY_SECONDS
    while not _is_responding(_private_host()):
        if process.poll() is not None or time.monotonic() > deadline:
            raise SystemExit(f"dockerd did not come up within {READY_SECONDS} s; see {log_path('dockerd')}")
        time.sleep(0.1)  # only the socket shows readiness
    if not (_iptables("--check", *ISOLATION_RULE) or _iptables("--insert", *ISOLATION_RULE)):
        print_progress("engine  no isolation rule added: the firewall chains differ from Docker 20.10's")
    print_progress(f"engine  private dockerd started at {_private_host()} ({watch})")
    return _private_host()


def stop_engine() -> None:
    """Stop the private engine if it is running. Other engines are not touched."""
    pid = _private_pid()
    if pid is None:
        print_progress("engine  no private dockerd is running")
        return
    os.kill(pid, signal.SIGTERM)
    deadline = time.monotonic() + STOP_SECONDS
    while _private_pid() == pid:
        if time.monotonic() > deadline:
            raise SystemExit(f"dockerd {pid} still runs {STOP_SECONDS} s after SIGTERM; see {log_path('dockerd')}")
        time.sleep(0.1)
    _unmount_data()
    _iptables("--delete", *ISOLATION_RULE)
    print_progress(f"engine  private dockerd {pid} stopped")


def _launch() -> subprocess.Popen[bytes]:
    data, run = cache_directory() / "engine", runtime_directory()
    data.mkdir(exist_ok=True)
    run.mkdir(mode=0o711, exist_ok=True)
    argv = ["dockerd", "--data-root", str(data), "--exec-root", str(run / "exec")]
    argv += ["--host", _private_host(), "--pidfile", str(_pid_path())]
    environment = {"GOGC": "400", **os.environ}  # 14 % less CPU time for about 30 MB more memory
    with log_path("dockerd").open("ab") as log, open(os.devnull, "rb") as nothing:
        # A new process session, so that a signal to make's process group does not stop the engine.
        return subprocess.Popen(
            argv, stdin=nothing, stdout=log, stderr=log, cwd="/", env=environment, start_new_session=True
        )


def _iptables(*words: str) -> bool:
    return subprocess.run(["iptables", "--wait", *words], capture_output=True, check=False).returncode == 0


def _remove_stale_files() -> None:
    """Remove stale pid files and sockets; dockerd refuses to start if an old pid belongs to any live process."""
    if _private_pid() is None:
        _pid_path().unlink(missing_ok=True)
    containerd = runtime_directory() / "exec" / "containerd" / "containerd.pid"
    if not _find_process(containerd, str(runtime_directory())):
        containerd.unlink(missing_ok=True)
    Path(_private_host().removeprefix("unix://")).unlink(missing_ok=True)


def _unmount_data() -> None:
    """Unmount the data directory, which an engine leaves mounted if it was killed earlier."""
    data = str(cache_directory() / "engine")
    mounts = [line.split()[4] for line in Path("/proc/self/mountinfo").read_text().splitlines()]
    for mount in sorted((mount for mount in mounts if f"{mount}/".startswith(f"{data}/")), reverse=True):
        subprocess.run(["umount", "--lazy", mount], check=False)


def _private_pid() -> int | None:
    return _find_process(_pid_path(), str(_pid_path()))


def _find_process(pid_file: Path, marker: str) -> int | None:
    """Return the pid in the file if that process is alive and has `marker` in its command line; pids are reused."""
    with suppress(OSError, ValueError):
        pid = int(pid_file.read_text())
        if marker.encode() in Path(f"/proc/{pid}/cmdline").read_bytes():
            return pid
    return None


def _is_responding(host: str) -> bool:
    if host.startswith("unix://"):
        return _ping(host.removeprefix("unix://"))
    if not shutil.which("docker"):
        return False
    with suppress(subprocess.TimeoutExpired):
        argv = ["docker", "--host", host, "version", "--format", "{{.Server.Version}}"]
        return subprocess.run(argv, capture_output=True, timeout=10, check=False).returncode == 0
    return False


def _ping(path: str) -> bool:
    """Ping the engine without the CLI, which may not be installed yet."""
    with suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(5)
        connection.connect(path)
        connection.sendall(b"GET /_ping HTTP/1.0\r\n\r\n")
        return b" 200 " in connection.recv(64)
    return False


def _context_host() -> str | None:
    if not shutil.which("docker"):
        return None
    done = subprocess.run(["docker", "context", "inspect"], capture_output=True, timeout=10, check=False)
    with suppress(ValueError, LookupError):
        return str(json.loads(done.stdout)[0]["Endpoints"]["docker"]["Host"])
    return None


def _private_host() -> str:
    return f"unix://{runtime_directory() / 'docker.sock'}"


def _pid_path() -> Path:
    return runtime_directory() / "docker.pid"
