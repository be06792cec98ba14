"""Contract of the repository of resource bindings."""

from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.source import GitSource
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def build_binding(app: str = "shop", **fields: Any) -> ResourceBinding:
    return ResourceBinding(app=app, resource="main", created_at=NOW, created_by="ada", **fields)


@pytest.fixture
async def prepared(store: SqlStore) -> SqlStore:
    await store.resources.create(ManagedResource(name="main", type="postgres", created_at=NOW))
    await store.apps.create("main", GitSource(url="resource:main", declaration="components: {}"))
    for name in ("shop", "billing"):
        await store.apps.create(name, GIT)
    return store


async def test_a_binding_owns_its_rule_and_keeps_its_resource(prepared: SqlStore) -> None:
    bindings, firewall = prepared.resource_bindings, prepared.firewall
    binding = await bindings.add(build_binding(port=5432))
    assert await bindings.add(build_binding(port=5432)) == binding
    with pytest.raises(AlreadyExists):
        await bindings.add(build_binding(port=5432, prefix="OTHER_"))
    [rule] = await firewall.list_rules("main")
    assert (rule.source_app, rule.port, rule.access_port) == ("shop", 5432, binding.access_port)
    with pytest.raises(Conflict, match="belongs to a binding"):
        await firewall.delete_rule("main", rule.id)
    with pytest.raises(Conflict, match="belongs to a binding"):
        await firewall.add_rule(rule.model_copy(update={"is_binding": False}), replace=True)
    with pytest.raises(Conflict, match="is bound to shop"):
        await prepared.resources.begin_deletion("main")

    await bindings.delete("shop", "main")
    assert (await bindings.list_bindings(), await firewall.list_rules()) == ([], [])
    with pytest.raises(NotFound):
        await bindings.set_phase("shop", "main", "unbinding")
    await prepared.resources.begin_deletion("main")
    with pytest.raises(Conflict, match="being deleted"):
        await bindings.add(build_binding())


async def test_the_path_for_reads_stays_open_until_nothing_uses_it(prepared: SqlStore) -> None:
    async def list_paths() -> list[tuple[str | None, int | None]]:
        return [(rule.source_app, rule.port) for rule in await prepared.firewall.list_rules("main")]

    bindings = prepared.resource_bindings
    single = await bindings.add(build_binding(port=5432))
    await bindings.add(build_binding("billing", port=5432, read_port=5433))
    await bindings.set_read_address("shop", "main", (), 5433)
    [replicated] = await bindings.list_bindings("shop")
    assert replicated.access_port == single.access_port
    assert replicated.read_access_port not in (None, single.access_port)

    await bindings.set_read_address("shop", "main", (), None)
    assert await bindings.list_bindings("shop") == [single]
    assert ("shop", 5433) in await list_paths()
    await bindings.delete("billing", "main")
    assert await list_paths() == [("shop", 5432), ("shop", 5433)]
    await bindings.delete_unused_rules("main")
    assert await list_paths() == [("shop", 5432)]


async def test_deleting_the_application_deletes_its_bindings(prepared: SqlStore) -> None:
    await prepared.resource_bindings.add(build_binding(port=5432))
    kept = await prepared.resource_bindings.add(build_binding("billing", port=5432))
    await prepared.apps.delete("shop")
    assert await prepared.resource_bindings.list_bindings(resource="main") == [kept]


@pytest.mark.parametrize(
    ("first", "second", "reason"),
    [
        ({}, {"phase": "copying"}, "would replace the data"),
        ({"phase": "copying"}, {}, "is being copied"),
        ({"is_exclusive": True}, {"is_exclusive": True, "read_only": True}, "one writer"),
        ({"is_exclusive": True, "read_only": True}, {"is_exclusive": True}, "one writer"),
    ],
)
async def test_incompatible_bindings_are_refused(
    prepared: SqlStore, first: dict[str, Any], second: dict[str, Any], reason: str
) -> None:
    await prepared.resource_bindings.add(build_binding(**first))
    with pytest.raises(Conflict, match=reason):
        await prepared.resource_bindings.add(build_binding("billing", **second))
