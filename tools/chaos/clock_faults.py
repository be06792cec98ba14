"""Clock faults: the node's clock jumps, while the clocks of Temporal and the provider stay correct."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random

from tests.support.node.harness import NodeProcess, until
from tools.chaos.environments import MemoryEnvironment, create_memory_node, run_memory_node
from tools.chaos.node import CLOCK_OFFSET_VARIABLE
from tools.chaos.process_faults import Fault, kill_node

_MAX_OFFSET_S = 36 * 3600.0


@contextmanager
def clock_jump_environment(directory: Path) -> Iterator[MemoryEnvironment]:
    offset_file = directory / "clock"
    _write_offset(offset_file, 0)
    process = create_memory_node(directory, **{CLOCK_OFFSET_VARIABLE: str(offset_file)})
    with run_memory_node(process) as provider:
        faults = (
            Fault("clock", 3, partial(_jump_clock, process, offset_file)),
            Fault("node", 1, partial(kill_node, process)),
        )
        yield MemoryEnvironment(process, provider, faults, name="clock", pause_s=(0.2, 3.0))


def _jump_clock(process: NodeProcess, offset_file: Path, random: Random) -> float:
    """Set the node's clock offset to up to 36 hours either way. Return the seconds until the node responds."""
    started = time.monotonic()
    _write_offset(offset_file, random.uniform(-_MAX_OFFSET_S, _MAX_OFFSET_S))
    until(lambda: process.is_responding, f"the node responds after the clock jump:\n{process.tail()}")
    return time.monotonic() - started


def _write_offset(offset_file: Path, seconds: float) -> None:
    """Replace the offset file atomically, so that the node never reads a partial value."""
    temporary = offset_file.with_suffix(".new")
    temporary.write_text(str(seconds))
    os.replace(temporary, offset_file)
