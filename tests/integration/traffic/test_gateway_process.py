"""Lifecycle of the local Envoy process: exactly one per directory, across node restarts."""

import asyncio
import os
import shutil
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from iarnet.errors import PrerequisiteMissing
from iarnet.traffic.gateway.envoy.config import access_log
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from tests.support.traffic.gateway_harness import ContinuousLoad, eventually, http_get, run_gateway_harness


@pytest.fixture
async def paths(tmp_path: Path) -> AsyncIterator[EnvoyPaths]:
    prepared = prepare_envoy_paths(tmp_path / "gateway")
    yield prepared
    await local.stop_envoy(prepared)


async def test_next_node_adopts_and_stops_envoy(paths: EnvoyPaths) -> None:
    envoy = await local.start_envoy(paths)
    assert await local.start_envoy(prepare_envoy_paths(paths.directory)) == envoy
    await local.stop_envoy(paths)
    assert not psutil.pid_exists(envoy.pid) or psutil.Process(envoy.pid).status() == psutil.STATUS_ZOMBIE
    assert not paths.pid_file.exists()


@pytest.mark.parametrize("recorded", [True, False])
async def test_replaces_envoy_whose_sockets_were_deleted(paths: EnvoyPaths, recorded: bool) -> None:
    lost = await local.start_envoy(paths)
    paths.admin.unlink()
    if not recorded:
        paths.pid_file.unlink()
    assert await local.start_envoy(paths) != lost
    admin = EnvoyAdminClient(paths.admin)
    assert await admin.is_responding()
    await admin.aclose()


async def test_restarts_envoy_after_exit(paths: EnvoyPaths) -> None:
    envoy = await local.start_envoy(paths)
    task = asyncio.create_task(local.supervise_envoy(paths, envoy))
    try:
        os.kill(envoy.pid, signal.SIGKILL)
        admin = EnvoyAdminClient(paths.admin)
        await eventually(lambda: str(envoy.pid) not in paths.pid_file.read_text())
        await eventually(admin.is_responding)
        await admin.aclose()
    finally:
        task.cancel()


async def test_truncates_oversized_log(paths: EnvoyPaths, monkeypatch: pytest.MonkeyPatch) -> None:
    envoy = await local.start_envoy(paths)
    monkeypatch.setattr("iarnet.runtime.log_files._MAX_LOG_BYTES", 10_000)
    with paths.log.open("ab") as file:
        file.write(b"x" * 20_000)
    task = asyncio.create_task(local.supervise_envoy(paths, envoy))
    try:
        await eventually(lambda: paths.log.stat().st_size < 10_000)
    finally:
        task.cancel()


async def test_caps_file_sizes_without_a_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.envoy.process.local._MAX_FILE_BYTES", 50_000)
    async with run_gateway_harness(tmp_path) as harness:
        admin, path = EnvoyAdminClient(harness.paths.admin), harness.paths.access_log
        await access_log.set_access_log_sample_rate(admin, 1.0)
        await harness.serve()
        await harness.replica()
        async with ContinuousLoad(harness.url) as load:
            await eventually(lambda: path.exists() and path.stat().st_size == 50_000)
            await load.wait_for_more()
        assert load.failed == []
        assert path.stat().st_size == 50_000
        monkeypatch.setattr("iarnet.traffic.gateway.envoy.config.access_log._MAX_BYTES", 40_000)
        task = asyncio.create_task(access_log.run_log_rotation(path, admin))
        await eventually(lambda: path.with_name("access.log.1").exists() and path.exists())
        task.cancel()
        assert await http_get(harness.url) == "iarnet-shop-api-r1-0"
        await eventually(lambda: path.stat().st_size > 0)
        await admin.aclose()


async def test_sockets_are_private(paths: EnvoyPaths) -> None:
    await local.start_envoy(paths)
    assert paths.admin.stat().st_mode & 0o077 == 0
    assert paths.sockets.stat().st_mode & 0o077 == 0


def test_recreated_directory_gets_new_socket_paths(tmp_path: Path) -> None:
    """The old Envoy keeps using the old socket path. Two Envoys on the same addresses would both fail."""
    first = prepare_envoy_paths(tmp_path / "gateway")
    shutil.rmtree(first.directory)
    second = prepare_envoy_paths(tmp_path / "gateway")
    assert second.directory == first.directory
    assert second.ads != first.ads
    assert prepare_envoy_paths(tmp_path / "gateway") == second


async def test_long_directory_path_moves_sockets_to_temp_dir(tmp_path: Path) -> None:
    deep = prepare_envoy_paths(tmp_path / ("d" * 60) / ("e" * 60) / "gateway")
    try:
        assert deep.sockets != deep.directory
        assert deep.sockets == prepare_envoy_paths(deep.directory).sockets
        assert deep.sockets.stat().st_mode & 0o077 == 0
        await local.start_envoy(deep)
    finally:
        await local.stop_envoy(deep)
    deep.sockets.chmod(0o755)
    with pytest.raises(PrerequisiteMissing, match="private to this user"):
        prepare_envoy_paths(deep.directory)
    deep.admin.unlink(missing_ok=True)
    deep.sockets.rmdir()


async def test_startup_failure_includes_log_tail(paths: EnvoyPaths, tmp_path: Path) -> None:
    binary = tmp_path / "envoy"
    binary.write_text("#!/bin/sh\necho no such option >&2\nexit 3\n")
    binary.chmod(0o755)
    with pytest.raises(PrerequisiteMissing, match="exited with code 3") as raised:
        await local.start_envoy(paths, binary=str(binary))
    assert raised.value.log[-1] == "no such option"
    with pytest.raises(PrerequisiteMissing, match="No Envoy binary found"):
        await local.start_envoy(paths, binary=str(tmp_path / "nothing"))
