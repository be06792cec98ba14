"""Supervision of the embedded Temporal server."""

import asyncio
import contextlib
from pathlib import Path

import psutil
import pytest
from structlog.testing import capture_logs

from iarnet.config.settings import Settings
from iarnet.errors import PrerequisiteMissing
from tests.support.conditions import wait_until
from workers.temporal import embedded_server
from workers.temporal.embedded_server import EmbeddedTemporalServer


async def test_truncates_oversized_log(tmp_path: Path) -> None:
    (log := tmp_path / "temporal" / "temporal.log").parent.mkdir()
    log.write_bytes(bytes(9 << 20))
    up = EmbeddedTemporalServer(psutil.Process(), psutil.Process(), "namespace")
    supervisor = asyncio.create_task(embedded_server.supervise_temporal_server(up, Settings(data_dir=tmp_path)))
    try:
        await wait_until(lambda: log.stat().st_size == 0)
    finally:
        supervisor.cancel()


async def test_retries_restart_until_it_succeeds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(embedded_server, "_POLL_INTERVAL_S", 0.01)
    monkeypatch.setattr(embedded_server, "_RESTART_DELAY_S", 0.01)
    with psutil.Popen(["true"]) as exited:
        ended = EmbeddedTemporalServer(exited, exited, "namespace")
    up = EmbeddedTemporalServer(psutil.Process(), psutil.Process(), "namespace")
    failures = [OSError("No space left on device"), BlockingIOError("fork"), PrerequisiteMissing("no response")]
    started = asyncio.Event()

    async def launch(settings: Settings) -> EmbeddedTemporalServer:
        if failures:
            raise failures.pop(0)
        started.set()
        return up

    monkeypatch.setattr(embedded_server, "start_temporal_server", launch)
    with capture_logs() as lines:
        supervisor = asyncio.create_task(embedded_server.supervise_temporal_server(ended, Settings(data_dir=Path())))
        await started.wait()
        supervisor.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await supervisor
    problems = [line["problem"] for line in lines if line["log_level"] == "error"]
    assert problems == ["No space left on device", "fork", "no response"]
