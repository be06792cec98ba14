"""Diff of desired against actual instances, as a DAG of plan operations."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from iarnet.models.edge import DependencyCondition, Edge
from iarnet.models.image import BuildRequest
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import KeptInstance, Operation
from iarnet.models.volume import build_volume_key, parse_image_volume_key
from iarnet.planning.dependency_graph import dependency_closure, topological_order

COMMIT_OPERATION_ID = "commit"
"""ID of the barrier operation after which old instances are removed."""


@dataclass(frozen=True)
class DesiredInstance:
    """An instance that should run, and its provider. `build` is set if its image is built from source.

    The diff sets `predecessors`: the instances of other components whose volumes it takes over after a rename.
    It also sets `is_singleton`.
    """

    spec: InstanceSpec
    provider_id: str
    build: BuildRequest | None = None
    predecessors: Collection[str] = ()
    is_singleton: bool = False


@dataclass(frozen=True)
class InstanceDiffInput:
    """The input of `diff_instances`.

    Attributes:
        desired: Instances that should run.
        actual: Instances that exist.
        edges: Dependencies among the desired components.
        old_edges: Dependencies among the existing components.
        scope: Components that may be changed; None means all.
        unreachable: Providers that must not be called.
        force_replace: Components to replace even if unchanged, for example because a dependency's address changed.
        restart: Components to replace because a user requested it.
        singletons: Components whose old instances must stop, on any provider, before a new one starts.
        rolling_back: The existing instances belong to a failed release, so each component reverts as early as it can.
        last_successful_epoch: Epoch of the last successful change. Newer instances may never have become ready.
        suspended: Instances that get no traffic until they are healthy again.
        reseed: A failed change may have delivered its files to seeded volumes, so their instances are adopted again.
        release: For each provider to vacate, the volumes to remove along with the network once nothing runs there.
    """

    desired: Sequence[DesiredInstance]
    actual: Sequence[Instance]
    edges: Sequence[Edge] = ()
    old_edges: Sequence[Edge] = ()
    scope: Collection[str] | None = None
    unreachable: Collection[str] = ()
    force_replace: Collection[str] = ()
    restart: Collection[str] = ()
    singletons: Collection[str] = ()
    rolling_back: bool = False
    last_successful_epoch: int = 0
    suspended: Collection[str] = ()
    reseed: bool = False
    release: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @cached_property
    def rank(self) -> Mapping[str, int]:
        """Topological position of each desired component, dependencies first."""
        names = topological_order((w.spec.component for w in self.desired), self.edges)
        return {name: rank for rank, name in enumerate(names)}


def diff_instances(state: InstanceDiffInput) -> tuple[tuple[Operation, ...], tuple[KeptInstance, ...]]:
    """Return the operations, in an order consistent with `after`, and the instances that are kept.

    A component starts once each dependency meets its edge's condition. Old instances are removed only after all new
    ones are ready and their own dependents are gone, so until then a rollback has nothing to recreate. If old and new
    cannot coexist (a singleton, a writable volume, the same host port, the same name), the old one is removed first,
    as late as possible.
    """
    state = replace(state, force_replace={*state.force_replace, *state.restart, *_left_with_only_suspended(state)})
    state = replace(state, desired=[_reuse_unconfirmed_name(desired, state) for desired in state.desired])
    state = replace(state, desired=_add_predecessors(state))
    state = replace(
        state, desired=[replace(w, is_singleton=w.spec.component in state.singletons) for w in state.desired]
    )
    kept = _kept_instances(state)
    names = {k.instance for k in kept}
    new = [w for w in state.desired if w.spec.name not in names and _in_scope(state, w.spec.component)]
    new = [w for w in new if not _is_kept(w, kept, state)]
    old = [
        instance
        for instance in state.actual
        if instance.name not in names
        and not _is_adopted(instance, new, state)
        and _in_scope(state, instance.component)
        and instance.provider_id not in state.unreachable
    ]
    operations = [
        *_build_operations(new),
        *(op for desired in new for op in _deploy_operations(desired, new, old, state)),
    ]
    if not state.rolling_back:
        operations += _commit_operations(operations, new, old)
    operations += [_remove_operation(instance, new, old, state) for instance in old]
    operations += [
        Operation(
            id=f"release.{provider}",
            kind="release",
            provider_id=provider,
            volumes=volumes,
            after=tuple(op.id for op in operations if op.kind == "remove" and op.provider_id == provider),
            reason="no instances left on this provider",
        )
        for provider, volumes in state.release.items()
        if provider not in state.unreachable
    ]
    return tuple(operations), tuple(kept)


def _left_with_only_suspended(state: InstanceDiffInput) -> set[str]:
    """Return the components that would lose their responsive instances and keep only suspended ones."""
    if state.rolling_back or not state.suspended:
        return set()
    staying = {(i.provider_id, i.name) for i in (_find_match(desired, state) for desired in state.desired) if i}
    responsive = [i for i in state.actual if i.state == "running" and i.name not in state.suspended]
    losing = {i.component for i in responsive if (i.provider_id, i.name) not in staying}
    return losing - {i.component for i in responsive if (i.provider_id, i.name) in staying}


def _add_predecessors(state: InstanceDiffInput) -> list[DesiredInstance]:
    """Mark the instances of removed components that mount a volume which a desired instance needs for itself."""
    removed = [i for i in state.actual if i.volumes and i.component not in state.rank]
    return [
        replace(desired, predecessors={i.name for i in removed if _holds_volume_of(i, desired.spec)})
        for desired in state.desired
    ]


def _holds_volume_of(instance: Instance, spec: InstanceSpec) -> bool:
    exclusive = {build_volume_key(spec.component, volume) for volume in spec.volumes if volume.is_exclusive}
    exclusive.update(spec.image_volumes.keys.values() if spec.replica == 0 else ())
    replica = (spec.image_volumes.owner or spec.component, spec.replica)
    return any(key in exclusive or parse_image_volume_key(key) == replica for key in instance.volumes)


def _kept_instances(state: InstanceDiffInput) -> list[KeptInstance]:
    staying = {(i.provider_id, i.name) for i in (_find_keepable(desired, state) for desired in state.desired) if i}
    kept = []
    for instance in state.actual:
        if not _in_scope(state, instance.component):
            kept.append(_to_kept(instance, "not part of this change", in_scope=False))
        elif (instance.provider_id, instance.name) in staying:
            kept.append(_to_kept(instance, "unchanged"))
    return kept


def _reuse_unconfirmed_name(desired: DesiredInstance, state: InstanceDiffInput) -> DesiredInstance:
    """Reuse the name of a matching lost or unconfirmed instance, so that it is adopted or recreated, then awaited."""
    existing = _find_match(desired, state)
    if existing is None or _can_keep(existing, desired, state):
        return desired
    return replace(
        desired, spec=desired.spec.model_copy(update={"name": existing.name, "revision": existing.revision})
    )


def _find_keepable(desired: DesiredInstance, state: InstanceDiffInput) -> Instance | None:
    """Return the existing instance that matches `desired` and is known to have become ready."""
    existing = _find_match(desired, state)
    return existing if existing and _can_keep(existing, desired, state) else None


def _can_keep(instance: Instance, desired: DesiredInstance, state: InstanceDiffInput) -> bool:
    if instance.state == "running":
        needs_seed = state.reseed and any(volume.seed == "directory" for volume in desired.spec.volumes)
        return instance.epoch <= state.last_successful_epoch and not needs_seed
    return instance.state != "lost"


def _find_match(desired: DesiredInstance, state: InstanceDiffInput) -> Instance | None:
    """Return the best matching existing instance.

    Prefer one that is not lost, then one with the desired name, then one that is known to have become ready: after a
    failed restart, the old and the new instance both match.
    """
    found = [instance for instance in state.actual if _matches(desired, instance, state.force_replace)]
    return min(
        found,
        key=lambda i: (i.state == "lost", i.name != desired.spec.name, i.epoch > state.last_successful_epoch),
        default=None,
    )


def _matches(desired: DesiredInstance, instance: Instance, force_replace: Collection[str]) -> bool:
    """Check whether the instance satisfies the desired spec, regardless of the revision that created it."""
    alive = instance.state in ("running", "lost") and instance.component not in force_replace
    return (
        (alive or desired.spec.is_completed_by(instance))
        and instance.component == desired.spec.component
        and instance.replica == desired.spec.replica
        and instance.provider_id == desired.provider_id
        and instance.spec_hash == desired.spec.spec_hash
    )


def _is_kept(desired: DesiredInstance, kept: Sequence[KeptInstance], state: InstanceDiffInput) -> bool:
    names = {k.instance for k in kept}
    return any(
        _matches(desired, instance, state.force_replace) for instance in state.actual if instance.name in names
    )


def _is_adopted(instance: Instance, new: Sequence[DesiredInstance], state: InstanceDiffInput) -> bool:
    """Check whether a new instance takes over this one unchanged, or takes its name on another provider."""
    for desired in (w for w in new if w.spec.name == instance.name):
        same = desired.spec.spec_hash == instance.spec_hash and instance.component not in state.force_replace
        if same or desired.provider_id != instance.provider_id:
            return True
    return False


def _build_operations(new: Sequence[DesiredInstance]) -> list[Operation]:
    """Return one build operation per image.

    Generated Dockerfiles with the same context share their first layers, and an engine reuses layers only from
    finished builds, so these builds are chained.
    """
    operations: list[Operation] = []
    last: dict[str, str] = {}
    for image, build in _builds_by_image(new).items():
        before = last.get(build.build.context) if build.build.dockerfile_inline else None
        operations.append(
            Operation(
                id=f"build.{build.component}",
                kind="build",
                component=build.component,
                build=build,
                after=(before,) if before else (),
                reason=f"new instances need image {image}",
            )
        )
        if build.build.dockerfile_inline:
            last[build.build.context] = operations[-1].id
    return operations


def _builds_by_image(new: Sequence[DesiredInstance]) -> dict[str, BuildRequest]:
    """Map each image to its build request. Components that share an image share its build."""
    requests: dict[str, BuildRequest] = {}
    for desired in new:
        if desired.build:
            requests.setdefault(desired.build.image, desired.build)
    return requests


def _deploy_operations(
    desired: DesiredInstance, new: Sequence[DesiredInstance], old: Sequence[Instance], state: InstanceDiffInput
) -> list[Operation]:
    spec, edges = desired.spec, state.edges
    conflicting = [i for i in old if _conflicts_with(i, desired)]
    goal: DependencyCondition = "completed" if spec.kind == "job" else "healthy"
    early = any(e.to == spec.component and e.condition == "started" for e in edges)
    lost = {i.provider_id for i in state.actual if i.component == spec.component} & {*state.unreachable}
    deploy = Operation(
        id=_deploy_id(spec),
        kind="deploy",
        component=spec.component,
        provider_id=desired.provider_id,
        instance=spec.name,
        spec=spec,
        until="started" if early else goal,
        supersedes=tuple(sorted(lost)),
        after=(*_prerequisites(desired, new, edges), *(_remove_id(i) for i in conflicting)),
        reason=_deploy_reason(desired, old, state),
    )
    if not early:
        return [deploy]
    ready = deploy.model_copy(
        update={"id": _ready_id(spec), "kind": "ready", "until": goal, "after": (deploy.id,), "reason": ""}
    )
    return [deploy, ready]


def _prerequisites(
    desired: DesiredInstance, new: Sequence[DesiredInstance], edges: Sequence[Edge]
) -> tuple[str, ...]:
    """Return the IDs of the instance's build and of its dependencies' operations in this plan."""
    build = (f"build.{_builds_by_image(new)[desired.build.image].component}",) if desired.build else ()
    needs = {e.to: e.condition for e in edges if e.from_ == desired.spec.component}
    return build + tuple(
        _milestone(other.spec, needs[other.spec.component], edges) for other in new if other.spec.component in needs
    )


def _milestone(spec: InstanceSpec, condition: DependencyCondition, edges: Sequence[Edge]) -> str:
    early = any(e.to == spec.component and e.condition == "started" for e in edges)
    return _ready_id(spec) if early and condition != "started" else _deploy_id(spec)


def _conflicts_with(instance: Instance, desired: DesiredInstance) -> bool:
    """Check whether `instance` must be removed before `desired` starts. Host ports may conflict across components."""
    spec = desired.spec
    if desired.is_singleton and instance.component == spec.component:
        return True
    if instance.provider_id != desired.provider_id:
        return False
    if instance.component != spec.component:
        return instance.name in desired.predecessors or _shares_host_port(instance, spec)
    if instance.name == spec.name:
        return True
    if spec.kind == "job" and instance.state == "exited":
        return False  # a finished job no longer uses its ports or volumes
    if instance.replica == spec.replica and instance.image_volumes:
        return True  # the new image may not be built or pulled yet, so assume that it declares the same paths
    is_exclusive = any(volume.is_exclusive for volume in spec.volumes)
    return is_exclusive or _shares_host_port(instance, spec) or _holds_volume_of(instance, spec)


def _shares_host_port(instance: Instance, spec: InstanceSpec) -> bool:
    for port in instance.ports:  # a plain loop for speed: most of the many pairs publish nothing
        if port.host_port and any((port.host_port, port.protocol) == (p.host_port, p.protocol) for p in spec.ports):
            return True
    return False


def _commit_operations(
    operations: Sequence[Operation], new: Sequence[DesiredInstance], old: Sequence[Instance]
) -> list[Operation]:
    """Return the barrier after all new instances, if any removal has to wait for it."""
    if not new or not any(_can_overlap(instance, new) for instance in old):
        return []
    deploying = tuple(op.id for op in operations if op.kind in ("deploy", "ready"))
    return [
        Operation(
            id=COMMIT_OPERATION_ID, kind="commit", after=deploying, reason="switch traffic to the new instances"
        )
    ]


def _remove_operation(
    instance: Instance, new: Sequence[DesiredInstance], old: Sequence[Instance], state: InstanceDiffInput
) -> Operation:
    if not _can_overlap(instance, new):
        after = _early_removal_prerequisites(instance, new, old, state)
        reason = _conflict_reason(instance, new)
    else:
        # Removals follow the old edges and creations follow the new ones. Mixing the two would create a cycle where
        # an edge has reversed direction.
        dependents = [i for i in _old_dependents(instance, old, state) if _can_overlap(i, new)]
        after = {_remove_id(i) for i in dependents} | _removal_prerequisites(instance, new, state)
        reason = "replaced" if _replacements(instance, new) else "no longer needed"
    return Operation(
        id=_remove_id(instance),
        kind="remove",
        component=instance.component,
        provider_id=instance.provider_id,
        instance=instance.name,
        hold=not _can_overlap(instance, new),
        after=tuple(sorted(after)),
        reason=reason,
    )


def _conflict_reason(instance: Instance, new: Sequence[DesiredInstance]) -> str:
    blocked = {w.spec.component for w in new if _conflicts_with(instance, w)}
    blocked_names = "its replacement" if instance.component in blocked else ", ".join(sorted(blocked))
    return f"must stop before {blocked_names} starts: they cannot run at the same time"


def _removal_prerequisites(instance: Instance, new: Sequence[DesiredInstance], state: InstanceDiffInput) -> set[str]:
    """Return the operations that must succeed before a non-conflicting instance is removed."""
    if not state.rolling_back:
        return {COMMIT_OPERATION_ID} if new else set()
    if not _replacements(instance, new):
        return set()
    affected = {instance.component, *(e.from_ for e in state.edges if e.to == instance.component)}
    return {_milestone(w.spec, "healthy", state.edges) for w in new if w.spec.component in affected}


def _early_removal_prerequisites(
    instance: Instance, new: Sequence[DesiredInstance], old: Sequence[Instance], state: InstanceDiffInput
) -> set[str]:
    """Return the operations that must precede the removal of a conflicting instance.

    These are the prerequisites of the first instance that it blocks, since the others may depend on that one. In a
    rollback they also include the removal of its dependents that do not wait for a new instance.
    """
    blocked = [w for w in new if _conflicts_with(instance, w)]
    first = min(state.rank[w.spec.component] for w in blocked)
    needs = {
        need for w in blocked if state.rank[w.spec.component] == first for need in _prerequisites(w, new, state.edges)
    }
    if not state.rolling_back:
        return needs | _earlier_replica_milestones(instance, blocked, new, state)
    waiting = _with_old_dependencies(new, state)
    dependents = (
        i for i in _old_dependents(instance, old, state) if i.component not in waiting and _can_overlap(i, new)
    )
    return needs | {_remove_id(i) for i in dependents}


def _earlier_replica_milestones(
    instance: Instance, blocked: Sequence[DesiredInstance], new: Sequence[DesiredInstance], state: InstanceDiffInput
) -> set[str]:
    """Return the operations that make replicas with image volumes stop one at a time, so that the others serve."""
    blocks_only_successor = [(w.spec.component, w.spec.replica) for w in blocked] == [
        (instance.component, instance.replica)
    ]
    if not (instance.image_volumes and blocks_only_successor):
        return set()
    earlier = (w.spec for w in _replacements(instance, new) if w.spec.replica < instance.replica)
    return {_milestone(spec, "healthy", state.edges) for spec in earlier}


def _with_old_dependencies(new: Sequence[DesiredInstance], state: InstanceDiffInput) -> set[str]:
    """Return the components being deployed, plus their dependencies according to the old edges."""
    deploying = {w.spec.component for w in new}
    names = deploying | {name for e in state.old_edges for name in (e.from_, e.to)}
    return dependency_closure(sorted(deploying), names, state.old_edges)


def _old_dependents(instance: Instance, old: Sequence[Instance], state: InstanceDiffInput) -> list[Instance]:
    """Return the old instances that depend on this one."""
    needed_by = {e.from_ for e in state.old_edges if e.to == instance.component}
    return [i for i in old if i.component in needed_by]


def _replacements(instance: Instance, new: Sequence[DesiredInstance]) -> list[DesiredInstance]:
    return [w for w in new if w.spec.component == instance.component]


def _can_overlap(instance: Instance, new: Sequence[DesiredInstance]) -> bool:
    """Check whether the instance can keep running until its replacements are ready."""
    return not any(_conflicts_with(instance, w) for w in new)


def _deploy_reason(desired: DesiredInstance, old: Sequence[Instance], state: InstanceDiffInput) -> str:
    spec = desired.spec
    if existing := _find_match(desired, state):
        if existing.state == "running" and existing.epoch <= state.last_successful_epoch:
            return "keeps running; its mounted files are restored"
        return "was lost" if existing.state == "lost" else "started by an earlier attempt"
    before = [i for i in old if i.component == spec.component and i.replica == spec.replica]
    if not before:
        return "new"
    if spec.component in state.restart:
        return "restart requested"
    if before[0].state != "running":
        return f"was {before[0].state}"
    if before[0].spec_hash != spec.spec_hash:
        return "changed"
    if before[0].provider_id != desired.provider_id:
        return "moved to this provider"
    return "not responding" if before[0].name in state.suspended else "a dependency's address changed"


def _in_scope(state: InstanceDiffInput, component: str) -> bool:
    return state.scope is None or component in state.scope


def _to_kept(instance: Instance, reason: str, *, in_scope: bool = True) -> KeptInstance:
    return KeptInstance(
        instance=instance.name,
        component=instance.component,
        provider_id=instance.provider_id,
        reason=reason,
        in_scope=in_scope,
    )


def _deploy_id(spec: InstanceSpec) -> str:
    return f"deploy.{spec.component}.{spec.replica}"


def _ready_id(spec: InstanceSpec) -> str:
    return f"ready.{spec.component}.{spec.replica}"


def _remove_id(instance: Instance) -> str:
    # A provider may report an unrecorded instance under the name of one that runs elsewhere.
    return f"remove.{instance.name}" + (f".{instance.provider_id}" if instance.state == "lost" else "")
