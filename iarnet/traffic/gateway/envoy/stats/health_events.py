"""Tracking of Envoy's health check results through its health event log.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/data/core/v3/health_check_event.proto
"""

import asyncio
import json
import os
from pathlib import Path

from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient, HealthCheckTarget

_MAX_LOG_BYTES = 1 << 20


class HealthEventReader:
    """Tracks which targets fail their health check.

    While nothing changes, a poll is cheap regardless of their number.

    The full state comes from the admin API on the first poll and after the log is truncated. Without a log, as with a
    remote Envoy, every poll uses the admin API.
    """

    def __init__(self, health_log: Path | None, admin: EnvoyAdminClient) -> None:
        self._health_log = health_log
        self._admin = admin
        self._failing: set[HealthCheckTarget] = set()
        self._offset: int | None = None

    async def failing_targets(self) -> set[HealthCheckTarget]:
        """Return the targets that currently fail their health check. Raises `GatewayUnavailable`."""
        if self._health_log is None:
            return await self._admin.failing_targets()
        if self._offset is None:
            offset = await asyncio.to_thread(_end_offset, self._health_log)
            self._failing = await self._admin.failing_targets()
            self._offset = offset
        lines, self._offset = await asyncio.to_thread(_read_new_lines, self._health_log, self._offset)
        try:
            for line in lines:
                self._apply_event(line)
        except (ValueError, KeyError):
            self._offset = None  # a full disk leaves a partial line; reload the state
        return self._failing

    def mark_healthy(self, target: HealthCheckTarget) -> None:
        """Record that a target is healthy, overriding earlier events."""
        self._failing.discard(target)

    def _apply_event(self, line: bytes) -> None:
        event = json.loads(line)
        target = HealthCheckTarget(event["cluster_name"], event["host"]["socket_address"]["address"])
        if "add_healthy_event" in event:
            self._failing.discard(target)
        elif "eject_unhealthy_event" in event or "health_check_failure_event" in event:
            self._failing.add(target)


def _end_offset(health_log: Path) -> int:
    """Return the offset of the next event, first truncating a log that grew too large while it was not read."""
    if (size := _size(health_log)) < _MAX_LOG_BYTES:
        return size
    os.truncate(health_log, 0)
    return 0


def _size(health_log: Path) -> int:
    return health_log.stat().st_size if health_log.exists() else 0


def _read_new_lines(health_log: Path, offset: int) -> tuple[list[bytes], int | None]:
    """Return the complete lines from `offset` on and the new offset, which is None if the log was truncated.

    A log that has grown too large is truncated here. This is safe because Envoy appends to it.
    """
    if (size := _size(health_log)) <= offset:
        return [], offset if size == offset else None
    with health_log.open("rb") as file:
        file.seek(offset)
        text = file.read()
    complete = text[: text.rfind(b"\n") + 1]
    end = offset + len(complete)
    if end < _MAX_LOG_BYTES:
        return complete.splitlines(), end
    os.truncate(health_log, 0)
    return complete.splitlines(), None
