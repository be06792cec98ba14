"""Joining, renewing, revoking and leaving, over the real join listener."""

import asyncio
import json
import shutil
import socket
import stat
from collections.abc import AsyncIterator
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import (
    AlreadyExists,
    ClockSkew,
    ConfirmationRequired,
    Conflict,
    InvalidConfig,
    InvalidInput,
    InvalidJoinToken,
    MembershipRevoked,
    NodeUnreachable,
    NotFound,
    PortTaken,
    ProtocolMismatch,
    StoreUnavailable,
)
from iarnet.network.membership import certificates, protocol
from iarnet.network.membership.listener import JoinListener, ListenerLimits
from iarnet.network.membership.tokens import parse_token
from tests.support.network.membership_nodes import Node, Site, eventually
from tests.support.network.network_credentials import InMemoryNetwork


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    yield (created := Site(tmp_path))
    for node in created.nodes:
        await node.stop()


@pytest.fixture
async def founder(site: Site) -> Node:
    return await site.start_founder()


async def post(node: Node, path: str, body: str | bytes) -> httpx.Response:
    async with httpx.AsyncClient(verify=False, timeout=30, trust_env=False) as client:
        return await client.post(f"https://{node.membership.join_address}{path}", content=body)


class Impostor:
    """Stands in for an `Issuer`: it gives a fixed description of itself, and records the secrets that it gets."""

    def __init__(self, description: protocol.AuthorityResponse) -> None:
        self.description = description
        self.secrets: list[bytes] = []

    def describe_authority(self) -> protocol.AuthorityResponse:
        return self.description

    def register(self, request: protocol.RegisterRequest) -> None:
        self.secrets.append(request.secret)
        raise NotFound("recorded")

    def listen(self, node: Node, limits: ListenerLimits = ListenerLimits()) -> JoinListener:
        listener = JoinListener(SocketAddress("127.0.0.1", 0), limits)
        listener.use_certificate(node.credentials.tls.certificate, node.directory / "node.key")
        listener.start(self)  # type: ignore[arg-type]
        return listener


def imitate(admin: Node, **changes: Any) -> Impostor:
    fields = {"time": admin.now(), "authority": admin.credentials.authority, "node_id": admin.membership.node_id}
    return Impostor(protocol.AuthorityResponse(**fields | changes))


async def test_joined_node_is_admitted_and_keeps_its_identity(site: Site, founder: Node) -> None:
    node = await site.start("b")
    node_id = node.membership.node_id
    await node.join(founder.invite())
    await node.start()
    assert founder.credentials.admit(node.credentials.certificate).id == node.membership.node_id == node_id
    assert node.credentials.admit(founder.credentials.certificate).admin
    assert (node.membership.describe().role, node.membership.seed_addresses) == ("member", ("127.0.0.1:1",))
    assert founder.events == ["network.created", "network.token_created", "network.node_registered"]
    with pytest.raises(Conflict, match="not an admin node"):
        node.invite()


async def test_files_are_private_and_hold_no_token_or_foreign_key(site: Site, founder: Node) -> None:
    node, token = await site.start("b"), founder.invite()
    await node.join(token)
    secret = protocol.RegisterRequest(time=node.now(), name="b", public_key=b"", secret=parse_token(token).secret)
    for file in (*founder.directory.iterdir(), *node.directory.iterdir()):
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert token not in file.read_text()
        assert secret.model_dump(mode="json")["secret"] not in file.read_text()
    assert json.loads((node.directory / "membership.json").read_text())["enrollment"]["authority_key"] == ""


async def test_invited_admin_works_without_the_founder(site: Site, founder: Node) -> None:
    admin = await site.start_member("b", founder, admin=True)
    await founder.stop()
    node = await site.start_member("c", admin)
    assert founder.credentials.admit(node.credentials.certificate).name == "c"


async def test_token_admits_as_many_nodes_as_it_has_uses(site: Site, founder: Node) -> None:
    token, nodes = founder.invite(uses=2), [await site.start(name) for name in "bcde"]
    results = await asyncio.gather(*(node.join(token) for node in nodes), return_exceptions=True)
    assert sorted(map(str, results)) == ["None"] * 2 + ["The join token was already used 2 times."] * 2
    await founder.start()
    (listed,) = founder.membership.list_tokens()
    assert (listed.status, set(listed.used_by)) == ("used", {n.name for n in nodes if n.membership.credentials})


async def test_expired_deleted_and_guessed_tokens_are_refused(site: Site, founder: Node) -> None:
    node, expired, deleted = await site.start("b"), founder.invite(), founder.invite()
    founder.membership.delete_token(founder.membership.list_tokens()[1].id)
    for token in (deleted, replace(parse_token(expired), secret=bytes(16)).encode()):
        with pytest.raises(InvalidJoinToken, match="unknown to its issuer"):
            await node.join(token)
    site.elapsed = timedelta(minutes=61)
    with pytest.raises(InvalidJoinToken, match="expired at"):
        await node.join(expired)
    assert node.membership.credentials is None
    site.elapsed = timedelta(days=8)
    assert founder.membership.list_tokens() == []


async def test_token_of_another_network_or_issuer_is_refused(site: Site, founder: Node) -> None:
    foreign, admin = await site.start_founder("other"), await site.start_member("b", founder, admin=True)
    node, token = await site.start("c"), parse_token(founder.invite())
    with pytest.raises(InvalidJoinToken, match="belongs to another network"):
        await node.join(replace(token, address=foreign.membership.join_address).encode())
    with pytest.raises(InvalidJoinToken, match="not the admin node that issued"):
        await node.join(replace(token, address=admin.membership.join_address).encode())


async def test_secret_is_sent_only_to_the_issuer(site: Site, founder: Node) -> None:
    member, foreign = await site.start_member("b", founder), await site.start_founder("other")
    node, token = await site.start("c"), parse_token(founder.invite(admin=True))
    for server, expected in ((member, []), (foreign, []), (founder, [token.secret])):
        listener = (impostor := imitate(founder)).listen(server)
        with pytest.raises((NodeUnreachable, NotFound), match="recorded" if expected else "did not prove"):
            await node.join(replace(token, address=str(listener.address)).encode())
        await listener.aclose()
        assert impostor.secrets == expected


async def test_interrupted_registration_can_be_repeated(site: Site, founder: Node) -> None:
    node, token = await site.start("b"), founder.invite()
    (obstacle := node.directory / "membership.json.new").mkdir()
    with pytest.raises(StoreUnavailable):
        await node.join(token)
    assert (node.membership.credentials, founder.membership.list_tokens()[0].status) == (None, "used")
    obstacle.rmdir()
    site.elapsed = timedelta(hours=2)
    await node.start()
    await node.join(token)


async def test_spent_token_cannot_rename_its_node(site: Site, founder: Node) -> None:
    node, token = await site.start("b"), founder.invite(uses=2)
    await node.join(token)
    node.name = "renamed"
    await node.start()
    await node.membership.renew()
    assert "knows this node as b" in node.problems["InvalidConfig"]
    await node.membership.leave(force=False)
    with pytest.raises(InvalidJoinToken, match="under another name"):
        await node.join(token)


async def test_name_is_taken_until_its_holder_is_revoked(site: Site, founder: Node) -> None:
    admin, holder = await site.start_member("admin", founder, admin=True), await site.start_member("b", founder)
    second, token = await site.start("b"), founder.invite()
    with pytest.raises(AlreadyExists, match=holder.membership.node_id):
        await second.join(admin.invite())
    await holder.stop()
    with pytest.raises(AlreadyExists, match="named b"):
        await second.join(token)
    with pytest.raises(AlreadyExists, match="named founder"):
        await (await site.start("founder")).join(token)
    await founder.membership.revoke("b")
    await second.join(token)
    assert second.credentials.is_revoked(holder.membership.node_id)


@pytest.mark.parametrize(("minutes", "direction"), [(6, "ahead of"), (-600, "behind"), (10**6, "ahead of")])
async def test_large_clock_skew_is_named(site: Site, founder: Node, minutes: int, direction: str) -> None:
    node, token = await site.start("b", skew=timedelta(minutes=minutes)), founder.invite()
    with pytest.raises(ClockSkew, match=direction):
        await node.join(token)
    node.skew = timedelta(minutes=-4)
    await node.join(token)
    assert node.credentials.admit(founder.credentials.certificate)


async def test_no_common_protocol_version_names_the_node_to_upgrade(site: Site, founder: Node) -> None:
    node, listener = (
        await site.start("b"),
        imitate(founder, min_protocol_version=2, protocol_version=3).listen(founder),
    )
    with pytest.raises(ProtocolMismatch, match=r"admin node supports versions 2 to 3, .* version 1") as raised:
        await node.join(replace(parse_token(founder.invite()), address=str(listener.address)).encode())
    assert raised.value.hint == "Upgrade IARNet on this node."
    await listener.aclose()
    body = '{"min_protocol_version": 2, "protocol_version": 2, "new_field": 1}'
    problem = (await post(founder, protocol.REGISTER_PATH, body)).json()
    assert (problem["code"], problem["hint"]) == ("ProtocolMismatch", "Upgrade IARNet on the admin node.")


async def test_member_can_neither_init_nor_join(site: Site, founder: Node) -> None:
    other = await site.start_founder("other")
    with pytest.raises(Conflict, match="already a member"):
        await founder.membership.create_network()
    with pytest.raises(Conflict, match="already a member"):
        await founder.join(other.invite())
    assert other.membership.list_tokens()[0].status == "active"


async def test_join_without_a_link_says_what_is_missing(site: Site, founder: Node) -> None:
    site.has_links = False
    node = await site.start("b")
    with pytest.raises(NodeUnreachable, match=r"now a member, but is not connected.*127.0.0.1:1: Connection refused"):
        await node.join(founder.invite())
    assert node.membership.describe().role == "member"


async def test_port_conflict_leaves_the_node_unchanged(site: Site, founder: Node) -> None:
    node = await site.start("b", join_listen_addr=founder.membership.join_address)
    with pytest.raises(PortTaken):
        await node.membership.create_network()
    assert node.membership.credentials is None
    await node.join(founder.invite(admin=True))
    with pytest.raises(PortTaken):
        node.invite()
    await founder.stop()
    await eventually(lambda: node.membership.join_address)
    assert node.problems == {}


@pytest.mark.parametrize(
    ("settings", "host"),
    [
        ({"advertise_addr": "rack-1:7"}, "rack-1"),
        ({"advertise_addr": "none", "join_advertise_addr": "rack-2"}, "rack-2"),
        ({"advertise_addr": "none"}, ""),
        ({"join_listen_addr": "none"}, ""),
    ],
)
async def test_token_names_the_advertised_host(site: Site, settings: dict[str, Any], host: str) -> None:
    founder = await site.start_founder(**settings)
    if host:
        assert parse_address(parse_token(founder.invite()).address).host == host
    else:
        with pytest.raises(Conflict, match="no join address"):
            founder.invite()


async def test_configured_token_is_retried_then_spent(site: Site, founder: Node) -> None:
    token = founder.invite()
    await founder.stop()
    node = await site.start("b", join_token=token)
    assert "being retried" in (await eventually(lambda: node.problems))["NodeUnreachable"]
    await founder.start()
    await eventually(lambda: node.membership.credentials)
    await node.start()
    assert (node.membership.describe().role, node.problems) == ("member", {})
    await node.membership.leave(force=False)
    await node.start()
    # It waits for the lock that a join in progress would hold.
    with pytest.raises(Conflict, match="not a member"):
        await node.membership.renew()
    await node.start(join_token=founder.invite())
    await eventually(lambda: node.membership.credentials)


async def test_unusable_configured_token_is_reported(site: Site, founder: Node) -> None:
    used = founder.invite()
    await (await site.start("b")).join(used)
    reused, malformed = await site.start("c", join_token=used), await site.start("d", join_token="nonsense")
    assert "already used" in (await eventually(lambda: reused.problems))["InvalidJoinToken"]
    assert "malformed" in (await eventually(lambda: malformed.problems))["InvalidJoinToken"]
    await founder.start(join_token=(await site.start_founder("other")).invite())
    assert "join_token is ignored" in founder.problems["InvalidConfig"]
    await founder.membership.leave(force=True)
    await founder.start()
    with pytest.raises(Conflict, match="not a member"):
        await founder.membership.renew()


async def test_certificates_are_renewed_in_place(site: Site, founder: Node) -> None:
    await founder.start(certificate_lifetime_s=4)
    node = await site.start_member("b", founder)
    credentials, first, changes = node.credentials, node.credentials.member, node.changes
    await eventually(lambda: credentials.member.expires_at > first.expires_at and node.changes > changes)
    assert credentials.member.model_copy(update={"expires_at": first.expires_at}) == first


async def test_join_listener_presents_the_renewed_certificate(site: Site) -> None:
    site.elapsed = timedelta(days=-31)
    founder = await site.start_founder()
    node, token = await site.start("b"), founder.invite()
    # TLS uses the real clock, by which the first certificate has expired.
    with pytest.raises(NodeUnreachable, match="certificate has expired"):
        await node.join(token)
    site.elapsed = timedelta()
    await founder.membership.renew()
    await node.join(founder.invite())


async def test_expired_node_renews_at_any_admin_after_a_restart(site: Site) -> None:
    # TLS uses the real clock, so the admin nodes' certificates must still be valid today.
    site.elapsed = timedelta(days=-400)
    founder = await site.start_founder(certificate_lifetime_s=500 * 86400)
    admin = await site.start_member("b", founder, admin=True)
    await founder.start(certificate_lifetime_s=86400)
    node = await site.start_member("c", founder)
    for each in (founder, admin, node):
        await each.stop()
    site.elapsed, site.has_links = timedelta(), False
    await node.start()
    await eventually(lambda: "NodeUnreachable" in node.problems)
    assert "expired at" in node.problems["Unauthorized"]
    await admin.start()
    await eventually(lambda: not node.problems)
    await node.start()
    assert admin.credentials.admit(node.credentials.certificate).name == "c"


async def test_clock_that_was_set_back_is_reported(site: Site, founder: Node) -> None:
    node = await site.start_member("b", founder)
    node.skew = timedelta(hours=-2)
    await node.start()
    assert "behind the admin node's" in (await eventually(lambda: node.problems))["ClockSkew"]


async def test_requests_need_proof_of_possession(site: Site, founder: Node) -> None:
    node, authority, thief = (
        await site.start_member("b", founder),
        founder.credentials.authority,
        certificates.generate_key(),
    )
    foreign = InMemoryNetwork().authority.issue(
        thief.public_key(), "x", admin=True, now=node.now(), lifetime=timedelta(1)
    )
    registration = protocol.RegisterRequest(
        time=node.now(),
        name="c",
        public_key=certificates.encode_public_key(certificates.read_public_key(node.credentials.certificate)),
        secret=parse_token(founder.invite()).secret,
    )
    for path, request in (
        (protocol.RENEW_PATH, protocol.RenewRequest(time=node.now(), certificate=node.credentials.certificate)),
        (protocol.RENEW_PATH, protocol.RenewRequest(time=node.now(), certificate=foreign)),
        (protocol.REGISTER_PATH, registration),
    ):
        response = await post(founder, path, request.sign(thief, authority).model_dump_json())
        assert (response.status_code, response.json()["code"]) == (401, "Unauthorized")


async def test_revoked_node_can_neither_renew_nor_rejoin(site: Site, founder: Node) -> None:
    node = await site.start_member("b", founder)
    assert (await founder.membership.revoke("b")).revocation_version == 1
    assert (await founder.membership.revoke("b")).revocation_version == 1
    await founder.start()
    with pytest.raises(MembershipRevoked):
        await node.membership.renew()
    await node.membership.leave(force=False)
    with pytest.raises(MembershipRevoked):
        await node.join(token := founder.invite())
    shutil.rmtree(node.directory)
    await node.start()
    await node.join(token)


async def test_revoking_an_admin_states_its_limit(site: Site, founder: Node) -> None:
    admin = await site.start_member("b", founder, admin=True)
    assert "still holds the key" in (await founder.membership.revoke(admin.membership.node_id)).warnings[0]
    admin.credentials.add_revocations(founder.credentials.revocations)
    await admin.start()
    assert "MembershipRevoked" in admin.problems
    with pytest.raises(Conflict, match="admin node b was revoked"):
        admin.invite()
    with pytest.raises(Conflict, match="cannot revoke itself"):
        await founder.membership.revoke("founder")
    with pytest.raises(NotFound):
        await founder.membership.revoke("nobody")


async def test_last_admin_must_confirm_leaving(site: Site, founder: Node) -> None:
    admin, address = await site.start_member("b", founder, admin=True), founder.membership.join_address
    await founder.membership.leave(force=False)
    assert founder.has_announced_departure
    assert json.loads((founder.directory / "membership.json").read_text())["enrollment"] is None
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(*parse_address(address))
    with pytest.raises(ConfirmationRequired, match="No other admin node"):
        await admin.membership.leave(force=False)
    assert not admin.has_announced_departure
    await admin.membership.leave(force=True)


async def test_node_that_cannot_record_its_departure_stays_a_member(site: Site, founder: Node) -> None:
    (obstacle := founder.directory / "membership.json.new").mkdir()
    credentials = founder.credentials
    with pytest.raises(StoreUnavailable):
        await founder.membership.leave(force=True)
    assert founder.credentials is not credentials
    obstacle.rmdir()
    await site.start_member("b", founder)


async def test_runtime_changes_override_settings_until_they_agree(site: Site) -> None:
    node = await site.start_founder(deny=("b", "c"))
    await node.membership.change_list("deny", add=["d"], remove=["b"])
    await node.membership.set_remote_access(False)
    with pytest.raises(NotFound):
        await node.membership.change_list("allow", add=["x"], remove=["b"])
    assert node.credentials.access_lists.deny == {"c", "d"}
    await node.start(deny=("b", "c", "e"))
    assert (node.credentials.access_lists.deny, node.membership.allow_remote_access) == ({"c", "d", "e"}, False)
    await node.start(deny=("d",), allow_remote_access=False)
    await node.start(deny=("b",), allow_remote_access=True)
    assert (node.credentials.access_lists.deny, node.membership.allow_remote_access) == ({"b"}, True)


async def test_trusts_only_listed_members_with_secrets(site: Site) -> None:
    node = await site.start_founder(trust=("b",))
    await node.membership.change_list("trust", add=["id-c"])
    await node.start(trust=("b",))
    trusted = [name for name in "bcd" if node.membership.is_trusted_with_secrets(f"id-{name}", name)]
    assert trusted == ["b", "c"]
    await node.membership.change_list("trust", remove=["b"])
    assert not node.membership.is_trusted_with_secrets("id-b", "b")


@pytest.mark.parametrize("damage", ["missing key", "other key", "truncated state"])
async def test_damaged_identity_is_refused_and_kept(site: Site, founder: Node, damage: str) -> None:
    key, state = founder.directory / "node.key", founder.directory / "membership.json"
    await founder.stop()
    if damage == "missing key":
        key.unlink()
    elif damage == "other key":
        key.write_bytes(certificates.encode_private_key(certificates.generate_key()))
    else:
        state.write_bytes(state.read_bytes()[:-9])
    before = {file: file.read_bytes() for file in founder.directory.iterdir()}
    with pytest.raises(InvalidConfig, match="identity cannot be used"):
        await founder.start()
    assert {file: file.read_bytes() for file in founder.directory.iterdir()} == before


@pytest.mark.parametrize(
    ("path", "body", "status"),
    [
        (protocol.REGISTER_PATH, b"x" * 20_000, 413),
        (protocol.REGISTER_PATH, b"\xff", 400),
        (protocol.REGISTER_PATH, b"[" * 5000, 400),
        (protocol.RENEW_PATH, b'{"time": "0001-01-01T00:00:00+23:00", "certificate": ""}', 409),
        (protocol.RENEW_PATH, b'{"time": 1, "certificate": "\\u00fc"}', 400),
        ("/api/v1/apps", b"", 404),
    ],
    ids=["large", "binary", "nested", "time", "base64", "path"],
)
async def test_listener_answers_bad_requests(founder: Node, path: str, body: bytes, status: int) -> None:
    response = await post(founder, path, body)
    assert (response.status_code, bool(response.json()["hint"])) == (status, True)


async def test_silent_source_is_limited_and_others_still_join(site: Site, founder: Node) -> None:
    address, loop = parse_address(founder.membership.join_address), asyncio.get_running_loop()
    with ExitStack() as stack:
        for _ in range(ListenerLimits().open_connections_per_source + 1):
            last = stack.enter_context(socket.create_connection(address, 30, source_address=("127.0.0.2", 0)))
        last.setblocking(False)
        assert await loop.sock_recv(last, 1) == b""
        assert founder.membership._listener
        assert len(founder.membership._listener._connections) == ListenerLimits().open_connections_per_source
        await site.start_member("b", founder)


async def test_listener_closes_a_silent_connection(founder: Node) -> None:
    listener = imitate(founder).listen(founder, ListenerLimits(connection_timeout_s=0.05))
    reader, writer = await asyncio.open_connection(*listener.address)
    with suppress(ConnectionResetError):
        assert await asyncio.wait_for(reader.read(), 30) == b""
    writer.close()
    await listener.aclose()


async def test_listener_limits_the_rate_per_source_and_in_total() -> None:
    limits = ListenerLimits(connections_per_second=3, connections_per_second_per_source=2)
    listener = JoinListener(SocketAddress("127.0.0.1", 0), limits)
    assert [listener._admit(source, second=1) for source in "aaabc"] == [True, True, False, True, False]
    assert listener._admit("a", second=2)
    await listener.aclose()


async def test_node_cannot_be_named_like_an_id(site: Site, founder: Node) -> None:
    impostor = await site.start(founder.membership.node_id)
    with pytest.raises(InvalidInput, match="form of a node ID"):
        await impostor.join(founder.invite())
    with pytest.raises(InvalidInput, match="form of a node ID"):
        await impostor.membership.create_network()
    assert impostor.membership.credentials is None
    assert [token.status for token in founder.membership.list_tokens()] == ["active"]


async def test_node_whose_name_is_another_kind_of_uuid_is_revoked_by_name(site: Site, founder: Node) -> None:
    node = await site.start_member("3f2b8c1e-5d4a-4b6f-9c7d-0e1f2a3b4c5d", founder)
    assert (await founder.membership.revoke(node.name)).id == node.membership.node_id
