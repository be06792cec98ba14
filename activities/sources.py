"""Activities that fetch and delete application source code."""

from contextlib import suppress

from temporalio import activity

from activities.errors import may_be_last_attempt
from activities.heartbeat import auto_heartbeat
from iarnet.apps.environments.promotions import list_released_image_apps
from iarnet.data.volumes.saved_files import expire_saved_files
from iarnet.errors import IarnetError, NotFound, RefNotFound, StaleEpoch
from iarnet.models.app import App, AppEvent
from iarnet.models.source import GitSource
from iarnet.models.variables import variable_secret_prefix
from iarnet.models.workflow_io import ChangeRequest, ImportAppResult, ImportRequest
from iarnet.providers.builds.base import ImageBuilder
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, app_secret_prefix, webhook_secret_name
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store


class SourceActivities:
    """Activities that manage the Git sources on a node."""

    def __init__(
        self, store: Store, sources: SourceStore, secrets: SecretStore, builder: ImageBuilder, clock: Clock
    ) -> None:
        self._store = store
        self._sources = sources
        self._secrets = secrets
        self._builder = builder
        self._clock = clock

    @activity.defn
    async def import_source(self, request: ImportRequest) -> ImportAppResult:
        """Resolve the ref, fetch the commit if needed, and record it. Creates the application if necessary.

        The application's Git source is updated only after a successful fetch, so a mistyped ref is not saved.
        """
        async with auto_heartbeat():
            apps = self._store.apps
            created = request.git if request.mode == "update" else None
            app = await (apps.create(request.app, created) if created else apps.get(request.app))
            git = _effective_git_source(app, request)
            before = await self._store.revisions.get_source(request.app)
            if before is None and activity.info().workflow_type == "ImportApp":
                app = await self._begin_first_import(app, git)
            try:
                source = await self._sources.fetch(request.app, git, await self._resolve_upstream(request.app, git))
            except IarnetError as error:
                if app.status == "importing":
                    await self._report_failed_attempt(app, error)
                if may_be_last_attempt(error):
                    if created and git == app.git:
                        await self._discard(app)
                    await self._end_first_import(app)
                raise
            fault_injection.crash_if_fault_armed("source.fetched")
            if git != app.git and request.mode != "fetch-only":
                await self._update_credential(app, git)
                await apps.set_git(request.app, git)
            await self._store.revisions.save_source(source.model_copy(update={"fetched_at": self._clock()}))
            await self._end_first_import(app)
            changed = before is None or before.app_tree != source.app_tree
            return ImportAppResult(app=request.app, commit=source.commit, tree=source.tree, changed=changed)

    @activity.defn
    async def abandon_import(self, name: str) -> None:
        """Delete an application whose first import was cancelled, so that its name is free again."""
        with suppress(NotFound):
            app = await self._store.apps.get(name)
            if app.status in ("idle", "importing") and await self._store.revisions.get_source(name) is None:
                await self._add_event(name, "import.cancelled", "the import was cancelled")
                await self._discard(app)
            await self._end_first_import(app)

    async def _begin_first_import(self, app: App, git: GitSource) -> App:
        """Make an attempt visible. Until it ends, the application has nothing else to show."""
        if app.status not in ("idle", "importing"):
            return app
        with suppress(StaleEpoch):
            await self._store.apps.set_status(app.name, "importing", app.epoch)
        await self._add_event(app.name, "import.started", f"fetching {git.url} (attempt {activity.info().attempt})")
        return await self._store.apps.get(app.name)

    async def _report_failed_attempt(self, app: App, error: IarnetError) -> None:
        kind = "import.failed" if may_be_last_attempt(error) else "import.retrying"
        reason = " ".join((error.message, *error.log[-1:]))
        await self._add_event(app.name, kind, f"attempt {activity.info().attempt} failed: {reason}")

    async def _end_first_import(self, app: App) -> None:
        if app.status == "importing":
            with suppress(NotFound, StaleEpoch):  # it was discarded, or a change has set its status
                await self._store.apps.set_status(app.name, "idle", app.epoch)

    async def _add_event(self, app: str, kind: str, message: str) -> None:
        redact = await self._secrets.load_app_redactor(app)
        event = AppEvent(time=self._clock(), app=app, kind=kind, message=redact(message))
        await self._store.events.add(event)

    async def _resolve_upstream(self, app: str, git: GitSource) -> str:
        """Resolve the ref, refusing an edit: an import would replace the only durable copy of its objects."""
        commit = await self._sources.resolve(git)
        if (known := await self._store.revisions.get_source(app, commit)) and known.edit:
            raise RefNotFound(
                f"Commit {commit[:12]} was saved on this node and is not in the Git repository.",
                where=git.ref,
                hint=f"Deploy edits with `iarnet apps code deploy {app}`.",
            )
        return commit

    async def _update_credential(self, app: App, git: GitSource) -> None:
        """Give the deployed commit the new credential. An adopted one has none, and an edit is never imported."""
        deployed = await self._store.revisions.get_source(app.name, app.commit) if app.commit else None
        if deployed and deployed.git.url == git.url and deployed.git.credential != git.credential:
            updated = deployed.git.model_copy(update={"credential": git.credential})
            await self._store.revisions.save_source(deployed.model_copy(update={"git": updated}))

    async def _discard(self, app: App) -> None:
        """Delete an application that was created only for this import, unless it has been used since."""
        if await self._store.apps.discard(app, activity.info().workflow_run_id or ""):
            await self._sources.delete_app_sources(app.name)

    @activity.defn
    async def delete_source(self, request: ChangeRequest) -> None:
        """Delete an application's source, images and secret variables and, unless data is kept, generated secrets."""
        async with auto_heartbeat():
            await self._sources.delete_app_sources(request.app)
            fault_injection.crash_if_fault_armed("sources.deleted")
            for name in await list_released_image_apps(self._store, request.app):
                await self._builder.remove_images(name)
            fault_injection.crash_if_fault_armed("images.deleted")
            for saved in () if request.keep_data else await self._store.saved_files.list(request.app):
                await expire_saved_files(self._store, saved)
            prefix = variable_secret_prefix if request.keep_data else app_secret_prefix
            await self._secrets.delete(prefix(request.app))
            await self._secrets.delete(webhook_secret_name(request.app))


def _effective_git_source(app: App, request: ImportRequest) -> GitSource:
    """Return the Git source to fetch, with the application's credential as the default."""
    git = request.git or app.git
    if git.url != app.git.url:
        return git
    return git.model_copy(update={"credential": git.credential or app.git.credential})
