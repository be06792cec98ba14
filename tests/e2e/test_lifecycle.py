"""How an instance starts and stops: its command, its secrets and its shutdown."""

from pathlib import Path

import pytest

from tests.contract.docker_engine import IMAGE
from tests.e2e.busybox import application, worker
from tests.e2e.harness import NodeProcess, until
from tests.e2e.repository import repository

pytestmark = [pytest.mark.e2e, pytest.mark.docker, pytest.mark.slow]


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
    assert set_secret("second-value") == [app]
    assert "mailer gets the new value" in running.ok("plan", app).out
    running.ok("deploy", app, "--no-fetch")
    assert running.ok("exec", app, "mailer", "printenv", "KEY").out.strip() == "second-value"
    assert set_secret("second-value") == []
