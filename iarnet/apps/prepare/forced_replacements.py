"""The record of a forced change, which keeps owners from restarting what it replaces (decision 0299)."""

from collections.abc import Awaitable, Callable, Collection, Iterator

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.models.app import Revision
from iarnet.models.control import Replacement
from iarnet.models.plan import WARNING_PREFIX, Plan
from iarnet.planning.failover import WaitingComponent

RecordReplacements = Callable[[str, Collection[Replacement]], Awaitable[bool]]
"""Tells an application's nodes about replacements, and returns whether a majority has stored them."""


async def record_forced_replacements(
    record: RecordReplacements, plan: Plan, revision: Revision, snapshot: AppStateSnapshot, epoch: int
) -> Plan:
    """Record what a forced plan replaces on other members, and return the plan with a warning if that fails."""
    placed = {each.component for each in plan.placement.assignments}
    forced = (each for each in snapshot.list_waiting(revision, snapshot.active) if each.component in placed)
    replacements = [
        Replacement(component=each.component, epoch=epoch, node_id=node_id)
        for each in forced
        for node_id in dict.fromkeys(_list_owners(each, snapshot))
    ]
    if not replacements or await record(plan.app, replacements):
        return plan
    names = ", ".join(sorted({each.component for each in replacements}))
    warning = (
        f"{WARNING_PREFIX}a duplicate of {names} is possible: too few nodes have recorded the replacement, so the "
        "lost machine may start the old instance when it boots"
    )
    return plan.model_copy(update={"notes": (*plan.notes, warning)})


def _list_owners(waiting: WaitingComponent, snapshot: AppStateSnapshot) -> Iterator[str | None]:
    """Yield the lost members that may have an instance of a component, or None if any member may."""
    if waiting.node:
        yield None
        return
    ids = {each.provider_id for each in snapshot.actual if each.component == waiting.component}
    for id in sorted({waiting.provider_id, *ids} - snapshot.active):
        if id in snapshot.states and (node_id := snapshot.states[id].info.node_id):
            yield node_id
