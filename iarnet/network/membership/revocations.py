"""The revocation list: a grow-only set of node IDs, each signed with the key of the network's CA.

Because entries are signed separately, any member can merge two lists, and admin nodes can revoke concurrently. The
document is one format byte followed by the entries in order of ID: 16 bytes of UUID, then the signature's r and s.
"""

import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature, encode_dss_signature

from iarnet.errors import Conflict, Unauthorized
from iarnet.network.membership.certificates import PrivateKey, PublicKey, is_signed_by, sign_data

MAX_REVOCATIONS = 2500
"""The size at which a node refuses to revoke more. It leaves room in a message for concurrent revocations."""

_FORMAT = b"\x01"
_PURPOSE = b"iarnet revocation v1\0"
_ID_BYTES = 16
_SCALAR_BYTES = 32
_ENTRY_BYTES = _ID_BYTES + 2 * _SCALAR_BYTES


@dataclass(frozen=True)
class RevocationList:
    """Verified revocations. `signatures` maps each revoked node ID to the CA's signature."""

    signatures: Mapping[str, bytes] = field(default_factory=dict)

    @property
    def version(self) -> int:
        """The number of entries, which only grows."""
        return len(self.signatures)

    @cached_property
    def document(self) -> bytes:
        """The serialized list; empty if nothing is revoked."""
        entries = [uuid.UUID(node_id).bytes + signature for node_id, signature in sorted(self.signatures.items())]
        return _FORMAT + b"".join(entries) if entries else b""

    def add(self, node_id: str, authority_key: PrivateKey) -> "RevocationList":
        """Return a list that also revokes `node_id`.

        Raises:
            Conflict: The list is full.
        """
        if node_id in self.signatures:
            return self
        if self.version >= MAX_REVOCATIONS:
            raise Conflict(
                f"The revocation list is full ({MAX_REVOCATIONS} nodes).",
                where="revocation list",
                hint="Exclude the node with `iarnet network deny add`, or create a new network.",
            )
        r, s = decode_dss_signature(sign_data(authority_key, _PURPOSE + uuid.UUID(node_id).bytes))
        return RevocationList({**self.signatures, node_id: r.to_bytes(_SCALAR_BYTES) + s.to_bytes(_SCALAR_BYTES)})

    def merge(self, document: bytes, authority_key: PublicKey) -> "RevocationList":
        """Return the union with another node's document, or this list if the document adds nothing.

        Raises:
            Unauthorized: The document is malformed, or an entry that would be added is not signed by the CA.
        """
        if document and (document[:1] != _FORMAT or (len(document) - 1) % _ENTRY_BYTES):
            raise _invalid_list_error("is malformed")
        merged = dict(self.signatures)
        for start in range(1, len(document), _ENTRY_BYTES):
            raw_id, signature = (
                document[start : start + _ID_BYTES],
                document[start + _ID_BYTES : start + _ENTRY_BYTES],
            )
            node_id = str(uuid.UUID(bytes=raw_id))
            # Two admin nodes sign the same ID differently. Keeping the smaller signature makes all lists equal.
            if node_id in merged and merged[node_id] <= signature:
                continue
            r, s = int.from_bytes(signature[:_SCALAR_BYTES]), int.from_bytes(signature[_SCALAR_BYTES:])
            if not is_signed_by(authority_key, _PURPOSE + raw_id, encode_dss_signature(r, s)):
                raise _invalid_list_error("was not signed by an admin node of this network")
            merged[node_id] = signature
        return self if merged == self.signatures else RevocationList(merged)


def _invalid_list_error(reason: str) -> Unauthorized:
    return Unauthorized(
        f"The revocation list {reason}.", where="revocation list", hint="Check the node that sent it, or revoke it."
    )
