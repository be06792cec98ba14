"""Bringing code to the node."""

from temporalio import activity

from activities.errors import may_be_last
from activities.heartbeat import heartbeating
from iarnet.builds.base import Builder
from iarnet.errors import IarnetError
from iarnet.models.app import App
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest, ImportRequest, ImportResult
from iarnet.runtime import fault_injection
from iarnet.secrets.base import Secrets, made_for
from iarnet.sources.base import Sources
from iarnet.store.base import Clock, Store


class Sourcing:
    def __init__(self, store: Store, sources: Sources, secrets: Secrets, builder: Builder, clock: Clock) -> None:
        self._store = store
        self._sources = sources
        self._secrets = secrets
        self._builder = builder
        self._clock = clock

    @activity.defn
    async def import_source(self, request: ImportRequest) -> ImportResult:
        """Resolve the ref, fetch the commit unless it is here, record it. Creates the app when there is none.

        The app takes what `git` says once it could be fetched: a mistyped ref is not remembered.
        """
        async with heartbeating():
            apps = self._store.apps
            app = await (apps.create(request.app, request.git) if request.git else apps.get(request.app))
            git = _wanted(app, request)
            before = await self._store.facts.source(request.app)
            try:
                source = await self._sources.fetch(request.app, git, await self._sources.resolve(git))
            except IarnetError as error:
                if request.git and git == app.git and may_be_last(error):
                    await self._discard(app)
                raise
            fault_injection.reached("source.fetched")
            if git != app.git:
                await apps.set_git(request.app, git)
            await self._store.facts.save_source(source.model_copy(update={"fetched_at": self._clock()}))
            changed = before is None or before.part != source.part
            return ImportResult(app=request.app, commit=source.commit, tree=source.tree, changed=changed)

    async def _discard(self, app: App) -> None:
        """What was only made to be imported, unless somebody has done more with it."""
        if await self._store.apps.discard(app, activity.info().workflow_run_id or ""):
            await self._sources.forget(app.name)

    @activity.defn
    async def delete_source(self, request: ChangeRequest) -> None:
        """Remove the code, the images and, unless data is kept that needs them, the secrets made for an app."""
        async with heartbeating():
            await self._sources.forget(request.app)
            fault_injection.reached("sources.forgotten")
            await self._builder.forget(request.app)
            fault_injection.reached("images.forgotten")
            if not request.keep_data:
                await self._secrets.delete(made_for(request.app))


def _wanted(app: App, request: ImportRequest) -> GitSource:
    """Without a credential of its own, with that of the app."""
    git = request.git or app.git
    return git.model_copy(update={"credential": git.credential or app.git.credential})
