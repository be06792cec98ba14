"""Contract of the repository of control entries."""

import pytest

from iarnet.errors import AlreadyExists
from iarnet.models.control import AppState, ControlEntry
from iarnet.models.deployment import Deployment
from iarnet.models.source import GitSource
from iarnet.models.traffic import Route, RouteBackend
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
    route = Route(id="canary", app="shop", component="web", to=(RouteBackend(component="web"),))
    state = build_state().model_copy(update={"routes": (route,)})
    await store.apps.create("bank", GitSource(url="https://example.com/bank"))
    await store.traffic.put_route(route.model_copy(update={"app": "bank"}))

    with pytest.raises(AlreadyExists, match="route"):
        await store.controls.import_app(build_entry(state), state, ADOPTION)

    assert ([app.name for app in await store.apps.list()], await store.controls.list()) == (["bank"], [])
    await store.apps.delete("bank")
    await store.controls.import_app(entry := build_entry(state), state, ADOPTION)
    assert (await store.apps.list(), await store.controls.list()) == ([state.app], [entry])
    assert await store.traffic.list_routes("shop") == [route]
    assert await store.deployments.get_last_successful_epoch("shop") == ADOPTION.epoch
