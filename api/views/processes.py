"""The processes of a node, as the API shows them."""

from pydantic import Field

from iarnet.models.base import Timestamp, Value
from iarnet.models.node_process import ProcessRole, ProcessStatus, ProcessTable


class ProcessView(Value):
    """A process of a node. `address` is that of its internal listener."""

    name: str
    role: ProcessRole = Field(description="Its command: `iarnet up`, `iarnet node api` or `iarnet node worker`.")
    status: ProcessStatus
    address: str
    version: str
    started_at: Timestamp
    heartbeat_at: Timestamp


class ProcessesView(Value):
    """The processes that share a PostgreSQL store."""

    epoch: int = Field(description="Increases whenever a process becomes the leader.")
    items: tuple[ProcessView, ...]
    unshared_directories: tuple[str, ...] = Field(
        description="The settings whose directories differ between the processes that can lead."
    )


def build_processes_view(table: ProcessTable) -> ProcessesView:
    """Return the view of a table."""
    fields = ProcessView.model_fields.keys() - {"status"}
    items = (
        ProcessView(**each.model_dump(include=fields), status=table.get_status(each)) for each in table.processes
    )
    return ProcessesView(
        epoch=table.lease.epoch, items=tuple(items), unshared_directories=table.list_unshared_directories()
    )
