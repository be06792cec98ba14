"""Credentials whose signatures are keyed hashes: deterministic, fast, and as unforgeable within a simulation."""

import hashlib
from datetime import UTC, datetime
from typing import NoReturn

from iarnet.errors import Unauthorized
from iarnet.models.network import Member

# The sizes of real P-256 certificates and signatures, so that traffic can be measured.
_CERTIFICATE_BYTES = 560
_SIGNATURE_BYTES = 71
_NEVER = datetime(2100, 1, 1, tzinfo=UTC)


class Authority:
    """Issues certificates. `signed` holds the signer and data of every signature, to tell forgeries from the rest."""

    def __init__(self) -> None:
        self.members: dict[bytes, Member] = {}
        self.revoked: set[str] = set()
        self.signed: set[tuple[str, bytes]] = set()

    def issue(self, name: str) -> "SimulatedCredentials":
        member = Member(id=f"{len(self.members):08}-0000-8000-8000-000000000000", name=name, expires_at=_NEVER)
        certificate = member.id.encode().ljust(_CERTIFICATE_BYTES)
        self.members[certificate] = member
        return SimulatedCredentials(self, certificate)


class SimulatedCredentials:
    """Implements `NodeCredentials`, except for TLS and rotations of the CA."""

    def __init__(self, authority: Authority, certificate: bytes) -> None:
        self._authority = authority
        self._revoked: set[str] = set()
        self.certificate = certificate
        self.member = authority.members[certificate]
        self.revocations = b""
        self.rotation_document = b""

    @property
    def tls(self) -> NoReturn:
        raise NotImplementedError("simulated links have no TLS")

    def sign(self, data: bytes) -> bytes:
        self._authority.signed.add((self.member.id, data))
        return _compute_signature(self.member, data)

    def verify(self, certificate: bytes, data: bytes, signature: bytes, *, allow_retired: bool = False) -> Member:
        member = self._authority.members.get(certificate)
        if member is None or signature != _compute_signature(member, data):
            raise Unauthorized("The certificate or the signature is forged.")
        return member

    def admit(self, certificate: bytes) -> Member:
        member = self._authority.members[certificate]
        if member.id in self._revoked:
            raise Unauthorized(f"{member.name} was revoked.")
        return member

    def is_revoked(self, node_id: str) -> bool:
        return node_id in self._revoked

    def is_current(self, certificate: bytes) -> bool:
        return certificate in self._authority.members

    def add_rotation(self, document: bytes) -> bool:
        raise Unauthorized("The rotation is forged.")

    def revoke(self, node_id: str) -> None:
        """Act as an admin node."""
        self._authority.revoked.add(node_id)
        self.add_revocations(node_id.encode())

    def add_revocations(self, document: bytes) -> bool:
        listed = set(document.decode("latin-1").split())
        if not listed <= self._authority.revoked:
            raise Unauthorized("The revocation list is forged.")
        if listed <= self._revoked:
            return False
        self._revoked |= listed
        self.revocations = " ".join(sorted(self._revoked)).encode()
        return True


def _compute_signature(member: Member, data: bytes) -> bytes:
    return hashlib.blake2b(data, key=member.id.encode()).digest().ljust(_SIGNATURE_BYTES)
