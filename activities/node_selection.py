"""Where things run."""

from collections.abc import Awaitable, Callable

from temporalio import activity

from iarnet.planning.node_selection import carrier
from iarnet.store.base import Clock, Store

_CHANGES = 10

Carrier = Callable[[str], Awaitable[str]]
"""App -> the node that carries out what concerns it; "" is no app in particular."""


def always(node: str) -> Carrier:
    """Of a node that shares its store with no other."""

    async def itself(app: str) -> str:
        return node

    return itself


def among_several(node: str, store: Store, clock: Clock) -> Carrier:
    """Of a node that shares its store."""

    async def whoever_can(app: str) -> str:
        runs_on = {instance.provider_id for instance in await store.instances.list(app=app)} if app else set()
        ran_on = await _ran_on(store, app) if app and not runs_on else set()
        return carrier(node, await store.providers.states(), runs_on, ran_on, clock())

    return whoever_can


async def _ran_on(store: Store, app: str) -> set[str]:
    """The providers that its last changes were about, if they came to any."""
    changes = [each.progress for each in await store.facts.deployments(app, limit=_CHANGES) if each.progress]
    found = ({row.provider_id for row in change.components if row.provider_id} for change in changes)
    return next(filter(None, found), set())


class Placing:
    def __init__(self, carrier: Carrier) -> None:
        self._carrier = carrier

    @activity.defn
    async def select_node(self, app: str = "") -> str:
        """The node that does what concerns this app: the one whose worker took this up, if it can."""
        return await self._carrier(app)
