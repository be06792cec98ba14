"""Kills for memory and exits of workers are reported, with remedies that work as printed."""

import json
import re
import shlex
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

pytestmark = pytest.mark.main_path

ALLOCATE = "dd if=/dev/zero of=/dev/null bs=700M count=1"
REPORT = f"#!/bin/sh\n{ALLOCATE} 2>/dev/null\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s' $?\n"
DOCKERFILE = f"""FROM {IMAGE}
COPY report /www/cgi-bin/report
RUN chmod +x /www/cgi-bin/report
EXPOSE 8080
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
"""
COMPOSE = f"""services:
  migrate:
    image: {IMAGE}
    command: "true"
  worker:
    image: {IMAGE}
    command: sh -c 'until [ -e /tmp/go ]; do sleep 0.1; done; rm /tmp/go; echo "no queue driver for $$TOKEN" >&2'
    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
"""


def list_problems(node: NodeProcess, app: str) -> list[Any]:
    return list(node.api("GET", f"/api/v1/apps/{app}").json()["problems"])


def list_events(node: NodeProcess, app: str, kind: str) -> list[Any]:
    events = map(json.loads, node.ok("--json", "apps", "events", app).out.splitlines())
    return [each for each in events if each["kind"] == kind]


def follow_remedy(node: NodeProcess, text: str, keyword: str) -> None:
    (command,) = (each for each in re.findall(r"`iarnet ([^`]+)`", text) if keyword in each)
    node.ok(*shlex.split(command))


def test_an_estimate_has_headroom_and_kills_are_reported(running: NodeProcess, tmp_path: Path) -> None:
    app = "reports"

    def request_report() -> str:
        return httpx.get(f"{running.address(app)}/cgi-bin/report", timeout=60).text

    running.ok("deploy", repository(tmp_path / app, Dockerfile=DOCKERFILE, report=REPORT).url, "--name", app)
    assert (request_report(), list_problems(running, app)) == ("0", [])

    running.ok("deploy", app, "--set", "web.memory=256Mi")
    containers = running.containers(app)
    assert request_report() == "137"
    (problem,) = until(lambda: list_problems(running, app), "the kill is reported")
    assert (problem["code"], problem["component"]) == ("memory-kill", "web")
    assert "Its limit is 256Mi" in " ".join(running.ok("status", app).out.split())
    assert problem["remedy"] in list_events(running, app, "instance.oom-killed")[0]["message"]

    # Kills within the same second count as one.
    until(lambda: f"{datetime.now(UTC):%H:%M:%S}" not in problem["message"], "the next second has begun")
    killed = running.cli("exec", "-a", app, "web", *ALLOCATE.split())
    assert killed.code == 137
    assert "ran out of memory and was killed" in killed.err
    assert running.ok("exec", "-a", app, "web", "true").err == ""
    assert running.containers(app) == containers

    follow_remedy(running, killed.err, "memory")
    assert (request_report(), list_problems(running, app)) == ("0", [])


def test_every_exit_of_a_worker_is_reported(running: NodeProcess, tmp_path: Path) -> None:
    app = "queue"

    def end_worker() -> Any:
        running.cli("exec", "-a", app, "worker", "touch", "/tmp/go")
        (problem,) = until(lambda: [x for x in list_problems(running, app) if x["evidence"]], "the exit is reported")
        assert (problem["code"], problem["component"]) == ("worker-exit", "worker")
        assert problem["evidence"][-1].startswith("no queue driver for")
        assert "hunter2" not in running.ok("--json", "status", app).out
        return problem

    secrets = tmp_path / "secrets.env"
    secrets.write_text("TOKEN=hunter2-hunter2\n")
    source = repository(tmp_path / app, **{"compose.yaml": f"{COMPOSE}    environment: [TOKEN]\n"})
    running.ok("deploy", source.url, "--name", app, "--secret-env-file", str(secrets))
    assert list_problems(running, app) == []

    problem = end_worker()
    assert "exited with code 0" in problem["message"]
    assert "no queue driver" in running.ok("status", app).out
    follow_remedy(running, problem["remedy"], "restart=always")
    assert list_problems(running, app) == []

    end_worker()
    until(lambda: list_events(running, app, "instance.restarted"), "the worker is restarted")
    assert [each["code"] for each in list_problems(running, app)] == ["worker-exit"]
    assert [each["component"] for each in list_events(running, app, "instance.exited")] == ["worker"] * 2

    running.ok("deploy", app, "--set", "worker.command=true", "--set", "worker.restart=on-failure")
    follow_remedy(running, until(lambda: list_problems(running, app), "it has exited")[0]["remedy"], "kind=job")
    assert list_problems(running, app) == []
