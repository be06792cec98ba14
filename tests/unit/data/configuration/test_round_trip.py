"""What the writer stores, the reader returns, and nothing is taken from others."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path

import pytest

from iarnet.data.configuration.reader import read_configuration
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import NotFound
from iarnet.models.app import Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.component import Component, Port
from iarnet.models.domains import Domain
from iarnet.models.managed_resource import ManagedResource
from iarnet.store.base import Store
from tests.support.data.backups import MIDNIGHT
from tests.support.data.configurations import CONFIGURATION
from tests.support.stores import new_store

WEB = Component(name="web", kind="web", image="nginx", ports=(Port(port=80),))
REPORTED = {"external_endpoints", "exposed_services"}


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[Store]:
    async with aclosing(await new_store(tmp_path / "iarnet.db", lambda: MIDNIGHT)) as store:
        await store.projects.create("blue")
        await store.apps.create("base", CONFIGURATION.source)
        url = "postgresql://app@db.example.org/app"
        await store.resources.create(
            ManagedResource(name="main", kind="external", type="postgres", url=url, created_at=MIDNIGHT)
        )
        yield store


async def write(
    store: Store, app: str, project: str = "default", given: AppConfiguration = CONFIGURATION
) -> tuple[set[str], str]:
    """Return the sections that differ when they are read back, and the notes."""
    writer = ConfigurationWriter(
        store=store, catalog=ResourceCatalog(), app=app, project=project, actor="ann", now=MIDNIGHT
    )
    await writer.create(given)
    await writer.complete(
        given, Revision(app=app, number=1, commit="", tree="", components=(WEB,), created_at=MIDNIGHT)
    )
    read = await read_configuration(store, app)
    return {name for name, value in read if value != getattr(given, name)}, " ".join(writer.notes)


@pytest.mark.parametrize(("app", "inapplicable"), [("shop", "environment"), ("base-staging", "previews")])
async def test_every_section_is_stored_or_reported(store: Store, app: str, inapplicable: str) -> None:
    # A restore creates resources from their own backups.
    assert {
        "version",
        "resources",
        *CONFIGURATION.model_dump(exclude_defaults=True),
    } == AppConfiguration.model_fields.keys()
    lost, notes = await write(store, app)
    assert lost == REPORTED | {inapplicable}
    assert "203.0.113.7" in notes
    assert f"services expose {app}.web" in notes


async def test_copy_leaves_the_original_as_it_is(store: Store) -> None:
    await write(store, "shop")
    before = await read_configuration(store, "shop")
    _, notes = await write(store, "copy")
    assert await read_configuration(store, "shop") == before
    assert "The domain shop.example.org was left out" in notes
    assert [each.id for each in await store.traffic.list_routes("copy")] == ["beta-2"]


async def test_nothing_of_another_project_is_used(store: Store) -> None:
    with pytest.raises(NotFound, match="main"):
        await write(store, "thief", "blue")
    await store.domains.put(Domain(host="*.example.org", app="base", component="web"))
    await write(store, "base-staging", "blue", CONFIGURATION.model_copy(update={"bindings": ()}))
    read = await read_configuration(store, "base-staging")
    assert (read.environment, read.domains) == (None, ())
    assert [each.kind for each in read.firewall_rules] == ["restrict-sources"]


async def test_wildcard_needs_an_administrator(store: Store) -> None:
    wildcard = CONFIGURATION.domains[0].model_copy(update={"host": "*.example.org"})
    _, notes = await write(store, "shop", given=CONFIGURATION.model_copy(update={"domains": (wildcard,)}))
    assert ("Only an administrator" in notes, await store.domains.list()) == (True, [])
