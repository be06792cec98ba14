"""How an instance starts and stops: its command, its secrets and its shutdown."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from tests.support.node.busybox import application, worker
from tests.support.node.harness import HTTP, PROGRAMS, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE


def test_failed_migration_keeps_the_previous_revision(running: NodeProcess, repositories: Path) -> None:
    app = f"migrate-{running.name}"
    source = repository(
        repositories / "migrate",
        Dockerfile=f"FROM {IMAGE}\nCOPY . /app/\nRUN chmod +x /app/bin/*\nENV PATH=/app/bin:/bin\nEXPOSE 8000\n"
        'CMD ["gunicorn", "app:app"]\n',
        requirements_DOT_txt="flask\nalembic\ngunicorn\n",
        app_DOT_py="from flask import Flask\napp = Flask(__name__)\n",
        alembic_DOT_ini="",
        bin__alembic="#!/bin/sh\ntrue\n",
        bin__gunicorn="#!/bin/sh\nexec httpd -f -p 8000\n",
    )
    running.ok("deploy", source.url, "--name", app)
    before = running.instances(app)
    source.replace("bin/alembic", "true", "echo no such column; exit 1").commit()
    failed = running.cli("deploy", app)
    assert failed.code != 0
    assert "no such column" in failed.out + failed.err
    assert running.instances(app) == before


ALEMBIC_ENV = """from alembic import context
from sqlalchemy import create_engine

with create_engine("sqlite:////tmp/orders.db").begin() as connection:
    context.configure(connection=connection)
    context.run_migrations()
"""
ALEMBIC_REVISION = """from alembic import op

revision, down_revision = "first", None


def upgrade():
    op.execute("CREATE TABLE orders (total integer)")
"""
ORDERS_SERVER = """import sqlite3

from flask import Flask

app = Flask(__name__)


@app.get("/")
def count_orders():
    return f"{len(sqlite3.connect('/tmp/orders.db').execute('SELECT total FROM orders').fetchall())} orders"
"""


@pytest.mark.timeout(600)
def test_failed_alembic_migration_reports_the_sql_error(running: NodeProcess, repositories: Path) -> None:
    app = f"alembic-{running.name}"
    source = repository(
        repositories / "alembic",
        requirements_DOT_txt="flask\nalembic\ngunicorn\n",
        app_DOT_py=ORDERS_SERVER,
        alembic_DOT_ini="[alembic]\nscript_location = schema\n",
        schema__env_DOT_py=ALEMBIC_ENV,
        schema__versions__first_DOT_py=ALEMBIC_REVISION,
    )
    running.ok("deploy", source.url, "--name", app)
    second = ALEMBIC_REVISION.replace('"first", None', '"second", "first"')
    source.write(
        "schema/versions/second.py", second.replace("CREATE TABLE orders (total integer)", "DROP TABLE absent")
    ).commit()
    failed = running.cli("deploy", app)
    assert failed.code == 1
    assert "no such table: absent" in failed.err
    # The database is in a volume, so the old instance has stopped for the migration, and runs again.
    assert HTTP.get(running.address(app)).text == "0 orders"


def test_procfile_line_replaces_the_entrypoint(running: NodeProcess, repositories: Path) -> None:
    app = f"procfile-{running.name}"
    source = repository(
        repositories / "procfile",
        Dockerfile=f'FROM {IMAGE}\nCOPY say.sh /\nENTRYPOINT ["sh", "/say.sh", "image"]\n',
        Procfile="mailer: sh /say.sh procfile\n",
        say_DOT_sh='echo "started by $1"\nexec sleep 1000000\n',
    )
    running.ok("deploy", source.url, "--name", app)
    until(lambda: "started by procfile" in running.ok("logs", app).out, "the Procfile line runs")
    running.ok("deploy", app, "--set", "mailer.entrypoint=sh /say.sh override")
    until(lambda: "started by override" in running.ok("logs", app).out, "the override runs")


def test_deployment_applies_a_rotated_secret(running: NodeProcess, repositories: Path) -> None:
    app = f"rotate-{running.name}"

    def set_secret(value: str) -> list[str]:
        outdated: list[str] = running.api("PUT", f"/api/v1/secrets/{app}", {"value": value}).json()["outdated_apps"]
        return outdated

    source = application(repositories / "rotate", worker("mailer"))
    assert set_secret("first-value") == []
    running.ok("deploy", source.url, "--name", app, "--secret", f"mailer.env.KEY={app}")
    command = [str(PROGRAMS / "iarnet"), "env", "secrets", "set", app]
    stored = subprocess.run(
        command, input="second-value", env=running.environment, capture_output=True, text=True, check=True
    )
    assert f"{app} still uses the old value" in stored.stdout
    assert "mailer gets the new value" in running.ok("plan", app).out
    running.ok("deploy", app, "--no-fetch")
    assert "KEY=second-value" in running.ok("exec", "-a", app, "mailer", "env").out
    assert set_secret("second-value") == []


IGNORE_SIGTERM = "sh -c 'trap true TERM; while true; do sleep 1; done'"
SLOW_SERVER = """mkdir -p /tmp/pages/cgi-bin && cd /tmp/pages
printf '#!/bin/sh\\ntouch /tmp/busy; sleep 25; echo; echo finished\\n' > cgi-bin/slow
chmod +x cgi-bin/slow
exec httpd -f -p 8080
"""


@pytest.mark.parametrize("replicas", [1, MIN_BATCH_SIZE], ids=["single", "batch"])
def test_forced_kill_is_an_event_and_a_note(running: NodeProcess, repositories: Path, replicas: int) -> None:
    app = f"kill{replicas}-{running.name}"
    stubborn = worker("stubborn", IGNORE_SIGTERM, stop_grace_period="1s")
    polite = worker("polite", replicas=str(replicas), resources="{memory: 16Mi, cpu: 10m}")
    running.ok("deploy", application(repositories / "kill", stubborn, polite).url, "--name", app)

    def count_kills() -> int:
        return running.ok("apps", "events", app).out.count("was killed because it did not exit within 1 s")

    assert running.ok("apps", "restart", app, "-c", "stubborn").out.count("was killed") == 1
    assert count_kills() == 1
    output = running.ok("apps", "stop", app).out
    assert output.count("was killed") == 1
    assert "stubborn.stop_grace_period" in output
    assert count_kills() == 2


def test_drain_timeout_lets_a_long_request_finish(running: NodeProcess, repositories: Path) -> None:
    app = f"drain-{running.name}"
    compose = "services:\n  web: {build: ., ports: ['8080'], x-iarnet-drain-timeout: 2m}\n"
    dockerfile = f'FROM {IMAGE}\nCOPY serve.sh /\nCMD ["sh", "/serve.sh"]\n'
    source = repository(
        repositories / "drain", compose_DOT_yaml=compose, Dockerfile=dockerfile, serve_DOT_sh=SLOW_SERVER
    )
    running.ok("deploy", source.url, "--name", app)
    with ThreadPoolExecutor(1) as pool:
        response = pool.submit(httpx.get, f"{running.address(app)}/cgi-bin/slow", timeout=120, trust_env=False)
        until(lambda: running.cli("exec", "-a", app, "web", "ls", "/tmp/busy").code == 0, "the request is in flight")
        running.ok("apps", "stop", app)
        assert response.result().text.strip() == "finished"
