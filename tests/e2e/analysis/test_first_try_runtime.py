"""What a deployment learns from the first start: completed services, daemons, and the sockets that are open."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.node.error_assertions import expect_deploy_failure
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

PAGES = f"FROM {IMAGE}\nRUN mkdir /www && echo hello > /www/index.html\n"
ONE_OFF = f"""services:
  web:
    image: {IMAGE}
    command: [httpd, -f, -p, "8080", -h, /data]
    ports: ["8080"]
    volumes: ["data:/data"]
    stop_grace_period: 0s
  seed:
    image: {IMAGE}
    restart: "no"
    depends_on: [web]
    command: [sh, -c, "echo seed >> /data/rows"]
    volumes: ["data:/data"]
  late:
    build: .
    command: [sh, -c, "until [ -e /data/go ]; do sleep 0.1; done; echo late >> /data/rows"]
    healthcheck: {{disable: true}}
    volumes: ["data:/data"]
  worker:
    image: {IMAGE}
    command: [sh, -c, "trap 'exit 0' TERM; while true; do sleep 0.1; done"]
volumes:
  data:
"""
COUNTER = """import os
from http.server import BaseHTTPRequestHandler, HTTPServer

visits = 0


class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        global visits
        visits += 1
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"visit {visits}\\n".encode())


class Server(HTTPServer):
    def verify_request(self, request, address):
        print("connection", flush=True)
        return True


Server(("0.0.0.0", int(os.environ.get("PORT", 8000))), Page).serve_forever()
"""


@pytest.fixture
def app(running: NodeProcess) -> Iterator[str]:
    name = f"start-{running.name}"
    yield name
    running.ok("apps", "rm", name, "--yes", "--delete-data")


def import_files(running: NodeProcess, app: str, directory: Path, files: dict[str, str]) -> None:
    running.ok("apps", "import", repository(directory / "source", **files).url, "--name", app)


def follow_hint(running: NodeProcess, failure: dict[str, Any], containing: str, value: str = "") -> None:
    """Run the first command of the hint that contains a text, with `value` in place of an ellipsis."""
    command = next(each for each in re.findall(r"`iarnet ([^`]+)`", failure["hint"]) if containing in each)
    running.ok(*(word.replace("…", value) for word in shlex.split(command)))


def get_states(running: NodeProcess, app: str) -> dict[str, str]:
    return {each["name"]: each["state"] for each in running.api("GET", f"/api/v1/apps/{app}").json()["components"]}


@pytest.mark.main_path
def test_one_off_service_runs_once(running: NodeProcess, app: str, tmp_path: Path, docker_url: str) -> None:
    """Case `one-off-service`, with one that ends after the deployment and a worker that exits with 0 when stopped."""
    import_files(running, app, tmp_path, {"compose.yaml": ONE_OFF, "Dockerfile": f"{PAGES}EXPOSE 8080\n"})
    running.ok("deploy", app)
    running.ok("exec", "-a", app, "web", "touch", "/data/go")
    expected = {"web": "running", "seed": "completed", "late": "completed", "worker": "running"}
    until(lambda: get_states(running, app) == expected, "both have completed")

    with docker.APIClient(docker_url) as engine:
        [worker] = engine.containers(filters={"label": f"iarnet.name=iarnet-{app}-worker-r1-0"})
        engine.stop(worker)
        until(lambda: "worker was restarted" in running.ok("apps", "events", app).out, "the worker is healed")
    running.ok("deploy", app)
    assert httpx.get(f"{running.address(app)}/rows").text == "seed\nlate\n"
    assert get_states(running, app) == expected
    assert running.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running"


def test_daemonizing_server_gets_a_hint(running: NodeProcess, app: str, tmp_path: Path) -> None:
    """Case `daemonizes-no-hint`."""
    dockerfile = f'{PAGES}EXPOSE 8080\nCMD ["httpd", "-p", "8080", "-h", "/www"]\n'
    import_files(running, app, tmp_path, {"Dockerfile": dockerfile})
    failure = expect_deploy_failure(running, app)
    assert "exited with code 0" in failure["message"]
    assert "`httpd -p 8080 -h /www` must stay in the foreground" in failure["hint"]
    follow_hint(running, failure, "kind=job")
    running.ok("deploy", app, "--set", "web.kind=", "--set", "web.command=httpd -f -p 8080 -h /www")
    assert httpx.get(running.address(app)).text == "hello\n"


def test_inferred_check_requests_one_page(running: NodeProcess, app: str, tmp_path: Path) -> None:
    """Case `probe-counts-as-visit`. The health check and the smoke test each request the page once."""
    files = {"Procfile": "web: python app.py\n", "requirements.txt": "", "app.py": COUNTER}
    import_files(running, app, tmp_path, files)
    running.ok("deploy", app, "--set", "web.health.interval=1s")
    until(lambda: running.ok("logs", app).out.count("connection") > 5, "it has been checked several times")
    assert [httpx.get(running.address(app)).text for _ in range(2)] == ["visit 3\n", "visit 4\n"]
    running.ok("deploy", app, "--set", "web.health.type=tcp")
    assert [httpx.get(running.address(app)).text for _ in range(2)] == ["visit 1\n", "visit 2\n"]


@pytest.mark.parametrize(
    "declared", ["EXPOSE 8080\n", "EXPOSE 8080\nHEALTHCHECK CMD true\n"], ids=["http", "command"]
)
def test_loopback_server_fails_with_a_working_hint(
    running: NodeProcess, app: str, tmp_path: Path, declared: str
) -> None:
    """Case `go-flag-loopback`, for a repository's own Dockerfile."""
    command = 'CMD ["httpd", "-f", "-p", "127.0.0.1:8080", "-h", "/www"]\n'
    import_files(running, app, tmp_path, {"Dockerfile": PAGES + declared + command})
    failure = expect_deploy_failure(running, app)
    assert failure["message"].startswith("web is listening on 127.0.0.1:8080 only")
    assert "health." not in failure["hint"]
    follow_hint(running, failure, "0.0.0.0")
    assert httpx.get(running.address(app)).text == "hello\n"


@pytest.mark.parametrize("host", ["0.0.0.0", "127.0.0.1"])
def test_unknown_server_gets_an_address(running: NodeProcess, app: str, tmp_path: Path, host: str) -> None:
    script = 'RUN echo \'exec httpd -f -p $HOST:$((3000 + 1)) -h /www\' > /run.sh\nCMD ["sh", "/run.sh"]\n'
    compose = f"services:\n  app: {{build: ., environment: {{HOST: {host}}}}}\n"
    import_files(running, app, tmp_path, {"Dockerfile": PAGES + script, "compose.yaml": compose})
    if host == "127.0.0.1":
        follow_hint(running, expect_deploy_failure(running, app), "HOST=0.0.0.0")
    else:
        running.ok("deploy", app)
    assert httpx.get(running.address(app)).text == "hello\n"
    assert running.api("GET", f"/api/v1/apps/{app}/settings").json()["observed"] == {"app.port": "3001"}
    before = running.instances(app)
    running.ok("deploy", app)
    assert running.instances(app) == before


def test_declared_port_is_not_replaced(running: NodeProcess, app: str, tmp_path: Path) -> None:
    compose = 'services:\n  web: {build: ., ports: ["8080"]}\n'
    script = 'RUN echo \'exec httpd -f -p $((3000 + 1)) -h /www\' > /run.sh\nCMD ["sh", "/run.sh"]\n'
    import_files(running, app, tmp_path, {"Dockerfile": PAGES + script, "compose.yaml": compose})
    failure = expect_deploy_failure(running, app)
    assert (failure["code"], failure["where"]) == ("WrongPort", "compose.yaml:2")
    follow_hint(running, failure, "web.port=3001")
    assert httpx.get(running.address(app)).text == "hello\n"
