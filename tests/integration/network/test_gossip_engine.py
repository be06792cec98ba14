"""Gossip engines over real gRPC and mTLS on loopback, with real certificates and signatures."""

import asyncio
import copy
import os
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

import pytest
from structlog.testing import capture_logs

from iarnet.errors import NodeUnreachable, NotFound, StoreUnavailable
from iarnet.models.gossip import LOCAL
from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer
from iarnet.models.resources import Resources
from iarnet.network.base import Link
from iarnet.network.engine import GossipEngine
from iarnet.network.gossip.messages import Ack, Claim, Entry, Offer, Ping, Revocations, Stamp, Update
from iarnet.network.gossip_codec import MAX_ENTRY_BYTES, Notary, decode_message, encode_message
from iarnet.network.membership.credentials import Credentials
from iarnet.network.transport.dialer import GrpcDialer
from iarnet.network.transport.listener import create_member_server, create_server_credentials
from iarnet.rpc import gossip_pb2 as pb
from tests.support.network.member_credentials import Network, now

PRESET = replace(LOCAL, probe_interval_s=0.2, probe_timeout_s=0.1, suspicion_s=0.3, max_backoff_s=0.4, interval_s=2)
DEADLINE_S = 60


class Node:
    """An engine with its listener. `peers` is what its sink has stored, by ID."""

    def __init__(self, credentials: Credentials, clock: Callable[[], datetime]) -> None:
        self.credentials = credentials
        self.id, self.name = credentials.member.id, credentials.member.name
        self.address = ""
        self.peers: dict[str, Peer] = {}
        self.history: list[Peer] = []
        self.write_failures = 0
        self.is_leader = True
        self.dialer = GrpcDialer(credentials, now)
        self.engine = GossipEngine(credentials, self.dialer, self, PRESET, clock, lambda: self.is_leader)
        self._server = create_member_server(credentials, self.engine.serve_link, now)

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        if self.write_failures:
            self.write_failures -= 1
            raise StoreUnavailable("The database does not respond.")
        self.history += changed
        self.peers |= {peer.info.id: peer for peer in changed}
        for node_id in removed:
            del self.peers[node_id]

    async def start(self, seeds: Sequence["Node"], *, listens: bool, address: str) -> None:
        port = self._server.add_secure_port(address, create_server_credentials(self.credentials))
        await self._server.start()
        self.address = f"127.0.0.1:{port}" if listens else ""
        self.publish()
        self.engine.add_addresses([seed.address for seed in seeds])
        self.task = asyncio.create_task(self.engine.run())

    async def stop(self) -> None:
        """Stop without leaving, which looks like a crash to the others."""
        self.task.cancel()
        await asyncio.wait([self.task])
        await self._server.stop(None)
        await self.dialer.aclose()
        assert self.task.cancelled(), self.task.exception()

    def publish(self, **fields: object) -> None:
        self.engine.publish(NodeInfo(id=self.id, name=self.name, address=self.address, **fields))

    def sees(self, other: "Node", status: str = "alive", **info: object) -> bool:
        peer = self.peers.get(other.id)
        return peer is not None and peer.status == status and info.items() <= vars(peer.info).items()

    def problem_of(self, other: "Node") -> str:
        return self.peers[other.id].problem if other.id in self.peers else ""


class Cluster:
    def __init__(self) -> None:
        self.network = Network()
        self.nodes: list[Node] = []

    async def start(
        self,
        who: str | Credentials,
        *seeds: Node,
        listens: bool = True,
        address: str = "127.0.0.1:0",
        clock: Callable[[], datetime] = now,
    ) -> Node:
        node = Node(self.network.add(who) if isinstance(who, str) else copy.copy(who), clock)
        await node.start(seeds, listens=listens, address=address)
        self.nodes.append(node)
        return node

    async def start_chain(self, names: str) -> list[Node]:
        for name in names:
            await self.start(name, *self.nodes[-1:])
        await self.await_agreement()
        return list(self.nodes)

    async def await_agreement(self) -> None:
        await until(lambda: all(a.sees(b) for a in self.nodes for b in self.nodes if a is not b))


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    created = Cluster()
    yield created
    await asyncio.gather(*(node.stop() for node in created.nodes))


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(DEADLINE_S):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def exchange(link: Link, *messages: bytes) -> bool:
    """Send messages, and return whether the other end processed them and kept the link."""
    for message in (*messages, encode_message(Ping(42))):
        link.send(message)
    async with asyncio.timeout(DEADLINE_S):
        while (data := await link.receive()) is not None:
            if isinstance(answer := decode_message(data), Ack) and answer.nonce == 42:
                return True
    return False


def sign(credentials: Credentials, age: timedelta = timedelta(), **fields: object) -> Entry:
    info = NodeInfo.model_construct(**{"id": credentials.member.id, "name": credentials.member.name, **fields})
    return Notary(credentials).sign_claim(Claim(info, version=int((now() - age).timestamp() * 1000), incarnation=1))


def encode_entry(entry: Entry) -> bytes:
    return encode_message(Update(entries=(entry,)))


async def test_members_learn_each_other_and_changes(cluster: Cluster) -> None:
    a, b, c = await cluster.start_chain("abc")
    providers = (AdvertisedProvider(id="docker", type="docker", total=Resources(cpu_millis=2000)),)
    c.publish(providers=providers, region="eu")
    await until(lambda: all(node.sees(c, providers=providers, region="eu") for node in (a, b)))
    await until(lambda: a.peers[c.id].rtt_s and a.peers[c.id].is_connected)
    assert [peer.info.name for peer in a.engine.list_peers()] == ["b", "c"]
    assert await a.engine.ping(c.id) > 0
    with pytest.raises(NotFound):
        await a.engine.ping("unknown")


async def test_crashed_member_is_dead_everywhere_and_returns_with_an_earlier_clock(cluster: Cluster) -> None:
    a, b, c = await cluster.start_chain("abc")
    await c.stop()
    await until(lambda: a.sees(c, "dead") and b.sees(c, "dead"))
    with pytest.raises(NodeUnreachable):
        await a.engine.ping(c.id)
    # It has no seed, so the others must find it.
    again = await cluster.start(c.credentials, address=c.address, clock=lambda: now() - timedelta(hours=1))
    await until(lambda: a.sees(c) and b.sees(c) and again.sees(a) and again.sees(b))
    # Both notice the difference at their first probe. Neither takes the other for a clone.
    await until(lambda: "behind" in a.problem_of(c) and "ahead of" in again.problem_of(a))
    assert all(peer.problem.startswith("Its clock is") for peer in a.history + again.history if peer.problem)


async def test_member_leaves_and_rejoins(cluster: Cluster) -> None:
    a, b, c = await cluster.start_chain("abc")
    await c.engine.leave()
    c.task.cancel()
    await until(lambda: c.task.done() and a.sees(c, "left") and b.sees(c, "left"))
    c.task = asyncio.create_task(c.engine.run())
    await cluster.await_agreement()
    assert "dead" not in {peer.status for peer in a.history + b.history}


async def test_members_that_only_dial_reach_each_other_and_are_seen_to_die(cluster: Cluster) -> None:
    hub = await cluster.start("hub")
    x, y = [await cluster.start(name, hub, listens=False) for name in "xy"]
    await cluster.await_agreement()
    assert await x.engine.ping(y.id) > 0
    assert not x.peers[y.id].is_connected
    await y.stop()
    await until(lambda: hub.sees(y, "dead") and x.sees(y, "dead"))


async def test_revoked_member_loses_its_links_and_late_joiners_learn_the_list(cluster: Cluster) -> None:
    a, b, c = await cluster.start_chain("abc")
    cluster.network.revoke(c.credentials, known_to=a.credentials)
    a.engine.refresh_credentials()
    await until(lambda: all(n.sees(c, "revoked") and not n.peers[c.id].is_connected for n in (a, b)))
    await until(lambda: "was revoked" in c.problem_of(a))
    late = await cluster.start("late", b)
    await until(lambda: late.credentials.is_revoked(c.id))


async def test_denied_member_loses_its_link_but_stays_known(cluster: Cluster) -> None:
    a, _, c = await cluster.start_chain("abc")
    await until(lambda: a.peers[c.id].is_connected)
    cluster.network.deny(c.credentials, at=a.credentials)
    a.engine.refresh_credentials()
    await until(lambda: "deny list" in a.problem_of(c) and not a.peers[c.id].is_connected)
    c.publish(region="eu")
    await until(lambda: a.sees(c, region="eu"))


async def test_clone_is_refused_and_reported_on_every_node(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    with capture_logs() as logs:
        clone = await cluster.start(b.credentials, a)
        await until(lambda: all("was cloned" in node.problem_of(b) for node in (a, b, clone)))
    assert sum("was cloned" in line.get("problem", "") for line in logs) >= 3
    await until(lambda: clone.engine.refusal)
    assert b.address in str(clone.engine.refusal)
    assert b.engine.refusal is None
    assert {peer.info.address for peer in a.history} == {b.address}


async def test_former_leader_yields_to_its_successor(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    b.is_leader = False
    successor = await cluster.start(b.credentials, a)
    await until(lambda: b.engine.refusal and a.sees(b, address=successor.address))
    assert isinstance(b.engine.refusal, StoreUnavailable)
    b.publish(join_address="127.0.0.1:1")
    assert await a.engine.ping(b.id) > 0
    assert (successor.engine.refusal, a.problem_of(b), a.sees(b, address=successor.address)) == (None, "", True)


async def test_clock_skew_is_measured_and_reported_until_it_is_corrected(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    error = timedelta(seconds=-200)
    c = await cluster.start("c", a, clock=lambda: now() + error)
    await until(lambda: "s behind this node's" in a.problem_of(c) and "s ahead of" in c.problem_of(a))
    await until(lambda: (a.peers[c.id].clock_skew_s, a.peers[b.id].clock_skew_s) == (-200, 0))
    assert not a.problem_of(b)
    error = timedelta()
    await until(lambda: a.peers[c.id].clock_skew_s == 0 and not a.problem_of(c))


async def test_two_members_with_one_name_are_reported_until_one_leaves(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    twin = await cluster.start("b", a)
    pairs = (a, b), (a, twin), (b, twin), (twin, b)
    await until(lambda: all("both named b" in node.problem_of(other) for node, other in pairs))
    await twin.engine.leave()
    await until(lambda: not any(node.problem_of(other) for node, other in pairs[:3]))


async def test_failed_write_is_repeated(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    a.write_failures = 2
    b.publish(region="eu")
    await until(lambda: a.sees(b, region="eu"))
    assert a.write_failures == 0


async def test_description_that_exceeds_an_entry_loses_providers(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    labels = {str(key): "x" * 255 for key in range(32)}
    b.publish(providers=tuple(AdvertisedProvider(id=str(i), type="docker", labels=labels) for i in range(64)))
    await until(lambda: 0 < len(a.peers[b.id].info.providers) < 64)


def alter_body(victim: Credentials) -> bytes:
    signed = pb.Signed.FromString(sign(victim, region="honest").encoded)
    signed.body = signed.body.replace(b"honest", b"forged")
    return pb.Envelope(update=pb.Update(entries=[signed.SerializeToString()])).SerializeToString()


ATTACKS: dict[str, Callable[[Credentials, Credentials], bytes]] = {
    "entry of another member": lambda own, victim: encode_entry(sign(own, id=victim.member.id, name="b")),
    "altered entry": lambda own, victim: alter_body(victim),
    "entry from another network": lambda own, victim: encode_entry(sign(Network().add("stranger"))),
    "another name": lambda own, victim: encode_entry(sign(own, name="b")),
    "another mode": lambda own, victim: encode_entry(sign(own, mode="Master")),
    "invalid description": lambda own, victim: encode_entry(sign(own, region="x" * 256)),
    "NUL character": lambda own, victim: encode_entry(sign(own, region="\0")),
    "huge number": lambda own, victim: encode_entry(sign(own, resources=Resources(cpu_millis=2**70))),
    "oversized entry": lambda own, victim: encode_entry(sign(own, region="x" * MAX_ENTRY_BYTES)),
    "too many stamps": lambda own, victim: encode_message(Offer(tuple(Stamp(str(i)) for i in range(2000)))),
    "unsigned revocation": lambda own, victim: encode_message(Revocations(b"\x01" + os.urandom(80))),
    "random bytes": lambda own, victim: b"\xff" * 100,
}


async def test_forged_malformed_and_oversized_gossip_costs_only_the_sender_its_link(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    for name, attack in ATTACKS.items():
        attacker = cluster.network.add("attacker")
        dialer = GrpcDialer(attacker, now, timeout_s=DEADLINE_S)
        with capture_logs() as logs:
            link = await dialer.dial(a.address)
            assert await exchange(link), name
            assert not await exchange(link, attack(attacker, b.credentials)), name
        assert [line["peer"] for line in logs if line["event"] == "gossip rejected"] == ["attacker"], name
        assert not await exchange(await dialer.dial(a.address)), f"{name}: the sender is not refused"
        await dialer.aclose()
    assert [(peer.info.name, peer.info.region) for peer in a.engine.list_peers()] == [("b", "default")]
    b.publish(region="eu")
    await until(lambda: a.sees(b, region="eu"))


async def test_replayed_expired_and_unknown_gossip_is_ignored(cluster: Cluster) -> None:
    a, b = await cluster.start_chain("ab")
    dialer = GrpcDialer(cluster.network.add("replayer"), now, timeout_s=DEADLINE_S)
    replayed = sign(b.credentials, timedelta(minutes=10), region="old")
    expired = sign(cluster.network.add("long-gone"), timedelta(days=33))
    premature = sign(cluster.network.add("wrong-clock"), timedelta(days=-33))
    current = sign(cluster.network.add("current"))
    unknown_kind = b"\xfa\x06\x00"
    link = await dialer.dial(a.address)
    assert await exchange(link, *map(encode_entry, (replayed, expired, premature, current)), unknown_kind)
    listed = [(peer.info.name, peer.info.region) for peer in a.engine.list_peers()]
    assert listed == [("b", "default"), ("current", "default")]
    await dialer.aclose()
