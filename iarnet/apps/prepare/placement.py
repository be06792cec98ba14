"""Placement of a revision's components, given what runs, where the data is and which providers respond."""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import InsufficientCapacity
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.placement import Placement, PlacementDemand, Requirement
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PlacementContext
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.bindings import constrain_demand
from iarnet.planning.data_location import find_data_locations, group_by_shared_volumes, pin_demand_to_data
from iarnet.planning.dependency_graph import dependency_closure
from iarnet.planning.failover import WaitingComponent, is_finished_job
from iarnet.planning.requirements import list_sole_provider_requirements
from iarnet.planning.resource_demands import add_requirements, placement_demand, without_own_reservations
from iarnet.providers.base import ImageCatalog
from iarnet.scheduling.placement.affinity import add_workloads, list_component_names
from iarnet.scheduling.placement.capabilities import describe_unmet
from iarnet.scheduling.placement.devices import release_instance_devices
from iarnet.scheduling.placement.filters import without_cordon
from iarnet.scheduling.placement.members import pin_members
from iarnet.scheduling.placement.scheduler import (
    list_unspread_demands,
    place_components,
    require_tunnels_for_spreading,
)


@dataclass(frozen=True)
class PlacementResult:
    """A placement, the components that the change covers (None means all), and notes for the plan."""

    placement: Placement
    scope: set[str] | None
    notes: tuple[str, ...] = ()


async def find_image_architectures(
    catalog: ImageCatalog | None, revision: Revision, candidates: Sequence[ProviderState]
) -> dict[str, tuple[str, ...]]:
    """Return the known architectures of the revision's prebuilt images, by image name.

    Nothing is looked up if all candidates have the same architecture, because the answer could not change the choice.
    """
    if catalog is None or len({state.info.architecture for state in candidates if state.status == "active"}) < 2:
        return {}
    images = sorted({revision.images.get(c.name, "") for c in revision.components if not c.build} - {""})
    return dict(zip(images, await asyncio.gather(*map(catalog.list_architectures, images)), strict=True))


class RevisionPlacer:
    """Places one revision for one request on some of the `candidates`.

    `architectures` is the result of `find_image_architectures`. `context` lacks the application's own instances.
    `mount_locations` has the ID of the provider of each resource that the revision mounts.
    """

    def __init__(
        self,
        request: ChangeRequest,
        revision: Revision,
        snapshot: AppStateSnapshot,
        candidates: Sequence[ProviderState],
        architectures: Mapping[str, tuple[str, ...]],
        context: PlacementContext = PlacementContext(),
        mount_locations: Mapping[str, str] = {},
    ) -> None:
        self._mount_locations = mount_locations
        self._context = context
        self._pins: Mapping[str, str] = {}
        self._architectures = architectures
        self._request = request
        self._revision = revision
        self._snapshot = snapshot
        self._candidates = [state for state in candidates if state.info.id not in request.avoid_providers]
        self._usable = snapshot.active - {*request.avoid_providers}
        # The instance to keep comes first: after a failover or a failed change, a replica may have several.
        self._instances = sorted(
            (i for i in snapshot.actual if i.provider_id in self._usable),
            key=lambda i: (i.state != "running", i.epoch > snapshot.last_successful_epoch, -i.epoch),
        )

    def place(self, scope: set[str] | None, pins: Mapping[str, str] | None = None) -> PlacementResult:
        """Place the components in `scope`, except those that wait for an unreachable provider.

        `pins` names the target of each component that a move takes there together with its data.

        Raises:
            InsufficientCapacity: There is no placement.
            VolumeUnavailable: The change needs a component whose data is on an unreachable provider.
            StopUnconfirmed: The change needs a singleton that may still run on an unreachable provider.
        """
        snapshot, revision, self._pins = self._snapshot, self._revision, pins or {}
        names = {c.name for c in revision.components if scope is None or c.name in scope}
        waiting = [each for each in snapshot.list_waiting(revision, self._usable) if each.component in names]
        if not waiting or self._request.force:
            placement, notes = self._place(names, ())
            return PlacementResult(placement, scope, (*notes, *map(_describe_forced_replacement, waiting)))
        if blocking := next((each for each in waiting if not self._can_defer(each, waiting)), None):
            raise blocking.to_error()
        deferred = {each.component for each in waiting}
        deferred |= self._list_dependent_jobs(deferred)
        try:
            placement, notes = self._place(names - deferred, waiting)
        except InsufficientCapacity as error:
            if snapshot.previous and snapshot.previous.components != revision.components:
                raise
            raise waiting[0].to_error() from error
        covered = {*names, *(i.component for i in snapshot.actual)} if scope is None else scope
        return PlacementResult(
            placement, covered - deferred, (*notes, *(WARNING_PREFIX + each.description for each in waiting))
        )

    def _can_defer(self, waiting: WaitingComponent, all_waiting: Sequence[WaitingComponent]) -> bool:
        """Check that the change does not affect the component, and that the others can reach it once it is back.

        A majority of members does without the others, which healing brings up to date when they return.
        """
        snapshot, name = self._snapshot, waiting.component
        members = {each.name for each in snapshot.previous.members} if snapshot.previous else set()
        if name in members and 2 * len(all_waiting) < min(len(members), len(self._revision.members)):
            return self._request.restart != (name,)
        state = snapshot.states.get(waiting.provider_id)
        return (
            state is not None
            and state.info.capabilities.tunnels
            and snapshot.previous is not None
            and _describe_workload(snapshot.previous, name) == _describe_workload(self._revision, name)
            and name not in self._request.restart
            and any(instance.component == name or name in members for instance in snapshot.actual)
        )

    def _list_dependent_jobs(self, waiting: set[str]) -> set[str]:
        """Return the jobs that finished on an unreachable provider and cannot run again without `waiting`."""
        revision, previous = self._revision, self._snapshot.previous
        names = [component.name for component in revision.components]
        lost = [instance for instance in self._snapshot.actual if instance.provider_id not in self._usable]
        return {
            job.name
            for job in revision.components
            if any(i.component == job.name and is_finished_job(job, i) for i in lost)
            and previous
            and _describe_workload(previous, job.name) == _describe_workload(revision, job.name)
            and waiting & dependency_closure([job.name], names, revision.edges)
        }

    def _place(self, names: set[str], waiting: Sequence[WaitingComponent]) -> tuple[Placement, list[str]]:
        snapshot, app = self._snapshot, self._revision.app
        components = [c for c in self._revision.components if c.name in names]
        demands = {component.name: self._build_demand(component) for component in components}
        own = [instance for instance in snapshot.actual if instance.component in demands]
        states = [release_instance_devices(s, own) for s in without_own_reservations(self._candidates, own, demands)]
        # A cordon keeps only other applications away. Otherwise any change would move this one.
        homes = self._list_anchors(()) | {instance.provider_id for instance in self._instances}
        states = [without_cordon(state) if state.info.id in homes else state for state in states]
        demands |= self._pin_members(demands, states, names)
        anchors = {*self._list_anchors(names), *(each.provider_id for each in waiting)}

        def place(requirements: Sequence[Requirement]) -> Placement:
            return place_components(
                [
                    [add_requirements(demands[name], requirements) for name in group]
                    for group in group_by_shared_volumes(components)
                ],
                states,
                self._build_context(names),
                app=app,
                anchors=[snapshot.states[id] for id in sorted(anchors)],
                preferred={instance.provider_id for instance in self._instances},
                former=snapshot.former,
            )

        placement = place(())
        sole = [*list_sole_provider_requirements(self._revision.components, snapshot.features)]
        used = anchors | {id for a in placement.assignments if demands[a.component].replicas for id in a.provider_ids}
        sole = [each for each in sole if not (each.may_stay and used == homes)]
        if len(used) == 1 and describe_unmet(sole, snapshot.states[min(used)].info):
            placement = place(sole)
        unspread = list_unspread_demands(placement, demands.values(), snapshot.states)
        for demand in (d for d in unspread if self._is_newly_spread(d.component)):
            chosen = snapshot.states[placement.get_provider_id(demand.component) or ""]
            require_tunnels_for_spreading(demand, chosen, states, app)
        borrowed = tuple(id for id in placement.provider_ids if snapshot.states[id].info.node_id)
        return placement.model_copy(update={"borrowed": borrowed}), [
            *(
                f"{WARNING_PREFIX}{d.component} is not spread: only one {d.constraints.spread_domain} can run it"
                for d in unspread
            ),
            *dict.fromkeys(
                f"{r.provider_id} refused {r.component or app}: {r.reason}" for r in self._request.refusals
            ),
        ]

    def _pin_members(
        self, demands: Mapping[str, PlacementDemand], states: Sequence[ProviderState], names: Collection[str]
    ) -> dict[str, PlacementDemand]:
        snapshot, members = self._snapshot, self._revision.members
        others = {
            each.name: record.provider_id
            for each in members
            if each.name not in names
            for record in find_data_locations(each, snapshot.volumes, snapshot.actual, self._usable).values()
        }
        placed = [demands[each.name] for each in members if each.name in names]
        pinned = pin_members(placed, states, self._build_context(names), self._revision.app, others) if placed else ()
        return {demand.component: demand for demand in pinned}

    def _build_context(self, names: Collection[str]) -> PlacementContext:
        """Add the instances of the components outside `names`, which stay where they are."""
        app, states = self._revision.app, self._snapshot.states
        staying = (
            i for i in self._instances if i.component not in names and self._revision.get_component(i.component)
        )
        located = ((states[i.provider_id].info.node_key, list_component_names(app, i.component)) for i in staying)
        return add_workloads(self._context, located)

    def _is_newly_spread(self, name: str) -> bool:
        """Check whether this change asks for spreading. Otherwise it may be a failover, which takes what is left."""
        before = self._snapshot.previous.get_component(name) if self._snapshot.previous else None
        return not (before and before.placement and before.placement.spread and before.replicas > 1)

    def _list_anchors(self, names: Collection[str]) -> set[str]:
        """Return the usable providers that have instances or data of the components outside `names`."""
        others = [component for component in self._revision.components if component.name not in names]
        running = {i.provider_id for i in self._instances for c in others if i.component == c.name}
        data = (find_data_locations(c, self._snapshot.volumes, self._snapshot.actual, self._usable) for c in others)
        return running | ({r.provider_id for locations in data for r in locations.values()} & self._usable)

    def _build_demand(self, component: Component) -> PlacementDemand:
        snapshot = self._snapshot
        current: dict[int, tuple[str, ...]] = {}
        for i in self._instances:
            if i.component == component.name and i.replica < max(1, component.replicas):
                current[i.replica] = tuple(dict.fromkeys((*current.get(i.replica, ()), i.provider_id)))
        held = (spec.resources for spec in snapshot.specs if spec.component == component.name)
        refusals = (r for r in self._request.refusals if r.component in ("", component.name))
        demand = placement_demand(component, self._list_architectures(component), snapshot.features).model_copy(
            update={
                "names": list_component_names(self._revision.app, component.name),
                "current": current,
                "homes": frozenset(i.provider_id for i in self._instances if i.component == component.name),
                "has_grown": any(component.resources.minus(r) != Resources() for r in held),
                "refused_by": tuple(refusal.provider_id for refusal in refusals),
            }
        )
        if snapshot.aliases:
            ids = tuple(snapshot.aliases.get(name, name) for name in demand.constraints.providers)
            demand = demand.model_copy(
                update={"constraints": demand.constraints.model_copy(update={"providers": ids})}
            )
        if target := self._pins.get(component.name):
            demand = demand.model_copy(update={"pinned": target, "pinned_because": "a move was requested"})
            return constrain_demand(demand, self._revision, self._mount_locations)
        locations = find_data_locations(component, snapshot.volumes, snapshot.actual, self._usable)
        demand = pin_demand_to_data(demand, {n: r for n, r in locations.items() if r.provider_id in self._usable})
        return constrain_demand(demand, self._revision, self._mount_locations)

    def _list_architectures(self, component: Component) -> tuple[str, ...]:
        """Return the architectures of a component's image; none if unknown."""
        image = self._revision.images.get(component.name, "")
        if component.build and self._snapshot.aliases:  # adopted: the previous controller has built the image
            ran_on = {i.provider_id for i in self._snapshot.actual if i.component == component.name}
            holders = (state.info for id, state in self._snapshot.states.items() if id in ran_on)
            return next(((info.architecture,) for info in holders if info.architecture), ())
        if not (known := self._list_build_architectures() if component.build else self._architectures.get(image)):
            return ()
        # A registry or a builder that does not answer must not move what already runs.
        states = self._snapshot.states
        proven = {states[i.provider_id].info.architecture for i in self._instances if i.image == image}
        return tuple(sorted({*known, *proven}))

    def _list_build_architectures(self) -> tuple[str, ...]:
        active = (state.info for state in self._candidates if state.status == "active")
        builders = (i for i in active if i.origin == "internal" or i.is_remote_engine or i.is_peer_builder)
        return tuple({info.architecture for info in builders} - {""})


def _describe_workload(revision: Revision, name: str) -> tuple[object, ...]:
    return revision.get_component(name), revision.images.get(name), revision.secret_versions.get(name)


def _describe_forced_replacement(waiting: WaitingComponent) -> str:
    risk = f"starts without its volume {waiting.volume}" if waiting.volume else "may run twice"
    silent = waiting.node or waiting.provider_id
    return f"{WARNING_PREFIX}{waiting.component} {risk}: it is replaced although {silent} is unreachable"
