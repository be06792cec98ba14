"""The controller that records the roles and the lag of the members of replicated resources (decision 0341)."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.changes import find_resource_app
from iarnet.data.resources.replication import ask_members, list_member_names
from iarnet.errors import NotFound
from iarnet.models.app import AppEvent
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.replication import MemberReport, ReplicationReport
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.store.base import Clock, Store

_INTERVAL_S = 5.0
# An unchanged report is written only this often, which is enough to keep it from becoming stale.
_RENEWAL = timedelta(seconds=20)


@dataclass(frozen=True)
class ReplicationMonitor:
    """Stores what members report. It only observes: they elect their primary, and gateways find it, without it."""

    store: Store
    providers: Providers
    catalog: ResourceCatalog
    clock: Clock

    @property
    def controller(self) -> Controller:
        """The controller. It is idle while no resource is replicated."""
        return Controller(
            "replication-checks",
            self._list_passes,
            interval_s=_INTERVAL_S,
            wake_on={"resource"},
            starts_at_once=True,
        )

    def is_watched(self, resource: ManagedResource) -> bool:
        """Return whether a resource is replicated, or still has a report from when it was."""
        if resource.kind != "template" or resource.settings.get("replicas", 1) == 1:
            return resource.replication is not None
        kind = self.catalog.types.get(resource.type)
        return bool(resource.replication or (kind and kind.replication))

    async def check(self, name: str) -> ManagedResource:
        """Ask a resource's members, and return it with the stored report. A new primary is an event.

        Raises:
            NotFound: The resource does not exist.
        """
        report, former = await self._build_report(await self.store.resources.get(name)), ""
        members = report.members if report and report.has_quorum else ()
        primary = next((each.name for each in members if each.role == "primary"), "")

        def record(current: ManagedResource) -> ManagedResource:
            nonlocal former
            old, former = current.replication, ""
            if old and report:
                is_same = old.model_copy(update={"checked_at": report.checked_at}) == report
                if report.checked_at - old.checked_at < (_RENEWAL if is_same else timedelta()):
                    return current
            former = current.last_primary
            last = primary or (former if current.settings.get("replicas", 1) != 1 else "")
            return current.model_copy(update={"replication": report, "last_primary": last})

        resource = await self.store.resources.update(name, record)
        if former and primary and primary != former:
            message = f"{primary} is the primary in place of {former}"
            event = AppEvent(
                time=self.clock(), app=name, component=primary, kind="resource.primary-changed", message=message
            )
            await self.store.events.add(event)
        return resource

    async def _list_passes(self) -> dict[str, KeyedPass]:
        resources = await self.store.resources.list_resources()
        return {each.name: partial(self._run_pass, each.name) for each in resources if self.is_watched(each)}

    async def _run_pass(self, name: str) -> float | None:
        with suppress(NotFound):
            return _INTERVAL_S if self.is_watched(await self.check(name)) else None
        return None

    async def _build_report(self, resource: ManagedResource) -> ReplicationReport | None:
        """Return None unless the resource should be running as members."""
        store, name, kind = self.store, resource.name, self.catalog.types.get(resource.type)
        app, now = await find_resource_app(store, name), self.clock()
        if not (kind and kind.replication and app) or app.status in ("stopping", "stopped", "deleting"):
            return None
        if not (names := await list_member_names(store, name)):
            return None
        _, status = await ask_members(store, self.providers, name, kind.replication)
        instances = sorted(await store.instances.list(app=name), key=lambda each: each.epoch)
        places, reported = {i.component: i.provider_id for i in instances}, {m.name: m for m in status.members}
        members = (
            MemberReport.model_validate({**dict(reported.get(n) or {}), "name": n, "provider_id": places.get(n, "")})
            for n in names
        )
        return ReplicationReport(
            members=tuple(members),
            **status.model_dump(include={"has_quorum", "accepts_writes", "reason"}),
            checked_at=now,
        )
