"""The embedded Temporal server: a child process on a SQLite file, listening on loopback.

It survives if the node is killed, and the next node process adopts it, so runs continue without loss or delay.
"""

import asyncio
import json
import os
import re
import shutil
import socket
import subprocess
import sys
from contextlib import suppress
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Protocol

import psutil
import structlog
from temporalio.client import Client
from temporalio.service import RPCError

from iarnet.errors import PrerequisiteMissing
from iarnet.runtime import fault_injection
from iarnet.runtime.process_lookup import find_process_by_argument, wait_for_process_exit

# Keep in sync with `deploy/temporal/dynamicconfig.yaml`.
MIN_SERVER_VERSION = (1, 32)
"""The version of the bundled server. An older one on the PATH would get a database with a newer schema."""

_VERSION_TIMEOUT_S = 30

DYNAMIC_CONFIG = (
    # The default limit of 20 polls per second and shard adds about 50 ms to every dispatch. The timer limit stays:
    # most timers are deadlines of finished tasks, and without a limit each is read separately.
    "history.transferProcessorMaxPollRPS=5000",
    # By default, timers below one second, such as first retries and short sleeps, fire after a full second.
    'history.timerProcessorMaxTimeShift="20ms"',
    "system.enableActivityEagerExecution=true",
    "system.enableEagerWorkflowStart=true",
    "frontend.enableUpdateWorkflowExecution=true",
)
_READY_TIMEOUT_S = 30.0
_PORT_RACE_RETRIES = 2
_LAST_LINES = 10
_TAIL_CHARACTERS = 20_000
_POLL_INTERVAL_S = 1.0
_RESTART_DELAY_S = 2.0

log = structlog.get_logger()


@dataclass(frozen=True)
class EmbeddedTemporalServer:
    """A running server. `pid` and `created` (Unix time in seconds) together identify its process."""

    pid: int
    created: float
    port: int
    ui_port: int

    @property
    def address(self) -> str:
        """The gRPC address."""
        return f"127.0.0.1:{self.port}"

    @property
    def ui(self) -> str:
        """The URL of the web UI."""
        return f"http://127.0.0.1:{self.ui_port}"


class TemporalServerLauncher(Protocol):
    """`start_temporal_server` with all arguments bound except the ports."""

    async def __call__(self, *, port: int, ui_port: int, exact_ports: bool = False) -> EmbeddedTemporalServer:
        """Start or adopt the server."""


async def start_temporal_server(
    directory: Path,
    *,
    binary: str,
    namespace: str,
    port: int,
    ui_port: int,
    strict: bool,
    attributes: dict[str, str],
    exact_ports: bool = False,
) -> EmbeddedTemporalServer:
    """Adopt the server that is running on this directory, or start one.

    A port that is in use, or is taken between the check and the start, is replaced by a free one unless `exact_ports`
    is set.

    Raises:
        PrerequisiteMissing: The binary is missing, or the server fails to start.
    """
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    if running := _find_recorded(directory):
        return running
    if running := await asyncio.to_thread(_find_unrecorded, directory):
        return await _record_when_ready(directory, running, namespace)
    launch = partial(
        _launch,
        directory,
        binary=binary,
        namespace=namespace,
        strict=strict,
        attributes=attributes,
        exact_ports=exact_ports,
    )
    for _ in range(_PORT_RACE_RETRIES):
        try:
            return await launch(port=port, ui_port=ui_port)
        except PrerequisiteMissing:
            if exact_ports or "address already in use" not in _tail(directory / "temporal.log"):
                raise
    return await launch(port=0, ui_port=0)


async def _launch(
    directory: Path,
    *,
    binary: str,
    namespace: str,
    port: int,
    ui_port: int,
    strict: bool,
    attributes: dict[str, str],
    exact_ports: bool,
) -> EmbeddedTemporalServer:
    argv = [
        *(find_temporal_binary(binary), "server", "start-dev", "--db-filename", str(_database_file(directory))),
        *("--ip", "127.0.0.1", "--ui-ip", "127.0.0.1"),
        *(
            "--port",
            str(port := _pick_port(port, exact_ports)),
            "--ui-port",
            str(ui_port := _pick_port(ui_port, exact_ports)),
        ),
        *("--namespace", namespace, "--log-format", "json", "--log-level", "warn"),
        *("--sqlite-pragma", "journal_mode=wal", "--sqlite-pragma", f"synchronous={2 if strict else 1}"),
        *(part for value in DYNAMIC_CONFIG for part in ("--dynamic-config-value", value)),
        *(part for name, kind in attributes.items() for part in ("--search-attribute", f"{name}={kind}")),
    ]
    with (directory / "temporal.log").open("ab") as output:
        # A separate session: Ctrl-C must reach only the node, which then stops the server.
        process = await asyncio.create_subprocess_exec(
            *argv, stdin=asyncio.subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )
    server = EmbeddedTemporalServer(process.pid, psutil.Process(process.pid).create_time(), port, ui_port)
    fault_injection.crash_if_fault_armed("temporal.started")
    try:
        return await _record_when_ready(directory, server, namespace)
    except BaseException:
        with suppress(ProcessLookupError):
            process.kill()
        raise


async def _record_when_ready(
    directory: Path, server: EmbeddedTemporalServer, namespace: str
) -> EmbeddedTemporalServer:
    """Wait until the server responds, then write its state file, so that any reader of the file can use it."""
    await _wait_until_ready(server, namespace, directory / "temporal.log")
    temporary = _state_file(directory).with_suffix(".new")
    temporary.write_text(json.dumps(asdict(server)))
    temporary.replace(_state_file(directory))
    return server


async def supervise_temporal_server(server: EmbeddedTemporalServer, launch: TemporalServerLauncher) -> None:
    """Restart the server on the same ports whenever it exits, until cancelled.

    Clients and workers reconnect on their own, and runs continue. Meanwhile, the API reports `PrerequisiteMissing`.
    """
    while True:
        await wait_for_process_exit(server.pid, _POLL_INTERVAL_S)
        if _find_process(server):
            continue
        log.warning("embedded Temporal exited; restarting", port=server.port)
        try:
            server = await launch(port=server.port, ui_port=server.ui_port, exact_ports=True)
            continue
        except PrerequisiteMissing as error:
            log.error("embedded Temporal failed to start", problem=error.message, log=error.log)
        except OSError as error:  # out of memory, or no disk space for the log
            log.error("embedded Temporal failed to start", problem=str(error))
        await asyncio.sleep(_RESTART_DELAY_S)


async def stop_temporal_server(directory: Path) -> None:
    """Stop the server that runs on this directory, if any."""
    await _stop(_find_recorded(directory))
    _state_file(directory).unlink(missing_ok=True)


async def stop_unrecorded_server(directory: Path) -> None:
    """Stop a server that was started on this directory, which may no longer exist."""
    await _stop(await asyncio.to_thread(_find_unrecorded, directory))


async def _stop(server: EmbeddedTemporalServer | None) -> None:
    if server and (process := _find_process(server)):
        process.terminate()
        await asyncio.to_thread(psutil.wait_procs, [process], 10)
        if process.is_running():
            process.kill()


def find_temporal_binary(binary: str) -> str:
    """Return the configured `temporal` binary, or else a recent one on the PATH, or else the bundled one.

    Decision 0125 gives the reasons for this order.

    Raises:
        PrerequisiteMissing: The binary does not exist.
    """
    if found := shutil.which(binary) if binary else _find_default_binary():
        return found
    raise PrerequisiteMissing(
        f"The Temporal server binary was not found{f' at {binary}' if binary else ''}.",
        where="temporal.binary",
        hint="Install the Temporal CLI, set temporal.binary, or set temporal.address to an existing server.",
    )


def _find_default_binary() -> str | None:
    bundled = Path(sys.executable).parent / "temporal"
    on_path = (shutil.which("temporal", path=directory) for directory in os.get_exec_path() if directory)
    installed = (path for path in on_path if path and Path(path).resolve() != bundled.resolve())
    return next(filter(_is_recent, installed), None) or shutil.which(str(bundled))


def _is_recent(binary: str) -> bool:
    try:
        done = subprocess.run([binary, "--version"], capture_output=True, timeout=_VERSION_TIMEOUT_S, check=True)
    except (OSError, subprocess.SubprocessError):
        return False
    match = re.search(rb"\(Server (\d+)\.(\d+)", done.stdout)
    return match is not None and (int(match[1]), int(match[2])) >= MIN_SERVER_VERSION


def _state_file(directory: Path) -> Path:
    return directory / "temporal.json"


def _find_recorded(directory: Path) -> EmbeddedTemporalServer | None:
    try:
        server = EmbeddedTemporalServer(**json.loads(_state_file(directory).read_text()))
    except (OSError, ValueError, TypeError):
        return None
    return server if _find_process(server) else None


def _find_unrecorded(directory: Path) -> EmbeddedTemporalServer | None:
    """Find a server whose node crashed before recording it. A second server would corrupt the database."""
    if (process := find_process_by_argument(str(_database_file(directory)))) is None:
        return None
    argv = process.cmdline()
    port, ui_port = (int(argv[argv.index(option) + 1]) for option in ("--port", "--ui-port"))
    return EmbeddedTemporalServer(process.pid, process.create_time(), port, ui_port)


def _database_file(directory: Path) -> Path:
    return directory / "temporal.db"


def _find_process(server: EmbeddedTemporalServer) -> psutil.Process | None:
    """Return the server's process, or None if it has exited or its PID was reused."""
    try:
        process = psutil.Process(server.pid)
        alive = process.status() != psutil.STATUS_ZOMBIE and abs(process.create_time() - server.created) < 0.05
    except psutil.NoSuchProcess:
        return None
    return process if alive else None


def _pick_port(port: int, exact_ports: bool) -> int:
    """Return the port, or a free one if it is 0 or in use. With `exact_ports`, a port in use is an error."""
    for candidate in (port,) if exact_ports else (port, 0):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", candidate))
            except OSError:
                continue
            return int(probe.getsockname()[1])
    raise PrerequisiteMissing(
        f"Port {port} on 127.0.0.1 is already in use.", where="temporal.port", hint="Stop the process that uses it."
    )


async def _wait_until_ready(server: EmbeddedTemporalServer, namespace: str, log: Path) -> None:
    deadline = asyncio.get_running_loop().time() + _READY_TIMEOUT_S
    while asyncio.get_running_loop().time() < deadline:
        if _find_process(server) is None:
            raise _start_error("exited", log)
        try:
            client = await Client.connect(server.address, namespace=namespace)
            await client.count_workflows()
        except (RPCError, RuntimeError):
            await asyncio.sleep(0.05)
        else:
            return
    raise _start_error(f"did not respond within {_READY_TIMEOUT_S:g} s", log)


def _start_error(problem: str, log: Path) -> PrerequisiteMissing:
    last = tuple(_tail(log).splitlines()[-_LAST_LINES:])
    return PrerequisiteMissing(
        f"The embedded Temporal server {problem}.", where=str(log), hint=f"See {log}.", log=last
    )


def _tail(log: Path) -> str:
    return log.read_text(errors="replace")[-_TAIL_CHARACTERS:]
