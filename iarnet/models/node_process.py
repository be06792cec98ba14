"""The processes of a node, and the lease that makes one of them its leader; see decision 0342."""

from collections import Counter
from datetime import datetime, timedelta
from typing import Literal

from iarnet.models.base import Value

ProcessRole = Literal["node", "api", "worker"]
"""The command of a process: `iarnet up`, `iarnet node api` or `iarnet node worker`. An `api` process never leads."""

ProcessStatus = Literal["leader", "follower", "lost"]

HEARTBEAT_INTERVAL_S = 1.0
LEASE_DURATION_S = 8.0
"""A process is lost once another one has seen no heartbeat of it for this long, while the database answered."""


class NodeProcess(Value):
    """A process of a node.

    Attributes:
        id: Unique among the running processes, and the same after a restart.
        name: Its configured `node_name`. Several processes on one machine may have the same.
        address: `host:port` of its internal listener, or "" if it has none.
        peer_port: The port of its `peer_listen_addr`, or 0 if it has no fixed one.
        engine_id: The ID of its Docker engine, or "" if it has none.
        build_id: Its `temporal.build_id`.
        temporal_id: Identifies the Temporal cluster and namespace that it uses.
        key_id: A fingerprint of its encryption key.
        token_id: A fingerprint of its API token.
        is_candidate: Whether it is ready to take the lead.
        reaches_temporal: Whether Temporal answered its last probe. A process that never leads sends none.
        directory_ids: Identifies each directory that a leader needs, by its setting. Empty if it never leads.
        heartbeat_at: The time of its last heartbeat, by the database's clock. On SQLite, that is its start.
        is_leader: Whether it holds the lease.
    """

    id: str
    name: str
    role: ProcessRole
    address: str = ""
    peer_port: int = 0
    engine_id: str = ""
    version: str = ""
    build_id: str = ""
    temporal_id: str = ""
    key_id: str = ""
    token_id: str = ""
    is_candidate: bool = False
    reaches_temporal: bool = True
    directory_ids: dict[str, str] = {}
    started_at: datetime
    heartbeat_at: datetime
    is_leader: bool = False

    @property
    def build_number(self) -> tuple[int, ...]:
        """Its `build_id` for comparisons; the lowest if it has none."""
        return tuple(map(int, self.build_id.split("."))) if self.build_id else ()

    def is_lost(self, now: datetime) -> bool:
        """Return whether its last heartbeat is older than the lease at `now`. This is for display, not for safety."""
        return now - self.heartbeat_at > timedelta(seconds=LEASE_DURATION_S)


class LeaderLease(Value):
    """The right to lead a node. The heartbeats of its holder renew it.

    Attributes:
        holder: The ID of the leading process, or "" if the lease is free.
        epoch: Increases whenever the lease is acquired. It fences the former holders.
    """

    holder: str = ""
    epoch: int = 0


class NodeRecord(Value):
    """The properties of a node that its first process determines.

    Attributes:
        name: The node's name, or "" before the first start.
        engine_id: The ID of the engine that is the provider `local-docker`, or "" if there is none yet.
        gateway_dir: The directory of the Envoy that was last started on that engine's machine.
    """

    name: str = ""
    engine_id: str = ""
    gateway_dir: str = ""


class ProcessTable(Value):
    """The processes of a node, ordered by name, as of `read_at` by the database's clock."""

    node: NodeRecord
    lease: LeaderLease
    processes: tuple[NodeProcess, ...]
    read_at: datetime

    @property
    def leader(self) -> NodeProcess | None:
        """The holder of the lease, which may be lost."""
        return next((process for process in self.processes if process.is_leader), None)

    @property
    def running(self) -> tuple[NodeProcess, ...]:
        """The processes with a recent heartbeat."""
        return tuple(process for process in self.processes if not process.is_lost(self.read_at))

    def get_status(self, process: NodeProcess) -> ProcessStatus:
        """Return the status of one of the processes."""
        if process.is_lost(self.read_at):
            return "lost"
        return "leader" if process.is_leader else "follower"

    def list_unshared_directories(self) -> tuple[str, ...]:
        """Return the settings that name different directories in the processes that can lead."""
        ids = sorted({item for process in self.running for item in process.directory_ids.items()})
        return tuple(key for key, count in Counter(key for key, _ in ids).items() if count > 1)
