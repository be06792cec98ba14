"""Contract of the provider repository."""

import asyncio

import pytest

from iarnet.errors import AlreadyExists
from iarnet.models.provider import ProviderRegistration, ProviderState
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock, provider_state


async def test_rejects_different_registration_with_same_id(store: SqlStore, clock: ManualClock) -> None:
    registration = ProviderRegistration(id="box", name="Box", type="docker", url="tcp://box:2376", labels={"a": "b"})
    await store.providers.register(registration)
    await store.providers.register(registration)
    with pytest.raises(AlreadyExists, match="box") as raised:
        await store.providers.register(registration.model_copy(update={"url": "tcp://other:2376"}))
    assert raised.value.hint
    assert await store.providers.list_registrations() == [registration]
    await store.providers.save_state(provider_state(clock))
    await store.providers.unregister("box")
    await store.providers.unregister("box")
    assert await store.providers.list_registrations() == await store.providers.list_states() == []


async def test_keeps_most_recent_provider_state(store: SqlStore, clock: ManualClock) -> None:
    older = provider_state(clock)
    clock.advance(1)
    newer = provider_state(clock).model_copy(update={"status": "unreachable"})
    await store.providers.save_state(newer)
    await store.providers.save_state(older)
    assert await store.providers.list_states() == [newer]


async def test_first_node_to_claim_provider_owns_it(store: SqlStore, clock: ManualClock) -> None:
    def state_with_home(home: str) -> ProviderState:
        seen = provider_state(clock)
        return seen.model_copy(update={"info": seen.info.model_copy(update={"home": home})})

    homes = await asyncio.gather(*(store.providers.claim_home(state_with_home(f"node-{n}")) for n in range(8)))
    assert len(set(homes)) == 1
    assert await store.providers.claim_home(state_with_home("late")) == homes[0]
    await store.providers.unregister("box")
    assert await store.providers.claim_home(state_with_home("late")) == "late"
