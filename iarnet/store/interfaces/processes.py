"""The store's interface for the processes of a node and their leader."""

from typing import Protocol

from iarnet.models.node_process import LeaderLease, NodeProcess, NodeRecord, ProcessTable


class ProcessRepository(Protocol):
    """Storage of a node's processes, of its name, and of the lease of its leader."""

    async def read(self) -> ProcessTable:
        """Return the processes and the lease."""
        ...

    async def heartbeat(self, process: NodeProcess) -> ProcessTable:
        """Store a process with the database's time, which renews its lease, and return the table."""
        ...

    async def acquire(self, process_id: str, seen: ProcessTable) -> LeaderLease | None:
        """Take the lease with a new epoch. Return None if it was acquired or renewed since `seen` was read."""

    async def release(self, epoch: int) -> None:
        """Free the lease, unless it has been acquired again since `epoch`."""

    async def disconnect(self, process_id: str) -> None:
        """End the database sessions of a lost process, which rolls back its transactions and frees its locks."""

    async def forget_engine(self) -> None:
        """Let another engine become `local-docker`."""

    async def remove(self, process_id: str) -> None:
        """Delete the record of a process."""

    async def initialize_node(self, node: NodeRecord, *, replace: bool = False) -> NodeRecord:
        """Store the fields of `node` that are still empty, or with `replace` all that it sets. Return the result."""
        ...
