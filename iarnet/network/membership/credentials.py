"""A member's credentials: the implementation of `NodeCredentials`."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache, partial

from iarnet.errors import Forbidden, Unauthorized
from iarnet.models.network import Member
from iarnet.network.base import TlsIdentity
from iarnet.network.membership.certificates import (
    MemberCertificate,
    PrivateKey,
    convert_to_pem,
    decode_private_key,
    derive_node_id,
    encode_private_key,
    is_signed_by,
    read_member_certificate,
    read_public_key,
    sign_data,
)
from iarnet.network.membership.encryption import seal_data, unseal_data
from iarnet.network.membership.revocations import RevocationList

# One certificate for each of 10,000 nodes, and their renewals. Failures are not cached, so strangers evict nothing.
_CACHED_CERTIFICATES = 16384


@dataclass(frozen=True)
class AccessLists:
    """Node names and IDs. `deny` takes precedence, and an empty `allow` allows every member.

    Only the members in `trust` may receive secrets.
    """

    allow: frozenset[str] = frozenset()
    deny: frozenset[str] = frozenset()
    trust: frozenset[str] = frozenset()


class Credentials:
    """A member's key and certificate, and the checks that it applies to other nodes. Certificates are DER.

    `store_revocations` is called with every changed revocation list before it takes effect. `authority_key` is the
    CA's key as PEM on an admin node.

    Raises:
        Unauthorized: `authority` did not issue `certificate` for `key`, or did not sign `revocations`.
    """

    def __init__(
        self,
        key: PrivateKey,
        certificate: bytes,
        authority: bytes,
        clock: Callable[[], datetime],
        *,
        authority_key: bytes = b"",
        revocations: bytes = b"",
        store_revocations: Callable[[RevocationList], None] = lambda _: None,
    ) -> None:
        self.authority = authority
        self.access_lists = AccessLists()
        self._key = key
        self._authority_private_key = authority_key
        self._clock = clock
        self._store_revocations = store_revocations
        self._read = lru_cache(_CACHED_CERTIFICATES)(partial(read_member_certificate, authority=authority))
        self.replace_certificate(certificate)
        self._authority_key = read_public_key(authority)
        self.revocation_list = RevocationList().merge(revocations, self._authority_key)

    @property
    def member(self) -> Member:
        """This node's identity."""
        return self._own.member

    @property
    def certificate(self) -> bytes:
        """This node's current certificate."""
        return self._certificate

    @property
    def renews_at(self) -> datetime:
        """When this node's certificate is due for renewal."""
        return self._own.renews_at

    @property
    def is_renewal_due(self) -> bool:
        """Whether half of the certificate's lifetime has passed, or the clock was set back to before its start."""
        return not self._own.not_before <= self._clock() < self._own.renews_at

    @property
    def tls(self) -> TlsIdentity:
        """This node's current TLS identity."""
        return self._tls

    @property
    def revocations(self) -> bytes:
        """The signed revocation list, or empty."""
        return self.revocation_list.document

    def read_own_certificate(self, certificate: bytes) -> MemberCertificate:
        """Parse a certificate that is meant for this node.

        Raises:
            Unauthorized: The network's CA did not issue it for this node's key.
        """
        parsed = self._read(certificate)
        if parsed.member.id != derive_node_id(self._key.public_key()):
            raise Unauthorized(
                f"The certificate belongs to the key of node {parsed.member.id}, not to this node's key.",
                where="certificate",
                hint="Join the network again with a new token.",
            )
        return parsed

    def replace_certificate(self, certificate: bytes) -> None:
        """Use a renewed certificate from now on. Raises like `read_own_certificate`."""
        self._own = self.read_own_certificate(certificate)
        self._certificate = certificate
        self._tls = TlsIdentity(
            encode_private_key(self._key), convert_to_pem(certificate), convert_to_pem(self.authority)
        )

    def sign(self, data: bytes) -> bytes:
        """Sign `data` with this node's key."""
        return sign_data(self._key, data)

    def verify(self, certificate: bytes, data: bytes, signature: bytes) -> Member:
        """Return the member that signed `data`. See `NodeCredentials.verify`."""
        parsed = self._read(certificate)
        if not is_signed_by(parsed.public_key, data, signature):
            raise Unauthorized(
                f"The signature was not made by node {parsed.member.name}.",
                where="signature",
                hint="Check the node that sent the message, or revoke it.",
            )
        return parsed.member

    def seal(self, data: bytes, context: bytes) -> bytes:
        """Encrypt `data` to the CA's key."""
        return seal_data(self._authority_key, data, context)

    def unseal(self, sealed: bytes, context: bytes) -> bytes:
        """Decrypt data with the CA's key. See `SealingCredentials.unseal`."""
        if not self._authority_private_key:
            name = self.member.name
            raise Forbidden(f"Node {name} is not an admin node.", where=name, hint="Use an admin node.")
        return unseal_data(decode_private_key(self._authority_private_key), sealed, context)

    def admit(self, certificate: bytes) -> Member:
        """Return the member if this node may have a link with it now. See `NodeCredentials.admit`."""
        parsed = self._read(certificate)
        member = parsed.member
        if self.is_revoked(member.id):
            raise Unauthorized(
                f"The membership of node {member.name} was revoked.", where=member.name, hint=REVOKED_HINT
            )
        self._check_validity(parsed)
        self._check_access_lists(member)
        return member

    def is_revoked(self, node_id: str) -> bool:
        """Return whether the node's membership was revoked."""
        return node_id in self.revocation_list.signatures

    def add_revocations(self, document: bytes) -> bool:
        """Merge and store another node's list. See `NodeCredentials.add_revocations`."""
        merged = self.revocation_list.merge(document, self._authority_key)
        if merged is self.revocation_list:
            return False
        self._store_revocations(merged)
        self.revocation_list = merged
        return True

    def _check_validity(self, parsed: MemberCertificate) -> None:
        now, name, own_name = self._clock(), parsed.member.name, self.member.name
        if now < parsed.not_before:
            raise Unauthorized(
                f"Clock skew: the certificate of node {name} is valid from {format_time(parsed.not_before)}, but "
                f"the time on node {own_name} is {format_time(now)}.",
                where=name,
                hint="Synchronize the clocks of all nodes, for example with NTP.",
            )
        if now > parsed.member.expires_at:
            raise Unauthorized(
                f"The certificate of node {name} expired at {format_time(parsed.member.expires_at)}; the time on "
                f"node {own_name} is {format_time(now)}.",
                where=name,
                hint=f"If that time is wrong, correct the clock. Otherwise run `iarnet network renew` on {name}.",
            )

    def _check_access_lists(self, member: Member) -> None:
        lists, own_name, identifiers = self.access_lists, self.member.name, {member.id, member.name}
        if denied := identifiers & lists.deny:
            raise Forbidden(
                f"Node {member.name} is on the deny list of node {own_name}.",
                where="network.deny",
                hint=f"Run `iarnet network deny --remove {min(denied)}` on {own_name}.",
            )
        if lists.allow and not identifiers & lists.allow:
            raise Forbidden(
                f"Node {member.name} is not on the allow list of node {own_name}.",
                where="network.allow",
                hint=f"Run `iarnet network allow {member.name}` on {own_name}.",
            )


REVOKED_HINT = (
    "A revoked node needs a new identity: stop it, delete the directory `network` in its data directory, start it, "
    "and join with a new token."
)


def format_time(time: datetime) -> str:
    """Format a UTC time for a message."""
    return f"{time:%Y-%m-%d %H:%M:%S} UTC"
