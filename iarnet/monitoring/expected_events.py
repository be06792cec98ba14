"""Provider events that our own operations cause. The monitor drops them if the operation succeeds."""

from collections.abc import Callable, Collection
from contextlib import AbstractAsyncContextManager

from iarnet.models.provider import ProviderEventKind

EXPECTED_DEPLOY_EVENTS = frozenset[ProviderEventKind]({"started"})
EXPECTED_REMOVE_EVENTS = frozenset[ProviderEventKind]({"died", "oom", "removed"})
EXPECTED_RESTART_EVENTS = frozenset[ProviderEventKind]({"died", "started"})

ExpectEvents = Callable[[str, str, Collection[ProviderEventKind]], AbstractAsyncContextManager[None]]
"""Takes a provider ID, an instance name and the expected event kinds, and returns a context manager.

The instance's events are buffered until the block exits. Expected ones are published only if the block raises.
"""
