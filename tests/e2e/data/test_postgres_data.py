"""PostgreSQL keeps its rows in the volume that its image declares."""

from pathlib import Path

import pytest

from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository

pytestmark = [pytest.mark.e2e, pytest.mark.docker, pytest.mark.slow]

# The image declares /var/lib/postgresql/data, so the data is not in the named volume.
COMPOSE = """services:
  ledger:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: not-a-secret, EDITION: first}
    volumes: ["parent:/var/lib/postgresql"]
volumes:
  parent:
"""


def test_rows_survive_deployment_and_stop(running: NodeProcess, repositories: Path) -> None:
    def query(sql: str) -> str:
        # Over TCP, because the temporary server that initializes the database listens only on its socket.
        psql = ("env", "PGPASSWORD=not-a-secret", "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc")
        until(lambda: running.cli("exec", "books", "ledger", *psql, "SELECT 1").code == 0, "PostgreSQL is up")
        return running.ok("exec", "books", "ledger", *psql, sql).out.strip()

    source = repository(repositories / "books", compose_DOT_yaml=COMPOSE)
    running.ok("deploy", source.url, "--name", "books")
    query("CREATE TABLE entries AS SELECT 42 AS amount")
    before = running.instances("books")
    source.replace("compose.yaml", "first", "second").commit()
    running.ok("deploy", "books")
    assert running.instances("books") != before
    assert query("SELECT amount FROM entries") == "42"
    running.ok("stop", "books")
    running.ok("start", "books")
    assert query("SELECT amount FROM entries") == "42"
