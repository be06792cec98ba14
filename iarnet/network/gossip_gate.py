"""The checks between untrusted bytes and the gossip core. They use no sockets, so the simulation runs them too."""

from contextlib import suppress
from random import Random

from iarnet.errors import CertificateRetired, Forbidden, IarnetError, InvalidInput, Unauthorized
from iarnet.models.gossip import Preset
from iarnet.models.network import NodeInfo
from iarnet.network.base import NodeCredentials
from iarnet.network.gossip.context import Context
from iarnet.network.gossip.core import GossipCore
from iarnet.network.gossip.messages import CaRotation, Close, PingReply, Revocations, Send, Update
from iarnet.network.gossip.table import Table
from iarnet.network.gossip_codec import (
    MAX_INFO_BYTES,
    Notary,
    UnverifiedUpdate,
    decode_message,
    encode_info,
    find_mode,
    hash_bytes,
)

QUARANTINE_S = 60.0
"""How long a member that sent a forged or malformed message gets no link."""

# Longer than the pause between two dials of a peer, so that a lasting refusal stays visible.
_REFUSAL_LIFETIME_S = 900.0


class GossipGate:
    """Admits links and verifies messages for `core`. Other inputs, and all effects, use `core` directly.

    Attributes:
        refusals: Why this node and a peer have no link, by node ID. An item ends with a new link, or by age.
    """

    def __init__(
        self,
        credentials: NodeCredentials,
        preset: Preset,
        rng: Random,
        *,
        now: float,
        wall_offset_s: float,
        table: Table | None = None,
    ) -> None:
        self._credentials = credentials
        self._notary = Notary(credentials)
        self._certificate = credentials.certificate
        self._revocations = b""
        self._rotation = credentials.rotation_document
        self._link_certificates: dict[int, bytes] = {}
        self._quarantine: dict[str, float] = {}
        self._admission_at = now + preset.timeout_s
        self.refusals: dict[str, IarnetError] = {}
        self._refused_at: dict[str, float] = {}
        member = credentials.member
        context = Context(member.id, preset, rng, self._notary, now, wall_offset_s)
        self.core = GossipCore(context, NodeInfo(id=member.id, name=member.name, mode=find_mode(member)), table)
        self._spread_revocations()

    def publish(self, info: NodeInfo) -> int:
        """Advertise `info` under the certificate's identity, and return how many providers did not fit an entry."""
        member = self._credentials.member
        fitted = info.model_copy(update={"id": member.id, "name": member.name, "mode": find_mode(member)})
        while fitted.providers and len(encode_info(fitted)) > MAX_INFO_BYTES:
            fitted = fitted.model_copy(update={"providers": fitted.providers[:-1]})
        self.core.publish(fitted)
        return len(info.providers) - len(fitted.providers)

    def refresh_credentials(self) -> None:
        """Spread a changed CA, certificate or revocation list, and close the links that are no longer admitted."""
        self._spread_rotation()
        if self._credentials.certificate != self._certificate:
            self._certificate = self._credentials.certificate
            self.publish(self.core.publisher.info)
            self.core.publisher.is_pending = True
        # The list is sent first, so that a revoked neighbor learns why it loses its link.
        self._spread_revocations()
        self._check_admission()

    def tick(self) -> None:
        """Do what is due. Certificates expire without notice, so links are checked periodically."""
        context = self.core.context
        if context.now >= self._admission_at:
            self._admission_at = context.now + context.preset.timeout_s
            self.refresh_credentials()
        self.core.tick()

    def open_link(self, link: int, peer_id: str, certificate: bytes, address: str = "") -> None:
        """Use a new link or close it. `address` is what this node dialed, if it did."""
        context = self.core.context
        if error := self._find_refusal(peer_id, certificate):
            context.effects.append(Close(link, error.message))
            self.core.fail_dial(address)
            self.record_refusal(peer_id, error)
            return
        self.refusals.pop(peer_id, None)
        self._link_certificates[link] = certificate
        if self._rotation and not self._credentials.is_current(certificate):  # the handshake preceded the rotation
            context.effects.append(Send(link, CaRotation(self._rotation)))
        self.core.open_link(link, peer_id, address)

    def record_refusal(self, node_id: str, error: IarnetError) -> None:
        """Remember why a known peer has no link."""
        if self.core.table.get(node_id) and node_id != self.core.context.node_id:
            self.refusals[node_id], self._refused_at[node_id] = error, self.core.context.now
            self.core.table.changed[node_id] = None

    def receive(self, link: int, data: bytes) -> IarnetError | None:
        """Process a message. If it is forged or malformed, close its link and return the error.

        An honest member forwards only what it has verified, so the neighbor is at fault whoever made the message.
        """
        core = self.core
        neighbor = core.overlay.links.get(link)
        if neighbor is None:
            return None
        try:
            self._deliver(link, data)
        except (InvalidInput, Unauthorized) as error:
            self._quarantine[neighbor.peer_id] = core.context.now + QUARANTINE_S
            self.record_refusal(neighbor.peer_id, error)
            for sibling in list(core.overlay.by_peer.get(neighbor.peer_id, ())):
                core.close_link(sibling.link, error.message)
            return error
        return None

    def _deliver(self, link: int, data: bytes) -> None:
        message = decode_message(data)
        if message is None:
            return
        if isinstance(message, UnverifiedUpdate):
            self._deliver_update(link, message)
        elif isinstance(message, CaRotation):
            if self._credentials.add_rotation(message.document):
                self.refresh_credentials()
        elif isinstance(message, Revocations) and self._credentials.add_revocations(message.document):
            self.refresh_credentials()
        else:
            self.core.receive(link, self._verify_reply(message) if isinstance(message, PingReply) else message)

    def _deliver_update(self, link: int, update: UnverifiedUpdate) -> None:
        # The version check comes first, because most copies of an update are duplicates and verifying is slow.
        core, is_revoked = self.core, self._credentials.is_revoked
        for entry in update.entries:
            node_id = entry.claim.node_id
            if core.wants_entry(node_id, entry.claim.version, entry.digest) and not is_revoked(node_id):
                with suppress(CertificateRetired):  # the neighbor may have verified it before the rotation
                    core.receive(link, Update(entries=(self._notary.verify_entry(entry),)))
        for suspicion in update.suspicions:
            body = suspicion.suspicion
            if core.wants_suspicion(body.node_id, body.version, body.accuser) and not is_revoked(body.accuser):
                with suppress(CertificateRetired):
                    core.receive(link, Update(suspicions=(self._notary.verify_suspicion(suspicion),)))

    def _verify_reply(self, reply: PingReply) -> PingReply:
        """Treat a wrong signature as no answer. The target may have made it, so the helper is not at fault."""
        target = self.core.detector.find_target(reply.nonce)
        if target is None or not reply.signature:
            return PingReply(reply.nonce)
        try:
            self._notary.verify_challenge(target.entry, reply.nonce, reply.signature)
        except Unauthorized:
            return PingReply(reply.nonce)
        return reply

    def _spread_rotation(self) -> None:
        """Send a new rotation first. Links are ordered, so a neighbor can then verify everything that follows."""
        if (document := self._credentials.rotation_document) == self._rotation:
            return
        self._rotation, core = document, self.core
        for neighbor in core.overlay.links.values():
            core.overlay.send(neighbor, CaRotation(document))
        for record in list(core.table.records.values()):
            if record.status == "revoked" and not self._credentials.is_revoked(record.node_id):
                core.reinstate(record)
        self._quarantine.clear()
        self._spread_revocations(force=True)

    def _spread_revocations(self, *, force: bool = False) -> None:
        if (document := self._credentials.revocations) != self._revocations or force:
            self._revocations = document
            revoked = [node_id for node_id in self.core.table.records if self._credentials.is_revoked(node_id)]
            self.core.set_revocations(document, hash_bytes(document), revoked)

    def _check_admission(self) -> None:
        core = self.core
        self._quarantine = {i: until for i, until in self._quarantine.items() if until > core.context.now}
        for node_id in [i for i, time in self._refused_at.items() if core.context.now - time > _REFUSAL_LIFETIME_S]:
            del self._refused_at[node_id]
            self.refusals.pop(node_id, None)
            core.table.changed[node_id] = None
        self._link_certificates = {link: self._link_certificates[link] for link in core.overlay.links}
        for link, neighbor in list(core.overlay.links.items()):
            if error := self._find_refusal(neighbor.peer_id, self._link_certificates[link]):
                if self._is_renewed(neighbor.peer_id, link):
                    continue
                self.record_refusal(neighbor.peer_id, error)
                core.close_link(link, error.message)

    def _is_renewed(self, peer_id: str, link: int) -> bool:
        """Let a link outlive the certificate that opened it if the peer has published an admitted one."""
        record = self.core.table.get(peer_id)
        if record is None or self._find_refusal(peer_id, record.entry.certificate):
            return False
        self._link_certificates[link] = record.entry.certificate
        return True

    def _find_refusal(self, peer_id: str, certificate: bytes) -> IarnetError | None:
        try:
            member = self._credentials.admit(certificate)
        except (Unauthorized, Forbidden) as error:
            return error
        if peer_id == self.core.context.node_id:
            return Forbidden("A node cannot have a link to itself.", where=member.name, hint="Use another address.")
        if self._quarantine.get(peer_id, 0.0) > self.core.context.now:
            return Forbidden(
                f"Node {member.name} sent a forged or malformed message and is refused for {QUARANTINE_S:g} s.",
                where=member.name,
                hint="Check that node, or revoke it.",
            )
        return None
