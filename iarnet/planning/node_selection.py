"""Choice of an application's controlling node when several nodes share a store."""

from collections.abc import Collection, Sequence
from datetime import datetime

from iarnet.models.provider import ProviderState

PROVIDER_STALE_AFTER_S = 60.0
"""A node measures its providers every ten seconds. One that was not seen for this long is considered gone."""


def is_provider_stale(state: ProviderState, now: datetime) -> bool:
    """Return whether the provider's node has stopped updating its state."""
    return (now - state.seen_at).total_seconds() > PROVIDER_STALE_AFTER_S


def choose_controlling_node(
    node: str, states: Sequence[ProviderState], runs_on: Collection[str], ran_on: Collection[str], now: datetime
) -> str:
    """Return the name of the node that should execute changes to an application.

    In order of preference:

    1. The home node of a provider in `runs_on`, even if it is down, because only it can reach the instances.
    2. The home node of an active provider in `ran_on`, because the application's data is there.
    3. `node` (the caller), if it has an active provider.
    4. The node whose provider has the most available memory.
    5. `node`, which then reports that no provider is available.
    """
    states = [state for state in states if state.info.runs_containers]
    usable = [s for s in states if s.status == "active" and s.info.home and not is_provider_stale(s, now)]
    current_homes = {s.info.home for s in states if s.info.id in runs_on and s.info.home}
    if homes := sorted(current_homes or {s.info.home for s in usable if s.info.id in ran_on}):
        return node if node in homes else homes[0]
    if not usable or any(state.info.home == node for state in usable):
        return node
    return max(usable, key=lambda state: (state.capacity.available.memory_bytes, state.info.id)).info.home
