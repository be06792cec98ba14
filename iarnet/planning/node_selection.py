"""Which node carries out what concerns an application, where several share a store."""

from collections.abc import Collection, Sequence
from datetime import datetime

from iarnet.models.provider import ProviderState

ABSENT_S = 60.0
"""A node measures its providers every ten seconds. What was not seen for so long is no longer expected."""


def is_absent(state: ProviderState, now: datetime) -> bool:
    return (now - state.seen_at).total_seconds() > ABSENT_S


def carrier(
    node: str, states: Sequence[ProviderState], runs_on: Collection[str], ran_on: Collection[str], now: datetime
) -> str:
    """The home of what runs of the application, as that node alone can speak to it, whether it is there or not.

    Of one that runs nowhere: of where it ran last, as its data is there, if that answers. Else `node` itself, which
    asks, when it has a provider, else whoever has the most memory to give, else `node` again, which will say that
    there is nowhere to run.
    """
    able = [s for s in states if s.status == "active" and s.info.home and not is_absent(s, now)]
    now_at = {s.info.home for s in states if s.info.id in runs_on and s.info.home}
    if at := sorted(now_at or {s.info.home for s in able if s.info.id in ran_on}):
        return node if node in at else at[0]
    if not able or any(state.info.home == node for state in able):
        return node
    return max(able, key=lambda state: (state.capacity.available.memory_bytes, state.info.id)).info.home
