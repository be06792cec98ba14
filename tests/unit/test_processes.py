"""Waiting for programs that others have started."""

import asyncio
import os
import signal
import subprocess
import sys
import time

import pytest

from iarnet.runtime.detached_process import until_ended

_LONG_S = 30.0


def elsewhere(seconds: float) -> int:
    """The process ID of a program whose parent is not this process."""
    start = f"import subprocess; print(subprocess.Popen(['sleep', '{seconds}'], stdout=-3, stderr=-3).pid)"
    return int(subprocess.run([sys.executable, "-c", start], capture_output=True, check=True).stdout)


@pytest.mark.parametrize("seconds", [0.0, 0.3])
async def test_the_end_of_a_strangers_program_is_noticed(seconds: float) -> None:
    pid = elsewhere(seconds)
    async with asyncio.timeout(_LONG_S):
        await until_ended(pid, 2 * _LONG_S)


async def test_one_that_goes_on_is_not_waited_for_longer_than_allowed() -> None:
    pid = elsewhere(_LONG_S)
    before = time.monotonic()
    await until_ended(pid, 0.1)
    assert time.monotonic() - before >= 0.1
    os.kill(pid, signal.SIGTERM)


async def test_without_word_from_the_kernel_one_looks_oneself(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("os.pidfd_open")
    async with asyncio.timeout(_LONG_S):
        await until_ended(pid := elsewhere(_LONG_S), 2 * _LONG_S)
    os.kill(pid, signal.SIGTERM)
