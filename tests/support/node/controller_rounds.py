"""A counting node that runs one pass of all its periodic work on request, so that a test needs no clock."""

import asyncio
import gc
import json
import signal
import sys
from collections import Counter
from collections.abc import Mapping
from functools import reduce
from operator import and_
from pathlib import Path
from typing import NamedTuple

from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.runtime.controllers import IDLE_S, Controller
from tests.support.node import counts
from tests.support.node.counts import count_calls
from tests.support.node.harness import NodeProcess, Process, until

_FILE = "round.json"
# This leaves out the passes that the node runs by itself. Usage is read in tasks of its own.
_ORIGINS = ("_run_passes", "UsageSampler._stats")


class Round(NamedTuple):
    """One pass of each controller, and one measurement of each provider.

    Attributes:
        pauses_s: The pause that each controller has asked for.
        modules: The modules that the node has imported.
    """

    statements: Counter[str]
    engine_calls: Counter[str]
    pauses_s: dict[str, float]
    modules: list[str]


class RoundNode(NodeProcess):
    """A node for `count_round`."""

    def launch(self) -> Process:
        self.run = _run_with_rounds
        return super().launch()


def count_round(node: NodeProcess) -> Round:
    """Return the calls that three rounds have in common.

    The first catches up with earlier changes, and any may coincide with work that is due once a minute.
    """
    statements, engine_calls, pauses_s, modules = zip(*(_run_round(node) for _ in range(3)), strict=True)
    return Round(reduce(and_, statements), reduce(and_, engine_calls), pauses_s[-1], modules[-1])


def _run_round(node: NodeProcess) -> Round:
    assert node.process
    (report := node.directory / _FILE).unlink(missing_ok=True)
    with count_calls(node) as calls:
        node.process.send_signal(signal.SIGUSR1)
        until(report.exists, "the round has ended")
    statements, engine_calls = (
        Counter(call.text for call in each if call.origin in _ORIGINS)
        for each in (calls.statements, calls.engine_calls)
    )
    return Round(statements, engine_calls, *json.loads(report.read_text()))


def _run_with_rounds() -> None:
    def start_round(*_: object) -> None:
        asyncio.run_coroutine_threadsafe(_run_passes(), asyncio.get_running_loop())

    signal.signal(signal.SIGUSR1, start_round)
    counts.run_and_record()


async def _run_passes() -> None:
    objects = {id(each): each for each in gc.get_objects() if type(each) in (Controller, ProviderMonitor)}.values()
    running = {task.get_name() for task in asyncio.all_tasks()}
    pauses_s = {}
    for each in objects:
        if isinstance(each, ProviderMonitor):
            await each.measure()
        elif each.name in running:
            pause_s = await each.reconcile()
            if isinstance(pause_s, Mapping):
                for run_pass in pause_s.values():
                    await run_pass()
                pause_s = IDLE_S if each.wake_on else None
            pauses_s[each.name] = each.interval_s if pause_s is None else pause_s
    Path("round.new").write_text(json.dumps([pauses_s, [*sys.modules]]))
    Path("round.new").replace(_FILE)
