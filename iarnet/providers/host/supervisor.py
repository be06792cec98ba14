"""The detached supervisor of one program. It records the program's output and exit status, and outlives the node.

It runs as `python -I -S supervisor.py DIRECTORY CONTROL_FD`, so it imports only the standard library, and reads its
`Launch` as JSON from stdin. It is the only reader of the directory's control pipe. The node therefore tells whether
it is alive, and stops it, without a process ID that may have been reused.
"""

import ctypes
import json
import os
import resource
import select
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

START_FILE = "start.json"
EXIT_FILE = "exit.json"
LOG_PREFIX = "log."
"""Log segments are numbered from 0. Each line is `{microseconds since the epoch} {o|e} {text}`.

The state of a progress bar has `O` or `E` instead.
"""

_PR_SET_PDEATHSIG, _PR_SET_CHILD_SUBREAPER, _PR_SET_NO_NEW_PRIVS = 1, 36, 38
_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, _BPF_INSTRUCTION_BYTES = 22, 2, 8
_MFD_CLOEXEC = 1
_MAX_LINE_BYTES = 16 * 1024
_TICK_S = 0.5
_STOP_TICK_S = 0.02
_RESERVED_BYTES = 4096
# The supervisor is outside the program's CPU limit, so a flood of output is slowed down.
_SECONDS_PER_LINE = 5e-6
_CANNOT_EXECUTE = 126
_PROGRESS_INTERVAL_S, _LATE_PROGRESS_INTERVAL_S, _LATE_PROGRESS_AFTER_S = 1.0, 5.0, 60.0


class _Log:
    """Writes timestamped lines to numbered segments, of which the last two are kept."""

    def __init__(self, segment_bytes: int) -> None:
        numbers = (int(name[len(LOG_PREFIX) :]) for name in os.listdir() if name.startswith(LOG_PREFIX))
        self._number = max(numbers, default=0)
        self._segment_bytes = segment_bytes
        self._partial = {b"o": b"", b"e": b""}
        self._time = 0
        self._progress = {b"o": b"", b"e": b""}
        self._progress_at, self._late_at = 0.0, time.monotonic() + _LATE_PROGRESS_AFTER_S
        self._file = self._open()

    def add(self, stream: bytes, data: bytes) -> None:
        """Write the complete lines. Empty `data` ends the stream."""
        *lines, rest = (self._partial[stream] + data).split(b"\n")
        if rest and not data:
            lines, rest = [*lines, rest], b""
        elif len(rest) > _MAX_LINE_BYTES:
            # The last character may be incomplete. In UTF-8, up to three bytes of the form 10xxxxxx follow its first.
            cut = next((n for n in (-1, -2, -3, -4) if rest[n] & 0xC0 != 0x80), -1)
            lines, rest = [*lines, rest[:cut]], rest[cut:]
        self._partial[stream] = rest
        first = max(self._time + 1, time.time_ns() // 1000)
        records = [b"%d %s %s\n" % (first + n, stream, line.removesuffix(b"\r")) for n, line in enumerate(lines)]
        self._time = first + len(records)
        with suppress(OSError):  # the disk is full
            self._write(b"".join(records))
        time.sleep(len(records) * _SECONDS_PER_LINE)

    def add_progress(self) -> None:
        """Write the unfinished lines that are being redrawn, if that is due and they have changed."""
        if (now := time.monotonic()) < self._progress_at:
            return
        self._progress_at = now + (_PROGRESS_INTERVAL_S if now < self._late_at else _LATE_PROGRESS_INTERVAL_S)
        for stream, rest in self._partial.items():
            text = rest.rstrip(b"\r").rpartition(b"\r")[2] if b"\r" in rest else b""
            if text and text != self._progress[stream]:
                self._time = max(self._time + 1, time.time_ns() // 1000)
                with suppress(OSError):  # the disk is full
                    self._write(b"%d %s %s\n" % (self._time, stream.upper(), text))
            self._progress[stream] = text

    def _write(self, data: bytes) -> None:
        size = os.fstat(self._file).st_size
        if os.write(self._file, data) < len(data):
            os.ftruncate(self._file, size)
        elif size + len(data) > self._segment_bytes:
            self._number += 1
            full, self._file = self._file, self._open()
            os.close(full)
            os.unlink(f"{LOG_PREFIX}{self._number - 2}")

    def _open(self) -> int:
        return os.open(f"{LOG_PREFIX}{self._number}", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)


class _Supervisor:
    """Runs the program to its end."""

    def __init__(self, launch: dict[str, Any], control: int) -> None:
        self._launch = launch
        self._control = control
        self._log = _Log(launch["log_bytes"])
        self._streams: dict[int, bytes] = {}
        self._kill_at: float | None = None
        self._is_signaled = False
        self._result: dict[str, Any] = {}
        # Every signal that has a handler ends `select`.
        self._wakeup, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        self._held: set[int] = set()
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.signal(signal.SIGTERM, lambda *_: self._begin_stop())

    def run(self) -> dict[str, Any]:
        """Return the content of the exit file, once no process of the program is left."""
        try:
            program = self._spawn()
        except (OSError, subprocess.SubprocessError) as error:
            return {"exit_code": _CANNOT_EXECUTE, "message": f"It could not be started. {error}"}
        code = self._wait(program.pid)
        _kill_descendants()
        while ready := select.select(list(self._streams), [], [], 0)[0]:
            self._copy_output(ready)
        if _count_oom_kills(self._launch["oom_file"]):
            self._result["oom_killed"] = True
        return self._result | {"exit_code": code}

    def _spawn(self) -> "subprocess.Popen[bytes]":
        launch, files = self._launch, [*self._launch["descriptors"]]
        argv = list(launch["argv"])
        for placeholder, content in launch["files"].items():
            files.append(create_memory_file("iarnet"))
            os.pwrite(files[-1], bytes.fromhex(content), 0)
            argv[argv.index(placeholder)] = str(files[-1])
        (stdout, stdout_writer), (stderr, stderr_writer) = os.pipe(), os.pipe()
        self._streams = {stdout: b"o", stderr: b"e"}
        try:
            for writer in (stdout_writer, stderr_writer) if launch["uid"] is not None else ():
                os.fchown(writer, launch["uid"], launch["uid"])  # for programs that open /dev/stdout
            return subprocess.Popen(
                argv,
                env=launch["env"],
                cwd=launch["cwd"],
                stdin=subprocess.DEVNULL,
                stdout=stdout_writer,
                stderr=stderr_writer,
                pass_fds=files,
                start_new_session=True,
                preexec_fn=self._confine,  # noqa: PLW1509 (safe, because this process has one thread)
            )
        finally:
            for each in (stdout_writer, stderr_writer, *files):
                os.close(each)

    def _confine(self) -> None:
        """Apply the limits and drop the privileges, in the child process."""
        launch = self._launch
        for cgroup in launch["cgroups"]:
            _write_text(f"{cgroup}/cgroup.procs", "0")
        with suppress(OSError):  # if the machine runs out of memory, the program is killed rather than the node
            _write_text("/proc/self/oom_score_adj", "500")
        for name, limit in launch["rlimits"].items():
            hard = resource.getrlimit(getattr(resource, name))[1]
            value = limit if hard == resource.RLIM_INFINITY else min(limit, hard)
            resource.setrlimit(getattr(resource, name), (value, value))
        os.nice(launch["nice"])
        if launch["uid"] is not None:
            os.setgroups(launch["groups"])
            os.setgid(launch["uid"])
            os.setuid(launch["uid"])
        _drop_capabilities()
        _call_prctl(_PR_SET_NO_NEW_PRIVS, 1)
        _call_prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        if launch["seccomp"]:
            _load_seccomp_filter(bytes.fromhex(launch["seccomp"]))

    def _wait(self, pid: int) -> int:
        """Copy the output and obey the limits until the program exits. Return its exit code as a shell would."""
        measure_at, startup_s = 0.0, self._launch["startup_timeout_s"]
        start_by = time.monotonic() + startup_s if startup_s else None
        while True:
            timeout_s = _TICK_S if self._kill_at is None else _STOP_TICK_S
            ready = select.select([self._control, self._wakeup, *self._streams], [], [], timeout_s)[0]
            if self._wakeup in ready:
                os.read(self._wakeup, 4096)
            if self._control in ready:
                if b"kill" in os.read(self._control, 4096):
                    self._kill_at, self._is_signaled = time.monotonic(), True
                self._begin_stop()
            self._copy_output(ready)
            self._log.add_progress()
            while (child := os.waitpid(-1, os.WNOHANG))[0]:
                if child[0] == pid:
                    code = os.waitstatus_to_exitcode(child[1])
                    return code if code >= 0 else 128 - code
            self._continue_stop()
            if start_by and time.monotonic() > start_by:
                start_by = None
                self._check_startup()
            if self._launch["measured_memory_bytes"] and time.monotonic() > measure_at:
                measure_at = time.monotonic() + _TICK_S
                self._check_memory()

    def _copy_output(self, ready: list[int]) -> None:
        for each in [each for each in ready if each in self._streams]:
            data = os.read(each, 64 * 1024)
            self._log.add(self._streams[each] if data else self._streams.pop(each), data)

    def _begin_stop(self) -> None:
        if self._kill_at is None:
            self._kill_at = time.monotonic() + self._launch["grace_period_s"]

    def _continue_stop(self) -> None:
        if self._kill_at is None:
            return
        top = self._launch["wrapper_depth"] + 1
        processes = {pid: depth for pid, depth in _list_descendants().items() if depth >= top}
        if not self._is_signaled:  # a wrapper may not have started the program yet
            # All processes end with the program. One without a handler, such as a shell, waits for the others.
            self._held = {pid for pid, depth in processes.items() if depth == top and not _handles_sigterm(pid)}
            for pid in self._held:
                _send_signal(pid, signal.SIGSTOP)
            for pid in processes:
                self._is_signaled = True
                if pid not in self._held:
                    _send_signal(pid, signal.SIGTERM)
        if not any(_is_alive(pid) for pid in processes.keys() - self._held):
            while self._held:
                _send_signal(pid := self._held.pop(), signal.SIGTERM)
                _send_signal(pid, signal.SIGCONT)
        if time.monotonic() >= self._kill_at:
            self._result["is_forced"] = True
            _signal_kill()

    def _check_startup(self) -> None:
        with suppress(OSError), open(self._launch["startup_file"], "rb") as file:
            if any(file.read(4096)):
                return
        self._result["is_startup_timed_out"] = True
        _signal_kill()

    def _check_memory(self) -> None:
        if sum(map(_measure_memory, _list_descendants())) > self._launch["measured_memory_bytes"]:
            self._result["oom_killed"] = True
            _signal_kill()


def main() -> None:
    """Detach, run the program, and record its start and its exit."""
    # A duplicate has a low number. That in a busy node may be too high for `select`.
    launch, control = json.load(sys.stdin), os.dup(int(sys.argv[2]))
    os.chdir(sys.argv[1])
    started, notifier = os.pipe()
    if os.fork():
        os.close(notifier)
        sys.exit(0 if os.read(started, 1) else 1)
    os.umask(0o022)
    _call_prctl(_PR_SET_CHILD_SUBREAPER, 1)
    supervisor = _Supervisor(launch, control)
    _write_text(f"{EXIT_FILE}.new", " " * _RESERVED_BYTES)  # so that a full disk cannot lose the result
    # Recorded first, so that no crash can make the program run twice.
    _publish(START_FILE, {"time": time.time(), "pid": os.getpid()})
    os.write(notifier, b"1")
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())
    _publish(EXIT_FILE, supervisor.run() | {"time": time.time()})


def create_memory_file(name: str) -> int:
    """Create a file that exists only in memory, and return its non-inheritable descriptor. See memfd_create(2).

    A Python that was built for an old glibc, such as conda-forge's, lacks `os.memfd_create`.

    Raises:
        OSError: The kernel refused the call.
    """
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), _MFD_CLOEXEC)
    _check_call(descriptor)
    return descriptor


def _publish(name: str, content: dict[str, Any]) -> None:
    file = os.open(f"{name}.new", os.O_WRONLY | os.O_CREAT, 0o600)
    os.write(file, json.dumps(content).encode().ljust(_RESERVED_BYTES))
    os.fsync(file)
    os.rename(f"{name}.new", name)
    os.fsync(os.open(".", os.O_RDONLY))


def _kill_descendants() -> None:
    """Kill and reap all descendants. As the subreaper, this process also inherits those that have daemonized."""
    with suppress(ChildProcessError):
        while True:
            if not os.waitpid(-1, os.WNOHANG)[0]:
                _signal_kill()
                time.sleep(0.001)


def _signal_kill() -> None:
    """Send SIGKILL to all descendants. They are suspended first, or a fork bomb would replace each victim."""
    suspended: set[int] = set()
    while found := _list_descendants().keys() - suspended:
        for pid in found:
            _send_signal(pid, signal.SIGSTOP)
        suspended |= found
    for pid in suspended:
        _send_signal(pid, signal.SIGKILL)


def _read_status(pid: int) -> dict[str, str]:
    """Return the fields of `/proc/PID/status`, or none if the process is gone."""
    with suppress(OSError), open(f"/proc/{pid}/status", errors="replace") as file:
        return {key: value.strip() for key, _, value in (line.partition(":") for line in file)}
    return {}


def _handles_sigterm(pid: int) -> bool:
    status = _read_status(pid)
    return any(int(status.get(key, "0"), 16) >> (signal.SIGTERM - 1) & 1 for key in ("SigCgt", "SigIgn"))


def _is_alive(pid: int) -> bool:
    return not _read_status(pid).get("State", "Z").startswith("Z")


def _send_signal(pid: int, number: int) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)


def _list_descendants() -> dict[int, int]:
    """Return the depth of each descendant, which is 1 for a child."""
    children: dict[int, list[int]] = {}
    for pid, parent in _list_parents():
        children.setdefault(parent, []).append(pid)
    depths: dict[int, int] = {}
    level, depth = [os.getpid()], 0
    while level := [child for pid in level for child in children.pop(pid, ())]:
        depth += 1
        depths |= dict.fromkeys(level, depth)
    return depths


def _list_parents() -> Iterator[tuple[int, int]]:
    for name in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError, IndexError), open(f"/proc/{name}/stat", "rb") as file:
            yield int(name), int(file.read().rpartition(b")")[2].split()[1])


def _measure_memory(pid: int) -> int:
    """Return the resident bytes of a process that no file backs, with shared pages divided among their users."""
    with suppress(OSError), open(f"/proc/{pid}/smaps_rollup", "rb") as file:
        return sum(int(line.split()[1]) * 1024 for line in file if line.startswith((b"Pss_Anon:", b"Pss_Shmem:")))
    return 0


def _count_oom_kills(path: str) -> int:
    with suppress(OSError), open(path) as file:
        return sum(int(line.split()[1]) for line in file if line.startswith("oom_kill "))
    return 0


def _write_text(path: str, text: str) -> None:
    with open(path, "w") as file:
        file.write(text)


def _drop_capabilities() -> None:
    """Clear all capabilities, such as the ambient ones of the node's systemd unit. See capset(2)."""
    version_3 = 0x20080522
    _check_call(ctypes.CDLL(None, use_errno=True).capset((ctypes.c_uint32 * 2)(version_3), (ctypes.c_uint32 * 6)()))


def _load_seccomp_filter(program: bytes) -> None:
    """Pass a BPF program to the kernel as a `struct sock_fprog`. See seccomp(2)."""
    instructions = ctypes.create_string_buffer(program)
    fields = struct.pack("HP", len(program) // _BPF_INSTRUCTION_BYTES, ctypes.addressof(instructions))
    header = ctypes.create_string_buffer(fields)
    _call_prctl(_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, ctypes.addressof(header))


def _call_prctl(option: int, value: int, address: int = 0) -> None:
    _check_call(ctypes.CDLL(None, use_errno=True).prctl(option, *map(ctypes.c_ulong, (value, address, 0, 0))))


def _check_call(result: int) -> None:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


if __name__ == "__main__":
    main()
