"""The choice of a target for each application that a drain moves (decision 0195)."""

from collections.abc import Collection, Iterable, Sequence

from iarnet.errors import ChangeInProgress, Conflict, InsufficientCapacity
from iarnet.models.component import Component
from iarnet.models.move import MovePlan, MoveRequest
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.moves import MoveState, plan_move
from iarnet.planning.requirements import AppFeatures, list_sole_provider_requirements
from iarnet.planning.resource_demands import placement_demand
from iarnet.scheduling.placement.affinity import add_workloads, list_component_names
from iarnet.scheduling.placement.capabilities import describe_unmet
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.provider_ranks import rank_providers
from iarnet.scheduling.placement.scheduler import find_tunnel_obstacles

_EXPLAINED_PROVIDERS = 3


def list_resident_components(state: MoveState, provider_id: str) -> list[Component]:
    """Return the running revision's components that have an instance or their data on a provider."""
    running = {instance.component for instance in state.instances if instance.provider_id == provider_id}
    components = state.revision.components if state.revision else ()
    return [c for c in components if c.name in running or provider_id in state.list_data_providers([c])]


class DrainPlanner:
    """Plans one move per application off `source`, and counts the capacity that earlier moves take.

    With `target`, that is the only candidate, and it replaces each `placement.provider`, as in a requested move.
    """

    def __init__(self, source: ProviderState, states: Iterable[ProviderState], target: ProviderState | None) -> None:
        self._source = source.info
        self._is_target_requested = target is not None
        # An adopted application stays among its origin's providers.
        self._candidates = {
            s.info.id: s
            for s in ([target] if target else states)
            if s.info.id != source.info.id and s.info.runs_containers
            if s.info.adopted_origin_id == source.info.adopted_origin_id
        }

    def plan(self, state: MoveState, features: AppFeatures, context: PlacementContext) -> MovePlan:
        """Return the move of an application that has instances or data on the source.

        Raises:
            InsufficientCapacity: No provider can take it.
            Conflict: It cannot move now, or not to any provider that could take it.
        """
        app, components = state.app.name, list_resident_components(state, self._source.id)
        if state.app.status in CHANGING_STATUSES:
            hint = f"Wait for it to end; follow it with `iarnet status {app}`."
            raise ChangeInProgress(f"A change of {app} is in progress.", where=app, hint=hint)
        if not components:
            hint = f"Deploy, stop or delete it; see `iarnet status {app}`."
            raise Conflict(f"The instances of {app} belong to no running revision.", where=app, hint=hint)
        names = tuple(component.name for component in components)
        demands = [self._build_demand(state, component, features) for component in components]
        refusals: list[Conflict] = []
        for target in self._rank_targets(state, demands, features, context):
            try:
                plan = plan_move(MoveRequest(app=app, components=names, to=target), state)
            except Conflict as error:
                refusals.append(error)
                continue
            instances = [demand.resources for demand in demands for _ in range(demand.replicas)]
            self._candidates[target] = add_reservation(self._candidates[target], instances)
            return plan
        raise refusals[0]

    def _build_demand(self, state: MoveState, component: Component, features: AppFeatures) -> PlacementDemand:
        demand = placement_demand(component, features=features)
        constraints = demand.constraints.model_copy(update={"providers": ()} if self._is_target_requested else {})
        names = list_component_names(state.app.name, component.name)
        return demand.model_copy(update={"names": names, "constraints": constraints})

    def _rank_targets(
        self, state: MoveState, demands: Sequence[PlacementDemand], features: AppFeatures, context: PlacementContext
    ) -> Collection[str]:
        """Return the eligible providers, starting with those on which the application already runs."""
        app, names = state.app.name, [demand.component for demand in demands]
        staying = [i for i in state.instances if i.component not in names and i.provider_id in state.states]
        anchors = {instance.provider_id: state.states[instance.provider_id] for instance in staying}
        neighbors = ((anchors[i.provider_id].info.node_key, list_component_names(app, i.component)) for i in staying)
        candidates = [*self._candidates.values()]
        # Only the move finds out for which architectures the images exist.
        similar = {each.info.id for each in candidates if each.info.architecture == self._source.architecture}
        obstacles = find_tunnel_obstacles(candidates, [*anchors.values()])
        sole = [*list_sole_provider_requirements(state.revision.components if state.revision else (), features)]
        for info in (each.info for each in candidates if anchors.keys() <= {each.info.id}):
            if problem := describe_unmet(sole, info):
                obstacles[info.id] = f"{names[0]} {problem}"
        if is_member := bool(state.revision and state.revision.members):
            obstacles |= state.find_member_obstacles(names[0])
        ranking = rank_providers(
            demands,
            candidates,
            add_workloads(context, neighbors),
            preferred=(similar, {instance.provider_id for instance in state.instances}),
            obstacles=obstacles,
        )
        if ranking.eligible:
            return ranking.eligible
        closest = ranking.closest_rejections[:_EXPLAINED_PROVIDERS]
        reasons = "; ".join(f"{each.provider_id}: {each.reason.rstrip('.')}" for each in closest)
        if is_member:
            raise InsufficientCapacity(
                f"There is no spare machine for {names[0]}, which needs one of its own: {reasons or 'none exists'}.",
                where=app,
                hint="Add a machine, and drain again. For brief maintenance, none is needed: the other members take "
                "over, and this one rejoins.",
            )
        raise InsufficientCapacity(
            f"No provider can take {', '.join(names)}: {reasons or 'there is no other that the same node reaches'}.",
            where=app,
            hint="Add a provider, or move the components yourself with "
            f"`iarnet apps move -a {app} COMPONENT --to PROVIDER`.",
        )
