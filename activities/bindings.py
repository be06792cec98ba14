"""Activities of the workflows that bind and unbind resources, and rotate their passwords."""

from temporalio import activity

from activities.change_starter import check_automatic_change
from activities.heartbeat import auto_heartbeat
from iarnet.data.bindings.commands import copy_data, require_resource_server, require_server, set_password
from iarnet.data.bindings.connections import describe_connection, name_password_secret
from iarnet.data.bindings.revisions import has_bindings
from iarnet.data.bindings.rotation import list_dependents, list_outdated_components, require_rotatable
from iarnet.data.bindings.status import is_running
from iarnet.data.bindings.validation import build_binding, require_removable
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.replication import list_member_names
from iarnet.errors import Conflict
from iarnet.models.app import AppEvent
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.model_binding import is_model_key
from iarnet.models.resource_binding import (
    BindingPhase,
    BindingUpdate,
    BindInput,
    CopyRequest,
    PasswordSwitch,
    ResourceBinding,
    RestartQuery,
    UnbindRequest,
)
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import Providers
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, app_secret_prefix
from iarnet.store.base import Clock, Store


class BindingActivities:
    """Activities for bindings. Those that run a command need the node that controls the resource."""

    def __init__(
        self, store: Store, secrets: SecretStore, providers: Providers, catalog: ResourceCatalog, clock: Clock
    ) -> None:
        self._store = store
        self._secrets = secrets
        self._providers = providers
        self._catalog = catalog
        self._clock = clock

    @activity.defn
    async def add_binding(self, bind: BindInput) -> None:
        """Validate and store a binding. Raises as `build_binding`."""
        request, store = bind.request, self._store
        stored = await store.resource_bindings.list_bindings(request.app, request.resource)
        if not any(each.created_at == bind.time for each in stored):
            binding = await build_binding(store, self._catalog, request, actor=bind.actor, now=bind.time)
            await store.resource_bindings.add(binding)

    @activity.defn
    async def check_unbinding(self, request: UnbindRequest) -> BindingPhase:
        """Return the phase of a binding that may be removed. Raises as `require_removable`."""
        return (await require_removable(self._store, request)).phase

    @activity.defn
    async def update_binding(self, update: BindingUpdate) -> None:
        """Change the phase of a binding or delete it, unless it is gone with its application."""
        bindings = self._store.resource_bindings
        if update.phase is None:
            for binding in await bindings.list_bindings(update.app, update.resource):
                for key in filter(is_model_key, binding.env):
                    await self._secrets.delete(key.secret or "")
            await bindings.delete(update.app, update.resource)
        elif await bindings.list_bindings(update.app, update.resource):
            await bindings.set_phase(update.app, update.resource, update.phase)

    @activity.defn
    async def plan_binding_change(self, name: str) -> ChangeRequest | None:
        """Return the change that applies an application's stored bindings, or None if it needs none now."""
        app = next((each for each in await self._store.apps.list() if each.name == name), None)
        if app is None or not (app.status == "deploying" or await is_running(self._store, app)):
            return None
        revision = await self._store.revisions.get(name, app.revision)
        is_current = revision and has_bindings(revision, await self._store.resource_bindings.list_bindings(name))
        if is_current and app.status in ("running", "degraded"):
            return None
        return ChangeRequest(app=name, cause="configure", fetch=False, revision=app.revision or None)

    @activity.defn
    async def update_read_addresses(self, resource: ManagedResource) -> list[str]:
        """Give a resource's bindings the address for reads that suits its settings.

        Returns:
            The bound applications that run with another one.
        """
        store, outdated = self._store, []
        for old in await store.resource_bindings.list_bindings(resource=resource.name):
            new = ResourceBinding.model_validate(dict(old) | describe_connection(self._catalog, resource, old, [old]))
            if new.read_port != old.read_port:
                await store.resource_bindings.set_read_address(old.app, resource.name, new.env, new.read_port)
            revision = await store.revisions.get(old.app, (await store.apps.get(old.app)).revision)
            applied = (each.binding for each in (revision.bindings if revision else ()))
            if any(each.resource == resource.name and each.read_port != new.read_port for each in applied):
                outdated.append(old.app)
        return outdated

    @activity.defn
    async def close_unused_paths(self, resource: str) -> None:
        """Delete the firewall rules that a resource's bindings no longer have."""
        await self._store.resource_bindings.delete_unused_rules(resource)

    @activity.defn
    async def copy_binding_data(self, request: CopyRequest) -> None:
        """Replace the data of a resource with that of the component that it replaces. Idempotent.

        Raises:
            Conflict: A client could write to the component, or one of the two does not run.
            BackupError: The dump or the restore has failed.
        """
        async with auto_heartbeat():
            component = await self._require_quiet(request)
            kind = self._catalog.get_type_of(await self._store.resources.get(request.resource))
            assert kind.backup is not None, "a binding is refused without them"
            source = await require_server(self._store, self._providers, request.app, component)
            target = await require_resource_server(self._store, self._providers, kind, request.resource)
            await copy_data(kind.backup, source, target)
            fault_injection.crash_if_fault_armed("binding.copied")
            await self._require_quiet(request)
            message = f"copied the data of {component} to {request.resource}"
            await self._add_event(request.app, "binding.copied", message)

    @activity.defn
    async def generate_password(self, name: str) -> None:
        """Store a resource's next password. That of an unfinished rotation is kept: the server may have it."""
        await require_rotatable(self._store, self._catalog, name)
        secrets, pending = self._secrets, _name_next_secret(name)
        is_switched = await secrets.get_version(pending) and (
            await secrets.get(pending) == await secrets.get(name_password_secret(name))
        )
        if is_switched and not await list_outdated_components(self._store, secrets, name, name):
            await secrets.delete(pending)  # a restart by hand has finished that rotation
        await secrets.ensure(pending)

    @activity.defn
    async def switch_password(self, name: str) -> PasswordSwitch:
        """Give the next password to the server, then make it the current one."""
        async with auto_heartbeat():
            resource_type = await require_rotatable(self._store, self._catalog, name)
            password = await self._secrets.get(_name_next_secret(name))
            if resource_type.rotate:
                server = await require_resource_server(self._store, self._providers, resource_type, name)
                await set_password(server, resource_type.rotate, password)
            fault_injection.crash_if_fault_armed("binding.password_set")
            await self._secrets.put(name_password_secret(name), password)
            is_replicated = bool(await list_member_names(self._store, name))
            return PasswordSwitch(revision=(await self._store.apps.get(name)).revision, is_replicated=is_replicated)

    @activity.defn
    async def finish_password_change(self, name: str) -> None:
        """Delete the copy of a resource's new password, once its server has it."""
        await self._secrets.delete(_name_next_secret(name))
        await self._add_event(name, "resource.rotated", "changed the password")

    @activity.defn
    async def find_restart_obstacle(self, name: str) -> str:
        """Return why restarting a resource's members one at a time could cost the quorum, or "" if it cannot."""
        report = (await self._store.resources.get(name)).replication
        return report.mark_if_stale(self._clock()).describe_problem() if report else ""

    @activity.defn
    async def list_password_users(self, name: str) -> list[str]:
        """Return the applications that use a resource's password, in the order in which to restart them."""
        return await list_dependents(self._store, name)

    @activity.defn
    async def plan_password_restart(self, query: RestartQuery) -> ChangeRequest | None:
        """Return the restart of an application's components that run with an earlier password, if there are any."""
        if not any(each.name == query.app for each in await self._store.apps.list()):
            return None
        names = await list_outdated_components(self._store, self._secrets, query.app, query.resource)
        if not names:
            return None
        try:
            # A resource that is newer than the node's backup may have another password than the stored one.
            for name in (query.resource, query.app) if query.initiator == "system" else ():
                await check_automatic_change(self._store, self._providers, name, self._clock)
        except Conflict:
            return None
        revision = (await self._store.apps.get(query.app)).revision
        return ChangeRequest(app=query.app, cause="restart", fetch=False, revision=revision, restart=names)

    async def _require_quiet(self, request: CopyRequest) -> str:
        """Return the replaced component, after checking that none of its clients has an instance."""
        store, name = self._store, request.app
        revision = await store.revisions.get(name, (await store.apps.get(name)).revision)
        existing = {instance.component for instance in await store.instances.list(app=name)}
        for binding in await store.resource_bindings.list_bindings(name, request.resource):
            if revision and binding.phase == "copying" and any(each.binding == binding for each in revision.bindings):
                allowed = {component.name for component in revision.components if component.replicas}
                if binding.replaces and existing <= allowed:
                    return binding.replaces
        raise Conflict(
            f"The data was not copied to {request.resource}, because clients in {name} may still write to it.",
            where=name,
            hint=f"Check that `iarnet status {name}` shows it running on reachable providers, and bind it again.",
        )

    async def _add_event(self, app: str, kind: str, message: str) -> None:
        await self._store.events.add(AppEvent(time=self._clock(), app=app, kind=kind, message=message))


def _name_next_secret(resource: str) -> str:
    return f"{app_secret_prefix(resource)}/.resource/next-password"
