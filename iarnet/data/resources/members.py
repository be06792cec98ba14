"""Checks of the number of a resource's members, and the replacement of lost ones (decision 0340)."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from iarnet.analysis.declarations.quantities import parse_duration_s
from iarnet.data.resource_types.templates import resolve_settings
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.replication import list_member_instances, read_replication_status
from iarnet.errors import Conflict, IarnetError, InsufficientCapacity, InvalidInput, NotFound
from iarnet.models.app import AppEvent, Revision
from iarnet.models.component import PlacementConstraints
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.members import REPLACE_AFTER_SETTING, REPLICAS_SETTING, SYNCHRONOUS_SETTING, count_replicas
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import parse_milli_units, parse_size
from iarnet.models.resource_type import RESOURCE_COMPONENT, ResourceType
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PlacementContext
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.data_location import find_data_locations
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.failover import find_waiting_components
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.placement.members import pin_members
from iarnet.store.base import Clock, Store

_INTERVAL_S = 5.0
_RETRY_S = 60.0


def is_replicated(resource_type: ResourceType, settings: Mapping[str, object]) -> bool:
    """Return whether a resource with these settings runs as members."""
    return resource_type.replication is not None and count_replicas(settings) > 1


def require_effective_settings(
    resource_type: ResourceType, settings: Mapping[str, object], current: Mapping[str, object]
) -> None:
    """Raise `InvalidInput` if a single server is to get another value than `current` for a setting of members."""
    if resource_type.replication and not is_replicated(resource_type, settings):
        for key in (SYNCHRONOUS_SETTING, REPLACE_AFTER_SETTING):
            if settings[key] != current.get(key, resource_type.settings[key].default):
                message = f"The setting {key} has no effect with one replica."
                raise InvalidInput(message, where=f"settings.{key}", hint="Leave it out, or add --replicas 3.")


async def check_new_members(store: Store, resource_type: ResourceType, resource: ManagedResource) -> None:
    """Check a resource that is about to be created.

    Raises:
        InvalidInput: A setting has no effect, or several members are to run on one provider.
        InsufficientCapacity: There are too few machines for its members.
    """
    require_effective_settings(resource_type, resource.settings, {})
    if not is_replicated(resource_type, resource.settings):
        return
    if resource.placement.provider:
        raise InvalidInput(
            f"The {resource.settings[REPLICAS_SETTING]} members need a machine each, not one provider.",
            where="placement.provider",
            hint="Leave the provider out, or choose the machines with a pool or a region.",
        )
    await require_machines(store, resource_type, resource, None)


def read_replacement_delay_s(resource_type: ResourceType, resource: ManagedResource) -> float:
    """Return the seconds for which a member's machine may be lost, or 0 for a resource without members."""
    if not is_replicated(resource_type, resource.settings):
        return 0
    value = resolve_settings(resource_type, {}, resource.settings)[REPLACE_AFTER_SETTING]
    return parse_duration_s(str(value), resource.name)


async def fit_to_machines(store: Store, resource_type: ResourceType, resource: ManagedResource) -> ManagedResource:
    """Return a new resource as it is, or as a single server if there are too few machines for its members."""
    try:
        if is_replicated(resource_type, resource.settings):
            await require_machines(store, resource_type, resource, None)
    except InsufficientCapacity:
        return resource.model_copy(update={"settings": {**resource.settings, REPLICAS_SETTING: 1}})
    return resource


async def require_machines(
    store: Store,
    resource_type: ResourceType,
    resource: ManagedResource,
    revision: Revision | None,
    *,
    force: bool = False,
) -> None:
    """Check that a resource has the machines to get from the running `revision` to its number of members.

    With `force`, a lost minority needs new machines too.

    Raises:
        InsufficientCapacity: New members would find no machines.
        Conflict: Members are to leave, and not all of them run.
    """
    name, count = resource.name, count_replicas(resource.settings)
    if revision and count < len(revision.members):
        running = {each.component for each in await list_member_instances(store, name)}
        if absent := [each.name for each in revision.members if each.name not in running]:
            raise Conflict(
                f"Members can leave only while all of them run, and these do not: {', '.join(absent)}.",
                where=f"settings.{REPLICAS_SETTING}",
                hint=f"Start or replace them. Or run `iarnet resources set {name} --replicas 1`, and grow it again.",
            )
    holders, candidates = await _locate_data(store, revision) if revision else {}, await _list_candidates(store, name)
    active = {state.info.id for state in candidates if state.status == "active"}
    reachable = {member: id for member, id in holders.items() if id in active}
    holders = reachable if force and 2 * len(reachable) > len(holders) else holders
    if count <= len(holders):
        return
    demands = [_build_demand(resource_type, resource, f"member-{number}") for number in range(1, count + 1)]
    # A single server becomes the first member, on a provider that has yet to be checked.
    pins = {"member-1" if each == RESOURCE_COMPONENT else each: id for each, id in holders.items()}
    demands = [each.model_copy(update={"pinned": pins.get(each.component)}) for each in demands]
    pin_members(demands, candidates, PlacementContext(), name, {})


class MemberReplacer:
    """Replaces the members whose machine has been lost for `replace_after`, one at a time.

    The time counts from when this process first sees the loss. `converge` is `ChangeStarter.converge`.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        catalog: ResourceCatalog,
        converge: Callable[[ChangeRequest], Awaitable[bool]],
        clock: Clock,
    ) -> None:
        self._store = store
        self._providers = providers
        self._catalog = catalog
        self._converge = converge
        self._clock = clock
        self._lost_at: dict[str, dict[str, float]] = {}
        self._obstacles: dict[str, str] = {}

    @property
    def controller(self) -> Controller:
        """The controller that reviews each replicated resource."""
        return Controller(
            "member-replacement",
            self._list_passes,
            interval_s=_INTERVAL_S,
            wake_on={"app"},
            expected_errors=(IarnetError,),
        )

    async def review(self, name: str) -> float | None:
        """Start the change that a resource's members need, if any. Return the seconds until the next review."""
        store = self._store
        try:
            resource, app = await store.resources.get(name), await store.apps.get(name)
        except NotFound:
            return None
        revision = await store.revisions.get(name, app.revision)
        if app.status in CHANGING_STATUSES:
            return _INTERVAL_S
        if not (revision and revision.members) or app.status not in ("running", "degraded", "failed"):
            self._lost_at.pop(name, None)
            return _INTERVAL_S
        instances, states = await store.instances.list(app=name), await _list_candidates(store, name)
        active = {state.info.id for state in states if state.status == "active"}
        waiting = find_waiting_components(revision, instances, await store.volumes.list(name), active)
        known = self._lost_at.get(name, {})
        self._lost_at[name] = lost = {each.component: known.get(each.component, loop_time()) for each in waiting}
        # A start has left it out. Without an instance on its provider, nothing else notices that one's return.
        unstarted = {each.name for each in revision.members} - {each.component for each in instances} - lost.keys()
        if unstarted and app.status == "degraded":
            is_started = await self._converge(ChangeRequest(app=name, cause="heal", fetch=False))
            return _RETRY_S if is_started else _INTERVAL_S
        resource_type = self._catalog.get_type_of(resource)
        delay_s = read_replacement_delay_s(resource_type, resource)
        due = [each for each, since in lost.items() if loop_time() - since >= delay_s]
        if not due:
            self._obstacles.pop(name, None)
            return _INTERVAL_S
        return await self._replace(resource_type, resource, revision, due[0])

    async def _list_passes(self) -> dict[str, KeyedPass]:
        names = [
            each.name
            for each in await self._store.resources.list_resources()
            if each.kind == "template" and (resource_type := self._catalog.types.get(each.type))
            if is_replicated(resource_type, each.settings)
        ]
        self._lost_at = {name: lost for name, lost in self._lost_at.items() if name in names}
        return {name: partial(self.review, name) for name in names}

    async def _replace(
        self, resource_type: ResourceType, resource: ManagedResource, revision: Revision, member: str
    ) -> float:
        name = resource.name
        if obstacle := await self._find_obstacle(resource_type, resource, revision, member):
            if self._obstacles.get(name) != obstacle:
                self._obstacles[name] = obstacle
                await self._add_event(name, member, "member.not-replaced", f"{member} is lost, and {obstacle}")
            return 3 * _INTERVAL_S
        request = ChangeRequest(
            app=name, cause="migrate", fetch=False, components=(member,), force=True, on_failure="hold"
        )
        if not await self._converge(request):
            return _INTERVAL_S
        await self._add_event(name, member, "member.replacing", f"{member} is lost, and is replaced with a new copy")
        return _RETRY_S

    async def _find_obstacle(
        self, resource_type: ResourceType, resource: ManagedResource, revision: Revision, member: str
    ) -> str:
        """Return why a member cannot be replaced now, as the end of a sentence; empty if it can."""
        name, store = resource.name, self._store
        others = {each: id for each, id in (await _locate_data(store, revision)).items() if each != member}
        demand = _build_demand(resource_type, resource, member)
        try:
            pin_members([demand], await _list_candidates(store, name), PlacementContext(), name, others)
        except InsufficientCapacity as error:
            return f"there is no spare machine to replace it. {error.hint}"
        assert resource_type.replication, "only such types have members"
        members = await list_member_instances(store, name)
        status = await read_replication_status(self._providers, members, resource_type.replication)
        return "" if status.accepts_writes else "it is not replaced while the others have no writable primary."

    async def _add_event(self, app: str, component: str, kind: str, message: str) -> None:
        await self._store.events.add(
            AppEvent(time=self._clock(), app=app, component=component, kind=kind, message=message)
        )


async def _locate_data(store: Store, revision: Revision) -> dict[str, str]:
    """Return the provider ID of each component that has data."""
    records, instances = await store.volumes.list(revision.app), await store.instances.list(app=revision.app)
    active = {state.info.id for state in await store.providers.list_states() if state.status == "active"}
    return {
        component.name: record.provider_id
        for component in revision.components
        for record in find_data_locations(component, records, instances, active).values()
    }


async def _list_candidates(store: Store, app: str) -> list[ProviderState]:
    """Return the providers that a resource may use. An adopted one has its own."""
    origin_id = next((each.claim.origin_id for each in await store.controls.list(app) if each.is_adopted_here), "")
    states = await store.providers.list_states()
    return [each for each in states if each.info.runs_containers and each.info.adopted_origin_id == origin_id]


def _build_demand(resource_type: ResourceType, resource: ManagedResource, member: str) -> PlacementDemand:
    assert resource_type.replication, "only such types have members"
    cpu, memory, storage = (str(resource.settings[key]) for key in ("cpu", "memory", "storage"))
    region = resource.placement.region
    return PlacementDemand(
        component=member,
        resources=Resources(
            cpu_millis=parse_milli_units(cpu),
            memory_bytes=parse_size(memory) + parse_size(resource_type.replication.memory_overhead),
            storage_bytes=parse_size(storage),
        ),
        needs_volumes=True,
        needs_secrets=True,
        is_built=True,
        constraints=PlacementConstraints(regions=(region,) if region else (), pool=resource.placement.pool),
    )
