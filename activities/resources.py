"""Activities of the workflows that deploy and delete managed resources."""

from collections.abc import Awaitable
from contextlib import suppress
from typing import TypeVar

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.data.backups.fence import is_fenced
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.changes import check_deletion, find_resource_app, plan_deployment, require_no_clients
from iarnet.data.resources.external import apply_url, forget_resource, require_resource_url, store_password
from iarnet.errors import Conflict, IarnetError, NotFound, ProviderRefused
from iarnet.models.activity_io import RestartInput
from iarnet.models.backup import derive_record_id
from iarnet.models.managed_resource import ManagedResource, ResourceHealth
from iarnet.models.resource_changes import (
    DeleteResourceRequest,
    DeployResourceRequest,
    ResourceDeletion,
    ResourceDeployment,
)
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store

T = TypeVar("T")


class ResourceActivities:
    """Activities that need only the store and the resource types."""

    def __init__(self, store: Store, secrets: SecretStore, catalog: ResourceCatalog, clock: Clock) -> None:
        self._store = store
        self._secrets = secrets
        self._catalog = catalog
        self._clock = clock

    @activity.defn
    async def plan_resource(self, request: DeployResourceRequest) -> ResourceDeployment:
        """Validate changed settings, and return how to apply them. Raises `Conflict` for a new major version."""
        name = request.resource
        plan = await plan_deployment(self._store, self._catalog, name, request.settings, force=request.force)
        if plan.upgrade:
            hint = f"Run `iarnet resources set {name}`, which makes one."
            raise Conflict(f"A new major version of {name} needs a backup.", where=name, hint=hint)
        return plan

    @activity.defn
    async def plan_resource_upgrade(self, request: DeployResourceRequest) -> ResourceDeployment:
        """Validate changed settings, and return how to apply them. Raises `Conflict` unless they are an upgrade."""
        name = request.resource
        plan = await plan_deployment(self._store, self._catalog, name, request.settings, force=request.force)
        if not plan.upgrade:
            hint = f"Run `iarnet resources set {name}` again."
            raise Conflict("The major version does not change.", where=name, hint=hint)
        return plan

    @activity.defn
    async def begin_resource_upgrade(self, name: str) -> list[RestartInput]:
        """Keep clients from starting, check that none has started before, and return the resource's instances."""
        await self._update(name, is_upgrading=True)
        await require_no_clients(self._store, name)
        await self.require_intact_volumes(name)
        if not (instances := await self._store.instances.list(app=name)):
            raise Conflict(f"{name} is not running.", where=name, hint=f"Run `iarnet apps start {name}` first.")
        return [
            RestartInput(app=name, component=i.component, instance=i.name, provider_id=i.provider_id, reason="paused")
            for i in instances
        ]

    @activity.defn
    async def save_upgrade_backup(self, name: str, backup_id: str) -> None:
        """Record the backup from which an interrupted upgrade is completed."""
        await self._update(name, upgrade_backup_id=backup_id)

    @activity.defn
    async def require_intact_volumes(self, name: str) -> None:
        """Raise `Conflict` if a restore has left a resource's files incomplete, or this run's has replaced them."""
        backups, run_id = self._store.backups, activity.info().workflow_run_id or ""
        instances = await self._store.instances.list(app=name)
        is_changed = any([await is_fenced(self._store, name, i.name) for i in instances])
        with suppress(NotFound):
            is_changed |= (await backups.get_restore(derive_record_id(run_id))).step in ("replacing", "starting")
        if is_changed:
            hint = f"See `iarnet backups ls {name}`."
            raise Conflict(f"A restore has not finished replacing the files of {name}.", where=name, hint=hint)

    @activity.defn
    async def save_resource_settings(self, resource: ManagedResource) -> None:
        """Record the settings with which a resource now runs. That ends an upgrade."""
        await self._update(resource.name, settings=resource.settings, is_upgrading=False, upgrade_backup_id="")

    @activity.defn
    async def deploy_plugin_resource(self, resource: ManagedResource) -> None:
        """Call the plugin's `deploy`, and record the settings and the URL. The password stays out of the history."""
        async with auto_heartbeat():
            try:
                text = await _call_plugin(resource, self._catalog.get_plugin_of(resource).deploy(resource))
                url = require_resource_url(text if isinstance(text, str) else "")
            except IarnetError as error:
                if not resource.url:
                    await self._record_failure(resource.name, error)
                raise
            deployed = apply_url(resource, url).model_copy(update={"allows_local": True, "health": None})
            await store_password(self._secrets, deployed, url)
            await self._store.resources.update(resource.name, lambda _: deployed)

    @activity.defn
    async def begin_resource_deletion(self, request: DeleteResourceRequest) -> ResourceDeletion:
        """Mark a resource, so that nothing is bound to it any longer. Raises `Conflict` if something is."""
        resource = await self._store.resources.get(request.resource)
        if resource.kind not in ("template", "plugin"):
            hint = f"Run `iarnet resources rm {resource.name}`."
            raise Conflict(f"{resource.name} is not deleted by a workflow.", where=resource.name, hint=hint)
        await check_deletion(self._store, self._catalog, resource, request.keep_data)
        await self._store.resources.begin_deletion(resource.name)
        return ResourceDeletion(
            has_app=await find_resource_app(self._store, resource.name) is not None,
            needs_plugin=resource.kind == "plugin" and not request.keep_data,
        )

    @activity.defn
    async def delete_plugin_resource(self, name: str) -> None:
        """Call the plugin's `delete`."""
        async with auto_heartbeat():
            resource = await self._store.resources.get(name)
            await _call_plugin(resource, getattr(self._catalog.get_plugin_of(resource), "delete")(resource))  # noqa: B009

    @activity.defn
    async def abort_resource_deletion(self, name: str) -> None:
        """Remove the mark from a resource whose deletion has failed."""
        await self._update(name, is_deleting=False)

    @activity.defn
    async def finish_resource_deletion(self, name: str) -> None:
        """Delete the row of a marked resource. A repetition spares a new resource of the same name."""
        if (resource := await self._store.resources.find(name)) and resource.is_deleting:
            await forget_resource(self._store, self._secrets, resource)

    async def _record_failure(self, name: str, error: IarnetError) -> None:
        redact = await self._secrets.load_app_redactor(name)
        health = ResourceHealth(is_healthy=False, message=redact(error.message), since=self._clock())
        await self._update(name, health=health)

    async def _update(self, name: str, **changes: object) -> None:
        await self._store.resources.update(name, lambda current: current.model_copy(update=changes))


async def _call_plugin(resource: ManagedResource, call: Awaitable[T]) -> T:
    try:
        return await call
    except IarnetError:
        raise
    except Exception as error:
        activity.logger.exception("plugin failed")
        message = f"The plugin of the type {resource.type} failed: {type(error).__name__}: {str(error)[:500]}"
        hint = "The log of the node has the traceback. Correct the cause, and repeat the command."
        raise ProviderRefused(message, where=resource.name, hint=hint) from error
