"""Garbage collector tuning."""

import gc

_GEN0_THRESHOLD = 10_000
"""Allocations between collections. At the default of 700, most of a deployment's objects are still in use."""


def freeze_and_enable_gc() -> None:
    """Exclude all existing objects from future collections and enable the collector. Call it after imports."""
    gc.freeze()
    gc.set_threshold(_GEN0_THRESHOLD)
    gc.enable()
