"""Envoy supervision, log rotation and stats sampling survive temporary system errors."""

import asyncio
import errno
import os
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from structlog.testing import capture_logs

from iarnet.errors import StoreUnavailable
from iarnet.models.traffic import Service
from iarnet.traffic.gateway.envoy.config import access_log
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.local import EnvoyProcess
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from iarnet.traffic.gateway.envoy.stats import sampler
from iarnet.traffic.gateway.envoy.stats.sampler import TrafficSampler

TIMEOUT_S = 20.0


@pytest.fixture
async def paths(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[EnvoyPaths]:
    monkeypatch.setattr(local, "_RETRY_INTERVAL_S", 0.01)
    prepared = prepare_envoy_paths(tmp_path / "gateway")
    yield prepared
    await local.stop_envoy(prepared)


@pytest.fixture
async def admin(paths: EnvoyPaths) -> AsyncIterator[EnvoyAdminClient]:
    client = EnvoyAdminClient(paths.admin)
    yield client
    await client.aclose()


def fail_with_full_disk(path: Path, _: str) -> None:
    """Fail like a write on a full disk, which truncates the file first."""
    path.open("w").close()
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


async def fail_with_process_limit(*_: object, **__: object) -> None:
    raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))


@pytest.mark.parametrize(
    ("target", "fail", "message"),
    [
        ("pathlib.Path.write_text", fail_with_full_disk, "No space left"),
        ("asyncio.create_subprocess_exec", fail_with_process_limit, "temporarily unavailable"),
    ],
)
async def test_restarts_envoy_once_system_error_clears(
    paths: EnvoyPaths, target: str, fail: Callable[..., object], message: str
) -> None:
    envoy = await local.start_envoy(paths)
    bootstrap = paths.bootstrap.read_text()
    attempts = []

    def failing(*args: object, **options: object) -> object:
        attempts.append(args)
        return fail(*args, **options)

    with pytest.MonkeyPatch.context() as patch, capture_logs() as lines:
        patch.setattr(target, failing)
        async with running_in_background(local.supervise_envoy(paths, envoy)):
            os.kill(envoy.pid, signal.SIGKILL)
            await until(lambda: len(attempts) > 3)
            assert [message in line.get("problem", "") for line in lines] == [False, True]
            assert paths.bootstrap.read_text() == bootstrap
            patch.undo()
            await until(lambda: has_restarted(paths, envoy))


async def test_restarts_envoy_when_log_is_missing(paths: EnvoyPaths) -> None:
    envoy = await local.start_envoy(paths)
    paths.log.unlink()
    async with running_in_background(local.supervise_envoy(paths, envoy)):
        os.kill(envoy.pid, signal.SIGKILL)
        await until(lambda: has_restarted(paths, envoy))


async def test_retries_failed_access_log_rotation(
    admin: EnvoyAdminClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(access_log, "_MAX_BYTES", 1)
    monkeypatch.setattr(access_log, "_POLL_INTERVAL_S", 0.01)
    path, oldest = tmp_path / "access.log", tmp_path / "access.log.3"
    path.write_text("new")
    path.with_name("access.log.2").write_text("old")
    oldest.mkdir()
    with capture_logs() as lines:
        async with running_in_background(access_log.run_log_rotation(path, admin)):
            await until(lambda: len(lines) == 1)
            oldest.rmdir()
            await until(lambda: path.with_name("access.log.1").exists())
    assert "irectory" in lines[0]["problem"]


async def test_sampling_continues_after_store_error(
    paths: EnvoyPaths, admin: EnvoyAdminClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sampler, "SAMPLE_INTERVAL_S", 0.01)
    await local.start_envoy(paths)
    calls = 0

    async def services() -> list[Service]:
        nonlocal calls
        calls += 1
        if calls == 1:
            raise StoreUnavailable("busy")
        return []

    async with running_in_background(TrafficSampler(admin, services).run()):
        await until(lambda: calls > 2)


async def has_restarted(paths: EnvoyPaths, previous: EnvoyProcess) -> bool:
    current = await local.find_envoy(paths)
    return current is not None and current != previous


@asynccontextmanager
async def running_in_background(service: Coroutine[Any, Any, None]) -> AsyncIterator[None]:
    task = asyncio.create_task(service)
    yield
    assert not task.done(), "the background task exited"
    task.cancel()


async def until(condition: Callable[[], bool | Awaitable[bool]]) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            result = condition()
            if result if isinstance(result, bool) else await result:
                return
            await asyncio.sleep(0.01)
