"""Progress display, reconnection, and servers that are not IARNet nodes."""

import io
import json
import os
import pty
import socket
import subprocess
import sys
import threading

import pytest
import uvicorn
from fastapi import FastAPI
from fastapi.responses import PlainTextResponse, RedirectResponse, StreamingResponse
from rich.console import Console
from typer.testing import CliRunner

from iarnet.cli.progress import LiveTableRenderer
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.workflow_io import ChangeResult
from tests.support.cli import app as program

RUN = {"workflow_id": "change.shop", "run_id": "r", "url": "", "follow": "/api/v1/runs/change.shop/r"}
WEB = {"component": "web", "phase": "starting", "detail": "", "provider_id": "memory", "instance": ""}
PROGRESS = DeploymentProgress(app="shop", step="deploying", components=[WEB]).model_dump(mode="json")


def message(event, data):
    return f": ping\n\nevent: {event}\nid: 1\ndata: {json.dumps(data)}\n\n"


@pytest.fixture
def flaky():
    """Serve an API that drops the first two progress streams and completes the third."""
    api, seen = FastAPI(), []
    result = ChangeResult(
        app="shop", deployment_id="shop.1", revision=1, status="succeeded", addresses={"web": "http://here:1"}
    )
    done = {"progress": PROGRESS | {"status": "succeeded"}, "result": result.model_dump(mode="json")}

    @api.post("/api/v1/apps/shop/stop")
    def stop():
        return RUN

    @api.get("/api/v1/runs/change.shop/r/events")
    async def events():
        async def stream():
            seen.append(1)
            yield message("progress", PROGRESS)
            if len(seen) < 3:
                raise ConnectionResetError
            yield message("done", done)

        return StreamingResponse(stream(), media_type="text/event-stream")

    @api.get("/api/v1/apps/page")
    def page():
        return PlainTextResponse("<html>welcome</html>")

    @api.get("/api/v1/apps/moved")
    def moved():
        return RedirectResponse("http://example.org")

    @api.get("/api/v1/apps/broken")
    def broken():
        return PlainTextResponse("bad gateway", 502)

    yield from serving(api)


def serving(api):
    listening = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(api, log_config=None, lifespan="off"))
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listening]})
    thread.start()
    yield f"http://127.0.0.1:{listening.getsockname()[1]}"
    server.should_exit = True
    thread.join(10)


@pytest.fixture
def call(flaky, tmp_path):
    def at(*args):
        environ = {"HOME": str(tmp_path), "IARNET_SERVER": flaky, "IARNET_TOKEN": "t", "TERM": "dumb"}
        return CliRunner().invoke(program, [*args], env=environ)

    return at


def test_reconnects_after_lost_connection(call):
    result = call("apps", "stop", "shop")
    assert result.exit_code == 0
    assert result.stderr.count("Connection lost") == 2
    assert result.stderr.count("shop/web: starting") == 1
    assert "http://here:1" in result.stdout


def test_prints_the_step_instead_of_the_running_status(call):
    lines = [line for line in call("apps", "stop", "shop").stderr.splitlines() if line.startswith("shop: ")]
    assert lines == ["shop: deploying", "shop: succeeded"]


@pytest.mark.parametrize("app", ["page", "moved", "broken"])
def test_reports_server_that_is_not_a_node(call, app):
    result = call("status", app)
    assert result.exit_code == 3
    assert "not an IARNet node" in result.stderr
    assert "Traceback" not in result.output


def test_redraws_table_on_terminal(flaky, tmp_path):
    master, slave = pty.openpty()
    environ = {"HOME": str(tmp_path), "PATH": os.environ["PATH"], "TERM": "xterm-256color"}
    environ |= {"IARNET_SERVER": flaky, "IARNET_TOKEN": "t"}
    code = "from iarnet.cli.main import main; main()"
    process = subprocess.Popen(
        [sys.executable, "-c", code, "apps", "stop", "shop"], env=environ, stdout=slave, stderr=slave
    )
    os.close(slave)
    text = read_all(master)
    assert process.wait(30) == 0
    assert "\x1b[" in text
    assert "component" in text
    assert "http://here:1" in text


def test_live_table_shows_elapsed_time_and_last_build_line(monkeypatch):
    rows = LiveTableRenderer("shop", started=100.0)
    building = WEB | {"phase": "building", "detail": "image shop:1", "output": "npm ci " + "." * 200}
    rows.draw(PROGRESS | {"components": [building]})
    for now in (101.0, 147.0):
        monkeypatch.setattr("time.monotonic", lambda now=now: now)
        drawn = io.StringIO()
        Console(file=drawn, width=80).print(rows)
        head, _, row = drawn.getvalue().splitlines()
        assert f"{now - 100:.0f} s" in head
        assert "npm ci ..." in row


def test_closed_stdout_is_not_an_error(tmp_path):
    environ = {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}
    code = "from iarnet.cli.main import main; main()"
    process = subprocess.Popen(
        [sys.executable, "-c", code, "config", "--json"], env=environ, stdout=subprocess.PIPE, stderr=subprocess.PIPE
    )
    process.stdout.close()
    assert b"Traceback" not in process.stderr.read()
    process.wait(30)


def read_all(descriptor):
    parts = []
    try:
        while part := os.read(descriptor, 65536):
            parts.append(part)
    except OSError:
        pass  # Linux reports a closed pty as an error
    return b"".join(parts).decode()
