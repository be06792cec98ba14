"""Hostile members. Each has a valid certificate and runs the real protocol, but misbehaves in some of these ways."""

from dataclasses import replace

from iarnet.network.gossip.messages import (
    Ack,
    Entry,
    Hello,
    Message,
    Ping,
    PingReply,
    Revocations,
    Suspicion,
    Update,
)
from iarnet.network.gossip.table import Record
from iarnet.network.gossip_codec import SUSPICION_PURPOSE, Notary, encode_message
from iarnet.rpc import gossip_pb2 as pb
from tools.chaos.gossip.credentials import Authority
from tools.chaos.gossip.world import Host, World

BEHAVIORS = ("forge", "replay", "drop", "accuse", "vouch", "equivocate")


class Adversary:
    """Makes a host hostile.

    forge: Sends entries, suspicions and revocations in the name of others, and garbage.
    replay: Sends old entries and suspicions of any member.
    drop: Answers pings and publishes its own entry, but passes nothing on.
    accuse: Signs suspicions of members that run.
    vouch: Claims that every indirect probe succeeded.
    equivocate: Tells different neighbors different things about itself.
    """

    def __init__(self, world: World, host: Host, behaviors: list[str], archive: list[Entry | Suspicion]) -> None:
        self._world = world
        self._host = host
        self._behaviors = behaviors
        self._archive = archive
        self._notary = Notary(host.credentials)
        host.rewrite = self._rewrite
        self._schedule_attack()

    def _schedule_attack(self) -> None:
        self._world.schedule(self._world.rng.uniform(0.5, 12), self._attack)

    def _rewrite(self, message: Message) -> Message | None:
        if isinstance(message, PingReply) and "vouch" in self._behaviors:
            return PingReply(message.nonce, self._notary.sign_challenge(message.nonce))
        if "drop" not in self._behaviors or isinstance(message, Ping | Ack):
            return message
        if isinstance(message, Hello):
            return message._replace(is_full=False)  # to attract links
        if isinstance(message, Update):
            return Update(tuple(entry for entry in message.entries if entry.claim.info.id == self._host.id))
        return None

    def _attack(self) -> None:
        self._schedule_attack()
        rng, host = self._world.rng, self._host
        if not host.gate or not host.ends:
            return
        victim = rng.choice(list(host.core.table.records.values()))
        behavior = rng.choice(self._behaviors)
        for end in rng.sample(list(host.ends.values()), min(2, len(host.ends))):
            if behavior == "forge" and victim.node_id != host.id:
                self._world.send(end, self._forge(victim))
            elif behavior == "replay" and self._archive:
                old = rng.choices(self._archive, k=20)
                entries = tuple(item for item in old if isinstance(item, Entry))
                suspicions = tuple(item for item in old if isinstance(item, Suspicion))
                self._world.send(end, encode_message(Update(entries, suspicions)))
            elif behavior == "accuse":
                suspicion = self._notary.sign_suspicion(victim.node_id, victim.entry.claim.version)
                self._world.send(end, encode_message(Update(suspicions=(suspicion,))))
            elif behavior == "equivocate":
                claim = host.core.table.records[host.id].entry.claim
                info = claim.info.model_copy(update={"region": str(rng.random())})
                entry = self._notary.sign_claim(replace(claim, info=info, version=claim.version + 1))
                self._world.send(end, encode_message(Update((entry,))))

    def _forge(self, victim: Record) -> bytes:
        rng, own = self._world.rng, self._host.credentials
        claim = replace(victim.entry.claim, version=victim.entry.claim.version + 1000, has_left=rng.random() < 0.5)
        match rng.randrange(7):
            case 0:  # the victim's entry, signed with the attacker's key
                return encode_message(Update((self._notary.sign_claim(claim),)))
            case 1:  # the victim's entry and signature, with a changed body
                signed = pb.Signed.FromString(victim.entry.encoded)
                body = pb.Claim.FromString(signed.body)
                body.version, body.has_left = claim.version, True
                signed.body = body.SerializeToString()
                return pb.Envelope(update=pb.Update(entries=[signed.SerializeToString()])).SerializeToString()
            case 2:  # the attacker's entry, with the victim's name
                info = claim.info.model_copy(update={"id": own.member.id})
                version = self._host.core.context.time_ms + 10**7
                return encode_message(Update((self._notary.sign_claim(replace(claim, info=info, version=version)),)))
            case 3:  # a suspicion in another member's name
                accuser = rng.choice(self._world.hosts).id
                forged = pb.Suspicion(
                    node_id=victim.node_id,
                    version=victim.entry.claim.version,
                    accuser=accuser,
                    certificate=own.certificate,
                ).SerializeToString()
                signed = pb.Signed(body=forged, signature=own.sign(SUSPICION_PURPOSE + forged))
                return pb.Envelope(update=pb.Update(suspicions=[signed.SerializeToString()])).SerializeToString()
            case 4:  # a certificate of another network
                stranger = Authority().issue("stranger")
                stranger.certificate = b"foreign"
                return encode_message(Update((Notary(stranger).sign_claim(claim),)))
            case 5:
                return encode_message(Revocations(victim.node_id.encode()))
        return rng.randbytes(rng.randrange(1, 200))
