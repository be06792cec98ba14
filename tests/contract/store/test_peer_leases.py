"""Contract of the repository of the leases granted to other members."""

from datetime import UTC, datetime, timedelta

from iarnet.models.sharing import PeerLease, Scope
from iarnet.store.sql import SqlStore

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def build_lease(origin: str, provider: str) -> PeerLease:
    scope = Scope(origin_id=origin, provider_id=provider)
    names = {"app": "shop", "origin_name": origin, "controller_id": origin}
    return PeerLease(id=scope.derive_lease_id("shop"), scope=scope, created_at=NOW, renewed_at=NOW, **names)


async def test_saves_replaces_and_deletes(store: SqlStore) -> None:
    lease = build_lease("a", "p")
    await store.peer_leases.save(lease)
    await store.peer_leases.save(evicted := lease.model_copy(update={"state": "evicted"}))
    assert await store.peer_leases.list() == [evicted]
    await store.peer_leases.delete(lease.id)
    assert await store.peer_leases.find(lease.id) is None


async def test_renews_only_one_scope(store: SqlStore) -> None:
    renewed, *others = build_lease("a", "p"), build_lease("a", "q"), build_lease("b", "p")
    for lease in (renewed, *others):
        await store.peer_leases.save(lease)
    await store.peer_leases.renew(renewed.scope, later := NOW + timedelta(minutes=1))
    assert await store.peer_leases.list("a", "p") == [renewed.model_copy(update={"renewed_at": later})]
    assert [await store.peer_leases.find(lease.id) for lease in others] == others


async def test_renews_only_the_leases_of_one_controller(store: SqlStore) -> None:
    own = build_lease("a", "p")
    adopted = own.model_copy(update={"id": "adopted", "controller_id": "admin"})
    for lease in (own, adopted):
        await store.peer_leases.save(lease)
    await store.peer_leases.renew(own.scope, later := NOW + timedelta(minutes=1), "admin")
    assert await store.peer_leases.list() == [adopted.model_copy(update={"renewed_at": later}), own]
