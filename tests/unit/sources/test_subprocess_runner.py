"""Cancelling `run_process` at any moment leaves no process behind."""

import asyncio
import os
import secrets
import time
from pathlib import Path

import psutil
import pytest

from iarnet.sources.subprocess_runner import run_process

TIMEOUT_S = 20.0


def wait_for_file(file: Path) -> bool:
    deadline = time.monotonic() + TIMEOUT_S
    while not file.exists() and time.monotonic() < deadline:
        time.sleep(0.01)
    return file.exists()


def find_processes(marker: str) -> list[int]:
    found = []
    for process in psutil.process_iter():
        try:
            if marker in process.cmdline() and process.status() != psutil.STATUS_ZOMBIE:
                found.append(process.pid)
        except psutil.NoSuchProcess:
            continue
    return found


@pytest.mark.parametrize("moment", ["immediately", "starting", "running"])
async def test_cancellation_kills_child_processes(tmp_path: Path, moment: str) -> None:
    marker = f"60.{secrets.randbelow(10**9):09}"
    child = tmp_path / "child"
    argv = ["sh", "-c", f"sleep {marker} & echo > {child}; wait"]
    task = asyncio.create_task(run_process(argv, env=dict(os.environ)))
    if moment == "starting":
        # Block the event loop, so that the process is running before run_process has its handle.
        for _ in range(2):
            await asyncio.sleep(0)
        assert wait_for_file(child)
    elif moment == "running":
        assert await asyncio.to_thread(wait_for_file, child)
    task.cancel()
    done, _ = await asyncio.wait({task}, timeout=TIMEOUT_S)
    assert done, "cancellation must not wait for the children"
    assert task.cancelled()
    assert find_processes(marker) == []
