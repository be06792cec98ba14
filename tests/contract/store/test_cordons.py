"""A cordon is independent of the states that monitors and gossip write."""

from iarnet.models.provider import ProviderRegistration
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock, provider_state


async def save_and_check(store: SqlStore, clock: ManualClock, *, by_owner: bool = False) -> bool:
    clock.advance(1)
    state = provider_state(clock)
    info = state.info.model_copy(update={"is_cordoned_by_owner": by_owner})
    await store.providers.save_state(state.model_copy(update={"info": info, "is_cordoned": True}))
    return (await store.providers.list_states())[0].is_cordoned


async def test_cordon_outlives_the_state_but_not_the_registration(store: SqlStore, clock: ManualClock) -> None:
    assert not await save_and_check(store, clock)
    assert await save_and_check(store, clock, by_owner=True)
    for _ in range(2):
        await store.providers.set_cordoned("box", is_cordoned=True)
    await store.providers.unregister("box")
    assert await save_and_check(store, clock)
    await store.providers.register(ProviderRegistration(id="box", name="Box", type="docker"))
    await store.providers.unregister("box")
    assert not await save_and_check(store, clock)


async def test_cordon_of_a_peer_covers_its_adopted_applications(store: SqlStore, clock: ManualClock) -> None:
    state = provider_state(clock)
    for id, node_id, remote_id in (("a", "a", "docker"), ("a-1", "a", "docker@x"), ("b-1", "b", "docker@x")):
        info = state.info.model_copy(update={"id": id, "node_id": node_id, "remote_id": remote_id})
        await store.providers.save_state(state.model_copy(update={"info": info}))
    await store.providers.set_cordoned("a", is_cordoned=True)
    assert {each.info.id for each in await store.providers.list_states() if each.is_cordoned} == {"a", "a-1"}
