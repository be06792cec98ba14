"""Pools: named sets of nodes and providers to which workloads can be restricted (decision 0155)."""

from iarnet.errors import NotFound
from iarnet.models.base import Timestamp, Value
from iarnet.models.provider import ProviderInfo


class PoolNode(Value):
    """A node in a pool. `id` is empty for a node of this installation whose ID is not known."""

    id: str
    name: str

    def owns(self, provider: ProviderInfo) -> bool:
        """Return whether a provider is this node's. A peer is matched by its ID, because it chooses its own name."""
        return provider.node_id == self.id if provider.node_id else provider.home == self.name


class Pool(Value):
    """A pool. It contains the `providers`, and all current and future providers of the `nodes`."""

    name: str
    description: str = ""
    nodes: tuple[PoolNode, ...] = ()
    providers: tuple[str, ...] = ()
    actor: str
    updated_at: Timestamp

    def contains(self, provider: ProviderInfo) -> bool:
        """Return whether a provider is in the pool."""
        return provider.id in self.providers or any(node.owns(provider) for node in self.nodes)


def build_unknown_pool_error(name: str, where: str = "placement.pool") -> NotFound:
    """Return the error for a pool that does not exist."""
    hint = (
        "List pools with `iarnet providers pools ls`, "
        f"or create it with `iarnet providers pools create {name} --node NODE`."
    )
    return NotFound(f"Pool {name!r} not found.", where=where, hint=hint)
