"""A member's credentials: the implementation of `NodeCredentials`."""

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import lru_cache, partial

from iarnet.errors import CertificateRetired, Forbidden, Unauthorized
from iarnet.models.network import KEY_ID_LENGTH, Member
from iarnet.network.base import TlsIdentity
from iarnet.network.membership.access_policy import AccessLists
from iarnet.network.membership.certificates import (
    MemberCertificate,
    PrivateKey,
    convert_to_pem,
    decode_private_key,
    derive_node_id,
    encode_private_key,
    hash_authority,
    is_signed_by,
    load_authority,
    read_member_certificate,
    read_public_key,
    sign_data,
)
from iarnet.network.membership.encryption import seal_data, unseal_data
from iarnet.network.membership.revocations import RevocationList
from iarnet.network.membership.rotation import parse_rotation
from iarnet.network.membership.state import Enrollment

# One certificate for each of 10,000 nodes, and their renewals. Failures are not cached, so strangers evict nothing.
_CACHED_CERTIFICATES = 16384


class Credentials:
    """A member's key and certificate, and the checks that it applies to other nodes. Certificates are DER.

    `store_revocations` is called with every changed revocation list before it takes effect. `accept_rotation`
    implements `add_rotation`. Raises like `load`.
    """

    def __init__(
        self,
        key: PrivateKey,
        enrollment: Enrollment,
        clock: Callable[[], datetime],
        *,
        store_revocations: Callable[[RevocationList], None] = lambda _: None,
        accept_rotation: Callable[[bytes], bool] = lambda _: False,
    ) -> None:
        self.access_lists = AccessLists()
        self._key = key
        self._clock = clock
        self._store_revocations = store_revocations
        self._accept_rotation = accept_rotation
        self.load(enrollment)

    def load(self, enrollment: Enrollment) -> None:
        """Use the CA, the certificate and the revocations of an enrollment from now on.

        Raises:
            Unauthorized: The CA did not issue the certificate for this node's key, or did not sign the revocations.
            ValueError: The rotation is damaged, or the CA's key does not match its certificate.
        """
        if enrollment.authority_key:
            load_authority(enrollment.authority_key, enrollment.authority)
        self.authority = enrollment.authority
        self.rotation_document = enrollment.rotation
        self.rotation = parse_rotation(enrollment.rotation) if enrollment.rotation else None
        self._excluded = frozenset(enrollment.excluded)
        self._unsealing_keys = tuple(filter(None, (enrollment.authority_key, *enrollment.retired_keys)))
        self._read_current = lru_cache(_CACHED_CERTIFICATES)(
            partial(read_member_certificate, authority=self.authority)
        )
        self.replace_certificate(enrollment.certificate)
        self._authority_key = read_public_key(self.authority)
        self.revocation_list = RevocationList().merge(enrollment.revocations, self._authority_key)

    @property
    def authorities(self) -> tuple[bytes, ...]:
        """The certificates of all CAs that the network has had, oldest first."""
        return (*(self.rotation.retired if self.rotation else ()), self.authority)

    @property
    def authority_id(self) -> str:
        """A short name of the current CA, for reports."""
        return hash_authority(self.authority).hex()[:KEY_ID_LENGTH]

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
        """Whether half of the certificate's lifetime has passed, the clock was set back, or the CA was rotated."""
        return not (
            self._own.not_before <= self._clock() < self._own.renews_at and self.is_current(self._certificate)
        )

    @property
    def tls(self) -> TlsIdentity:
        """This node's current TLS identity."""
        return self._tls

    @property
    def revocations(self) -> bytes:
        """The signed revocation list, or empty."""
        return self.revocation_list.document

    def read_own_certificate(self, certificate: bytes) -> MemberCertificate:
        """Parse a certificate that is meant for this node. After a rotation, it may still be that of an earlier CA.

        Raises:
            Unauthorized: The network's CA did not issue it for this node's key.
        """
        parsed = read_member_certificate(certificate, None if self.rotation else self.authority)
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

    def verify(self, certificate: bytes, data: bytes, signature: bytes, *, allow_retired: bool = False) -> Member:
        """Return the member that signed `data`. See `NodeCredentials.verify`."""
        parsed = self._read(certificate, allow_retired=allow_retired)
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
        """Decrypt data with the key of the CA or of an earlier one. See `SealingCredentials.unseal`."""
        if not self._unsealing_keys:
            name = self.member.name
            raise Forbidden(f"Node {name} is not an admin node.", where=name, hint="Use an admin node.")
        *others, last = map(decode_private_key, self._unsealing_keys)
        for key in others:
            with suppress(Unauthorized):
                return unseal_data(key, sealed, context)
        return unseal_data(last, sealed, context)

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
        return node_id in self.revocation_list.signatures or node_id in self._excluded

    def list_revoked(self) -> list[str]:
        """Return the IDs of the revoked nodes, in order."""
        return sorted({*self.revocation_list.signatures, *self._excluded})

    def is_current(self, certificate: bytes) -> bool:
        """Return whether the current CA issued a certificate."""
        with suppress(Unauthorized):
            self._read_current(certificate)
            return True
        return False

    def add_rotation(self, document: bytes) -> bool:
        """Switch to a newer CA. See `NodeCredentials.add_rotation`."""
        return self._accept_rotation(document)

    def add_revocations(self, document: bytes) -> bool:
        """Merge and store another node's list. See `NodeCredentials.add_revocations`."""
        try:
            merged = self.revocation_list.merge(document, self._authority_key)
        except Unauthorized:
            if self.rotation is None:
                raise
            return False  # an honest member sends the old CA's list until it learns of the rotation
        if merged is self.revocation_list:
            return False
        self._store_revocations(merged)
        self.revocation_list = merged
        return True

    def _read(self, certificate: bytes, *, allow_retired: bool = False) -> MemberCertificate:
        if self.rotation is None or self.is_current(certificate):
            return self._read_current(certificate)
        # The rotation vouches for a kept member's key, name and role. The old CA's signature counts for nothing.
        parsed = read_member_certificate(certificate, None)
        member = parsed.member
        kept = self.rotation.members_by_id.get(member.id)
        if kept and kept.name == member.name and (kept.admin or not member.admin):
            return parsed
        for authority in self.rotation.retired if allow_retired else ():
            with suppress(Unauthorized):
                return read_member_certificate(certificate, authority)
        message = "The certificate is not from the network's current CA, and the last rotation did not keep its node."
        raise CertificateRetired(message, where=member.id, hint=REVOKED_HINT)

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
                hint=f"Run `iarnet network deny rm {min(denied)}` on {own_name}.",
            )
        if lists.allow and not identifiers & lists.allow:
            raise Forbidden(
                f"Node {member.name} is not on the allow list of node {own_name}.",
                where="network.allow",
                hint=f"Run `iarnet network allow add {member.name}` on {own_name}.",
            )


REVOKED_HINT = (
    "A revoked node needs a new identity: stop it, delete the directory `network` in its data directory, start it, "
    "and join with a new token."
)


def format_time(time: datetime) -> str:
    """Format a UTC time for a message."""
    return f"{time:%Y-%m-%d %H:%M:%S} UTC"
