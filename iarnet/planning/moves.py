"""The rules of a move: what moves together, what is refused, and the order of its operations."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from iarnet.errors import Conflict, NotFound, ProviderUnavailable, VolumeUnavailable
from iarnet.models.app import App, Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.move import Move, MovePlan, MoveRequest
from iarnet.models.plan import Operation, Plan
from iarnet.models.provider import ProviderState
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.task_volumes import build_mounted_error
from iarnet.models.volume import VolumeRecord, build_volume_key
from iarnet.models.volume_helper import HelperVolume
from iarnet.planning.data_location import find_data_locations, group_by_shared_volumes, is_volume_of
from iarnet.planning.members import find_member_obstacles

_MOVABLE_STATUSES = ("running", "degraded")


@dataclass(frozen=True)
class MoveState:
    """The stored state of an application that a move depends on.

    Attributes:
        revision: The running revision, if any.
        states: All providers, by ID.
        open_moves: The application's moves that are running or have a spare copy.
        bindings: The bindings of the application, and those to it if it is a resource.
        task_ids: The active tasks and claims that mount it, if it is a named volume.
    """

    app: App
    revision: Revision | None
    instances: Sequence[Instance]
    volumes: Sequence[VolumeRecord]
    states: Mapping[str, ProviderState]
    open_moves: Sequence[Move] = ()
    bindings: Sequence[ResourceBinding] = ()
    task_ids: Sequence[str] = ()

    @property
    def active(self) -> set[str]:
        """IDs of the active providers."""
        return {id for id, state in self.states.items() if state.status == "active"}

    def list_data_providers(self, components: Sequence[Component]) -> set[str]:
        """Return the providers whose volumes the components use."""
        found = (find_data_locations(c, self.volumes, self.instances, self.active) for c in components)
        return {record.provider_id for locations in found for record in locations.values()}

    def find_member_obstacles(self, name: str) -> dict[str, str]:
        """Return why each provider that cannot take the member `name` of a replicated resource cannot."""
        members = (each for each in (self.revision.members if self.revision else ()) if each.name != name)
        others = {each.name: id for each in members for id in self.list_data_providers([each])}
        return find_member_obstacles([each.info for each in self.states.values()], others)


def plan_move(request: MoveRequest, state: MoveState, *, is_accepted: bool = False) -> MovePlan:
    """Return the plan of a move. Whether the target can run the components is left to placement.

    A move that `is_accepted` may have an unreachable target, for which `require_reachable_pins` waits later.

    Raises:
        NotFound: A component or the target is unknown.
        VolumeUnavailable: The data is on an unavailable provider.
        Conflict: The move is not possible now.
    """
    app, target = state.app.name, request.to
    if state.revision is None or state.app.status not in _MOVABLE_STATUSES:
        hint = f"Only a running application can move. See `iarnet status {app}`."
        raise Conflict(f"{app} is {state.app.status}.", where=app, hint=hint)
    components = _select_components(request, state.revision)
    names = tuple(component.name for component in components)
    _require_target(target, state, may_be_unreachable=is_accepted)
    _require_own_machine(components, target, state)
    holders = state.list_data_providers(components) - {target}
    sources = holders or {i.provider_id for i in state.instances if i.component in names} - {target}
    if not sources:
        hint = f"See where the components run with `iarnet status {app}`."
        raise Conflict(f"There is nothing to move: {target} already has {', '.join(names)}.", where=target, hint=hint)
    if len(holders) > 1:
        hint = "Move one component at a time. Replicas with volumes on several providers cannot move."
        raise Conflict(f"The volumes are on several providers: {', '.join(sorted(holders))}.", where=app, hint=hint)
    _require_no_shared_mounts(names, state)
    plan = MovePlan(
        components=names,
        source=min(sources),
        target=target,
        volumes=_list_volumes(components, min(holders), state) if holders else (),
        storage_bytes=max(component.resources.storage_bytes for component in components),
    )
    if plan.volumes:
        _require_copyable(plan, state)
    return plan


def allow_target(revision: Revision, plan: MovePlan, number: int, now: datetime) -> tuple[Revision, dict[str, str]]:
    """Add the target to each `placement.provider` of the moved components that excludes it.

    Returns:
        A revision with the same instances under the given number, and the overrides that make the difference.
    """
    components, overrides = [], {}
    for component in revision.components:
        rules = component.placement
        if component.name in plan.components and rules and rules.providers and plan.target not in rules.providers:
            rules = rules.model_copy(update={"providers": (*rules.providers, plan.target)})
            overrides[f"{component.name}.placement.provider"] = ",".join(rules.providers)
        components.append(component.model_copy(update={"placement": rules}))
    settings = revision.settings.model_copy(update={"values": revision.settings.values | overrides})
    changes = {"number": number, "copy_of": None, "created_at": now, "settings": settings}
    return revision.model_copy(update=changes | {"components": tuple(components)}), overrides


def require_reachable_pins(pins: Mapping[str, str], states: Mapping[str, ProviderState]) -> None:
    """Raise the retryable `ProviderUnavailable` if a component is pinned to an unreachable provider.

    Placement would refuse it for good, although a node that has just restarted only has yet to hear from its peers.
    """
    for id in pins.values():
        if id in states and states[id].status == "unreachable":
            hint = "Restore it, or choose another provider."
            raise ProviderUnavailable(f"Provider {id} is unreachable.", where=id, hint=hint)


def require_requested_placement(plan: Plan, move: MovePlan) -> None:
    """Raise `Conflict` unless a deployment's plan moves exactly the components of the move."""
    if waiting := sorted({*move.components} - {*plan.placement.list_components(move.target)}):
        hint = f"See what it waits for with `iarnet status {plan.app}`."
        raise Conflict(f"{waiting[0]} waits for an unreachable provider.", where=waiting[0], hint=hint)
    placed = {assignment.component: assignment.provider_ids for assignment in plan.placement.assignments}
    replaced = {op.component for op in plan.operations if op.kind == "deploy"} - {*move.components}
    removed = (op for op in plan.operations if op.kind == "remove" and op.component in replaced)
    if others := sorted({op.component for op in removed if op.provider_id not in placed[op.component]}):
        names = " ".join((*move.components, *others))
        raise Conflict(
            f"{', '.join(others)} would have to move too, for example because a provider has no tunnels.",
            where=move.target,
            hint=f"Move them together: `iarnet apps move -a {plan.app} {names} --to {move.target}`.",
        )


def select_image_operations(plan: Plan) -> Plan:
    """Return a plan that only builds the images of a plan, and delivers them to its providers."""
    builds = tuple(op for op in plan.operations if op.kind == "build")
    deploys = {(op.provider_id, op.spec.image): op for op in plan.operations if op.kind == "deploy" and op.spec}
    pull = {"kind": "pull", "instance": "", "spec": None, "after": tuple(op.id for op in builds), "reason": ""}
    pulls = (
        op.model_copy(update=pull | {"id": f"pull.{op.id}", "image": op.spec.image, "image_pin": op.spec.image_pin})
        for op in deploys.values()
        if op.spec
    )
    return _select(plan, (*builds, *pulls))


def split_plan(plan: Plan, components: Collection[str]) -> tuple[Plan, Plan, Plan]:
    """Split a plan around the final copy of the components' volumes.

    Returns:
        What can be done while they still run; their removal, which holds their requests and before which a member
        steps down; and the rest, which repeats the removal in order to withdraw their endpoints.
    """
    early: dict[str, Operation] = {}
    for op in plan.operations:
        is_awaited = any(op.id in other.after for other in plan.operations if other.kind in ("deploy", "remove"))
        if op.kind in ("build", "pull", "serve") and is_awaited and early.keys() >= {*op.after}:
            early[op.id] = op
    stop = {"hold": True, "reason": "stopped for the final copy"}
    stops = [
        op.model_copy(update=stop) if op.kind == "remove" else op
        for op in plan.operations
        if op.kind in ("step-down", "remove") and op.component in components
    ]
    rest = [op for op in plan.operations if op.id not in early and not (op.kind == "step-down" and op in stops)]
    return _select(plan, [*early.values()]), _select(plan, stops), _select(plan, rest, keep_batches=True)


def _select(plan: Plan, operations: Sequence[Operation], *, keep_batches: bool = False) -> Plan:
    ids = {op.id for op in operations}
    selected = (op.model_copy(update={"after": tuple(id for id in op.after if id in ids)}) for op in operations)
    batches = (tuple(id for id in batch if id in ids) for batch in plan.batches if keep_batches)
    return plan.model_copy(update={"operations": tuple(selected), "batches": tuple(filter(None, batches))})


def _select_components(request: MoveRequest, revision: Revision) -> list[Component]:
    for name in request.components:
        if revision.get_component(name) is None:
            hint = f"Available components: {', '.join(c.name for c in revision.components)}."
            raise NotFound(f"{request.app} has no component {name!r}.", where=name, hint=hint)
    groups = group_by_shared_volumes(revision.components)
    names = {name for group in groups if not {*group}.isdisjoint(request.components) for name in group}
    return [component for component in revision.components if component.name in names]


def _require_target(target: str, state: MoveState, *, may_be_unreachable: bool) -> None:
    found = state.states.get(target)
    if found is None or not found.info.runs_containers:
        hint = "List the providers with `iarnet providers ls`."
        raise NotFound(f"There is no provider {target!r} that runs containers.", where="to", hint=hint)
    if found.status != "active" and not (may_be_unreachable and found.status == "unreachable"):
        hint = "Restore it, or choose another provider."
        raise Conflict(f"Provider {target} is {found.status}.", where="to", hint=hint)
    if found.is_cordoned:
        hint = f"Run `iarnet providers uncordon {target}`, or choose another provider."
        raise Conflict(f"Provider {target} is cordoned.", where="to", hint=hint)


def _require_own_machine(components: Sequence[Component], target: str, state: MoveState) -> None:
    if not (state.revision and state.revision.members):
        return
    app, name = state.app.name, components[0].name
    if len(components) > 1 or not components[0].quorum:
        hint = f"Name one of {', '.join(each.name for each in state.revision.members)}."
        raise Conflict(f"The members of {app} move one at a time, each to its own machine.", where=app, hint=hint)
    if obstacle := state.find_member_obstacles(name).get(target):
        hint = "Choose a Docker engine or a peer on a machine without another member."
        raise Conflict(f"{name} cannot move to {target}: {obstacle}.", where="to", hint=hint)


def _require_no_shared_mounts(names: Collection[str], state: MoveState) -> None:
    """Refuse a volume that several applications mount, because a move can stop only one of them."""
    if state.task_ids:
        raise build_mounted_error(state.app.name, state.task_ids)
    for binding in (each for each in state.bindings if each.mount):
        if binding.app != state.app.name or not binding.components or not {*binding.components}.isdisjoint(names):
            raise Conflict(
                f"{binding.app} mounts the files of {binding.resource}, so both must stay on one provider.",
                where=binding.resource,
                hint=f"Unbind {binding.resource} from {binding.app}, move both, and bind it again.",
            )


def _list_volumes(components: Sequence[Component], source: str, state: MoveState) -> tuple[HelperVolume, ...]:
    """Return the components' volumes on the source, except those of replicas that use a copy elsewhere."""
    paths = {build_volume_key(c.name, volume): volume.path for c in components for volume in c.volumes}
    in_use = {(key, instance.provider_id) for instance in state.instances for key in instance.volumes}
    elsewhere = {key for key, provider_id in in_use if (key, source) not in in_use and provider_id in state.active}
    keys = (record.key for record in state.volumes if record.provider_id == source and record.key not in elsewhere)
    own = (key for key in keys if any(is_volume_of(component, key) for component in components))
    return tuple(HelperVolume(key=key, path=paths.get(key, "")) for key in sorted(own))


def _require_copyable(plan: MovePlan, state: MoveState) -> None:
    app, keys = state.app.name, {volume.key for volume in plan.volumes}
    if plan.source not in state.active:
        message = f"The data of {plan.components[0]} is on provider {plan.source}, which is unavailable."
        raise VolumeUnavailable(message, where=plan.source, hint="Restore the provider, or restore a backup.")
    for move in state.open_moves:
        if move.spare_copy == plan.target and move.keys & keys:
            hint = f"Delete that copy with `iarnet volumes moves confirm -a {app} {move.id}`."
            raise Conflict(f"Move {move.id} has left a copy on {plan.target}.", where=plan.target, hint=hint)
    require_free_target(app, plan, {record.key for record in state.volumes if record.provider_id == plan.target})


def require_free_target(app: str, plan: MovePlan, existing: Collection[str]) -> None:
    """Raise `Conflict` if one of the keys that exist on the target is that of a moved volume."""
    if taken := [volume.key for volume in plan.volumes if volume.key in existing]:
        raise Conflict(
            f"Provider {plan.target} already has a volume {app}/{taken[0]}, and a move overwrites nothing.",
            where=plan.target,
            hint=f"To delete that volume with all its data, run `iarnet volumes rm {app}/{taken[0]} --provider "
            f"{plan.target} --force`.",
        )


def require_unused_spare_copy(move: Move, state: MoveState) -> None:
    """Raise `Conflict` unless the application runs, on a copy that is reachable and is not the move's spare one."""
    app = state.app.name
    if state.revision is None or state.app.status != "running":
        action = "Wait until its change has ended" if state.app.status == "deploying" else "Start or repair it first"
        hint = f"{action}; see `iarnet status {app}`."
        raise Conflict(
            f"{app} is {state.app.status}, so the copy on {move.spare_copy} is kept.", where=app, hint=hint
        )
    users = [c for c in state.revision.components if any(is_volume_of(c, key) for key in move.keys)]
    if blocking := sorted(state.list_data_providers(users) - (state.active - {move.spare_copy})):
        problem = "is the one in use" if blocking[0] == move.spare_copy else "is unavailable"
        hint = "Compare the copies with `iarnet volumes ls`."
        raise Conflict(f"The copy on {blocking[0]} {problem}, so nothing is deleted.", where=blocking[0], hint=hint)
