"""What all tests share: where Docker is, and what to do when something is missing."""

import gc
import os

import pytest
from hypothesis import settings

from iarnet.runtime import gc_tuning

# How long an example takes is said by the machine, not by the code.
settings.register_profile("untimed", deadline=None)
settings.load_profile("untimed")


def pytest_configure() -> None:
    """Collecting makes a million objects that all stay: looking for garbage among them takes a third of its time."""
    gc.disable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Unit tests last: they are short and never wait, so that all processes have work until the end."""
    items.sort(key=lambda item: item.nodeid.startswith("tests/unit/"))


def pytest_collection_finish() -> None:
    """Leave what is there out of every later look."""
    gc_tuning.settle()


def missing(what: str) -> None:
    """Skip on a developer's machine; on CI everything has to be there."""
    if os.environ.get("CI") == "true":
        pytest.fail(f"{what} is missing, and CI must have it")
    pytest.skip(f"{what} is missing on this machine")
