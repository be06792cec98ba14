"""Certificates, signatures, admission and the revocation list."""

import uuid
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509

from iarnet.errors import Conflict, Forbidden, Unauthorized
from iarnet.network.base import MAX_MESSAGE_BYTES
from iarnet.network.membership import certificates
from iarnet.network.membership.access_policy import AccessLists
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.revocations import MAX_REVOCATIONS, RevocationList
from iarnet.network.membership.state import Enrollment
from tests.support.network.network_credentials import InMemoryNetwork

NOW = datetime(2026, 12, 1, tzinfo=UTC)
FIRST, SECOND = str(uuid.UUID(int=1)), str(uuid.UUID(int=2))


@pytest.fixture
def network() -> InMemoryNetwork:
    return InMemoryNetwork(lambda: NOW)


def test_certificate_carries_the_identity_and_both_server_names(network: InMemoryNetwork) -> None:
    admin, other = network.add_member("a", admin=True), network.add_member("b")
    member = other.admit(admin.certificate)
    assert (member.name, member.admin, other.member.admin) == ("a", True, False)
    assert member.id == certificates.derive_node_id(certificates.read_public_key(admin.certificate))
    assert uuid.UUID(member.id).version == 8
    extensions = x509.load_pem_x509_certificate(admin.tls.certificate).extensions
    names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == [f"{member.id}.node.iarnet", "peer.iarnet"]


def test_signature_is_checked_even_if_the_certificate_is_cached(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b")
    assert a.verify(b.certificate, b"data", b.sign(b"data")) == b.member
    for signature in (b.sign(b"other"), a.sign(b"data"), b"", b"garbage"):
        with pytest.raises(Unauthorized, match="not made by node b"):
            a.verify(b.certificate, b"data", signature)


def test_foreign_and_malformed_certificates_are_refused(network: InMemoryNetwork) -> None:
    a = network.add_member("a")
    for certificate in (InMemoryNetwork().add_member("b").certificate, network.authority.certificate, b"", b"\x30"):
        with pytest.raises(Unauthorized, match="not issued to a member of this network"):
            a.admit(certificate)


def test_no_altered_certificate_is_accepted(network: InMemoryNetwork) -> None:
    a, original = network.add_member("a"), network.add_member("b").certificate
    for index in range(len(original)):
        altered = original[:index] + bytes([original[index] ^ 0x21]) + original[index + 1 :]
        with pytest.raises(Unauthorized):
            a.admit(altered)


def test_certificate_of_another_key_is_refused(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b")
    with pytest.raises(Unauthorized, match="not to this node's key"):
        Credentials(
            certificates.generate_key(), Enrollment(certificate=b.certificate, authority=b.authority), network.clock
        )
    with pytest.raises(Unauthorized, match="not to this node's key"):
        a.replace_certificate(b.certificate)
    assert a.member.name == "a"


def test_expired_certificate_is_not_admitted_but_its_signatures_stay_valid(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b", issued_at=NOW - timedelta(days=31))
    with pytest.raises(Unauthorized, match="expired at 2026-11-30"):
        a.admit(b.certificate)
    assert a.verify(b.certificate, b"data", b.sign(b"data")).name == "b"


def test_small_clock_skew_is_tolerated_and_a_large_one_is_named(network: InMemoryNetwork) -> None:
    a = network.add_member("a")
    assert a.admit(network.add_member("b", issued_at=NOW + timedelta(minutes=9)).certificate)
    with pytest.raises(Unauthorized, match="Clock skew"):
        a.admit(network.add_member("c", issued_at=NOW + timedelta(minutes=11)).certificate)


def test_deny_list_takes_precedence_over_the_allow_list(network: InMemoryNetwork) -> None:
    a, b, c, d = (network.add_member(name) for name in "abcd")
    a.access_lists = AccessLists(allow=frozenset({b.member.id, "c"}), deny=frozenset({c.member.id}))
    assert a.admit(b.certificate) == b.member
    with pytest.raises(Forbidden, match="c is on the deny list of node a"):
        a.admit(c.certificate)
    with pytest.raises(Forbidden, match="d is not on the allow list of node a"):
        a.admit(d.certificate)


def test_revocation_covers_every_certificate_of_the_key(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b")
    assert a.admit(b.certificate)
    assert a.add_revocations(network.revoke(b.member.id))
    network.renew(b)
    with pytest.raises(Unauthorized, match="b was revoked"):
        a.admit(b.certificate)


def test_concurrent_revocations_merge_into_equal_lists(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b")
    older = network.revoke(FIRST)
    a.add_revocations(older)
    b.add_revocations(network.revoke(FIRST, SECOND))
    a.add_revocations(b.revocations)
    b.add_revocations(a.revocations)
    assert a.revocations == b.revocations
    assert not a.add_revocations(older)
    assert not a.add_revocations(b"")
    assert (a.revocation_list.version, a.is_revoked(FIRST), a.is_revoked(SECOND)) == (2, True, True)


def test_forged_revocations_change_nothing(network: InMemoryNetwork) -> None:
    a, valid = network.add_member("a"), network.revoke(FIRST)
    forged = (
        InMemoryNetwork().revoke(FIRST),
        valid[:1] + uuid.UUID(SECOND).bytes + valid[17:],
        valid + bytes(80),
        valid[:-1],
        b"\x02" + valid[1:],
    )
    for document in forged:
        with pytest.raises(Unauthorized):
            a.add_revocations(document)
    assert a.revocations == b""


def test_full_revocation_list_fits_a_message_and_refuses_more(network: InMemoryNetwork) -> None:
    full = RevocationList({str(uuid.UUID(int=10 + n)): bytes(64) for n in range(MAX_REVOCATIONS)})
    assert len(full.document) < 0.8 * MAX_MESSAGE_BYTES
    with pytest.raises(Conflict, match="full"):
        full.add(FIRST, network.authority.key)


def test_name_cannot_pass_for_an_allowed_id(network: InMemoryNetwork) -> None:
    a, b = network.add_member("a"), network.add_member("b")
    a.access_lists = AccessLists(allow=frozenset({b.member.id}))
    key = certificates.generate_key().public_key()
    minted = network.authority.issue(key, b.member.id, admin=False, now=NOW, lifetime=timedelta(days=1))
    with pytest.raises(Unauthorized):
        a.admit(minted)
