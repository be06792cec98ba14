"""Process faults: SIGKILL of the node and its embedded Temporal server."""

import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Any

import psutil

from tests.support.node.harness import NodeProcess, until

_RECOVERY_TIMEOUT_S = 60.0


@dataclass(frozen=True)
class Fault:
    """A fault, chosen at random in proportion to its `weight`.

    `inject` causes the fault, waits for recovery and returns the recovery time in seconds. It raises `AssertionError`
    if the system doesn't recover.
    """

    name: str
    weight: int
    inject: Callable[[Random], float]


def node_faults(process: NodeProcess) -> tuple[Fault, ...]:
    """Return the faults for a node and its embedded Temporal server."""
    return (
        Fault("node", 6, partial(kill_node, process)),
        Fault("Temporal", 3, partial(kill_temporal, process)),
        Fault("node and Temporal", 1, partial(kill_node_and_temporal, process)),
    )


def kill_node(process: NodeProcess, random: Random) -> float:
    """Kill and restart the node, which is worker and API in one process. Return the seconds until it responds."""
    process.kill()
    return process.up()


def kill_temporal(process: NodeProcess, random: Random) -> float:
    """Kill the Temporal server. Return the seconds until the replacement that the node starts responds."""
    started, server = time.monotonic(), _temporal_process(process)
    server.kill()
    until(
        lambda: _is_replaced(process, server.pid) and process.is_responding,
        "Temporal has restarted",
        _RECOVERY_TIMEOUT_S,
    )
    return time.monotonic() - started


def kill_node_and_temporal(process: NodeProcess, random: Random) -> float:
    """Kill the node and Temporal, as in a power failure. Return the seconds until the restarted node responds."""
    process.kill()
    _temporal_process(process).kill()
    return process.up()


def _temporal_process(process: NodeProcess) -> psutil.Process:
    return psutil.Process(_read_temporal_record(process)["pid"])


def _is_replaced(process: NodeProcess, pid: int) -> bool:
    return bool(_read_temporal_record(process)["pid"] != pid)


def _read_temporal_record(process: NodeProcess) -> dict[str, Any]:
    record: dict[str, Any] = json.loads((process.data / "temporal" / "temporal.json").read_text())
    return record
