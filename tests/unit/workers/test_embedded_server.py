"""Supervision of the embedded Temporal server, and the URL of its web UI."""

import asyncio
import contextlib
import os
from types import SimpleNamespace
from typing import Any

import psutil
import pytest
from structlog.testing import capture_logs

from iarnet.errors import PrerequisiteMissing
from workers.temporal import embedded_server
from workers.temporal.client import TemporalConnection
from workers.temporal.embedded_server import EmbeddedTemporalServer


async def test_retries_restart_until_it_succeeds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(embedded_server, "_POLL_INTERVAL_S", 0.01)
    monkeypatch.setattr(embedded_server, "_RESTART_DELAY_S", 0.01)
    ended = EmbeddedTemporalServer(pid=2**22, created=0.0, port=7233, ui_port=8233)
    up = EmbeddedTemporalServer(os.getpid(), psutil.Process().create_time(), 7233, 8233)
    failures = [OSError("No space left on device"), BlockingIOError("fork"), PrerequisiteMissing("no response")]
    started = asyncio.Event()

    async def launch(*, port: int, ui_port: int, exact_ports: bool = False) -> EmbeddedTemporalServer:
        assert (port, ui_port, exact_ports) == (7233, 8233, True)
        if failures:
            raise failures.pop(0)
        started.set()
        return up

    with capture_logs() as lines:
        supervisor = asyncio.create_task(embedded_server.supervise_temporal_server(ended, launch))
        await started.wait()
        supervisor.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await supervisor
    problems = [line["problem"] for line in lines if line["log_level"] == "error"]
    assert problems == ["No space left on device", "fork", "no response"]


def test_workflows_url_points_to_namespace() -> None:
    client: Any = SimpleNamespace(namespace="iarnet")
    assert (
        TemporalConnection(client, "http://127.0.0.1:8233").workflows_url
        == "http://127.0.0.1:8233/namespaces/iarnet/workflows"
    )
    assert TemporalConnection(client, "").workflows_url == ""
