"""Resolution of the setting `high_availability` into a revision's replicas and witnesses."""

from collections.abc import Callable, Sequence

from iarnet.analysis.declarations.settings import read_settings_file
from iarnet.analysis.overrides import parse_high_availability
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.errors import InsufficientCapacity
from iarnet.models.analysis import Analysis
from iarnet.models.app import App, Revision
from iarnet.models.network import Peer
from iarnet.planning.high_availability import add_redundancy, select_witnesses
from iarnet.sources.base import SourceStore
from iarnet.store.base import Store


class AvailabilityResolver:
    """Applies the setting. `list_members` returns this node and then the other members of its network."""

    def __init__(self, store: Store, sources: SourceStore, list_members: Callable[[], Sequence[Peer]]) -> None:
        self._store = store
        self._sources = sources
        self._list_members = list_members

    async def resolve(
        self, app: App, revision: Revision, analysis: Analysis, previous: Revision | None, *, is_restore: bool
    ) -> Revision:
        """Return the revision with the replicas and witnesses that it needs. `analysis` has the overrides applied.

        Raises:
            InsufficientCapacity: The network has too few nodes. A restore and a replicated resource go ahead on
                those that it has.
        """
        if not revision.members and not await self._is_requested(app, revision):
            return revision
        try:
            witnesses = select_witnesses(app.name, self._list_members(), previous.witnesses if previous else ())
        except InsufficientCapacity:
            if not (is_restore or revision.members):
                raise
            return revision.model_copy(update={"high_availability": True})
        facts = {each.fact for each in analysis.evidence}
        components = tuple(
            add_redundancy(c, has_chosen_replicas=f"{c.name}.replicas" in facts) for c in revision.components
        )
        return revision.model_copy(
            update={"components": components, "high_availability": True, "witnesses": witnesses}
        )

    async def _is_requested(self, app: App, revision: Revision) -> bool:
        if (override := parse_high_availability(revision.settings.values)) is not None:
            return override
        # Like the other settings of the file, it applies only to the base application.
        link = await self._store.environments.find(app.name)
        if app.git.declaration or (link and link.parent):
            return False
        tree = await self._sources.tree(app.name, revision.tree)
        file = read_settings_file(CachedRepoFiles(tree.subtree(revision.subdir) if revision.subdir else tree))
        return file is not None and file.high_availability
