"""What the origin and the adopter of an application may do on an owner."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path

import pytest

from iarnet.errors import ProviderUnavailable, StaleEpoch
from iarnet.federation.sharing.controlled_provider import ControlledProvider
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.providers.memory.provider import MemoryProvider
from tests.contract.store.builders import ManualClock, spec
from tests.support.network.control_records import CREATED_AT
from tests.support.stores import new_store

ADOPTION = ControlClaim(
    origin_id="origin",
    origin_name="origin",
    app="shop",
    created_at=CREATED_AT,
    controller_id="adopter",
    controller_name="adopter",
    epoch=9,
)


@pytest.fixture
async def table(tmp_path: Path) -> AsyncIterator[ControlTable]:
    """Yield the table of an owner which knows that `shop` was adopted."""
    async with aclosing(await new_store(tmp_path / "iarnet.db", ManualClock())) as store:
        table = ControlTable(store.controls, "owner")
        await table.save(ControlEntry(record=ControlRecord(claim=ADOPTION, certificate="", signature="")))
        yield table


async def test_adopter_waits_until_the_calls_of_its_predecessor_have_ended(table: ControlTable) -> None:
    table.yielding.add(ADOPTION.key)
    assert isinstance(table.find_refusal("adopter", ADOPTION.key, as_adopter=True), ProviderUnavailable)
    assert isinstance(table.find_refusal("origin", ADOPTION.key, as_adopter=False), StaleEpoch)

    table.yielding.clear()
    assert table.find_refusal("adopter", ADOPTION.key, as_adopter=True) is None
    assert isinstance(table.find_refusal("rival", ADOPTION.key, as_adopter=True), StaleEpoch)


async def test_origin_can_remove_nothing_of_an_adopted_application(table: ControlTable) -> None:
    provider = MemoryProvider()
    instance = await provider.deploy(spec())
    provider.volumes = {"shop/db/data", "blog/db/data"}
    origin = ControlledProvider(provider, lambda app: table.find_refusal("origin", ("origin", app), as_adopter=False))

    # A high epoch passes the provider's own fence.
    with pytest.raises(StaleEpoch, match="adopted by node adopter"):
        await origin.remove(instance.name, 2**50)
    with pytest.raises(StaleEpoch, match="adopted by node adopter"):
        await origin.release("shop", 2**50, ("db/data",))
    await origin.release("blog", 1, ("db/data",))

    assert await provider.inspect(instance.name)
    assert provider.volumes == {"shop/db/data"}
