"""Waiting for processes that are not children of this one."""

import asyncio
import os
import signal
import subprocess
import sys
import time

import pytest

from iarnet.runtime.process_lookup import wait_for_process_exit

_LONG_S = 30.0


def start_detached(seconds: float) -> int:
    """Start a sleeping process whose parent is not this process, and return its PID."""
    start = f"import subprocess; print(subprocess.Popen(['sleep', '{seconds}'], stdout=-3, stderr=-3).pid)"
    return int(subprocess.run([sys.executable, "-c", start], capture_output=True, check=True).stdout)


@pytest.mark.parametrize("seconds", [0.0, 0.3])
async def test_detects_exit_of_non_child_process(seconds: float) -> None:
    pid = start_detached(seconds)
    async with asyncio.timeout(_LONG_S):
        await wait_for_process_exit(pid, 2 * _LONG_S)


async def test_returns_after_timeout() -> None:
    pid = start_detached(_LONG_S)
    before = time.monotonic()
    await wait_for_process_exit(pid, 0.1)
    assert time.monotonic() - before >= 0.1
    os.kill(pid, signal.SIGTERM)


async def test_returns_early_without_pidfd(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("os.pidfd_open", raising=False)
    async with asyncio.timeout(_LONG_S):
        await wait_for_process_exit(pid := start_detached(_LONG_S), 2 * _LONG_S)
    os.kill(pid, signal.SIGTERM)
