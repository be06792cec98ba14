"""Replaces the network's CA on one member, at an operator's request or by another node's statement.

Each change is synchronous and writes the membership file once, so a crash leaves either the old CA or the new one.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from datetime import datetime, timedelta
from typing import Any

from iarnet.errors import Conflict, InvalidInput, Unauthorized
from iarnet.models.membership import KeptMember, RotationCandidate
from iarnet.models.network import KEY_ID_LENGTH, Peer
from iarnet.network.membership import certificates
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.member_directory import MemberDirectory
from iarnet.network.membership.revocations import MAX_REVOCATIONS, RevocationList
from iarnet.network.membership.rotation import (
    NEW_RECOVERY_KEY_HINT,
    Rotation,
    derive_public_key,
    is_authorized,
    parse_rotation,
    sign_rotation,
)
from iarnet.network.membership.state import MembershipFiles

# The old key can fill the revocation list with invented IDs, which must not fill the new one too.
_MAX_CARRIED_REVOCATIONS = MAX_REVOCATIONS // 2


class Rotator:
    """Creates and accepts rotations. Every method that stores one can raise `StoreUnavailable`."""

    def __init__(self, files: MembershipFiles, credentials: Credentials, directory: MemberDirectory) -> None:
        self._files = files
        self._credentials = credentials
        self._directory = directory

    def list_candidates(self, peers: Sequence[Peer]) -> list[RotationCandidate]:
        """Return the other nodes in `peers` and in this node's records, by name. The last entry of a peer counts."""
        recorded = self._directory.list_recorded_names()
        known = {peer.info.id: peer for peer in peers if peer.verified}
        key_id = self._files.enrollment.recovery_public_key[:KEY_ID_LENGTH]
        candidates = []
        for node_id in (recorded.keys() | known.keys()) - {self._credentials.member.id}:
            peer = known.get(node_id)
            name = peer.info.name if peer else recorded[node_id]
            admin = peer.info.mode == "Master" if peer else self._directory.is_admin(node_id)
            candidate = RotationCandidate(
                id=node_id,
                name=name,
                admin=admin,
                status="revoked" if self._credentials.is_revoked(node_id) else peer.status if peer else "unknown",
                needs_confirmation=admin or recorded.get(node_id) != name,
                lacks_recovery_key=peer is not None and peer.info.recovery_key_id != key_id,
            )
            candidates.append(candidate)
        return sorted(candidates, key=lambda each: (each.name, each.id))

    def check_request(self, recovery_key: str, others: Sequence[KeptMember], peers: Sequence[Peer]) -> None:
        """Check that a rotation which keeps this node and `others` would be accepted by them.

        Raises:
            InvalidInput: The recovery key is wrong, or a name or ID is invalid or appears twice.
            Conflict: This node or a running member does not trust the recovery key.
        """
        own, public_key = self._credentials.member, self._files.enrollment.recovery_public_key
        if not public_key:
            raise Conflict("This node trusts no recovery key.", where="recovery key", hint=NEW_RECOVERY_KEY_HINT)
        if derive_public_key(recovery_key) != public_key:
            hint = f"If the key is lost, the network needs a new one. {NEW_RECOVERY_KEY_HINT}"
            raise InvalidInput("This is not the recovery key that this node trusts.", where="recovery key", hint=hint)
        counts = Counter([own.id, own.name, *(text for each in others for text in (each.id, each.name))])
        if repeated := [text for text, count in counts.items() if count > 1]:
            hint = "Compare the IDs with `iarnet network show` on each node, and exclude the impostor."
            raise InvalidInput(f"Two members would have the name or ID {repeated[0]}.", where="members", hint=hint)
        for each in others:
            if not certificates.is_node_id(each.id) or certificates.is_node_id(each.name):
                hint = "Use the name and the ID that `iarnet network show` shows on that node."
                raise InvalidInput(f"The name or ID of {each.name} is invalid.", where="members", hint=hint)
        kept = (each for each in self.list_candidates(peers) if each.id in counts)
        if names := [each.name for each in kept if each.lacks_recovery_key and each.status == "alive"]:
            raise Conflict(
                f"These members do not trust the recovery key, and would be cut off: {', '.join(names)}.",
                where="recovery key",
                hint=f"Run `iarnet network rotate-ca --trust-recovery-key {public_key}` on each of them.",
            )

    def rotate(
        self,
        recovery_key: str,
        others: Sequence[KeptMember],
        peers: Sequence[Peer],
        *,
        join_address: str,
        now: datetime,
        lifetime: timedelta,
    ) -> None:
        """Create a CA with this node as an admin node, after `check_request`, and revoke all nodes but `others`."""
        credentials, authority = self._credentials, certificates.create_authority(now)
        own, previous = credentials.member, credentials.rotation
        rotation = Rotation(
            created_at=max(now, previous.created_at + timedelta(seconds=1)) if previous else now,
            authority=authority.certificate,
            retired=credentials.authorities,
            members=(KeptMember(id=own.id, name=own.name, admin=True), *others),
            issuer_id=own.id,
            issuer_address=join_address,
        )
        known = dict.fromkeys([*(each.id for each in self.list_candidates(peers)), *credentials.list_revoked()])
        revocations = RevocationList()
        for node_id in [each for each in known if each not in rotation.members_by_id][:_MAX_CARRIED_REVOCATIONS]:
            revocations = revocations.add(node_id, authority.key)
        self._store(
            sign_rotation(rotation, recovery_key),
            known,
            authority_key=certificates.encode_private_key(authority.key),
            certificate=authority.issue(
                self._files.key.public_key(), own.name, admin=True, now=now, lifetime=lifetime
            ),
            revocations=revocations.document,
        )

    def accept(self, document: bytes) -> bool:
        """Switch to the CA in another node's document if it is newer, and return whether it was.

        Raises:
            Unauthorized: The recovery key that this node trusts did not sign it.
        """
        enrollment, credentials = self._files.enrollment, self._credentials
        if document == enrollment.rotation:
            return False
        if not is_authorized(document, enrollment.recovery_public_key):
            # The hint names no key, because the sender may be the attacker.
            raise Unauthorized(
                "A node announced a new CA that this node's recovery key has not authorized.",
                where="recovery key",
                hint="If you replaced the recovery key, run `iarnet network rotate-ca --trust-recovery-key "
                "PUBLIC_KEY` here. Otherwise, that node may be compromised.",
            )
        rotation, current = parse_rotation(document), credentials.rotation
        if rotation.retired[:1] != credentials.authorities[:1] or rotation.authority in credentials.authorities:
            return False
        is_older = current and (rotation.created_at, rotation.authority) < (current.created_at, current.authority)
        # A statement of a replaced recovery key has no rank: a thief could have dated it far in the future.
        if is_older and is_authorized(enrollment.rotation, enrollment.recovery_public_key):
            return False
        self._store(document, {*self._directory.list_names(), *credentials.list_revoked()})
        return True

    def list_pending_names(self, peers: Sequence[Peer]) -> list[str]:
        """Return the kept members that are not known to have a certificate from the current CA."""
        credentials = self._credentials
        if credentials.rotation is None:
            return []
        done = {peer.info.id for peer in peers if peer.info.ca_id == credentials.authority_id}
        if credentials.is_current(credentials.certificate):
            done.add(credentials.member.id)
        members = credentials.rotation.members
        return sorted(each.name for each in members if each.id not in done and not credentials.is_revoked(each.id))

    def _store(self, document: bytes, known_ids: Collection[str], **issued: Any) -> None:
        old, rotation = self._files.enrollment, parse_rotation(document)
        admins = {each.id for each in rotation.members if each.admin}
        changes = {
            "rotation": document,
            "authority": rotation.authority,
            "authority_key": b"",
            "retired_keys": tuple(filter(None, (*old.retired_keys, old.authority_key))),
            # The old key may have revoked honest members, so only the statement decides who stays.
            "revocations": b"",
            "excluded": tuple(sorted(set(known_ids) - rotation.members_by_id.keys())),
            "tokens": {},
            "admin_addresses": {id: address for id, address in old.admin_addresses.items() if id in admins}
            | {rotation.issuer_id: rotation.issuer_address},
            "rotation_sources": (rotation.issuer_address,),
        }
        self._files.update_enrollment(**changes | issued)
        self._credentials.load(self._files.enrollment)
