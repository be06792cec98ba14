"""When Python looks for garbage."""

import gc

_YOUNG = 10_000
"""New objects after which it looks. After the usual 700 most of a deployment's are in use still."""


def settle() -> None:
    """Once a program is imported: what is there stays for good, and is left out of every later look."""
    gc.freeze()
    gc.set_threshold(_YOUNG)
    gc.enable()
