"""The models of the whole network. Gossip carries their names, and members are asked for the details."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

from pydantic import Field, TypeAdapter, ValidationError

from iarnet.errors import IarnetError
from iarnet.inference.base import LocalReplicas
from iarnet.inference.router import MemberDirectory
from iarnet.models.inference import ModelReplica, ReplicaStatus, describe_distrust
from iarnet.models.network import LIVE_STATUSES, Member, Peer
from iarnet.network.base import PeerCalls, PeerMethods
from iarnet.network.compatibility import (
    VERSION_HINT,
)

_METHOD = "inference.list_replicas"
_CALL_TIMEOUT_S = 2.0
_MAX_REPLICAS = 1024
_MAX_TEXT_LENGTH = 64
_REPLICAS: TypeAdapter[list[ModelReplica]] = TypeAdapter(
    Annotated[list[ModelReplica], Field(max_length=_MAX_REPLICAS)]
)


@dataclass(frozen=True)
class ModelCatalog:
    """Lists the replicas of this node and of the members."""

    replicas: LocalReplicas
    members: MemberDirectory
    calls: PeerCalls

    def register(self, methods: PeerMethods) -> None:
        """Let members list the replicas that are offered to them."""
        methods.add_call(_METHOD, self._answer_member)

    async def list_replicas(self, model: str | None = None) -> list[ModelReplica]:
        """Return the replicas of all models or of one, by model. A silent member delays this by at most 2 s."""
        owners = [each for each in self._list_owners() if model in (None, *each.info.supported_models)]
        remote = await asyncio.gather(*map(self._ask_member, owners))
        found = [*self.replicas.list_replicas(), *(replica for each in remote for replica in each)]
        return sorted((each for each in found if model in (None, each.model)), key=lambda each: each.model)

    def list_known_replicas(self) -> list[ModelReplica]:
        """Return this node's replicas, and one for each model that a member advertises. Performs no I/O."""
        remote = (each for peer in self._list_owners() for each in _describe_advertised(peer, *self._judge(peer)))
        return [*self.replicas.list_replicas(), *remote]

    def _list_owners(self) -> list[Peer]:
        peers = (each for each in self.members.list_peers() if each.verified and each.info.supported_models)
        return sorted((each for each in peers if each.status not in ("left", "revoked")), key=lambda p: p.info.name)

    def _judge(self, peer: Peer) -> tuple[ReplicaStatus, str]:
        if not self.members.is_trusted_with_secrets(peer.info.id, peer.info.name):
            return "untrusted", describe_distrust(peer.info.name)
        if peer.status not in LIVE_STATUSES:
            return "unreachable", f"Node {peer.info.name} is {peer.status}. See `iarnet network peers ls`."
        return "ready", ""

    async def _ask_member(self, peer: Peer) -> list[ModelReplica]:
        status, message = self._judge(peer)
        if status != "ready":
            return _describe_advertised(peer, status, message)
        try:
            reply = await self.calls.call(peer.info.id, _METHOD, timeout_s=_CALL_TIMEOUT_S)
            listed = _REPLICAS.validate_json(reply, extra="ignore")
        except IarnetError as error:
            return _describe_advertised(peer, "unreachable", f"{error.message} {error.hint}".strip())
        except ValidationError:
            message = f"Node {peer.info.name} sent an invalid list. {VERSION_HINT}"
            return _describe_advertised(peer, "unreachable", message)
        # Requests are routed by gossip, so a model that it lacks cannot be called.
        return [_sanitize(each, peer.info.name) for each in listed if each.model in peer.info.supported_models]

    async def _answer_member(self, _caller: Member, _provider_id: str, _payload: bytes) -> bytes:
        offered = [each for each in self.replicas.list_replicas() if self.replicas.is_offered(each.model)]
        return _REPLICAS.dump_json([each.model_copy(update={"message": ""}) for each in offered[:_MAX_REPLICAS]])


def select_preferred_replica(
    replicas: Sequence[ModelReplica], preferred: Sequence[str], node: str
) -> ModelReplica | None:
    """Return a ready replica of a preferred model: one on `node` if possible, and then the earliest preference."""
    ready = (each for each in replicas if each.status == "ready" and each.model in preferred)
    return min(ready, key=lambda each: (each.node != node, preferred.index(each.model)), default=None)


def _describe_advertised(peer: Peer, status: ReplicaStatus, message: str) -> list[ModelReplica]:
    models = dict.fromkeys(peer.info.supported_models)
    return [ModelReplica(model=model, node=peer.info.name, status=status, message=message) for model in models]


def _sanitize(replica: ModelReplica, node: str) -> ModelReplica:
    texts = replica.model_dump(include={"server", "engine", "provider"})
    clean = {key: "".join(filter(str.isprintable, text[:_MAX_TEXT_LENGTH])) for key, text in texts.items()}
    message = "" if replica.status == "ready" else f"See `iarnet models show {replica.model}` on {node}."
    return replica.model_copy(update=clean | {"node": node, "message": message})
