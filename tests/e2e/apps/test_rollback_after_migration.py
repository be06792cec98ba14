"""Aborts and rollbacks past an Alembic migration, which the earlier revision does not know."""

from pathlib import Path

from tests.support.data.backups import require_restic
from tests.support.node.harness import HTTP, run_node, until
from tests.support.node.repository import repository

_MANIFEST = """
rollout: {strategy: canary, steps: [50], interval: 1h}
components:
  migrate: {root: ., kind: job, command: alembic upgrade head, volumes: {state: /state}}
  web: {root: ., ports: 8000, publish: true, health: /index.html, needs: [migrate], stop_grace_period: 0s}
"""
_DOCKERFILE = """
FROM python:3.12-slim
RUN pip install alembic
WORKDIR /app
COPY . .
CMD ["python", "-m", "http.server", "8000"]
"""
_ENVIRONMENT = """
from alembic import context
from sqlalchemy import create_engine

with create_engine("sqlite:////state/db").begin() as connection:
    context.configure(connection)
    context.run_migrations()
"""
_MIGRATION = """
from alembic import op

revision, down_revision = {0!r}, {1!r}

def upgrade():
    op.execute("CREATE TABLE {0} (id integer)")
"""
_READ_SCHEMA = (
    "import sqlite3; print(*sqlite3.connect('/state/db').execute('SELECT * FROM alembic_version').fetchone())"
)


def test_earlier_revision_serves_and_can_be_changed(tmp_path: Path, docker_url: str, repositories: Path) -> None:
    def require_serving(page: str, commit: str) -> None:
        app = node.api("GET", "/api/v1/apps/ledger").json()
        assert (app["status"], app["commit"]) == ("running", commit)
        assert {each["name"]: each["state"] for each in app["components"]} == {
            "migrate": "completed",
            "web": "running",
        }
        assert {HTTP.get(app["addresses"]["web"]).text for _ in range(12)} == {page}

    def read_schema() -> str:
        return node.ok("tasks", "jobs", "run", "-a", "ledger", "migrate", "python", "-c", _READ_SCHEMA).out.strip()

    require_restic()
    source = repository(
        repositories / "ledger",
        Dockerfile=_DOCKERFILE,
        iarnet_DOT_yaml=_MANIFEST,
        index_DOT_html="one",
        alembic_DOT_ini="[alembic]\nscript_location = migrations\n",
        migrations__env_DOT_py=_ENVIRONMENT,
        migrations__versions__one_DOT_py=_MIGRATION.format("one", None),
    )
    first = source.commit()
    with run_node(tmp_path / "node", docker_url) as node:
        node.ok("deploy", source.url, "--name", "ledger")
        source.write("index.html", "two").write(
            "migrations/versions/two.py", _MIGRATION.format("two", "one")
        ).commit()
        node.ok("deploy", "ledger")
        node.ok("deployments", "rollouts", "abort", "-a", "ledger")
        assert node.api("GET", "/api/v1/apps/ledger").json()["commit"] == first
        until(
            lambda: "rolled-back" in node.ok("deployments", "rollouts", "ls", "ledger").out, "the rollout ends", 120
        )
        until(lambda: node.api("GET", "/api/v1/apps/ledger").json()["deployment"]["finished_at"], "its change ends")
        require_serving("one", first)

        node.ok("env", "set", "-a", "ledger", "X_FLAG=a")
        require_serving("one", first)
        rollback = node.ok("rollback", "ledger")
        assert "--run-jobs" in rollback.out + rollback.err
        node.ok("apps", "stop", "ledger")
        node.ok("apps", "start", "ledger")
        require_serving("one", first)
        assert read_schema() == "two"
        backup = node.ok("--json", "backups", "create", "ledger").json

        repeated = node.cli("rollback", "ledger", "--revision", "r1", "--run-jobs")
        assert (repeated.code != 0, "Can't locate revision" in repeated.out + repeated.err) == (True, True)
        require_serving("one", first)

        source.write("index.html", "three").write("migrations/versions/three.py", _MIGRATION.format("three", "two"))
        third = source.commit()
        node.ok("deploy", "ledger", "--skip-rollout")
        require_serving("three", third)
        node.ok("rollback", "ledger")
        require_serving("one", first)
        assert read_schema() == "three"
        node.ok("backups", "restore", backup["id"], "--yes")
        assert read_schema() == "two"
