"""The activity through which a workflow learns the node's name, and with it the node's task queues."""

from temporalio import activity


class NodeSelectionActivities:
    """Activities that name the node. `node` is its stored name, which is the same for every leader."""

    def __init__(self, node: str) -> None:
        self._node = node

    @activity.defn
    async def select_node(self) -> str:
        """Return the node's name."""
        return self._node
