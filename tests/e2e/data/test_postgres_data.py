"""PostgreSQL keeps its rows in the volume that its image declares."""

from pathlib import Path

from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository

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
        until(lambda: running.cli("exec", "-a", "books", "ledger", *psql, "SELECT 1").code == 0, "PostgreSQL is up")
        return running.ok("exec", "-a", "books", "ledger", *psql, sql).out.strip()

    source = repository(repositories / "books", compose_DOT_yaml=COMPOSE)
    running.ok("deploy", source.url, "--name", "books")
    query("CREATE TABLE entries AS SELECT 42 AS amount")
    before = running.instances("books")
    source.replace("compose.yaml", "first", "second").commit()
    running.ok("deploy", "books")
    assert running.instances("books") != before
    assert query("SELECT amount FROM entries") == "42"
    running.ok("apps", "stop", "books")
    running.ok("apps", "start", "books")
    assert query("SELECT amount FROM entries") == "42"


def test_restored_files_get_the_current_generated_password(tmp_path: Path, docker_url: str) -> None:
    def query(sql: str) -> str:
        script = 'PGPASSWORD="$POSTGRES_PASSWORD" psql -h "$HOSTNAME" -U postgres -Atc "$0"'
        return node.ok("exec", "-a", "regenerated", "db", "--", "sh", "-c", script, sql).out.strip()

    require_restic()
    compose = 'services: {db: {image: "postgres:15", environment: {POSTGRES_PASSWORD: "${DB_PASSWORD}"}}}'
    source = repository(tmp_path / "regenerated", compose_DOT_yaml=compose)
    with run_node(tmp_path / "node", docker_url) as node:
        node.ok("deploy", source.url, "--name", "regenerated")
        query("CREATE TABLE kept AS SELECT 7")
        node.ok("apps", "stop", "regenerated")
        backup = node.ok("--json", "backups", "create", "regenerated").json
        node.ok("apps", "rm", "regenerated", "--yes", "--delete-data")
        node.ok("deploy", source.url, "--name", "regenerated")
        assert node.ok("--json", "backups", "restore", backup["id"], "--yes").json["notes"] == []
        assert query("TABLE kept") == "7"
