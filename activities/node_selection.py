"""Selection of the controlling node, which executes an application's node-bound activities."""

from collections.abc import Awaitable, Callable

from temporalio import activity

from iarnet.planning.node_selection import choose_controlling_node
from iarnet.store.base import Clock, Store

_RECENT_CHANGES = 10

NodeSelector = Callable[[str], Awaitable[str]]
"""Maps an application name to its controlling node. The empty name stands for no particular application."""


def standalone_node_selector(node: str) -> NodeSelector:
    """Return the selector for a node that does not share its store. It always picks that node."""

    async def select(app: str) -> str:
        return node

    return select


def multi_node_selector(node: str, store: Store, clock: Clock) -> NodeSelector:
    """Return the selector for a node that shares its store. It prefers the node where the application runs."""

    async def select(app: str) -> str:
        runs_on = {instance.provider_id for instance in await store.instances.list(app=app)} if app else set()
        ran_on = await _last_providers(store, app) if app and not runs_on else set()
        return choose_controlling_node(node, await store.providers.list_states(), runs_on, ran_on, clock())

    return select


async def _last_providers(store: Store, app: str) -> set[str]:
    """Return the providers of the application's volumes, or else of its most recent change that had any."""
    if volumes := await store.volumes.list(app):
        return {max(volumes, key=lambda volume: volume.epoch).provider_id}
    changes = [each.progress for each in await store.deployments.list(app, limit=_RECENT_CHANGES) if each.progress]
    found = ({row.provider_id for row in change.components if row.provider_id} for change in changes)
    return next(filter(None, found), set())


class NodeSelectionActivities:
    """Activities that choose the controlling node."""

    def __init__(self, node_selector: NodeSelector) -> None:
        self._selector = node_selector

    @activity.defn
    async def select_node(self, app: str = "") -> str:
        """Return the application's controlling node, preferring the node that runs this activity."""
        return await self._selector(app)
