"""The placement candidates that gossip yields."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.resources import Resources
from iarnet.providers.peer.candidates import derive_retired_id, describe_peer_providers
from iarnet.scheduling.placement.aliases import list_provider_aliases
from iarnet.scheduling.placement.capacity import free_resources

NOW = datetime(2026, 1, 1, tzinfo=UTC)
LOCAL = AdvertisedProvider(id="local-docker", type="docker", host="192.0.2.1")


def create_peer(name: str, *providers: AdvertisedProvider, id: str = "", **changes: Any) -> Peer:
    info = NodeInfo(id=id or f"id-{name}", name=name, providers=providers or (LOCAL,))
    return Peer(**{"info": info, "status": "alive", "last_seen": NOW} | changes)


def describe(*peers: Peer, known: Sequence[ProviderInfo] = ()) -> list[ProviderState]:
    return describe_peer_providers(
        peers, known, ["local-docker", "rack"], home="me", is_trusted=lambda id, name: name == "friend", now=NOW
    )


def list_ids(*peers: Peer, known: Sequence[ProviderInfo] = ()) -> list[str]:
    return [state.info.id for state in describe(*peers, known=known)]


def test_id_is_derived_from_the_names() -> None:
    assert list_ids(create_peer("Box_1", LOCAL, LOCAL.model_copy(update={"id": "gpu"}))) == ["box-1", "box-1-gpu"]


def test_taken_ambiguous_and_long_ids_get_a_hash() -> None:
    twins = create_peer("twin", id="1"), create_peer("twin", id="2")
    ids = list_ids(create_peer("rack"), create_peer("local-docker"), *twins, create_peer("x" * 80))
    assert [id[:-9] for id in ids] == ["rack", "local-docker", "twin", "twin", "x" * 54]
    assert len(set(ids)) == 5


def test_id_stays_when_another_peer_takes_the_name() -> None:
    first, second = create_peer("twin", id="1"), create_peer("twin", id="2")
    known = [state.info for state in describe(first)]
    assert [id == "twin" for id in list_ids(second, first, known=known)] == [False, True]


def test_successor_waits_for_the_id_of_a_revoked_peer() -> None:
    (old,) = (state.info.model_copy(update={"is_revoked": True}) for state in describe(create_peer("m2", id="1")))
    retired, successor = old.model_copy(update={"id": derive_retired_id(old)}), create_peer("m2", id="2")
    assert list_ids(successor, known=[old, retired]) == []
    assert list_ids(successor, known=[retired]) == ["m2"]
    assert derive_retired_id(retired) == retired.id


def test_adopted_constraints_select_the_successor_of_a_revoked_peer() -> None:
    old = ProviderInfo(id="m2-1111", name="old", type="peer", is_revoked=True)
    new, recorded = ProviderInfo(id="m2-2222", name="new", type="peer"), {"local-docker": old.id}
    assert list_provider_aliases([old], recorded) == recorded
    assert list_provider_aliases([old, new], recorded) == {"m2": new.id, "local-docker": new.id}


def test_only_live_members_with_valid_provider_ids_are_candidates() -> None:
    odd = create_peer("odd", LOCAL.model_copy(update={"id": "../x"}))
    peers = create_peer("stranger", verified=False), create_peer("gone", status="dead"), odd
    assert [(s.info.id, s.status) for s in describe(*peers, create_peer("slow", status="suspect"))] == [
        ("slow", "unreachable")
    ]


def test_trust_is_this_nodes_decision() -> None:
    assert [s.info.trusted_with_secrets for s in describe(create_peer("friend"), create_peer("b"))] == [True, False]


def test_free_capacity_never_exceeds_the_total() -> None:
    claims = {"total": Resources(memory_bytes=100), "available": Resources(memory_bytes=10**12)}
    (state,) = describe(create_peer("liar", LOCAL.model_copy(update=claims)))
    assert free_resources(state).memory_bytes == 100


def test_free_capacity_never_exceeds_the_share_of_one_member() -> None:
    total = Resources(memory_bytes=100)
    claims = {"total": total, "available": total, "share": Resources(memory_bytes=30)}
    (state,) = describe(create_peer("box", LOCAL.model_copy(update=claims)))
    assert free_resources(state).memory_bytes == 30
