"""The embedded Temporal server: a child process on a SQLite file, reachable through two Unix sockets.

It survives if the node is killed, and the next node process adopts it, so runs continue without loss or delay.
"""

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
import structlog
from temporalio.client import Client
from temporalio.service import HttpConnectProxyConfig, RPCError

from iarnet.config.settings import Settings
from iarnet.errors import IarnetError, InvalidConfig, PrerequisiteMissing
from iarnet.runtime import fault_injection
from iarnet.runtime.log_files import read_log_tail, truncate_log
from iarnet.runtime.process_lookup import wait_for_process_exit
from workers.temporal.database import REBUILD_HINT, check_database, mark_database_created
from workers.temporal.isolation import EXPOSURE, choose_isolation, launch_server, parse_isolation
from workers.temporal.launcher import GRPC_SOCKET, LOG_FILE, UI_SOCKET
from workers.temporal.search_attributes import SEARCH_ATTRIBUTE_TYPES

PROXIED_ADDRESS = "127.0.0.1:1"
"""The address for a client that uses `TemporalSockets.proxy`. Nothing connects to it."""

MIN_SERVER_VERSION = (1, 32)
"""The version of the bundled server. An older one on the PATH would get a database with a newer schema."""

_VERSION_TIMEOUT_S = 30

# Keep in sync with `deploy/temporal/dynamicconfig.yaml`.
DYNAMIC_CONFIG = (
    # The default limit of 20 polls per second and shard adds about 50 ms to every dispatch. The timer limit stays:
    # most timers are deadlines of finished tasks, and without a limit each is read separately.
    "history.transferProcessorMaxPollRPS=5000",
    # By default, timers below one second, such as first retries and short sleeps, fire after a full second.
    'history.timerProcessorMaxTimeShift="20ms"',
    # The timeout of a repeated workflow task grows by up to this much. By default, a run could wait ten minutes.
    'history.workflowTaskRetryMaxInterval="40s"',
    # By default, the state of a finished run stays in memory until thousands of others have displaced it.
    'history.cacheTTL="5m"',
    'history.cacheBackgroundEvict={"Enabled": true}',
    # Partitions spread a task queue over hosts. On one, each only adds its own pollers, timers and memory.
    "matching.numTaskqueueReadPartitions=1",
    "matching.numTaskqueueWritePartitions=1",
    "system.enableActivityEagerExecution=true",
    "system.enableEagerWorkflowStart=true",
    "frontend.enableUpdateWorkflowExecution=true",
)
_READY_TIMEOUT_S = 30.0
_PROBE_TIMEOUT_S = 10.0  # the SDK can wait forever for a connection that the relay has closed or never answers
_STOP_TIMEOUT_S = 10.0
_PORT_RACE_RETRIES = 2
_MAX_SOCKET_PATH_BYTES = 103  # on macOS; Linux allows 107
_MAX_SCAN_BYTES = 128 << 20  # a larger database would delay the start; `iarnet doctor` scans any
_POLL_INTERVAL_S = 5.0
_RESTART_DELAY_S = 2.0

log = structlog.get_logger()


@dataclass(frozen=True)
class EmbeddedTemporalServer:
    """A running server, and the relay between its ports and its sockets."""

    process: psutil.Process
    relay: psutil.Process
    isolation: str


@dataclass(frozen=True)
class TemporalSockets:
    """The sockets of the gRPC API and the web UI, which only the node's user can open."""

    grpc: Path
    ui: Path

    @property
    def proxy(self) -> HttpConnectProxyConfig:
        """The option with which Temporal's SDK connects through the socket."""
        return HttpConnectProxyConfig(f"unix:{self.grpc}")


@contextmanager
def open_temporal_sockets(data_dir: Path) -> Iterator[TemporalSockets]:
    """Yield paths that fit into a socket address. Within the block, this user's other processes can use them too.

    Raises:
        InvalidConfig: The path of the data directory is too long, and the system is not Linux.
    """
    descriptor = os.open(data_dir, os.O_RDONLY)
    try:
        directory = data_dir.absolute() / "temporal"
        if len(bytes(directory / GRPC_SOCKET)) > _MAX_SOCKET_PATH_BYTES:
            if sys.platform != "linux":
                raise InvalidConfig(f"{data_dir} is too long for a socket.", where="data_dir", hint="Shorten it.")
            directory = Path(f"/proc/{os.getpid()}/fd/{descriptor}/temporal")
        yield TemporalSockets(directory / GRPC_SOCKET, directory / UI_SOCKET)
    finally:
        os.close(descriptor)


async def start_temporal_server(settings: Settings) -> EmbeddedTemporalServer:
    """Adopt the server that is running on the data directory, or start one.

    Raises:
        PrerequisiteMissing: The binary or the database is unusable, or the server cannot be isolated or started.
    """
    directory = _get_directory(settings.data_dir)
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    directory.chmod(0o700)
    check_database(settings.data_dir)
    server = await _adopt(settings) or await _launch(settings)
    mark_database_created(settings.data_dir)
    if server.isolation == "none":
        log.warning(f"embedded Temporal is not isolated: {EXPOSURE}", hint="Remove the setting temporal.isolated.")
    record = {"pid": server.process.pid, "created": server.process.create_time(), "isolation": server.isolation}
    (directory / "temporal.new").write_text(json.dumps(record))
    (directory / "temporal.new").replace(directory / "temporal.json")
    return server


async def supervise_temporal_server(server: EmbeddedTemporalServer, settings: Settings) -> None:
    """Restart the server and its relay whenever either exits, and truncate their log, until cancelled.

    Clients and workers reconnect on their own, and runs continue. Meanwhile, the API reports `PrerequisiteMissing`.
    """
    log_file = _get_directory(settings.data_dir) / LOG_FILE
    while True:
        while _is_alive(server.relay):  # it exits with the server
            with suppress(OSError):
                truncate_log(log_file)
            await wait_for_process_exit(server.relay.pid, _POLL_INTERVAL_S)
        log.warning("embedded Temporal exited; restarting")
        try:
            server = await start_temporal_server(settings)
            continue
        except IarnetError as error:
            log.error("embedded Temporal failed to start", problem=error.message, hint=error.hint, log=error.log)
        except (OSError, psutil.Error) as error:  # out of memory, or no disk space
            log.error("embedded Temporal failed to start", problem=str(error))
        await asyncio.sleep(_RESTART_DELAY_S)


async def stop_temporal_server(data_dir: Path) -> None:
    """Stop the server and the relay that were started on this data directory, which may no longer exist."""
    for process in await asyncio.to_thread(find_temporal_processes, data_dir):
        for send_signal in (process.terminate, process.kill):
            with suppress(psutil.NoSuchProcess, TimeoutError):
                send_signal()
                async with asyncio.timeout(_STOP_TIMEOUT_S):
                    while _is_alive(process):
                        await wait_for_process_exit(process.pid, _POLL_INTERVAL_S)
    with suppress(OSError):
        for name in ("temporal.json", GRPC_SOCKET, UI_SOCKET):
            (_get_directory(data_dir) / name).unlink(missing_ok=True)


def find_temporal_processes(data_dir: Path) -> list[psutil.Process]:
    """Return the server and relay that this user or its owner runs on a data directory, also in a container.

    No record is needed, because a node may crash before it has written one.
    """
    directory, found = _get_directory(data_dir), []
    users = {os.geteuid(), data_dir.stat().st_uid} if os.path.exists(data_dir) else {os.geteuid()}
    databases = {str(each / "temporal.db") for each in (directory, data_dir / "temporal")}
    for pid in psutil.pids():
        with suppress(psutil.Error):
            argv = (process := psutil.Process(pid)).cmdline()
            is_server = "start-dev" in argv and process.uids().effective in users
            # The working directory identifies a server whose data directory has been moved.
            if is_server and (databases.intersection(argv) or process.cwd() == str(directory)):
                found.append(process)
    return found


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


def _get_directory(data_dir: Path) -> Path:
    return (data_dir / "temporal").resolve()


async def _adopt(settings: Settings) -> EmbeddedTemporalServer | None:
    """Return the running server if it is isolated and reachable. Stop any other: two would corrupt the database."""
    if not (processes := await asyncio.to_thread(find_temporal_processes, settings.data_dir)):
        return None
    directory = _get_directory(settings.data_dir)
    has_sockets = all((directory / name).exists() for name in (GRPC_SOCKET, UI_SOCKET))
    for server in filter(None, map(_find_relay, processes)):
        with suppress(PrerequisiteMissing, psutil.Error):
            is_isolated = server.isolation in ("namespace", "container")
            is_acceptable = is_isolated or server.isolation == await choose_isolation(settings)
            if is_acceptable and has_sockets and str(directory) in server.relay.cmdline():
                return await _wait_until_ready(server.process.pid, settings)
    await stop_temporal_server(settings.data_dir)
    return None


async def _launch(settings: Settings, retries: int = _PORT_RACE_RETRIES) -> EmbeddedTemporalServer:
    temporal, directory = settings.temporal, _get_directory(settings.data_dir)
    command = [
        *(os.path.abspath(find_temporal_binary(temporal.binary)), "server", "start-dev"),
        *("--db-filename", str(directory / "temporal.db"), "--ip", "127.0.0.1", "--ui-ip", "127.0.0.1"),
        # The news feed would send the cluster's ID to temporal.io.
        "--ui-disable-news-fetch",
        *("--namespace", temporal.namespace, "--log-format", "json", "--log-level", "warn"),
        *("--sqlite-pragma", "journal_mode=wal", "--sqlite-pragma", f"synchronous={2 if temporal.strict else 1}"),
        *(part for value in DYNAMIC_CONFIG for part in ("--dynamic-config-value", value)),
        *(part for name, kind in SEARCH_ATTRIBUTE_TYPES.items() for part in ("--search-attribute", f"{name}={kind}")),
    ]
    await asyncio.to_thread(check_database, settings.data_dir, max_scan_bytes=_MAX_SCAN_BYTES)
    pid = await launch_server(settings, await choose_isolation(settings), directory, command)
    fault_injection.crash_if_fault_armed("temporal.started")
    try:
        return await _wait_until_ready(pid, settings)
    except PrerequisiteMissing as error:
        await stop_temporal_server(settings.data_dir)
        if not retries or not any("address already in use" in line for line in error.log):
            raise
    return await _launch(settings, retries - 1)


async def _wait_until_ready(pid: int, settings: Settings) -> EmbeddedTemporalServer:
    log = _get_directory(settings.data_dir) / LOG_FILE
    deadline = asyncio.get_running_loop().time() + _READY_TIMEOUT_S
    with open_temporal_sockets(settings.data_dir) as sockets, suppress(psutil.NoSuchProcess):
        process = psutil.Process(pid)
        while _is_alive(process):
            with suppress(RPCError, RuntimeError, TimeoutError):
                async with asyncio.timeout(_PROBE_TIMEOUT_S):
                    await _probe(sockets, settings.temporal.namespace)
                if server := _find_relay(process):
                    return server
            if asyncio.get_running_loop().time() > deadline:
                raise _start_error(f"did not respond within {_READY_TIMEOUT_S:g} s", log)
            await asyncio.sleep(0.05)
    raise _start_error("exited", log)


async def _probe(sockets: TemporalSockets, namespace: str) -> None:
    client = await Client.connect(PROXIED_ADDRESS, namespace=namespace, http_connect_proxy_config=sockets.proxy)
    await client.count_workflows()


def _find_relay(process: psutil.Process) -> EmbeddedTemporalServer | None:
    with suppress(psutil.Error):
        for child in process.children():
            if isolation := parse_isolation(child.cmdline()):
                return EmbeddedTemporalServer(process, child, isolation)
    return None


def _is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def _start_error(problem: str, log: Path) -> PrerequisiteMissing:
    return PrerequisiteMissing(
        f"The embedded Temporal server {problem}.",
        where=str(log),
        hint=f"See {log}. If its database is damaged: {REBUILD_HINT}",
        log=read_log_tail(log),
    )
