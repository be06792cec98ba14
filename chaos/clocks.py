"""A node whose clock jumps, while that of its Temporal and of its provider goes on."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random

from chaos.environments import MemoryWorld, playing, with_memory
from chaos.kills import Blow, node
from chaos.node import CLOCK
from tests.e2e.harness import NodeProcess, until

_FURTHEST_S = 36 * 3600.0


@contextmanager
def on_jumping_clock(folder: Path) -> Iterator[MemoryWorld]:
    wrong_by = folder / "clock"
    _set(wrong_by, 0)
    made = with_memory(folder, **{CLOCK: str(wrong_by)})
    with playing(made) as provider:
        blows = (
            Blow("clock", 3, partial(_jump, made, wrong_by)),
            Blow("node", 1, partial(node, made)),
        )
        yield MemoryWorld(made, provider, blows, name="clock", pause_s=(0.2, 3.0))


def _jump(made: NodeProcess, wrong_by: Path, random: Random) -> float:
    """By up to 36 hours, forwards or back. Seconds until the node answers."""
    began = time.monotonic()
    _set(wrong_by, random.uniform(-_FURTHEST_S, _FURTHEST_S))
    until(lambda: made.answers, f"the node answers at another time:\n{made.tail()}")
    return time.monotonic() - began


def _set(wrong_by: Path, seconds: float) -> None:
    """At once: the node never reads half of it."""
    fresh = wrong_by.with_suffix(".new")
    fresh.write_text(str(seconds))
    os.replace(fresh, wrong_by)
