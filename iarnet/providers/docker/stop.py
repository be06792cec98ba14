"""Graceful stopping of containers."""

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any

from iarnet.errors import Conflict
from iarnet.models.container import DEFAULT_STOP_GRACE_PERIOD_S
from iarnet.models.workload import is_task_instance
from iarnet.providers.docker.container_spec import APP_LABEL, NAME_LABEL
from iarnet.providers.docker.exec import open_exec_session
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.providers.process_group import terminate_process_group

_STARTUP_WINDOW_S = 1.0
_MIN_POLL_INTERVAL_S, _MAX_POLL_INTERVAL_S = 0.02, 0.5
_SIGKILL_EXIT_CODE = 128 + 9


class ContainerStopper:
    """Stops containers gracefully. `now` returns the Unix time in seconds."""

    def __init__(self, engine: DockerEngineClient, now: Callable[[], float]) -> None:
        self._engine = engine
        self._now = now

    async def stop(self, container: dict[str, Any]) -> bool:
        """Send the container's stop signal, then SIGKILL after its grace period, and wait until it exits.

        The defaults are SIGTERM and 10 s. A stopped or missing container is not an error.

        Returns:
            Whether the container was killed because its grace period ended.
        """
        id = container["Id"]
        grace_period_s = container["Config"].get("StopTimeout")
        grace_period_s = int(DEFAULT_STOP_GRACE_PERIOD_S) if grace_period_s is None else grace_period_s
        if grace_period_s and _has_process_group(container):
            async with terminate_process_group(partial(open_exec_session, self._engine, id)) as is_signaled:
                if is_signaled:
                    return await self._kill_after(id, grace_period_s)
        if self._has_just_started(container):
            await self._signal_early(id, container["Config"].get("StopSignal") or "SIGTERM")
        deadline = time.monotonic() + grace_period_s
        await none_if_not_found(self._engine.call(lambda c: c.stop(id, timeout=grace_period_s)))
        if not container["State"]["Running"] or time.monotonic() < deadline:
            return False
        stopped = await self._engine.inspect_container(id)
        return stopped is not None and stopped["State"]["ExitCode"] == _SIGKILL_EXIT_CODE

    async def _kill_after(self, id: str, grace_period_s: float) -> bool:
        """Wait until a container has exited, and kill it after the grace period. Return whether it was killed."""
        deadline, interval_s, is_killed = time.monotonic() + grace_period_s, _MIN_POLL_INTERVAL_S, False
        while (found := await self._engine.inspect_container(id)) and found["State"]["Running"]:
            if is_killed := time.monotonic() >= deadline:
                await none_if_not_found(self._engine.call(lambda c: c.stop(id, timeout=0)))
                break
            await asyncio.sleep(min(interval_s := interval_s * 1.5, _MAX_POLL_INTERVAL_S))
        return is_killed

    async def _signal_early(self, id: str, signal: str) -> None:
        """Send the stop signal once before the actual stop.

        The kernel drops signals to a container's PID 1 until it has installed a handler. One in a hundred containers
        that were stopped right after starting missed the signal and used the full grace period.
        """
        with suppress(Conflict):  # already exited
            await none_if_not_found(self._engine.call(lambda c: c.kill(id, signal)))
        with suppress(TimeoutError):
            async with asyncio.timeout(_STARTUP_WINDOW_S):
                await none_if_not_found(
                    self._engine.query(lambda c: c.wait(id, timeout=int(DEFAULT_STOP_GRACE_PERIOD_S)))
                )

    def _has_just_started(self, container: dict[str, Any]) -> bool:
        if not container["State"]["Running"]:
            return False
        age_s = self._now() - datetime.fromisoformat(container["State"]["StartedAt"]).timestamp()
        return abs(age_s) < _STARTUP_WINDOW_S


def _has_process_group(container: dict[str, Any]) -> bool:
    """Return whether a container runs a task that is stopped with SIGTERM, in a group that its init has created."""
    config, labels = container["Config"], container["Config"].get("Labels") or {}
    return (
        container["State"].get("Status") == "running"
        and is_task_instance(labels.get(APP_LABEL, ""), labels.get(NAME_LABEL, ""))
        and bool(container["HostConfig"].get("Init"))
        and (config.get("StopSignal") or "TERM").upper() in ("TERM", "SIGTERM", "15")
    )
