"""Checks of a node's prerequisites. Each reports what it found and how to fix a problem."""

import asyncio
import os
import re
import shutil
import socket
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any, Literal

import httpx
import psutil
from sqlalchemy import make_url
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.ext.asyncio import create_async_engine

from iarnet.cli.doctor.docker import check_docker
from iarnet.cli.doctor.kubernetes import check_cluster, check_mode
from iarnet.cli.doctor.node_processes import check_node_processes
from iarnet.cli.doctor.ports import check_ports
from iarnet.cli.doctor.processes import check_processes
from iarnet.cli.doctor.result import CHECK_TIMEOUT_S, DoctorCheckContext, DoctorCheckResult
from iarnet.cli.doctor.temporal import check_temporal_isolation, check_workflows
from iarnet.cli.doctor.virtual_machines import check_virtual_machines
from iarnet.config.sections import parse_address
from iarnet.config.sources import mask_secrets
from iarnet.data.backups.restic import INSTALL_HINT
from iarnet.errors import InvalidConfig, PrerequisiteMissing
from iarnet.models.quantity import format_size
from iarnet.models.resources import GIB, MIB
from workers.process.data_directory import require_data_format
from workers.process.exposure import EXPOSURE_HINT, describe_exposure

MIN_GIT_VERSION = (2, 37)


def run_doctor_checks(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Run all checks in order, yielding each result as soon as it is available."""
    yield check_mode(machine)
    yield _check_python(machine)
    yield _check_git(machine)
    yield _check_ssh(machine)
    yield _check_restic(machine)
    yield _check_temporal(machine)
    yield from check_temporal_isolation(machine)
    yield from check_workflows(machine)
    yield from _check_envoy(machine)
    yield from _check_analyzer(machine)
    yield from check_docker(machine)
    yield from check_cluster(machine)
    yield from check_virtual_machines(machine)
    yield from check_processes(machine)
    yield from check_ports(machine)
    yield _check_disk(machine)
    yield _check_memory(machine)
    yield from _check_data_dir(machine)
    yield _check_database(machine)
    yield from check_node_processes(machine)
    yield _check_exposure(machine)


def is_api_reachable(address: str) -> bool:
    """Return whether a node's API responds at `address`."""
    try:
        return httpx.get(
            f"{address}/api/health", timeout=CHECK_TIMEOUT_S, trust_env=False, verify=False
        ).status_code in (
            200,
            503,
        )
    except (httpx.HTTPError, httpx.InvalidURL):
        return False


def _check_python(_: DoctorCheckContext) -> DoctorCheckResult:
    # No version check is needed: the package can't be installed on an older Python.
    return DoctorCheckResult(name="python", state="ok", message=f"{sys.version.split()[0]} at {sys.executable}")


def _check_git(machine: DoctorCheckContext) -> DoctorCheckResult:
    program = shutil.which(machine.settings.git.binary, path=machine.environ.get("PATH"))
    if not program:
        return DoctorCheckResult(
            name="git", state="fail", message="not found", fix="Install Git, or set `git.binary`."
        )
    output = _command_output(program, "--version")
    found = re.match(r"git version (\d+)\.(\d+)", output)
    version = (int(found[1]), int(found[2])) if found else (0, 0)
    if version < MIN_GIT_VERSION:
        return DoctorCheckResult(
            name="git", state="fail", message=f"{output or program} is too old", fix="Install Git 2.37 or newer."
        )
    return DoctorCheckResult(name="git", state="ok", message=f"{output.removeprefix('git version ')} at {program}")


def _check_temporal(machine: DoctorCheckContext) -> DoctorCheckResult:
    address = machine.settings.temporal.address
    if address:
        return _check_tcp("temporal", parse_address(address), "Start Temporal, or correct `temporal.address`.")
    from workers.temporal.embedded_server import find_temporal_binary

    try:
        program = find_temporal_binary(machine.settings.temporal.binary)
    except PrerequisiteMissing as error:
        return DoctorCheckResult(name="temporal", state="fail", message=error.message, fix=error.hint)
    output = _command_output(program, "--version")
    if not output:
        return DoctorCheckResult(
            name="temporal", state="fail", message=f"{program} failed to run", fix="Reinstall it."
        )
    return DoctorCheckResult(name="temporal", state="ok", message=f"{output.splitlines()[0]} at {program}")


def _check_ssh(machine: DoctorCheckContext) -> DoctorCheckResult:
    program = shutil.which("ssh", path=machine.environ.get("PATH"))
    fix = "" if program else "Install the OpenSSH client to reach Docker engines or repositories over SSH."
    return DoctorCheckResult(name="ssh", state="ok" if program else "warn", message=program or "not found", fix=fix)


def _check_restic(machine: DoctorCheckContext) -> DoctorCheckResult:
    program = shutil.which(machine.settings.backups.restic, path=machine.environ.get("PATH"))
    state: Literal["ok", "warn"] = "ok" if program else "warn"
    message = program or "not found, so every backup fails"
    return DoctorCheckResult(name="restic", state=state, message=message, fix="" if program else INSTALL_HINT)


def _check_envoy(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check the Envoy binary, if the gateway is enabled."""
    if not machine.settings.gateway.enabled:
        return
    from iarnet.traffic.gateway.envoy.process.local import find_envoy_binary

    try:
        found = find_envoy_binary(machine.settings.gateway.binary)
    except PrerequisiteMissing as error:
        yield DoctorCheckResult(name="envoy", state="fail", message=error.message, fix=error.hint)
        return
    output = re.search(r"/(\d+\.\d+\.\d+)", _command_output(found, "--version"))
    if output:
        yield DoctorCheckResult(name="envoy", state="ok", message=f"{output[1]} at {found}")
    else:
        yield DoctorCheckResult(name="envoy", state="fail", message=f"{found} failed to run", fix="Reinstall it.")


def _check_analyzer(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check the external analyzer, if configured. It only warns, because the built-in one is the fallback."""
    if address := machine.settings.analysis.address:
        fix = "Start the analyzer, or correct `analysis.address`. Until then, the built-in analyzer is used."
        check = _check_tcp("analyzer", parse_address(address), fix)
        yield check if check.state == "ok" else check.model_copy(update={"state": "warn"})


def _check_disk(machine: DoctorCheckContext) -> DoctorCheckResult:
    directory = _nearest_existing_path(machine.settings.data_dir)
    free = shutil.disk_usage(directory).free
    message = f"{format_size(free)} free at {directory}"
    if free < GIB:
        return DoctorCheckResult(
            name="disk", state="fail", message=message, fix="Free disk space, or move `data_dir` to a larger disk."
        )
    if free < 5 * GIB:
        return DoctorCheckResult(
            name="disk",
            state="warn",
            message=message,
            fix="Free disk space; images and builds soon need more than 5Gi.",
        )
    return DoctorCheckResult(name="disk", state="ok", message=message)


def _check_memory(machine: DoctorCheckContext) -> DoctorCheckResult:
    memory = psutil.virtual_memory()
    message = f"{format_size(memory.available)} of {format_size(memory.total)} available"
    if memory.available < machine.settings.system_reserve.memory_bytes + 256 * MIB:
        fix = "Stop other programs, or lower `system_reserve.memory`; otherwise nothing can be placed here."
        return DoctorCheckResult(name="memory", state="warn", message=message, fix=fix)
    return DoctorCheckResult(name="memory", state="ok", message=message)


def _check_data_dir(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    directory = machine.settings.data_dir
    existing = _nearest_existing_path(directory)
    if not os.access(existing, os.W_OK | os.X_OK):
        message = f"{existing} is not writable"
        yield DoctorCheckResult(
            name="data directory", state="fail", message=message, fix="Change its owner, or set `data_dir`."
        )
    else:
        yield _check_data_format(directory)
    for file in (machine.settings.token_file, machine.settings.secrets.key_file):
        if file.exists() and file.stat().st_mode & 0o077:
            yield DoctorCheckResult(
                name=file.name, state="fail", message=f"{file} is readable by other users", fix=f"chmod 600 {file}"
            )


def _check_data_format(directory: Path) -> DoctorCheckResult:
    try:
        require_data_format(directory)
    except InvalidConfig as error:
        return DoctorCheckResult(name="data directory", state="fail", message=error.message, fix=error.hint)
    suffix = "" if directory.exists() else " (will be created)"
    return DoctorCheckResult(name="data directory", state="ok", message=f"{directory}{suffix}")


def _check_database(machine: DoctorCheckContext) -> DoctorCheckResult:
    url = machine.settings.database_url
    if url.startswith("sqlite"):
        return _check_sqlite(Path(make_url(url).database or ""))
    safe_url, fix = str(mask_secrets(url)), "Start the database, or correct `database_url`."
    try:
        asyncio.run(asyncio.wait_for(_select_one(url), CHECK_TIMEOUT_S))
    except (OSError, SQLAlchemyError, TimeoutError) as error:
        reasons = str(getattr(error, "orig", None) or error).splitlines()[:1] or [type(error).__name__]
        return DoctorCheckResult(
            name="database", state="fail", message=f"{safe_url} is unreachable: {mask_secrets(reasons[0])}", fix=fix
        )
    return DoctorCheckResult(name="database", state="ok", message=safe_url)


def _check_sqlite(file: Path) -> DoctorCheckResult:
    if not file.exists():
        return DoctorCheckResult(name="database", state="ok", message=f"{file} (will be created)")
    try:
        with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True, timeout=CHECK_TIMEOUT_S)) as database:
            database.execute("select count(*) from sqlite_master").fetchone()
    except sqlite3.Error as error:
        fix = "Restore a backup, or set `database_url` to another file."
        return DoctorCheckResult(name="database", state="fail", message=f"{file}: {error}", fix=fix)
    return DoctorCheckResult(name="database", state="ok", message=str(file))


async def _select_one(url: str) -> None:
    parsed = make_url(url)
    query = {("ssl" if key == "sslmode" else key): value for key, value in parsed.query.items()}
    engine = create_async_engine(parsed.set(drivername="postgresql+asyncpg", query=query))
    try:
        async with engine.connect() as connection:
            await connection.exec_driver_sql("select 1")
    finally:
        await engine.dispose()


def _check_exposure(machine: DoctorCheckContext) -> DoctorCheckResult:
    if exposure := describe_exposure(machine.settings):
        return DoctorCheckResult(name="exposure", state="warn", message=exposure, fix=EXPOSURE_HINT)
    return DoctorCheckResult(name="exposure", state="ok", message="the node's APIs use TLS or listen on loopback")


def _check_tcp(name: str, address: Any, fix: str) -> DoctorCheckResult:
    try:
        socket.create_connection(address, timeout=CHECK_TIMEOUT_S).close()
    except OSError as error:
        return DoctorCheckResult(
            name=name, state="fail", message=f"{address} is unreachable: {error.strerror or error}", fix=fix
        )
    return DoctorCheckResult(name=name, state="ok", message=f"{address} is reachable")


def _nearest_existing_path(path: Path) -> Path:
    return next(p for p in (path, *path.parents) if p.exists())


def _command_output(*argv: str) -> str:
    try:
        process = subprocess.run(argv, capture_output=True, text=True, timeout=2 * CHECK_TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return process.stdout.strip() if process.returncode == 0 else ""
