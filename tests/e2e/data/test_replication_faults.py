"""A replicated database under kills and partitions, with writers that bypass the gateways and try every member."""

import asyncio
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

import asyncpg
import pytest

from tests.support.data.replicated_shop import Shop, find_member_container, open_shop, run_in_member
from tests.support.node.cluster import ClusterNode, create_cluster
from tests.support.node.harness import until
from tools.cluster.hosts import ClusterError

# Three members, each with a node, an engine, etcd and Patroni, keep two cores busy.
pytestmark = [pytest.mark.timeout(5400), pytest.mark.alone]

# The name of a WAL file starts with its timeline, which every promotion increments.
INSERT = "INSERT INTO writes VALUES ($1) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"
# asyncpg raises the last one if the server announces its shutdown between two statements.
CONNECTION_ERRORS = (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
# The image has no pkill.
SIGNAL = (
    'for p in /proc/[0-9]*; do [ "$(cat $p/comm 2>&1)" != "$1" ] || { kill -s "$0" ${p#/proc/}; n=1; }; done; [ $n ]'
)


@dataclass(frozen=True)
class Write:
    """An acknowledged insert, with the monotonic times at which it was sent and answered."""

    id: str
    host: str
    timeline: int
    sent_at: float
    answered_at: float


@dataclass
class Trial:
    shop: Shop
    writes: list[Write]

    def list_others(self, node: ClusterNode) -> list[ClusterNode]:
        return [each for each in self.shop.nodes if each is not node]

    def wait_for_writes(self, nodes: Sequence[ClusterNode]) -> None:
        """Wait until a member on one of these hosts has acknowledged writes that were sent from now on."""
        began, names, seen = time.monotonic(), {node.name for node in nodes}, len(self.writes)

        def have_resumed() -> bool:
            return sum(each.host in names and each.sent_at > began for each in self.writes[seen:]) >= 5

        until(have_resumed, f"{' or '.join(names)} acknowledges writes", 180)


Fault = Callable[[Trial, ClusterNode], None]
"""Injects a fault, given the primary's host, and ends it."""


def list_distinct_faults() -> list[Fault]:
    """Return the faults that no other test injects.

    The journey `test_database_host_dies.py` powers off the primary. `test_replicated_postgres.py` pauses it, kills
    both replicas, and checks that no write is accepted without a quorum.
    """
    return [
        kill_primary_container,
        isolate_primary,
        kill_patroni,
        kill_primary_server,
        cut_one_direction,
        isolate_replica,
    ]


def list_repeated_faults() -> list[Fault]:
    """Return three rounds of all ten faults. docs/benchmarks.md reports their result."""
    one_round: list[Fault] = [
        kill_primary_container,
        isolate_primary,
        kill_patroni,
        power_off_primary,
        kill_primary_server,
        split_all_hosts,
        kill_replica_containers,
        freeze_primary,
        cut_one_direction,
        isolate_replica,
    ]
    return one_round * 3


@pytest.mark.parametrize(
    "list_faults",
    [
        pytest.param(list_distinct_faults, id="distinct"),
        pytest.param(list_repeated_faults, id="repeated", marks=pytest.mark.release),
    ],
)
def test_no_acknowledged_row_is_lost_and_one_member_writes_at_a_time(
    list_faults: Callable[[], list[Fault]],
    tmp_path: Path,
    docker_url: str,
    record_property: Callable[[str, object], None],
) -> None:
    with create_cluster(tmp_path / "nodes") as cluster, open_shop(cluster, tmp_path) as shop:
        query(shop, "CREATE TABLE writes (id text)")
        with shop.keep_ordering(every_s=0.5), keep_writing(shop.nodes) as writes:
            trial = Trial(shop, writes)
            for number, fault in enumerate(list_faults(), 1):
                primary = shop.wait_until_replicated()
                trial.wait_for_writes(shop.nodes)
                shop.wait_for_orders(*shop.nodes)
                print(
                    f"{time.strftime('%T')} {number}: {fault.__name__}; the primary is on {primary.name}", flush=True
                )
                fault(trial, primary)
                trial.wait_for_writes(shop.nodes)
                assert find_overlap(writes) is None, fault.__name__
            shop.wait_until_replicated()
            shop.wait_for_orders(*shop.nodes)

        assert find_overlap(writes) is None
        assert {each.id for each in writes} - {*query(shop, "SELECT id FROM writes").split()} == set()
        assert shop.list_missing_orders(shop.nodes[0]) == set()
        record_property("writes", len(writes) + len(shop.orders))
        record_property("timelines", len({each.timeline for each in writes}))


def find_overlap(writes: Sequence[Write]) -> tuple[Write, Write] | None:
    """Return two writes that show two primaries: on one timeline, or one sent after a successor had answered."""
    first: dict[int, Write] = {}
    for write in (ordered := sorted(writes, key=lambda each: each.answered_at)):
        if first.setdefault(write.timeline, write).host != write.host:
            return first[write.timeline], write
    pairs = ((a, b) for a in first.values() for b in ordered if b.timeline < a.timeline and b.sent_at > a.answered_at)
    return next(pairs, None)


def kill_primary_container(trial: Trial, primary: ClusterNode) -> None:
    primary.engine.docker("kill", find_member_container(primary))


def kill_replica_containers(trial: Trial, primary: ClusterNode) -> None:
    for node in trial.list_others(primary):
        node.engine.docker("kill", find_member_container(node))


def kill_patroni(trial: Trial, primary: ClusterNode) -> None:
    signal_processes(primary, "KILL", "patroni")


def kill_primary_server(trial: Trial, primary: ClusterNode) -> None:
    signal_processes(primary, "KILL", "postgres")


def freeze_primary(trial: Trial, primary: ClusterNode) -> None:
    """It resumes in the belief that it is the primary, with its clients' connections open."""
    primary.engine.docker("pause", container := find_member_container(primary))
    try:
        trial.wait_for_writes(trial.list_others(primary))
    finally:  # a frozen process cannot be killed
        primary.engine.docker("unpause", container)


def power_off_primary(trial: Trial, primary: ClusterNode) -> None:
    primary.kill_host()
    trial.wait_for_writes(trial.list_others(primary))
    primary.restart_host()


def isolate_primary(trial: Trial, primary: ClusterNode) -> None:
    with cut_off(primary, trial.list_others(primary)):
        trial.wait_for_writes(trial.list_others(primary))


def isolate_replica(trial: Trial, primary: ClusterNode) -> None:
    """Commits wait for this one, until the other takes its place."""
    name = query(trial.shop, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'").strip()
    replica = next(n for n in trial.list_others(primary) if name.startswith(read_variable(n, "IARNET_MEMBER")))
    with cut_off(replica, trial.list_others(replica)):
        trial.wait_for_writes(trial.list_others(replica))


def cut_one_direction(trial: Trial, primary: ClusterNode) -> None:
    primary.host.drop_packets_from(*(each.host for each in trial.list_others(primary)))
    trial.wait_for_writes(trial.list_others(primary))
    primary.host.accept_all_packets()


def split_all_hosts(trial: Trial, primary: ClusterNode) -> None:
    """Without a quorum, no member acknowledges a write."""
    first, second = trial.list_others(primary)
    with cut_off(primary, [first, second]), cut_off(first, [second]):
        began = time.monotonic()
        until(
            lambda: '"has_quorum": false' in run_in_member(primary, "iarnet-member", "status"), "there is no quorum"
        )
        demoted = ("psql", "-At", "--username=app", "--command=SELECT pg_is_in_recovery()")
        until(
            lambda: "f" not in run_in_member(primary, "sh", "-c", '"$@" || :', "sh", *demoted), "it is demoted", 120
        )
        assert [each for each in [*trial.writes] if each.sent_at > began] == []


@contextmanager
def cut_off(node: ClusterNode, others: Sequence[ClusterNode]) -> Iterator[None]:
    node.host.drop_packets_from(*(each.host for each in others))
    for each in others:
        each.host.drop_packets_from(node.host)
    yield
    for each in (node, *others):
        each.host.accept_all_packets()


def signal_processes(node: ClusterNode, signal: str, name: str) -> None:
    node.engine.docker("exec", "--user=postgres", find_member_container(node), "sh", "-c", SIGNAL, signal, name)


def read_variable(node: ClusterNode, name: str) -> str:
    return run_in_member(node, "printenv", name).strip()


def read_address(node: ClusterNode) -> str:
    template = "--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
    return node.engine.docker("inspect", template, find_member_container(node)).strip()


def query(shop: Shop, sql: str) -> str:
    return run_in_member(shop.wait_until_replicated(), "psql", "-At", "--username=app", f"--command={sql}")


@contextmanager
def keep_writing(nodes: Sequence[ClusterNode]) -> Iterator[list[Write]]:
    """On each host, insert rows directly into its member, whatever its role. Yield the acknowledged writes."""
    writes, done = list[Write](), threading.Event()
    password = read_variable(nodes[0], "POSTGRES_PASSWORD")

    async def write(node: ClusterNode, address: str) -> None:
        connection = await asyncpg.connect(host=address, user="app", password=password, ssl=False, timeout=5)
        try:
            while not done.wait(0.1):
                id, sent_at = uuid4().hex, time.monotonic()
                with suppress(asyncpg.ReadOnlySQLTransactionError):
                    timeline = await asyncio.wait_for(connection.fetchval(INSERT, id), 60)
                    writes.append(Write(id, node.name, int(timeline, 16), sent_at, time.monotonic()))
        finally:
            connection.terminate()

    def run(node: ClusterNode) -> None:
        address = ""
        while not done.wait(0.3):
            try:
                address = address or read_address(node)
                with node.host.enter(), suppress(*CONNECTION_ERRORS):
                    asyncio.run(write(node, address))
            except (OSError, ClusterError):
                address = ""  # the member may be in a new container
                done.wait(0.7)

    threads = [threading.Thread(target=run, args=(node,)) for node in nodes]
    for thread in threads:
        thread.start()
    try:
        yield writes
    finally:
        done.set()
        for thread in threads:
            thread.join()
