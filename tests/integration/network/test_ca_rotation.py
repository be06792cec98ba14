"""Rotation of the CA against a thief of its key, with real files, join listeners, gossip and mTLS on loopback."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from iarnet.errors import (
    CertificateRetired,
    Conflict,
    InvalidInput,
    InvalidJoinToken,
    NodeUnreachable,
    StoreUnavailable,
    Unauthorized,
)
from iarnet.federation.adoption.records import open_record, sign_record, verify_record
from iarnet.federation.groups import records
from iarnet.models.membership import KeptMember
from iarnet.models.network import Member, NodeInfo, Peer
from iarnet.network.base import PeerStream
from iarnet.network.membership import certificates
from iarnet.network.membership.client import JoinClient
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.revocations import RevocationList
from iarnet.network.membership.rotation import derive_public_key, generate_recovery_key, sign_rotation
from iarnet.network.membership.state import Enrollment, MembershipFiles
from iarnet.network.transport.dialer import GrpcDialer
from tests.support.network.control_records import build_claim, build_record, build_state
from tests.support.network.member_credentials import now
from tests.support.network.members import RunningMember
from tests.support.network.membership_nodes import Node, Site, eventually
from tests.support.ports import find_free_address


class GossipingNode(Node):
    """A membership whose hooks lead to a real member."""

    running: RunningMember | None = None

    @property
    def id(self) -> str:
        return self.membership.node_id

    async def start(self, **settings: Any) -> None:
        await super().start(**settings)
        await self.apply_membership()

    async def stop(self) -> None:
        await super().stop()
        if self.running:
            await self.running.stop()
        self.running = None

    def list_peers(self) -> Sequence[Peer]:
        return self.running.mode.list_peers() if self.running else ()

    async def apply_membership(self) -> None:
        own = self.membership
        if own.credentials is None:
            return
        if self.running is None:
            self.running = RunningMember(own.credentials, self.advertised_address, ())
            self.running.methods.add_call("role", tell_role)
            self.running.methods.add_stream("wait", wait_forever)
            await self.running.start()
        self.running.mode.engine.refresh_credentials()
        fields = {key: getattr(own, key) for key in ("name", "join_address", "ca_id", "recovery_key_id")}
        self.running.mode.publish(NodeInfo(id=self.id, address=self.advertised_address, **fields))
        self.running.mode.add_addresses(own.seed_addresses)


class Network:
    """Two admin nodes, of which `thief` is compromised, and a member."""

    async def create(self, site: Site) -> None:
        self.site = site
        self.admin = await self._start("admin")
        self.key = await self.admin.membership.create_network()
        self.thief, self.member = await self.add("thief", admin=True), await self.add("member")
        stolen = MembershipFiles(self.thief.directory).enrollment
        self.stolen = certificates.load_authority(stolen.authority_key, stolen.authority)
        await converge(self.admin, self.thief, self.member)

    async def add(self, name: str, issuer: Node | None = None, *, admin: bool = False) -> GossipingNode:
        node = await self._start(name)
        await node.membership.join((issuer or self.admin).invite(admin=admin), timeout_s=60)
        return node

    async def rotate(self, at: GossipingNode, *others: GossipingNode) -> None:
        kept = [KeptMember(id=node.id, name=node.name, admin=node.credentials.member.admin) for node in others]
        await at.membership.rotate_authority(self.key, kept)

    def forge(self, name: str, key: certificates.PrivateKey | None = None) -> Credentials:
        """Create an admin node with the stolen key."""
        key = key or certificates.generate_key()
        certificate = self.stolen.issue(key.public_key(), name, admin=True, now=now(), lifetime=timedelta(days=1))
        return Credentials(key, Enrollment(certificate=certificate, authority=self.stolen.certificate), now)

    async def _start(self, name: str) -> GossipingNode:
        settings = {"join_listen_addr": find_free_address()}
        node = GossipingNode(self.site, name, self.site.directory / name, settings, timedelta())
        node.advertised_address = find_free_address()
        self.site.nodes.append(node)
        await node.start()
        return node


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[Network]:
    site, created = Site(tmp_path), Network()
    try:
        await created.create(site)
        yield created
    finally:
        await asyncio.gather(*(node.stop() for node in site.nodes))


async def tell_role(caller: Member, _provider_id: str, _payload: bytes) -> bytes:
    return b"admin" if caller.admin else b"member"


async def wait_forever(_caller: Member, _provider_id: str, _payload: bytes, _stream: PeerStream) -> None:
    await asyncio.Event().wait()


async def converge(*nodes: GossipingNode) -> None:
    """Wait until the nodes see each other with the first one's CA, and check that they can call it."""

    def sees_all(node: GossipingNode) -> bool:
        ca_id = nodes[0].credentials.authority_id
        seen = {p.info.id for p in node.list_peers() if (p.status, p.info.ca_id) == ("alive", ca_id)}
        return seen >= {other.id for other in nodes if other is not node}

    await eventually(lambda: all(map(sees_all, nodes)))
    for node in nodes[1:]:
        assert (await node.running.calls.call(nodes[0].id, "role")).decode() == node.membership.describe().role


async def test_old_key_admits_nobody_and_obtains_no_certificate(network: Network) -> None:
    admin, member, second = network.admin, network.member, await network.add("second", admin=True)
    network_id, token = admin.membership.describe().network_id, second.invite()
    impostor = network.forge("member", key := certificates.generate_key())
    assert member.credentials.admit(impostor.certificate).admin
    assert "iarnet network rotate-ca" in (await admin.membership.revoke("thief")).warnings[0]

    await network.rotate(admin, member, second)

    await converge(admin, member, second)
    # The thief gladly trusts the new CA, so that only the other end can refuse.
    trust = {"authority": admin.credentials.authority, "rotation": admin.credentials.rotation_document}
    impostor.load(Enrollment(certificate=impostor.certificate, **trust))
    for node in (admin, member, second):
        with pytest.raises(CertificateRetired):
            node.credentials.admit(impostor.certificate)
        async with aclosing(GrpcDialer(impostor, now)) as dialer:
            with pytest.raises((Unauthorized, NodeUnreachable)):
                await dialer.dial(node.advertised_address)
        node.credentials.add_revocations(RevocationList().add(admin.id, network.stolen.key).document)
        status = node.membership.describe()
        assert (status.network_id, status.revoked, status.pending_rotation) == (network_id, (network.thief.id,), ())
        assert network.key.partition(".")[2] not in (node.directory / "membership.json").read_text()
    for certificate in (impostor.certificate, second.credentials.certificate):
        with pytest.raises(Unauthorized):
            await JoinClient(key, now).renew(
                admin.id, admin.membership.join_address, certificate=certificate, authority=trust["authority"]
            )
    with pytest.raises(InvalidJoinToken, match="rotated"):
        await (await network.site.start("late")).join(token)
    assert second.membership.list_tokens() == []
    await converge(admin, member, await network.add("new", second))


async def test_old_key_cannot_promote_rename_or_impersonate_a_kept_member(network: Network) -> None:
    admin, key = network.admin, MembershipFiles(network.member.directory).key
    await network.rotate(admin, network.member)
    address, authority = admin.membership.join_address, admin.credentials.authority
    for name in ("member", "admin"):
        forged = network.forge(name, key).certificate
        with pytest.raises(CertificateRetired):
            admin.credentials.admit(forged)
        response = await JoinClient(key, now).renew(admin.id, address, certificate=forged, authority=authority)
        issued = admin.credentials.admit(response.certificate)
        assert (issued.name, issued.admin, response.sealed_keys) == ("member", False, ())
    with pytest.raises(Unauthorized):
        await JoinClient(network.stolen.key, now).renew(admin.id, address, certificate=forged, authority=authority)


async def test_admin_node_cannot_rotate_without_the_recovery_key(network: Network) -> None:
    thief, member, own_key = network.thief, network.member, generate_recovery_key()
    with pytest.raises(InvalidInput, match="not the recovery key"):
        await thief.membership.rotate_authority(own_key, [])
    await thief.membership.trust_recovery_key(derive_public_key(own_key))
    await member.membership.renew(address=thief.membership.join_address)

    await thief.membership.rotate_authority(own_key, [])

    await member.membership.renew()
    assert "has not authorized" in member.problems["Unauthorized"]
    assert member.credentials.authority == network.stolen.certificate


async def test_nodes_that_the_thief_admitted_need_confirmation_and_lose_their_streams(network: Network) -> None:
    admin, member, planted = network.admin, network.member, await network.add("planted", network.thief)
    await converge(admin, member, planted)
    candidates = admin.membership.list_rotation_candidates()
    assert [each.name for each in candidates if each.needs_confirmation] == ["planted", "thief"]
    planted.credentials.add_rotation = lambda _: False  # a hostile node ignores the statement

    async with (
        planted.running.calls.open_stream(member.id, "wait") as hostile,
        member.running.calls.open_stream(admin.id, "wait") as verified_by_old_ca,
    ):
        await network.rotate(admin, member)
        with pytest.raises(Unauthorized):
            await hostile.receive()
        with pytest.raises(NodeUnreachable, match="rotated"):
            await verified_by_old_ca.receive()

    await converge(admin, member)
    assert member.membership.is_revoked(planted.id), "tunnels and relays depend on this"


async def test_rotation_undoes_the_revocations_of_the_thief(network: Network) -> None:
    admin, member = network.admin, network.member
    forged = RevocationList().add(admin.id, network.stolen.key).add(member.id, network.stolen.key)
    for node in (admin, member):
        node.credentials.add_revocations(forged.document)
    await eventually(lambda: not any(p.is_connected for node in (admin, member) for p in node.list_peers()))

    await network.rotate(admin, member)
    await member.membership.renew()  # instead of waiting for its next check

    await converge(admin, member)
    assert member.membership.describe().revoked == (network.thief.id,)


async def test_offline_admin_node_catches_up_with_two_rotations_and_refuses_a_replay(network: Network) -> None:
    admin, offline = network.admin, await network.add("offline", admin=True)
    await offline.stop()
    await network.rotate(admin, offline, network.thief)
    first, sealed = admin.credentials.rotation_document, admin.credentials.seal(b"state", b"")
    await network.rotate(admin, offline)
    assert admin.membership.describe().pending_rotation == ("offline",)

    await offline.start()

    await converge(admin, offline)
    assert offline.credentials.unseal(sealed, b"") == b"state"
    assert offline.invite()
    assert not offline.credentials.add_rotation(first)
    assert offline.membership.is_revoked(network.thief.id)


async def test_rotation_survives_a_failed_write_and_crashes_on_both_sides(network: Network) -> None:
    admin, member = network.admin, network.member
    await member.stop()
    (obstacle := admin.directory / "membership.json.new").mkdir()
    with pytest.raises(StoreUnavailable):
        await network.rotate(admin, member)
    assert admin.credentials.authority == network.stolen.certificate
    obstacle.rmdir()
    await network.rotate(admin, member)
    await admin.stop()
    await member.start()
    member.credentials.add_rotation(admin.credentials.rotation_document)

    await member.start()  # it has the statement, but no new certificate

    assert not member.membership.ca_id
    with pytest.raises(CertificateRetired):
        member.credentials.admit(network.forge("admin").certificate)
    await admin.start()
    await converge(admin, member)


async def test_member_takes_over_when_no_admin_node_is_trusted(network: Network) -> None:
    member, offline = network.member, await network.add("offline")
    for node in (offline, network.admin, network.thief):
        await node.stop()

    await network.rotate(member, offline)

    await offline.start()
    await offline.membership.renew(address=member.membership.join_address)
    await converge(member, offline, await network.add("new", member))
    assert offline.membership.is_revoked(network.admin.id)


async def test_last_admin_node_rotates_again_after_restoring_an_earlier_backup(network: Network) -> None:
    admin, member = network.admin, network.member
    await network.thief.stop()
    backup = (admin.directory / "membership.json").read_bytes()
    await network.rotate(admin, member)
    await converge(admin, member)
    lost = admin.credentials.rotation_document
    await admin.stop()
    (admin.directory / "membership.json").write_bytes(backup)
    await admin.start()

    await network.rotate(admin, member)
    await member.membership.renew()

    await converge(admin, member)
    assert not member.credentials.add_rotation(lost)


async def test_network_without_a_recovery_key_needs_a_confirmation_on_each_node(network: Network) -> None:
    admin, member = network.admin, network.member
    for node in (admin, member):
        await node.stop()
        MembershipFiles(node.directory).update_enrollment(recovery_public_key="")
        await node.start()
    assert any("trusts no recovery key" in each.message for each in member.membership.describe().problems)
    replaced, network.key = network.key, generate_recovery_key()
    await admin.membership.trust_recovery_key(derive_public_key(network.key))
    await converge(admin, member)
    with pytest.raises(Conflict, match="would be cut off: member"):
        await network.rotate(admin, member)

    await member.membership.trust_recovery_key(derive_public_key(network.key))
    await eventually(lambda: not admin.membership.list_rotation_candidates()[0].lacks_recovery_key)
    await network.rotate(admin, member)

    await converge(admin, member)
    with pytest.raises(Unauthorized):
        member.credentials.add_rotation(sign_rotation(admin.credentials.rotation, replaced))


async def test_stored_records_outlive_the_old_ca_but_give_it_no_power(network: Network) -> None:
    admin, member, thief = (node.credentials for node in (network.admin, network.member, network.thief))
    state = build_state()
    kept, orphaned = build_record(member, state), build_record(thief, state)
    group = records.create_record(thief, "lab", 3, now())
    invitation = records.sign_invitation(thief, group.charter.id, network.member.id, now())
    grown = records.admit_seat(thief, group, records.sign_seat(member, group, invitation, now()), now())

    await network.rotate(network.admin, network.member)
    await converge(network.admin, network.member)

    verify_record(admin, kept)
    verify_record(admin, orphaned, allow_retired=True)
    assert open_record(admin, orphaned) == state
    with pytest.raises(Unauthorized):
        open_record(thief, build_record(member, state))
    forger = network.forge("admin")
    with pytest.raises(CertificateRetired):
        verify_record(member, sign_record(forger, build_claim(member, forger), None))
    invitation = records.sign_invitation(thief, group.charter.id, forger.member.id, now())
    grown = grown.model_copy(update={"seats": (*grown.seats, records.sign_seat(forger, grown, invitation, now()))})
    assert list(records.merge_records(admin, group, grown, network.thief.id).members) == [network.member.id]
