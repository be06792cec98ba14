"""The report that a supervisor gives about itself. Positions in the write-ahead log (WAL) are in bytes."""

from typing import Literal, TypedDict

DataKind = Literal["none", "standalone", "copy"]
"""`standalone` data was last used by a single server, and is never discarded. A `copy` belongs to a cluster."""


class EtcdMember(TypedDict):
    """A member of etcd. `node` is its name in Patroni, which its successor does not inherit."""

    name: str
    id: str
    node: str
    is_learner: bool


class ClusterState(TypedDict):
    """The content of etcd, from a linearizable read.

    Attributes:
        leader: The node that holds Patroni's leader lock.
        live_nodes: The nodes whose Patroni has renewed its lease.
        eligible_nodes: The nodes that have every acknowledged commit: the last leader and its synchronous standbys.
        is_strict: Whether commits wait even if there is no standby.
        limits: The values of `LIMIT_MINIMUMS` that the servers should have.
    """

    members: list[EtcdMember]
    leader: str | None
    live_nodes: list[str]
    eligible_nodes: list[str]
    is_synchronous: bool
    is_strict: bool
    limits: dict[str, int]


class Standby(TypedDict):
    """A row of `pg_stat_replication` on the primary. `lag` counts WAL that is not flushed yet."""

    node: str
    is_streaming: bool
    is_synchronous: bool
    lag: int | None
    replay_lag: int | None


class ServerState(TypedDict):
    """A PostgreSQL server that accepts connections. `oldest_position` is where the WAL that it keeps begins."""

    is_primary: bool
    is_streaming: bool
    timeline: int
    position: int
    oldest_position: int
    standby_names: str
    standbys: list[Standby]
    lost_slots: list[str]
    limits: dict[str, int]


class Report(TypedDict):
    """One member.

    Attributes:
        process: Distinguishes this supervisor from others with the same name.
        members: Its `IARNET_MEMBERS`.
        requested_limits: The limits among its parameters.
        checkpoint: The timeline and the position of a copy that belongs to no cluster.
        cluster: Identifies the cluster to which it belongs.
        supersedes: The cluster that its standalone data belonged to, before a single server used it.
        id: Its ID in etcd.
        waiting_for: Why it has not started Patroni yet.
        progress: Changes while it copies or replays data.
        is_cloning: Whether it is in a cluster, but has no usable copy yet.
        state: None without a quorum.
        server: None unless PostgreSQL accepts connections.
    """

    name: str
    process: str
    members: list[str]
    requested_limits: dict[str, int]
    data: DataKind
    checkpoint: list[int]
    cluster: str | None
    supersedes: str | None
    id: str | None
    waiting_for: str
    progress: str
    is_cloning: bool
    state: ClusterState | None
    server: ServerState | None
