"""Activities that give a preview its own databases."""

from temporalio import activity

from iarnet.apps.environments.preview_databases import bind_database, create_databases
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.models.environment import PreviewDatabase
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store


class PreviewActivities:
    """Activities that need only the store and the resource types."""

    def __init__(self, store: Store, catalog: ResourceCatalog, clock: Clock) -> None:
        self._store = store
        self._catalog = catalog
        self._clock = clock

    @activity.defn
    async def create_preview_databases(self, app: str, actor: str) -> list[PreviewDatabase]:
        """Store the resources that a preview lacks, and return them. Raises as `create_databases`."""
        databases = await create_databases(self._store, self._catalog, app, actor=actor, now=self._clock())
        fault_injection.crash_if_fault_armed("preview.databases_created")
        return databases

    @activity.defn
    async def bind_preview_database(self, database: PreviewDatabase) -> None:
        """Bind a running resource to its preview."""
        await bind_database(self._store, self._catalog, database)
