"""The background work for resources without an application: health checks, renewals and the configured URLs."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime

import structlog

from iarnet.data.resources.catalog import EXTERNAL_TYPE, ResourceCatalog
from iarnet.data.resources.creation import create_resource
from iarnet.data.resources.external import (
    apply_url,
    delete_password,
    forget_resource,
    require_resource_url,
    store_password,
)
from iarnet.data.resources.probes import PROBE_TIMEOUT_S, find_problem
from iarnet.errors import IarnetError, InvalidConfig, InvalidUrl, NotFound
from iarnet.models.managed_resource import ManagedResource, ResourceHealth
from iarnet.runtime.controllers import Controller
from iarnet.scheduling.queue.allocation_lifecycle import derive_status, get_terms
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.tasks.allocations import AllocationService

_CONCURRENT_CHECKS = 8
_MAX_MESSAGE_LENGTH = 500

log = structlog.get_logger()


@dataclass
class ResourceMonitor:
    """Runs in a process that serves the API. It writes to the store only when a result has changed."""

    store: Store
    secrets: SecretStore
    catalog: ResourceCatalog
    clock: Clock
    _renew_at: dict[str, datetime] = field(default_factory=dict)

    def create_controller(self, interval_s: float) -> Controller:
        """Return the controller that checks all resources."""
        return Controller("resource-checks", self.check_all, interval_s=interval_s, starts_at_once=True)

    async def check_all(self) -> None:
        """Check the health of every resource with a URL, and renew the allocations that are due."""
        slots = asyncio.Semaphore(_CONCURRENT_CHECKS)

        async def attend(resource: ManagedResource) -> None:
            async with slots:
                try:
                    await (self.check(resource) if resource.url else self._renew(resource.allocation_id))
                except NotFound:
                    return  # deleted in the meantime
                except IarnetError as error:
                    log.warning("checking a resource failed", resource=resource.name, problem=error.message)

        resources = await self.store.resources.list_resources()
        held = {each.allocation_id for each in resources}
        self._renew_at = {id: time for id, time in self._renew_at.items() if id in held}
        # Each process checks model servers itself, to route requests.
        due = (each for each in resources if (each.url or each.allocation_id) and not each.is_attached_server)
        await asyncio.gather(*map(attend, due))

    async def check(self, resource: ManagedResource) -> ManagedResource:
        """Check a resource with a URL, and return it with the stored result. Raises `NotFound`."""
        if resource.kind == "plugin":
            problem = await self._ask_plugin(resource)
        else:
            password = await self.secrets.get(resource.password_secret) if resource.password_secret else None
            url = replace(require_resource_url(resource.url), password=password)
            problem = await find_problem(url, allows_local=resource.allows_local)
        if resource.health and resource.health.message == problem:
            return resource
        health = ResourceHealth(is_healthy=not problem, message=problem, since=self.clock())

        def record(current: ManagedResource) -> ManagedResource:
            return current.model_copy(update={"health": health}) if current == resource else current

        return await self.store.resources.update(resource.name, record)

    async def apply_configuration(self, node: str, urls: Mapping[str, str]) -> None:
        """Make the resources that a node's configuration declares match `urls`, which is by name.

        What cannot be applied is logged, because it must not keep the node from managing its applications.
        """
        stored = {each.name: each for each in await self.store.resources.list_resources()}
        removed = {name for name, each in stored.items() if each.configured_by == node} - urls.keys()
        for name in sorted({*urls, *removed}):
            try:
                if name in removed:
                    await forget_resource(self.store, self.secrets, await self.store.resources.begin_deletion(name))
                else:
                    await self._apply_url(node, name, urls[name], stored.get(name))
            except IarnetError as error:
                log.warning("cannot apply a configured resource", name=name, problem=error.message, hint=error.hint)

    async def _apply_url(self, node: str, name: str, text: str, stored: ManagedResource | None) -> None:
        url = require_resource_url(text)
        if stored and not stored.configured_by:
            hint = "Choose another name in the configuration, or delete that resource."
            raise InvalidConfig(f"A resource named {name} was created through the API.", where=name, hint=hint)
        if stored is None:
            new = ManagedResource(
                name=name,
                kind="external",
                type=EXTERNAL_TYPE,
                allows_local=True,
                configured_by=node,
                created_at=self.clock(),
            )
            await create_resource(self.store, resource := apply_url(new, url))
            return await store_password(self.secrets, resource, url)
        changes = {"configured_by": node, "is_deleting": False}
        resource = apply_url(stored, url).model_copy(update=changes)
        if (resource.url, resource.has_password) != (stored.url, stored.has_password):
            if bindings := await self.store.resource_bindings.list_bindings(resource=name):
                hint = f"Run `iarnet resources unbind -a {bindings[0].app} {name}`, and restart the node."
                raise InvalidUrl(f"{name} keeps its URL while it is bound.", where=name, hint=hint)
            resource = resource.model_copy(update={"health": None})
        await store_password(self.secrets, resource, url)
        await self.store.resources.update(name, lambda _: resource)
        if not resource.has_password:
            await delete_password(self.secrets, stored)
        return None

    async def _ask_plugin(self, resource: ManagedResource) -> str:
        try:
            async with asyncio.timeout(PROBE_TIMEOUT_S):
                await self.catalog.get_plugin_of(resource).health(resource)
        except TimeoutError:
            return f"The health check has not finished within {PROBE_TIMEOUT_S:g} s."
        except Exception as error:
            redact = await self.secrets.load_app_redactor(resource.name)
            return redact(str(error) or type(error).__name__)[:_MAX_MESSAGE_LENGTH]
        return ""

    async def _renew(self, allocation_id: str) -> None:
        """Renew an allocation halfway to its expiry, which is near if a peer holds it."""
        allocations, now = AllocationService(self.store, self.clock), self.clock()
        allocation = await allocations.get(allocation_id)
        if derive_status(allocation, now) != "active" or not (expires_at := get_terms(allocation).expires_at):
            return
        halfway = now + (expires_at - now) / 2
        self._renew_at[allocation_id] = min(halfway, self._renew_at.get(allocation_id, halfway))
        if now >= self._renew_at[allocation_id]:
            await allocations.renew(allocation_id, None)
            del self._renew_at[allocation_id]
