"""Contract of the repository of control entries."""

import pytest

from iarnet.errors import AlreadyExists
from iarnet.models.control import AppState, ControlEntry
from iarnet.models.deployment import Deployment
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.source import GitSource
from iarnet.store.sql import SqlStore
from tests.support.network.control_records import CREATED_AT, build_record, build_state
from tests.support.network.network_credentials import InMemoryNetwork

ADOPTION = Deployment(
    id="shop.1",
    app="shop",
    number=1,
    epoch=2**40,
    cause="recover",
    workflow_id="adopt.shop",
    run_id="1",
    status="succeeded",
    started_at=CREATED_AT,
)


def build_entry(state: AppState) -> ControlEntry:
    return ControlEntry(record=build_record(InMemoryNetwork().add_member("origin"), state))


async def test_keeps_one_entry_per_origin_and_application(store: SqlStore) -> None:
    first, second, other = (build_entry(build_state(app)) for app in ("shop", "shop", "bank"))
    for entry in (first, second, other, yielded := first.model_copy(update={"role": "yielded"})):
        await store.controls.save(entry)
    await store.controls.delete(*second.claim.key)
    assert await store.controls.list() == [other, yielded]
    assert await store.controls.list("shop") == [yielded]


async def test_imports_all_of_an_application_or_nothing(store: SqlStore) -> None:
    resource = ManagedResource(name="shop", type="redis", created_at=CREATED_AT)
    state = build_state().model_copy(update={"resource": resource})
    own = await store.apps.create("shop", GitSource(url="https://example.com/other"))

    with pytest.raises(AlreadyExists, match="an application named shop"):
        await store.controls.import_app(build_entry(state), state, ADOPTION)

    assert await store.apps.list() == [own]
    assert (await store.resources.list_resources(), await store.controls.list()) == ([], [])
    await store.apps.delete("shop")
    await store.controls.import_app(entry := build_entry(state), state, ADOPTION)
    assert (await store.apps.list(), await store.controls.list()) == ([state.app], [entry])
    assert await store.resources.list_resources() == [resource]
    assert await store.deployments.get_last_successful_epoch("shop") == ADOPTION.epoch
