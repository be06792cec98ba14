"""Gangs on three hosts with one GPU each. `node3` is behind NAT, and advertises its private address."""

from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

from iarnet.models.gang import OVERLAY_PORT
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.archives import unpack_files
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, describe_script, get_task, read_output, submit, wait_for_end
from tests.support.providers.devices import configure_gpus

_GPU = {"gpu_millis": 1000}
_GREET = """
if [ "$RANK" = 0 ]; then echo hello | nc -l -p "$MASTER_PORT"; exit; fi
until nc -w 3 "$MASTER_ADDR" "$MASTER_PORT"; do sleep 0.5; done
"""
# Each member listens on the address of its own host name, and sends to every member until all have heard from all.
_EXCHANGE = r"""
use IO::Socket::INET;
$SIG{PIPE} = 'IGNORE';
my ($rank, @hosts) = ($ENV{RANK}, split(/,/, $ENV{IARNET_GANG_HOSTS}));
my $tcp = IO::Socket::INET->new(LocalAddr => $ENV{HOSTNAME}, LocalPort => 41000 + $rank, Listen => 9) or die $@;
my $udp = IO::Socket::INET->new(LocalAddr => $ENV{HOSTNAME}, LocalPort => 42000 + $rank, Proto => 'udp') or die $@;
for my $other (0 .. $#hosts) {
    next if fork;
    my ($stream, $port) = (undef, 41000 + $other);
    sleep 1 until $stream = IO::Socket::INET->new(PeerAddr => $hosts[$other], PeerPort => $port, Timeout => 2);
    send($udp, $rank x 4000, 0, pack_sockaddr_in(42000 + $other, inet_aton($hosts[$other]))) or die $!;
    print $stream $rank x 1_000_000;
    shutdown($stream, 1);
    <$stream>;
    exit;
}
for (@hosts) {
    my $client = $tcp->accept;
    my $text = <$client>;
    recv($udp, my $datagram, 9000, 0);
    printf "tcp %s %d\nudp %s %d\n", map { substr($_, 0, 1), length } $text, $datagram;
}
1 while wait > 0;
"""


class Nodes(NamedTuple):
    node1: ClusterNode
    node2: ClusterNode
    node3: ClusterNode


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        settings = {"IARNET_GATEWAY__ENABLED": "false", "IARNET_SHARING__IMAGES": "*"}
        created = Nodes(
            *(
                cluster.add_node_with_engine(
                    host, [IMAGE, DEFAULT_BASE_IMAGE], **settings, **configure_gpus(tmp_path_factory.mktemp("gpu"), 1)
                )
                for host in (None, None, cluster.internet.add_host_behind_nat())
            )
        )
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
        start_network(*created)
        for node in created:
            until(lambda node=node: count_active_engines(node) == 3, f"{node.name} sees all engines", 90)
        yield created


def count_active_engines(node: ClusterNode) -> int:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    return sum(s["status"] == "active" and "container" in s["info"]["capabilities"]["workloads"] for s in states)


def wait_for_success(node: ClusterNode, ids: list[str]) -> list[str]:
    """Return the provider of each member."""
    tasks: list[Any] = [wait_for_end(node, id) for id in ids]
    assert {task["state"] for task in tasks} == {"succeeded"}, [
        (t["error"], read_output(node, t["id"])) for t in tasks
    ]
    return [task["attempts"][-1]["provider_id"] for task in tasks]


def test_members_on_two_hosts_meet_at_the_master_address(nodes: Nodes) -> None:
    node = nodes.node1
    # Before anything else, so that it fails if the program starts before its network exists.
    script = f"ip -o address show gang0 > $IARNET_OUTPUT_DIR/address || exit; {_GREET}"
    resources = _GPU | {"bandwidth_bps": 10_000_000}
    ids = submit(node, describe_script(script, count=2, gang=True, resources=resources, outputs=True, cleanup=False))
    assert set(wait_for_success(node, ids)) == {LOCAL_PROVIDER_ID, "node2"}
    assert read_output(node, ids[1])[-1] == "hello"
    outputs = unpack_files(node.api("GET", f"/api/v1/tasks/{ids[1]}/download").raise_for_status().content)
    assert b"198.19.64.2/" in outputs["address"]
    for each in nodes:
        assert not each.engine.docker("ps", "--quiet"), "the sandbox of a member that is kept has gone"
        until(lambda each=each: f":{OVERLAY_PORT}" not in each.host.run("ss", "-lun"), "the overlay's port is closed")


def test_two_gangs_with_two_members_on_one_host_exchange_tcp_and_udp(nodes: Nodes) -> None:
    node, command = nodes.node1, ["perl", "-e", _EXCHANGE]
    spec = describe_script("", image=DEFAULT_BASE_IMAGE, command=command, count=3, gang=True, timeout_s=150)
    gangs = [submit(node, spec | {"placement": {"spread": "node"}}) for _ in range(2)]
    expected = [f"{kind} {rank} {size}" for kind, size in (("tcp", 1_000_000), ("udp", 4000)) for rank in range(3)]
    for ids in gangs:
        assert set(wait_for_success(node, ids)) == {LOCAL_PROVIDER_ID, "node2"}
        assert [sorted(read_output(node, id)) for id in ids] == [expected] * 3


def test_host_behind_nat_shares_no_gang_but_submits_one_and_runs_a_whole_one(nodes: Nodes) -> None:
    for node, excluded, reason in (
        (nodes.node1, "node3", "this node cannot connect to node3"),
        (nodes.node3, LOCAL_PROVIDER_ID, "cannot connect to this node's machine"),
    ):
        ids = submit(node, describe_script("true", count=3, gang=True, resources=_GPU))
        until(lambda n=node, id=ids[1]: "2 of 3 members fit" in get_task(n, id)["message"], "the gang waits")
        rejections = node.ok("--json", "tasks", "why", ids[1]).json["waiting"]["rejections"]
        assert [each["provider_id"] for each in rejections if reason in each["reason"]] == [excluded]
        node.ok("tasks", "stop", ids[0])

    spanning = submit(nodes.node3, describe_script(_GREET, count=2, gang=True, resources=_GPU))
    whole = submit(nodes.node1, describe_script(_GREET, count=2, gang=True, placement={"providers": ["node3"]}))
    assert set(wait_for_success(nodes.node3, spanning)) == {"node1", "node2"}
    assert wait_for_success(nodes.node1, whole) == ["node3"] * 2


def test_gang_fails_with_the_reason_if_a_firewall_drops_the_overlay(nodes: Nodes) -> None:
    node = nodes.node1
    nodes.node2.host.run("iptables", "--wait", "-A", "INPUT", "-p", "udp", "--dport", str(OVERLAY_PORT), "-j", "DROP")
    try:
        ids = submit(node, describe_script(_GREET, count=2, gang=True, resources=_GPU, stop_grace_period_s=0))
        errors = {error["code"]: error for id in ids if (error := wait_for_end(node, id)["error"])}
    finally:
        nodes.node2.host.accept_all_packets()
    assert errors.keys() - {"GangMemberFailed"} == {"GangUnreachable"}
    assert f"UDP port {OVERLAY_PORT}" in errors["GangUnreachable"]["hint"]
    assert not any(each.engine.docker("ps", "--quiet") for each in nodes)
