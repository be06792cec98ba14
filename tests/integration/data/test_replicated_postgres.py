"""`iarnet-member` with real etcd, Patroni and PostgreSQL, in plain containers on one network."""

from collections.abc import Iterator

import pytest

from iarnet.models.replication import ReplicationStatus
from tests.support.data.member_containers import (
    REPLICATION,
    Members,
    build_member_image,
    create_members,
    run_docker,
)
from tests.support.data.replicated_postgres import PATRONI_IMAGE, require_patroni_image
from tests.support.node.harness import until

pytestmark = [pytest.mark.needs("docker", "third-party"), pytest.mark.timeout(600)]

READ = "SELECT string_agg(word, ' ' ORDER BY id) FROM words"
CREATE = "CREATE TABLE words (id serial, word text)"


@pytest.fixture(scope="module")
def image() -> str:
    require_patroni_image()
    return build_member_image(PATRONI_IMAGE, "iarnet-tests/member")


@pytest.fixture
def members(image: str) -> Iterator[Members]:
    with create_members(image) as created:
        yield created


def insert(word: str) -> str:
    return f"INSERT INTO words (word) VALUES ('{word}')"


def start_cluster(members: Members) -> None:
    members.start(1, 2, 3)
    members.wait(1)
    members.sql(1, f"{CREATE}; {insert('first')}")


def list_synchronous(status: ReplicationStatus) -> list[int]:
    return [number for number, member in enumerate(status.members, 1) if member.is_synchronous]


def wait_for_words(members: Members, number: int, words: str) -> None:
    until(lambda: members.try_sql(number, READ) == words, f"member {number} has {words!r}", 120)


@pytest.mark.release
def test_generated_dockerfile_installs_a_working_member() -> None:
    """Install the packages from Debian's mirror. The image of the other tests already has them."""
    with create_members(build_member_image("postgres:15", "iarnet-tests/member-from-apt")) as members:
        members.start(1, 2)
        until(lambda: "Unreachable: member-3." in members.read_status(1).reason, "the members wait for the third")
        assert members.try_sql(1, "SELECT 1") is None

        members.start(3)
        status = members.wait(3)

        assert (status.has_quorum, status.accepts_writes, status.reason) == (True, True, "")
        assert [(each.role, each.state, each.is_current) for each in status.members] == [
            ("primary", "running", True),
            *[("replica", "running", True)] * 2,
        ]
        assert len(list_synchronous(status)) == 1


def test_failover_rejoin_and_replacement(members: Members) -> None:
    start_cluster(members)
    # Neither etcd nor the supervisor serves a stranger.
    probe = "import ssl, urllib.request as r, sys; r.urlopen(sys.argv[1], context=ssl._create_unverified_context())"
    for url, error in (("https://member-2:2380/members", b"SSL"), ("http://member-2:8009/report", b"401")):
        assert error in members.execute(1, "python3", "-c", probe, url).stderr.splitlines()[-1]
    assert members.execute(1, "python3", "-c", probe, "http://member-2:8009/health").returncode == 0

    # The primary is cut off, and writes a row that nobody acknowledges.
    (standby,) = list_synchronous(members.read_status(1))
    run_docker("network", "disconnect", members.owner, f"{members.owner}-1")
    assert members.execute(1, "timeout", "3", "psql", "-U", "app", "-c", insert("unacknowledged")).returncode == 124
    members.remove(1)
    until(lambda: members.try_sql(standby, insert("second")), "the synchronous replica takes over", 90)
    assert members.read_status(2).members[0].state == "unreachable"
    assert "no quorum" in members.run(standby, REPLICATION.step_down, 1)

    members.start(1)
    assert len({each.timeline for each in members.wait(1).members}) == 1
    wait_for_words(members, 1, "first second")
    assert "pg_rewind exit code=0" in members.read_log(1, 1000)

    # Member 1 is replaced on an empty volume, and its former instance then comes back at another address.
    members.remove(1)
    members.start(1, volume="new")
    members.wait(1)
    members.start(6, member=1, volume="1")
    until(lambda: "does not lead to this instance" in members.read_log(6), "the former instance is refused")
    assert members.try_sql(6, "SELECT 1") is None
    members.sql(standby, insert("third"))
    wait_for_words(members, 1, "first second third")


def test_switchovers_fencing_and_lost_quorum(members: Members) -> None:
    start_cluster(members)

    assert members.run(1, REPLICATION.step_down) == ""
    status = members.read_status(1)
    assert (status.accepts_writes, status.members[0].is_synchronous) == (True, False)
    assert status.members[0].role != "primary"
    assert members.run(1, REPLICATION.promote) == ""
    members.sql(1, insert("second"))
    members.wait(1)

    # A primary whose Patroni hangs is ended before another takes over.
    pause = "import psutil; [p.suspend() for p in psutil.process_iter() if p.name() == 'patroni']"
    assert members.execute(1, "python3", "-c", pause, user="postgres").returncode == 0
    until(lambda: "the primary's lock was not renewed" in members.read_log(1), "the supervisor ends the server")
    members.wait(2)

    primary = members.find_primary(2)
    others = [number for number in (1, 2, 3) if number != primary]
    members.remove(*others)
    assert members.try_sql(primary, insert("refused"), 3) is None
    until(lambda: members.try_sql(primary, "SELECT pg_is_in_recovery()") != "f", "the primary gives up its role")
    status = members.read_status(primary)
    assert (status.has_quorum, status.accepts_writes) == (False, False)
    assert status.reason.startswith("There is no quorum: 1 of 3 members answer.")

    members.start(*others)
    members.wait(primary)
    assert members.sql(members.find_primary(primary), READ).startswith("first second")


def test_paused_primary_does_not_take_the_lock_from_its_successor(members: Members) -> None:
    start_cluster(members)
    former = members.find_primary(1)
    other = former % 3 + 1

    run_docker("pause", f"{members.owner}-{former}")
    successor = members.find_primary(other)
    members.sql(successor, insert("second"))
    run_docker("unpause", f"{members.owner}-{former}")

    wait_for_words(members, former, "first second")
    members.wait(other)
    assert members.sql(members.find_primary(other), READ) == "first second"


def test_waiting_commits_leave_connections_free(members: Members) -> None:
    start_cluster(members)
    primary = members.find_primary(1)
    members.sql(primary, "ALTER SYSTEM SET synchronous_standby_names = 'absent'")
    members.sql(primary, "SELECT pg_reload_conf()")
    script = 'for _ in $(seq 60); do timeout 60 psql --username=app --command="$0" 2>&1 & done | grep -m1 canceling'

    assert members.execute(primary, "sh", "-c", script, insert("unacknowledged")).returncode == 0


def test_existing_data_gains_and_loses_replicas(members: Members) -> None:
    members.env["POSTGRES_PARAMETERS"] = "work_mem=7MB"
    members.start(2, is_plain=True)
    members.sql(2, f"{CREATE}; {insert('first')}")
    for setting in ("max_connections = 120", "work_mem = '5MB'"):
        members.sql(2, f"ALTER SYSTEM SET {setting}")
    members.stop(2)

    members.start(1, 2, 3)
    members.wait(1)
    assert members.find_primary(1) == 2
    for number in (1, 2, 3):
        assert members.sql(number, READ) == "first"
        assert (
            members.sql(number, "SELECT current_setting('work_mem'), current_setting('max_connections')") == "7MB|120"
        )

    members.stop(1, 2, 3)
    members.start(1, 2, 3)
    members.wait(1)
    members.sql(primary := members.find_primary(1), insert("second"))

    # A replica's volume serves a single server, while the other two keep their etcd and their older data.
    replica = primary % 3 + 1
    wait_for_words(members, replica, "first second")
    members.stop(1, 2, 3)
    members.start(replica, is_plain=True)
    members.sql(replica, insert("third"))
    assert members.sql(replica, "SELECT count(*) FROM pg_replication_slots") == "0"
    members.stop(replica)
    members.start(*sorted((1, 2, 3), key=lambda number: number == replica))
    members.wait(replica)
    for number in (1, 2, 3):
        assert members.sql(number, READ) == "first second third"

    # A restore.
    members.stop(1, 2, 3)
    members.remove(1, 2, 3, with_volume=True)
    members.start(1, is_plain=True)
    members.sql(1, f"{CREATE}; {insert('restored')}")
    members.stop(1)
    members.start(1, 2, 3)
    members.wait(1)
    assert members.sql(3, READ) == "restored"

    assert members.run(3, REPLICATION.leave) == ""
    assert "could not commit" in members.run(2, REPLICATION.leave, 1)
    members.sql(1, insert("written"))


def test_rolling_updates_of_members_and_parameters(members: Members) -> None:
    def update_members() -> None:
        for number in (1, 2, 3):
            assert members.run(number, REPLICATION.step_down) == ""
            members.stop(number)
            members.start(number)
            assert members.run(number, (*REPLICATION.wait, f"member-{number}")) == ""

    start_cluster(members)

    members.size, members.env["POSTGRES_PARAMETERS"] = 5, "max_connections=50 max_locks_per_transaction=80"
    update_members()
    members.start(4, 5)
    members.wait(1)
    limits = "SELECT current_setting('max_connections'), current_setting('max_locks_per_transaction')"
    assert members.sql(members.find_primary(1), limits) == "50|80"
    until(lambda: all(members.try_sql(each, limits) == "50|80" for each in range(1, 6)), "all have the limits", 90)
    until(lambda: len(list_synchronous(members.wait(1))) == 2, "two of four replicas are synchronous")

    # Member 5 leaves, but member 4 is lost before it can. Its vote must not keep the others from restarting.
    members.size, members.env["IARNET_SYNCHRONOUS"] = 3, "false"
    assert members.run(5, REPLICATION.leave) == ""
    members.remove(4, 5)
    update_members()
    members.wait(1)
    primary = members.find_primary(1)
    slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^member_[45]'"
    until(lambda: members.try_sql(primary, slots) == "0", "the former members have no slots")
    assert members.sql(primary, "SHOW synchronous_standby_names") == ""
    assert members.sql(primary, READ) == "first"


def test_member_that_fell_too_far_behind_is_cloned_again(members: Members) -> None:
    members.env["POSTGRES_PARAMETERS"] = "max_slot_wal_keep_size=32MB wal_keep_size=16MB"
    start_cluster(members)
    members.stop(3)
    for _ in range(6):
        members.sql(1, "UPDATE words SET word = 'second'; SELECT pg_switch_wal()")
        members.sql(1, "CHECKPOINT")

    members.start(3)

    members.wait(3)
    assert members.sql(3, READ) == "second"
    assert "cannot catch up" in members.read_log(3, 1000)


def test_invalid_parameter_ends_the_member(members: Members) -> None:
    members.env["POSTGRES_PARAMETERS"] = "no_such_parameter=1"
    members.start(1)

    assert run_docker("wait", f"{members.owner}-1").stdout.strip() == b"1"
    assert "no_such_parameter" in members.read_log(1)
