"""The loop that deploys previews and deletes expired ones (decision 0209). All its state is in the store."""

import asyncio
from contextlib import suppress
from datetime import timedelta

from iarnet.apps.base import Changes
from iarnet.apps.environments.previews import add_preview_event
from iarnet.errors import ChangeInProgress, Conflict, NotFound, ProviderError
from iarnet.models.environment import Environment, Preview, PreviewOwner
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_changes import DeleteResourceRequest
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import Providers
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Clock, Store

_CHECK_INTERVAL_S = 2.0
_DELETION_RETRY_INTERVAL = timedelta(minutes=1)


class PreviewController:
    """Starts the changes that previews need.

    Args:
        store: Holds the previews.
        providers: The providers that this node has attached.
        changes: Starts their workflows.
        clock: The current time.
    """

    def __init__(self, store: Store, providers: Providers, changes: Changes, clock: Clock) -> None:
        self._store = store
        self._providers = providers
        self._changes = changes
        self._clock = clock

    @property
    def controller(self) -> Controller:
        """The controller that checks the previews."""
        return Controller("previews", self.reconcile, interval_s=_CHECK_INTERVAL_S, wake_on={"app"})

    async def reconcile(self) -> float | None:
        """Start the deployments and deletions that are due. Idempotent."""
        # Read first, so that a preview which is missing below has ended, and is not merely newer than the list.
        resources = await self._store.resources.list_resources()
        environments = await self._store.environments.list_environments()
        checks = [self._reconcile_preview(each, each.preview) for each in environments if each.preview]
        owners = [PreviewOwner(app=each.app, id=each.preview.id) for each in environments if each.preview]
        checks += [self._delete_database(each) for each in resources if each.preview and each.preview not in owners]
        # A failure of one preview must not exempt the others.
        for error in filter(None, await asyncio.gather(*checks, return_exceptions=True)):
            raise error
        return None if checks else IDLE_S

    async def _reconcile_preview(self, environment: Environment, preview: Preview) -> None:
        if preview.is_expired(self._clock()):
            await self._delete(environment, preview)
        elif preview.started < preview.requested:
            # It fetches the head of the branch, so one deployment serves all the requests that have accumulated.
            with suppress(Conflict, ProviderError):  # it stays due
                await self._changes.submit(
                    ChangeRequest(app=environment.app, orphan_volumes=True), initiator="system"
                )
                await self._store.environments.mark_started(environment.app, preview.requested)

    async def _delete(self, environment: Environment, preview: Preview) -> None:
        app = environment.app
        if not preview.is_deleting:
            # Checked before the mark, which is final, and then counts like a user's deletion of the preview.
            if not await self._changes.may_change(app):
                return
            if not await self._store.environments.mark_deleting(app, if_expired=True):
                return
            message = f"the preview {app} has expired, and is deleted with its data"
            await add_preview_event(self._store, environment, "preview.expired", message, self._clock())
            fault_injection.crash_if_fault_armed("preview.expired")
        if await self._has_failed_recently(app) or not await self._can_reach_data(app):
            return
        # Read last, so that the name cannot have passed to another application in the meantime.
        if (current := await self._store.environments.find(app)) and current.preview and current.preview.is_deleting:
            request = ChangeRequest(app=app, cause="delete", fetch=False, keep_data=False)
            with suppress(ChangeInProgress):
                await self._changes.submit(request, initiator="user")

    async def _delete_database(self, resource: ManagedResource) -> None:
        """Delete a resource whose preview has ended, with its volumes and the safety copies of its restores."""
        store, name = self._store, resource.name
        is_waiting = await self._changes.is_locked(name) or await self._has_failed_recently(name)
        if is_waiting or not await self._can_reach_data(name):
            return
        for backup in await store.backups.list_backups(frozenset({resource.project}), app=name):
            if backup.cause == "restore" and backup.status != "deleting":
                with suppress(Conflict, NotFound):
                    await store.backups.begin_deletion(backup.id)
        if (current := await store.resources.find(name)) and current.preview == resource.preview:
            request = DeleteResourceRequest(resource=name, keep_data=False)
            with suppress(ChangeInProgress):
                await self._changes.start("DeleteResource", request, app=name, cause="delete", initiator="user")

    async def _has_failed_recently(self, app: str) -> bool:
        since = self._clock() - _DELETION_RETRY_INTERVAL
        latest = await self._store.deployments.list(app, limit=1)
        return any(d.cause == "delete" and d.status == "failed" and d.started_at > since for d in latest)

    async def _can_reach_data(self, app: str) -> bool:
        """Check the preview's providers. A deletion would skip an unreachable one, and leave its volumes behind."""
        used = {each.provider_id for each in await self._store.volumes.list(app)}
        used |= {each.provider_id for each in await self._store.instances.list(app=app)}
        attached = {provider.info.id for provider in self._providers.all()}
        return all(
            state.status == "active" and bool(state.info.id in attached or state.info.node_id)
            for state in await self._store.providers.list_states()
            if state.info.id in used
        )
