"""A temporary PostgreSQL cluster for tests, on a free port."""

import os
import pwd
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.conftest import skip_missing
from tests.support.ports import find_free_port
from tests.support.tiers import require

BIN = Path(os.environ.get("IARNET_TEST_POSTGRES", "/usr/lib/postgresql/15/bin"))
READY_TIMEOUT_S = 60


@contextmanager
def temporary_cluster(host: str = "127.0.0.1") -> Iterator[str]:
    """Start a cluster and yield its URL without a database. Skips without PostgreSQL; in CI that is a failure.

    `host` may be the machine's address on the link to test hosts. The cluster trusts all of them.
    """
    require("postgresql")
    if not (BIN / "initdb").exists():
        skip_missing(f"PostgreSQL in {BIN} (install postgresql-15 or set IARNET_TEST_POSTGRES)")
    directory = Path(tempfile.mkdtemp(prefix="iarnet-postgres-"))
    try:
        user = _prepare_user(directory)
        data = str(directory / "data")
        initdb = [
            str(BIN / "initdb"),
            "-D",
            data,
            "-U",
            "iarnet",
            "-A",
            "trust",
            "-E",
            "UTF8",
            "--no-sync",
            "--locale=C.UTF-8",
        ]
        subprocess.run(initdb, user=user, cwd=directory, check=True, stdout=subprocess.DEVNULL)
        port = find_free_port()
        (directory / "data" / "pg_hba.conf").write_text("local all all trust\nhost all all samenet trust\n")
        hosts = ",".join({"127.0.0.1", host})
        settings = [f"port={port}", f"listen_addresses={hosts}", f"unix_socket_directories={directory}", "fsync=off"]
        options = [argument for setting in settings for argument in ("-c", setting)]
        with (directory / "log").open("w") as log:
            server = subprocess.Popen([BIN / "postgres", "-D", data, *options], user=user, cwd=directory, stderr=log)
        try:
            _wait_until_ready(server, port, directory / "log")
            yield f"postgresql://iarnet@{host}:{port}"
        finally:
            server.send_signal(2)  # SIGINT: fast shutdown
            server.wait(READY_TIMEOUT_S)
    finally:
        shutil.rmtree(directory)


def execute_sql(server: str, statement: str) -> None:
    """Run one statement outside a transaction in the `postgres` database."""
    _psql(f"{server}/postgres", statement)


def reset_database(server: str, template: str = "template0") -> None:
    """Replace the `postgres` database with a copy of another one, by default an empty one."""
    create = f"CREATE DATABASE postgres TEMPLATE {template} STRATEGY FILE_COPY"
    _psql(f"{server}/template1", "DROP DATABASE postgres WITH (FORCE)", create)


def dump_database(url: str) -> list[str]:
    """Return the statements that recreate a database's schema and rows."""
    dump = subprocess.run([BIN / "pg_dump", url], check=True, capture_output=True, text=True).stdout
    # The commands for psql have a random key.
    return [line for line in dump.splitlines() if not line.startswith("\\")]


def _psql(url: str, *statements: str) -> None:
    commands = [argument for statement in statements for argument in ("-c", statement)]
    psql = [str(BIN / "psql"), "-qX", "-v", "ON_ERROR_STOP=1", url, *commands]
    subprocess.run(psql, check=True, stdout=subprocess.DEVNULL)


def _prepare_user(directory: Path) -> str | None:
    """Return the user to run as. PostgreSQL refuses root, so then `postgres` is made the directory's owner."""
    if os.getuid() != 0:
        return None
    shutil.chown(directory, "postgres")
    return pwd.getpwnam("postgres").pw_name


def _wait_until_ready(server: "subprocess.Popen[bytes]", port: int, log: Path) -> None:
    deadline = time.monotonic() + READY_TIMEOUT_S
    while subprocess.run([BIN / "pg_isready", "-q", "-h", "127.0.0.1", "-p", str(port)]).returncode:
        if server.poll() is not None or time.monotonic() > deadline:
            pytest.fail(f"PostgreSQL did not start:\n{log.read_text()}")
        time.sleep(0.05)
