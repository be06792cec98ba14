"""Checks of the processes that share a PostgreSQL store. They read it directly, because a worker has no API."""

import asyncio
import socket
from collections.abc import Iterator
from datetime import UTC, datetime

from sqlalchemy.exc import SQLAlchemyError

from iarnet.cli.doctor.result import CHECK_TIMEOUT_S, DoctorCheckContext, DoctorCheckResult
from iarnet.config.sections import is_loopback, parse_address
from iarnet.errors import IarnetError
from iarnet.models.node_process import NodeProcess, ProcessTable
from iarnet.store.factory import open_database
from iarnet.store.processes import SqlProcessRepository


def check_node_processes(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check the leader, the other processes, their addresses and their directories."""
    if (url := machine.settings.database_url).startswith("sqlite"):
        return
    try:
        table = asyncio.run(asyncio.wait_for(_read_table(url), CHECK_TIMEOUT_S))
    except (IarnetError, OSError, SQLAlchemyError):  # the database has its own check, or no process has started yet
        return
    if table.running:
        yield from review_processes(table)


def review_processes(table: ProcessTable) -> Iterator[DoctorCheckResult]:
    """Yield the results for a table with a running process. It connects to each one's internal listener."""
    if (leader := table.leader) and leader in table.running:
        yield DoctorCheckResult(name="leader", state="ok", message=f"{leader.name}, epoch {table.lease.epoch}")
    else:
        fix = "Start `iarnet up` or `iarnet node worker`. If one runs, it takes over within seconds."
        yield DoctorCheckResult(name="leader", state="fail", message="no process leads the node", fix=fix)
    for process in table.processes:
        yield _check_process(table, process)
    for key in table.list_unshared_directories():
        yield DoctorCheckResult(
            name=key,
            state="warn",
            message="the processes do not share this directory, so the next leader would not find its files",
            fix=f"Mount the same directory on each machine, and set `{key}` to it."
            + (" Or back up to S3; see `iarnet backups targets`." if key.startswith("backups") else ""),
        )


async def _read_table(url: str) -> ProcessTable:
    database = open_database(url)
    try:
        return await SqlProcessRepository(database, lambda: datetime.now(UTC)).read()
    finally:
        await database.aclose()


def _check_process(table: ProcessTable, process: NodeProcess) -> DoctorCheckResult:
    name, status = f"process {process.name}", table.get_status(process)
    if status == "lost":
        message = f"lost; its last heartbeat was at {process.heartbeat_at.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"
        return DoctorCheckResult(
            name=name, state="warn", message=message, fix="Start it again, or check its machine."
        )
    message = f"{status} ({process.role}) at {process.address}"
    if problem := _find_address_problem(table, process):
        fix = "Set its `internal_listen_addr` to an address that the other machines reach, and check firewalls."
        return DoctorCheckResult(name=name, state="warn", message=f"{message}, {problem}", fix=fix)
    return DoctorCheckResult(name=name, state="ok", message=message)


def _find_address_problem(table: ProcessTable, process: NodeProcess) -> str:
    if not process.address:
        return ""
    address = parse_address(process.address)
    hosts = (parse_address(each.address).host for each in table.running if each.address)
    if is_loopback(address.host) and not all(map(is_loopback, hosts)):
        return "which other machines cannot reach"
    try:
        socket.create_connection(address, timeout=CHECK_TIMEOUT_S).close()
    except OSError as error:
        return f"which is unreachable: {error.strerror or error}"
    return ""
