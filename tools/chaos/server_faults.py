"""Server faults: worker, API, Temporal and PostgreSQL run as separate processes, which are killed and restarted."""

import asyncio
import os
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import psutil
from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine

from tests.support.node.harness import until
from tests.support.node.topology import Api, Worker, run_topology
from tests.support.processes import bind_to_parent
from tools.chaos import memory_provider
from tools.chaos.environments import MemoryEnvironment
from tools.chaos.node import PROVIDER_SOCKET_VARIABLE, READY_MESSAGE, run_api, run_worker
from tools.chaos.process_faults import Fault

_RECOVERY_TIMEOUT_S = 120.0


@dataclass
class MemoryApi(Api):
    """The API process for a worker that uses the `memory` provider."""

    run: Callable[[], None] | None = run_api


@dataclass
class MemoryWorker(Worker):
    run: Callable[[], None] | None = run_worker

    def _count_starts(self) -> int:
        return self.log.read_text(errors="replace").count(READY_MESSAGE) if self.log.exists() else 0


class SupervisedServer:
    """Controls the process that listens on a local port, as a supervisor would."""

    def __init__(self, port: int) -> None:
        self._process = _listening_process(port)
        self._argv = self._process.cmdline()
        self._environ = self._process.environ()
        self._cwd = self._process.cwd()
        self._user = self._process.uids().real

    def kill(self) -> None:
        """Kill the process and all its descendants."""
        family = [self._process, *self._process.children(recursive=True)]
        for process in family:
            with suppress(psutil.NoSuchProcess):
                process.kill()
        psutil.wait_procs(family, _RECOVERY_TIMEOUT_S)

    def start(self) -> None:
        """Restart the process with its original command, environment and user, unless it is running."""
        if self._process.is_running() and self._process.status() != psutil.STATUS_ZOMBIE:
            return
        other_user = self._user if self._user != os.getuid() else None
        started = subprocess.Popen(
            bind_to_parent(*self._argv),
            env=self._environ,
            cwd=self._cwd,
            user=other_user,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        self._process = psutil.Process(started.pid)


@dataclass
class PostgresEnvironment(MemoryEnvironment):
    """An environment whose store is in PostgreSQL."""

    def query_store(self, query: str) -> list[tuple[Any, ...]]:
        return asyncio.run(_fetch_rows(self.node.extra["IARNET_DATABASE_URL"], query))


@dataclass(frozen=True)
class ServerProcesses:
    worker: MemoryWorker
    api: MemoryApi
    temporal: SupervisedServer
    postgresql: SupervisedServer

    def faults(self) -> tuple[Fault, ...]:
        servers = (self.temporal, self.postgresql)
        return (
            Fault("worker", 3, partial(self._kill_and_restart, [self.worker])),
            Fault("API", 3, partial(self._kill_and_restart, [self.api])),
            Fault("Temporal", 2, partial(self._kill_and_restart, [self.temporal])),
            Fault("PostgreSQL", 2, partial(self._kill_and_restart, [self.postgresql])),
            Fault("all four", 1, partial(self._kill_and_restart, [self.worker, self.api, *servers])),
        )

    def _kill_and_restart(
        self, victims: Sequence[MemoryWorker | MemoryApi | SupervisedServer], random: Random
    ) -> float:
        start_time = time.monotonic()
        for each in victims:
            each.kill()
        for server in (self.postgresql, self.temporal):
            server.start()
        for process in (self.worker, self.api):
            if process in victims:
                process.start()
        until(
            lambda: self._has_recovered(victims),
            f"all processes have recovered:\n{self.worker.tail()}\n{self.api.tail()}",
            _RECOVERY_TIMEOUT_S,
        )
        return time.monotonic() - start_time

    def _has_recovered(self, victims: Sequence[MemoryWorker | MemoryApi | SupervisedServer]) -> bool:
        """Return whether the worker and the API respond, restarting processes that have exited.

        A killed process may exit again if it starts before its dependencies. A worker or API that was not killed must
        survive the outage.
        """
        self.temporal.start()
        for process in (self.worker, self.api):
            if process.is_dead:
                assert process in victims, f"{process.command} exited unexpectedly:\n{process.tail()}"
                process.start()
        return self.worker.is_responding and self.api.is_responding


@contextmanager
def servers_environment(directory: Path) -> Iterator[PostgresEnvironment]:
    with (
        run_topology(directory, "none") as shared,
        memory_provider.serve_memory_provider(directory / "provider.sock") as provider,
    ):
        extra = {
            **shared.shared,
            "IARNET_GATEWAY__ENABLED": "false",
            PROVIDER_SOCKET_VARIABLE: str(directory / "provider.sock"),
        }
        processes = ServerProcesses(
            MemoryWorker(directory / "worker", "none", extra=extra),
            MemoryApi(directory / "api", "none", extra=extra),
            SupervisedServer(_port(shared.temporal_address)),
            SupervisedServer(_port(shared.shared["IARNET_DATABASE_URL"].rpartition("/")[0])),
        )
        try:
            processes.worker.up()
            processes.api.up()
            yield PostgresEnvironment(processes.api, provider, processes.faults(), name="servers")
        finally:
            processes.api.cleanup()
            processes.worker.cleanup()
            processes.temporal.kill()
            processes.postgresql.kill()


def _listening_process(port: int) -> psutil.Process:
    """Return the oldest process that listens on the port; its children may have inherited the socket."""
    pids = {each.pid for each in psutil.net_connections("tcp") if each.status == "LISTEN" and port in each.laddr}
    return min((psutil.Process(pid) for pid in pids if pid), key=psutil.Process.create_time)


def _port(address: str) -> int:
    return int(address.rpartition(":")[2])


async def _fetch_rows(url: str, query: str) -> list[tuple[Any, ...]]:
    engine = create_async_engine(url.replace("://", "+asyncpg://"))
    async with engine.connect() as connection:
        rows = [tuple(row) for row in await connection.execute(text(query))]
    await engine.dispose()
    return rows
