"""The node's side of `supervisor`: starting a supervised program, and reading its status and its log."""

import asyncio
import errno
import os
import subprocess
import sys
from collections import deque
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from pydantic import ConfigDict

from iarnet.errors import ProviderRefused
from iarnet.models.base import Value
from iarnet.models.container import DEFAULT_STOP_GRACE_PERIOD_S
from iarnet.models.instance import InstanceState, LogLine, LogQuery
from iarnet.models.resources import MIB
from iarnet.providers.host import supervisor

POLL_INTERVAL_S = 0.02

_START_TIMEOUT_S = 60.0
_MAX_FOLLOW_INTERVAL_S = 0.1
_READ_BYTES = MIB
_EPOCH = datetime.fromtimestamp(0, UTC)


class Launch(Value):
    """A program and its confinement. It reaches the supervisor through a pipe, so it may contain secrets.

    Attributes:
        argv: The command line, which every user of the machine can read.
        env: The complete environment.
        files: Content that the program reads from a file descriptor, whose number replaces the key in `argv`.
        descriptors: Open files that the program inherits under the same numbers. Starting it closes them here.
        uid: The user and group ID to run as, with the supplementary `groups`. Null keeps the node's.
        cgroups: The cgroup directories to join. `oom_file` counts their OOM kills.
        rlimits: Resource limits by their names in `resource`, such as `RLIMIT_DATA`.
        seccomp: A BPF program that filters the system calls.
        measured_memory_bytes: Unless zero, the program is killed when its processes together use more.
        wrapper_depth: How many generations of processes only wrap the program, and so get no SIGTERM.
        startup_timeout_s: Unless zero, the program is killed if `startup_file` still holds only zeros by then.
        log_bytes: The size of a log segment. The last two are kept.
    """

    model_config = ConfigDict(ser_json_bytes="hex")

    argv: tuple[str, ...]
    env: dict[str, str] = {}
    cwd: str = "/"
    files: dict[str, bytes] = {}
    descriptors: tuple[int, ...] = ()
    uid: int | None = None
    groups: tuple[int, ...] = ()
    cgroups: tuple[str, ...] = ()
    oom_file: str = ""
    rlimits: dict[str, int] = {}
    seccomp: bytes = b""
    nice: int = 0
    measured_memory_bytes: int = 0
    wrapper_depth: int = 0
    startup_file: str = ""
    startup_timeout_s: float = 0.0
    grace_period_s: float = DEFAULT_STOP_GRACE_PERIOD_S
    log_bytes: int = 10 * MIB


class ProgramStart(Value):
    """The start of a program. `pid` is the supervisor's, and valid only while the program is running."""

    time: datetime
    pid: int


class ProgramExit(Value):
    """The end of a program. `is_forced` means that it outlasted the grace period of a stop."""

    time: datetime
    exit_code: int
    oom_killed: bool = False
    is_forced: bool = False
    is_startup_timed_out: bool = False
    message: str = ""


class ProgramStatus(NamedTuple):
    """`lost` means that the supervisor ended without a result: it was killed, or the machine was restarted."""

    state: InstanceState
    start: ProgramStart | None = None
    exit: ProgramExit | None = None


class SupervisedProgram:
    """A program whose supervisor keeps its files in `directory`. Methods that are not `async` block briefly."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._control = directory / "control"

    def start(self, launch: Launch) -> None:
        """Start the program, which must not be running, and return once its start is recorded.

        Raises:
            ProviderRefused: The supervisor failed.
        """
        inherited = [*launch.descriptors]
        try:
            self.forget_run()
            os.mkfifo(self._control, 0o600)
            # Opened here and inherited, so that the supervisor counts as alive from its first instant.
            inherited.append(control := os.open(self._control, os.O_RDWR))
            result = subprocess.run(
                [sys.executable, "-I", "-S", supervisor.__file__, str(self.directory.absolute()), str(control)],
                input=launch.model_dump_json().encode(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                env={},
                pass_fds=inherited,
                start_new_session=True,
                timeout=_START_TIMEOUT_S,
                check=False,
            )
        finally:
            for each in inherited:
                os.close(each)
        if result.returncode:
            problem = result.stderr.decode(errors="replace").strip().rpartition("\n")[2]
            hint = "Check the machine's free memory and disk space."
            raise ProviderRefused(f"The supervisor did not start: {problem}", where=self.directory.name, hint=hint)

    def forget_run(self) -> None:
        """Delete the start and the result of a previous run."""
        for name in (supervisor.START_FILE, supervisor.EXIT_FILE, self._control.name):
            (self.directory / name).unlink(missing_ok=True)

    def is_supervised(self) -> bool:
        """Return whether the supervisor is alive."""
        return self._write_control(b"")

    def read_status(self) -> ProgramStatus:
        """Return the program's state."""
        # In this order, because a supervisor writes its result before it ends.
        is_supervised = self.is_supervised()
        if not (started := self._read(supervisor.START_FILE)):
            return ProgramStatus("created")
        start = ProgramStart.model_validate_json(started)
        if exited := self._read(supervisor.EXIT_FILE):
            return ProgramStatus("exited", start, ProgramExit.model_validate_json(exited))
        return ProgramStatus("running" if is_supervised else "lost", start)

    async def wait_until_settled(self) -> None:
        """Wait while the supervisor is starting or ending."""
        while self.is_supervised() and self.read_status().state != "running":  # noqa: ASYNC110 - there is no event
            await asyncio.sleep(POLL_INTERVAL_S)

    async def stop(self) -> bool:
        """Send SIGTERM, then SIGKILL after the grace period, and wait. Return whether it had to be killed."""
        if not self._write_control(b"stop"):
            return False
        while self.is_supervised():  # noqa: ASYNC110 - the supervisor is not a child of this process
            await asyncio.sleep(POLL_INTERVAL_S)
        ended = self.read_status().exit
        return bool(ended and ended.is_forced)

    def kill(self) -> None:
        """Have the program killed without its grace period, if it runs."""
        self._write_control(b"kill")

    async def read_log(self, instance: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the log, oldest line first. Following ends when the program has exited."""
        reader = _LogReader(self.directory, query)
        is_live = query.follow and self.is_supervised()
        for line in await asyncio.to_thread(reader.read_tail, query.tail):
            yield _parse_line(instance, line)
        interval_s = POLL_INTERVAL_S
        while is_live:
            await asyncio.sleep(interval_s)
            is_live, interval_s = self.is_supervised(), min(_MAX_FOLLOW_INTERVAL_S, interval_s * 1.2)
            for line in reader.read_new_lines():
                yield _parse_line(instance, line)

    def _read(self, name: str) -> bytes:
        try:
            return (self.directory / name).read_bytes()
        except FileNotFoundError:
            return b""

    def _write_control(self, data: bytes) -> bool:
        """Write to the control pipe, and return whether it has a reader."""
        try:
            pipe = os.open(self._control, os.O_WRONLY | os.O_NONBLOCK)
        except OSError as error:
            if error.errno in (errno.ENXIO, errno.ENOENT):
                return False
            raise
        with suppress(BrokenPipeError, BlockingIOError):
            os.write(pipe, data)
        os.close(pipe)
        return True


class _LogReader:
    """Reads each line of a log once, across its segments."""

    def __init__(self, directory: Path, query: LogQuery) -> None:
        self._directory = directory
        self._since = (query.since - _EPOCH) // timedelta(microseconds=1) if query.since else 0
        self._has_progress = query.progress
        self._segment = self._offset = 0

    def read_tail(self, count: int | None) -> deque[bytes]:
        return deque(self.read_new_lines(), maxlen=count)

    def read_new_lines(self) -> Iterator[bytes]:
        # Listed first: a segment that has a successor is complete.
        segments = sorted(int(path.suffix[1:]) for path in self._directory.glob(f"{supervisor.LOG_PREFIX}[0-9]*"))
        for segment in (each for each in segments if each >= self._segment):
            if segment > self._segment:
                self._segment, self._offset = segment, 0
            while lines := self._read_chunk():
                yield from (line for line in lines if self._is_selected(line))

    def _read_chunk(self) -> list[bytes]:
        try:
            with (self._directory / f"{supervisor.LOG_PREFIX}{self._segment}").open("rb") as file:
                *lines, _ = os.pread(file.fileno(), _READ_BYTES, self._offset).split(b"\n")
        except FileNotFoundError:
            return []
        self._offset += sum(map(len, lines)) + len(lines)
        return lines

    def _is_selected(self, line: bytes) -> bool:
        time, _, rest = line.partition(b" ")
        if rest[:1].isupper() and not self._has_progress:
            return False
        return time.isdigit() and int(time) >= self._since  # a power failure can leave garbage


def _parse_line(instance: str, line: bytes) -> LogLine:
    time, _, rest = line.partition(b" ")
    return LogLine(
        instance=instance,
        time=_EPOCH + timedelta(microseconds=int(time)),
        stream="stderr" if rest.startswith((b"e", b"E")) else "stdout",
        text=rest[2:].decode(errors="replace"),
        is_progress=rest[:1].isupper(),
    )
