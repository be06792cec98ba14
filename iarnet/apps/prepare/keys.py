"""Resolution of a revision's signing and encryption keys to those that the application already uses."""

from iarnet.analysis.service.base import Analyzer, is_analysis_current
from iarnet.analysis.service.cache import analyze_and_store, find_analysis
from iarnet.errors import IarnetError
from iarnet.models.analysis import Analysis
from iarnet.models.app import App, Revision
from iarnet.models.variables import get_analysis_variables
from iarnet.planning.key_continuity import (
    KeptKeys,
    find_keys_in_use,
    find_public_keys,
    get_kept_keys,
    keep_keys,
    list_generated_keys,
)
from iarnet.secrets.base import SecretStore, app_secret_prefix
from iarnet.store.base import Store


class KeyResolver:
    """Keeps the keys that are in use where analysis would generate new ones."""

    def __init__(self, store: Store, secrets: SecretStore, analyzer: Analyzer) -> None:
        self._store = store
        self._secrets = secrets
        self._analyzer = analyzer

    async def resolve(
        self, app: App, revision: Revision, analysis: Analysis, previous: Revision | None, *, is_restore: bool
    ) -> Revision:
        """Return the revision with the keys that its data was written with.

        `previous` is the revision that ran last, the one attempted last if none has run, or that of a backup.
        """
        kept: KeptKeys = {}
        if previous and app.revision and not is_restore:
            before = await self._analyze_previous(revision, previous) or analysis
            kept = find_keys_in_use(revision, analysis, previous, before)
        elif any(list_generated_keys(revision)):
            # Volumes without any revision are those of an application that was deleted.
            if is_restore or (previous is None and await self._store.volumes.list(app.name)):
                stored = await self._secrets.names(app_secret_prefix(app.name))
                kept = find_public_keys(revision, analysis, stored, is_certain=is_restore)
            kept |= get_kept_keys(revision, previous) if previous else {}
        return keep_keys(revision, kept)

    async def _analyze_previous(self, revision: Revision, previous: Revision) -> Analysis | None:
        """Return a current analysis of the previous commit, or None if it is not needed or not possible."""
        known = {(c.name, each.name, each.secret) for c in previous.components for each in c.env}
        if all((c.name, key.name, key.secret) in known for c, key in list_generated_keys(revision)):
            return None
        if (source := await self._store.revisions.get_source(previous.app, previous.commit)) is None:
            return None
        variables = get_analysis_variables(previous.settings)
        if (found := await find_analysis(self._store, source, variables)) and is_analysis_current(found):
            return found
        try:
            return await analyze_and_store(self._store, self._analyzer, source, variables)
        except IarnetError:  # an adopted application may lack the files, and then every key counts as used
            return None
