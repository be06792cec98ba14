"""Creating, changing and deleting managed resources, for the HTTP API and for gRPC."""

from dataclasses import dataclass

from api.access import authorize
from api.context import ApiContext, require_leader
from api.runs.starter import RunAccepted, WorkflowStarter
from api.schemas.resources import CreateResourceBody, ResourceAccepted, UpdateResourceBody
from api.views.managed_resources import load_resource_views
from iarnet.data.resources.capacity import hold_capacity, release_capacity
from iarnet.data.resources.changes import check_deletion, plan_deployment
from iarnet.data.resources.creation import build_resource, create_resource, require_quota_for
from iarnet.data.resources.external import (
    apply_url,
    forget_resource,
    require_allowed_host,
    require_resource_url,
    store_password,
)
from iarnet.data.resources.members import check_new_members
from iarnet.data.resources.monitor import ResourceMonitor
from iarnet.errors import ChangeInProgress, Conflict, InvalidInput, QuotaExceeded
from iarnet.models.access import Action, Resource
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.project import ProjectFilter
from iarnet.models.resource_changes import DeleteResourceRequest, DeployResourceRequest
from iarnet.models.resource_url import FILE_TYPE
from iarnet.tasks.service import TaskService

_NODE = Resource(kind="node")


@dataclass(frozen=True)
class ResourceOperations:
    """Operations of the starter's principal. The caller authorizes `resource.*`, and these the rest."""

    context: ApiContext
    starter: WorkflowStarter

    async def create(self, project: str, body: CreateResourceBody) -> ResourceAccepted:
        """Store a resource, and start deploying it if it needs that.

        Raises:
            InvalidInput: The type or a setting is unknown, or a field does not apply to the type.
            InvalidUrl: The URL is malformed, or has a forbidden address.
            AlreadyExists: The name is taken.
            QuotaExceeded: The project's quota does not admit it.
            InsufficientCapacity: There are too few machines for its replicas.
        """
        context = self.context
        resource = build_resource(
            context.resource_catalog,
            body.id,
            body.type,
            body.config,
            project=project,
            actor=self.starter.actor,
            now=context.clock(),
            placement=body.placement,
        )
        if context.resource_catalog.types[body.type].engine:
            hint = f"Run `iarnet models serve MODEL --engine {body.type}`."
            raise InvalidInput(f"A server of the type {body.type} needs a model.", where="type", hint=hint)
        _check_fields(resource, body)
        if body.url is not None:
            return await self._describe(await self._register(resource, body.url))
        if resource.kind == "capacity":
            self._authorize("task.run", resource)
            return await self._describe(await hold_capacity(self._tasks, resource, self._take_from))
        self._authorize_plugin(resource)
        await check_new_members(context.store, context.resource_catalog.types[body.type], resource)
        await create_resource(context.store, resource, reuse_data=body.reuse_data, take_from=self._take_from)
        request = DeployResourceRequest(resource=body.id)
        try:
            await require_quota_for(context.store, resource)  # the ledger finds the project by the stored name
            run = await self.starter.start_locked("DeployResource", request, body.id, "deploy")
        except (ChangeInProgress, QuotaExceeded):
            await context.store.resources.delete(body.id)
            raise
        return await self._describe(resource, run)

    async def update(self, name: str, body: UpdateResourceBody) -> ResourceAccepted:
        """Start deploying a resource with changed settings. Raises as `plan_deployment`, or `ChangeInProgress`."""
        resource = await self.context.store.resources.get(name)
        self._authorize_plugin(resource)
        if resource.preparation:
            hint = f"Wait until it is ready, or remove it with `iarnet models rm {name}`."
            raise Conflict(f"The model server {name} is still starting.", where=name, hint=hint)
        store, catalog = self.context.store, self.context.resource_catalog
        plan = await plan_deployment(store, catalog, name, body.config, force=body.force)
        request = DeployResourceRequest(resource=name, settings=body.config, force=body.force)
        kind = "UpgradeResource" if plan.upgrade else "DeployResource"
        run = await self.starter.start_locked(kind, request, name, "deploy")
        return await self._describe(resource, run)

    async def delete(self, name: str, *, keep_data: bool) -> ResourceAccepted:
        """Delete a resource, or start to. Raises `Conflict` if it is bound, or is in this node's configuration."""
        store = self.context.store
        resource = await store.resources.get(name)
        if not keep_data:
            self._authorize("volume.delete", resource)
        if resource.configured_by == self.context.node:
            hint = "Remove it from `resources.databases` or `resources.storage`, and restart the node."
            raise Conflict(f"Resource {name} is declared in the node's configuration.", where=name, hint=hint)
        await check_deletion(store, self.context.resource_catalog, resource, keep_data)
        if resource.kind in ("template", "plugin"):
            request = DeleteResourceRequest(resource=name, keep_data=keep_data)
            run = await self.starter.start_locked("DeleteResource", request, name, "delete")
            return await self._describe(resource.model_copy(update={"is_deleting": True}), run)
        resource = await store.resources.begin_deletion(name)
        if resource.allocation_id:
            await release_capacity(self._tasks, resource)
        await forget_resource(store, self.context.secrets, resource)
        return await self._describe(resource)

    async def _register(self, resource: ManagedResource, text: str) -> ManagedResource:
        context, url = self.context, require_resource_url(text)
        if url.type == FILE_TYPE:
            authorize(self.starter.principal, "node.attach_resources", _NODE)
        allows_local = self.starter.principal.is_allowed("node.attach_resources")
        await require_allowed_host(url, allows_local=allows_local)
        resource = apply_url(resource, url).model_copy(update={"allows_local": allows_local})
        await create_resource(context.store, resource, take_from=self._take_from)
        await store_password(context.secrets, resource, url)
        monitor = ResourceMonitor(context.store, context.secrets, context.resource_catalog, context.clock)
        return await monitor.check(resource)

    @property
    def _take_from(self) -> ProjectFilter:
        return self.starter.principal.list_projects("app.delete")

    @property
    def _tasks(self) -> TaskService:
        return require_leader(self.context.tasks)

    def _authorize(self, action: Action, resource: ManagedResource) -> None:
        target = Resource(kind="resource", name=resource.name, project=resource.project)
        authorize(self.starter.principal, action, target)

    def _authorize_plugin(self, resource: ManagedResource) -> None:
        """Keep a plugin, whose code runs as the node and outside every quota, from the settings of a project."""
        if resource.kind == "plugin":
            authorize(self.starter.principal, "node.attach_resources", _NODE)

    async def _describe(self, resource: ManagedResource, run: RunAccepted | None = None) -> ResourceAccepted:
        (view,) = await load_resource_views(self.context, [resource])
        return ResourceAccepted(**dict(view), run=run)


def _check_fields(resource: ManagedResource, body: CreateResourceBody) -> None:
    if (resource.kind == "external") != (body.url is not None):
        hint = "Use the type `external` with a URL, and any other type without one."
        problem = "takes no URL" if body.url is not None else "needs a URL"
        raise InvalidInput(f"The type {body.type} {problem}.", where="url", hint=hint)
    if body.reuse_data and resource.kind != "template":
        hint = "Leave out --reuse-data (API: `reuse_data`)."
        raise InvalidInput(f"A resource of the type {body.type} has no volumes.", where="reuse_data", hint=hint)
