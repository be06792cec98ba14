"""The states of peers' providers as placement candidates, derived from gossip. Pure."""

import hashlib
import re
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from datetime import datetime

from iarnet.models.network import LIVE_STATUSES, AdvertisedProvider, Peer
from iarnet.models.provider import ADOPTED_NAME_SUFFIX, LOCAL_PROVIDER_ID, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, ProviderLimits, Resources
from iarnet.models.sharing import join_remote_id

_MAX_ID_LENGTH = 63
_PROVIDER_ID = re.compile(r"[a-z0-9][a-z0-9-]{0,62}")
_HOST = re.compile(r"[A-Za-z0-9_.:-]+")
_LOOPBACK_NAMES = ("localhost", "127.0.0.1", "::1")


def describe_peer_providers(
    peers: Sequence[Peer],
    known: Sequence[ProviderInfo],
    reserved_ids: Collection[str],
    *,
    home: str,
    is_trusted: Callable[[str, str], bool],
    now: datetime,
) -> list[ProviderState]:
    """Return a state for each provider that a live member advertises.

    A provider's ID is the peer's name for its local engine, and `{name}-{its ID}` otherwise. A hash is appended if
    that is taken or two peers have the name. While a revoked peer's provider still has the ID, its successor waits.

    Args:
        peers: The peer table.
        known: The providers that keep their IDs, of peers or not.
        reserved_ids: Further IDs that are taken.
        home: This node's name.
        is_trusted: Tells from a member's ID and name whether it may receive secrets.
        now: The states' `seen_at`.
    """
    members = [peer for peer in peers if peer.verified and peer.status in LIVE_STATUSES]
    name_counts = Counter(peer.info.name for peer in members)
    ids = {(info.node_id, info.remote_id): info.id for info in known if info.node_id}
    taken = {*reserved_ids, *(info.id for info in known)}
    inherited = {info.id for info in known if info.is_revoked}
    states: list[ProviderState] = []
    for peer in members:
        for provider in {each.id: each for each in peer.info.providers}.values():
            if not _PROVIDER_ID.fullmatch(provider.id):
                continue
            id = ids.get((peer.info.id, provider.id))
            if not id and derive_plain_id(peer.info.name, provider.id) in inherited:
                continue
            id = id or _derive_id(peer, provider, taken, is_ambiguous=name_counts[peer.info.name] > 1)
            if id:
                taken.add(id)
                info = _describe_provider(id, peer, provider, home, is_trusted(peer.info.id, peer.info.name))
                states.append(_describe_state(info, peer, provider, now))
    return states


def describe_adopted_provider(
    info: ProviderInfo,
    node_id: str,
    node_name: str,
    provider_id: str,
    *,
    origin_id: str,
    known: Sequence[ProviderInfo],
) -> ProviderInfo:
    """Return a member's provider as the adopter of an origin's applications uses it.

    It is a provider of its own, whose ID always has a hash, because it holds other objects than the adopter's scope.

    Args:
        info: Any node's description of the provider.
        node_id: The member that owns it, which may be the adopter.
        node_name: That member's name.
        provider_id: Its ID on that member.
        origin_id: The node that first deployed the applications.
        known: The providers that keep their IDs.
    """
    remote_id = join_remote_id(provider_id, origin_id)
    id = next((each.id for each in known if (each.node_id, each.remote_id) == (node_id, remote_id)), "")
    changes = {
        "id": id or _append_hash(derive_plain_id(node_name, provider_id), f"{node_id}/{remote_id}"),
        "name": _clean_text(f"{provider_id} on {node_name}{ADOPTED_NAME_SUFFIX}"),
        "type": "peer",
        "origin": "discovered",
        "node_id": node_id,
        "remote_id": remote_id,
    }
    return info.model_copy(update=changes)


def derive_plain_id(node_name: str, provider_id: str) -> str:
    """Return the ID that a member's provider has on other nodes unless it is taken."""
    name = re.sub(r"[^a-z0-9]+", "-", node_name.lower()).strip("-") or "peer"
    return name if provider_id == LOCAL_PROVIDER_ID else f"{name}-{provider_id}"


def derive_retired_id(info: ProviderInfo) -> str:
    """Return the ID under which a revoked peer's provider is kept. It has a hash, which frees the plain ID."""
    plain = derive_plain_id(info.node_name, info.remote_id)
    return _append_hash(plain, f"{info.node_id}/{info.remote_id}") if info.id == plain else info.id


def _append_hash(plain: str, key: str) -> str:
    suffix = hashlib.sha256(key.encode()).hexdigest()[:8]
    return f"{plain[: _MAX_ID_LENGTH - len(suffix) - 1]}-{suffix}"


def _derive_id(peer: Peer, provider: AdvertisedProvider, taken: Collection[str], *, is_ambiguous: bool) -> str:
    plain = derive_plain_id(peer.info.name, provider.id)
    if not is_ambiguous and plain not in taken and len(plain) <= _MAX_ID_LENGTH:
        return plain
    unique = _append_hash(plain, f"{peer.info.id}/{provider.id}")
    return "" if unique in taken else unique


def _describe_provider(
    id: str, peer: Peer, provider: AdvertisedProvider, home: str, is_trusted: bool
) -> ProviderInfo:
    # A node without an advertised address calls its own machine `localhost`.
    has_host = _HOST.fullmatch(provider.host) and (peer.info.address or provider.host not in _LOOPBACK_NAMES)
    return ProviderInfo(
        id=id,
        name=f"{provider.id} on {peer.info.name}",
        type="peer",
        origin="discovered",
        host=provider.host if has_host else peer.info.name,
        home=home,
        machine=_clean_text(provider.machine),
        node_id=peer.info.id,
        remote_id=provider.id,
        region=_clean_text(peer.info.region),
        datacenter=_clean_text(peer.info.datacenter),
        attributes=provider.attributes,
        trusted_with_secrets=is_trusted,
        peer_limit=_get_limit(provider),
        peer_device_limits=provider.device_share,
        is_cordoned_by_owner=provider.is_cordoned,
        supported_models=peer.info.supported_models,
        architecture=_clean_text(provider.architecture),
        labels={_clean_text(key): _clean_text(value) for key, value in provider.labels.items()},
        capabilities=provider.capabilities,
    )


def _describe_state(info: ProviderInfo, peer: Peer, provider: AdvertisedProvider, now: datetime) -> ProviderState:
    status = provider.status if peer.status == "alive" else "unreachable"
    problem = ""
    if status == "unreachable":
        problem = f"Node {peer.info.name} " + ("cannot reach it." if peer.status == "alive" else "does not answer.")
    hint = "See `iarnet network peers ls`, and `iarnet providers ls` on that node." if problem else ""
    total = _get_limit(provider)
    used = total.minus(provider.available)
    return ProviderState(
        info=info,
        status=status,
        capacity=Capacity(total=total, used=used, available=total.minus(used), devices=provider.devices),
        health=ProviderHealth(reachable=not problem, problem=problem, hint=hint),
        seen_at=now,
        is_advertised=True,
    )


def _get_limit(provider: AdvertisedProvider) -> Resources:
    return ProviderLimits(**dict(provider.share)).cap(provider.total) if provider.share else provider.total


def _clean_text(text: str) -> str:
    return "".join(char if char.isprintable() else "?" for char in text)
