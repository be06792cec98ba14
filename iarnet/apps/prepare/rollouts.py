"""How a change starts, continues or ends a rollout (decision 0200).

A rollout is a plan that leaves the stable instances running. Any other plan removes the instances that its revision
does not need, and thereby ends the open rollout.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256

from iarnet.apps.prepare.network_plan import NetworkPlan
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.apps.rollouts.lifecycle import end_rollout
from iarnet.apps.rollouts.replicas import SCALING_CAUSES, get_requested_counts, join_candidates, replicate_instances
from iarnet.errors import RolloutRefused
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.plan import KeptInstance, Operation
from iarnet.models.rollout import ACTIVE_STATUSES, Rollout, RolloutComponent, RolloutSide, build_open_rollout_error
from iarnet.models.traffic import ServedPort
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.store.base import Store

_REPAIR_CAUSES = ("heal", "recover", "start")
_IMMEDIATE_CAUSES = (*_REPAIR_CAUSES, *SCALING_CAUSES, "migrate", "rollback", "rollout", "restart")


@dataclass(frozen=True)
class Staging:
    """The stable instances, which only `operations` change. With `is_new`, they are not yet those of a rollout."""

    instances: tuple[Instance, ...] = ()
    is_new: bool = False
    operations: tuple[Operation, ...] = ()

    def exclude_from(self, actual: Sequence[Instance]) -> list[Instance]:
        """Return the instances that the plan may keep or remove."""
        return [instance for instance in actual if instance not in self.instances]

    @property
    def kept(self) -> tuple[KeptInstance, ...]:
        """The instances as the plan lists them."""
        return tuple(
            KeptInstance(instance=i.name, component=i.component, provider_id=i.provider_id, reason="stable revision")
            for i in self.instances
            if not any(operation.instance == i.name for operation in self.operations)
        )


class RolloutPlanner:
    """Plans the part that rollouts have in one change.

    Attributes:
        prepare: The change, with the revision that it must deploy in view of the open rollout.

    Raises:
        RolloutRefused: The change cannot run during a rollout.
    """

    def __init__(
        self, store: Store, prepare: PrepareChangeInput, snapshot: AppStateSnapshot, rollout: Rollout | None
    ) -> None:
        self._store = store
        self._snapshot = snapshot
        self._open = rollout
        self._staging = Staging()
        self._started: Rollout | None = None
        self._is_release = not prepare.compensation and _is_release(prepare.request)
        self._is_repair = prepare.request.cause in _REPAIR_CAUSES and self._is_intact()
        self._is_scaling = prepare.request.cause in SCALING_CAUSES and self._is_intact()
        self.prepare = self._redirect(prepare) if prepare.kind == "deploy" else prepare

    def adjust_scope(self, scope: set[str] | None, names: Sequence[str]) -> set[str] | None:
        """Return which of the components `names` may change. Even a partial plan decides about a rollout's."""
        if self._open and self._open.must_end and self.prepare.deployment.cause == "rollout":
            scope = set()
        return None if scope is None else scope | ({*self._components} & {*names})

    def name_instances(self, desired: list[DesiredInstance]) -> list[DesiredInstance]:
        """Return the desired instances under the names that they need in the open rollout."""
        return join_candidates(self._open, desired) if self._open and self._is_scaling else desired

    async def stage(self, revision: Revision, desired: Sequence[DesiredInstance], network: NetworkPlan) -> Staging:
        """Choose the stable instances that keep running. Raises `RolloutRefused` if a strategy cannot be followed."""
        rollout, request = self._open, self.prepare.request
        if rollout and self._is_scaling:
            self._staging = self._scale_stable_side(rollout, get_requested_counts(request, revision))
            is_placed = {each.provider_id for each in self._staging.kept} <= network.providers.keys()
            if not (is_placed and self._is_unchanged(rollout, desired, network)):
                raise build_open_rollout_error(rollout, "scaled in a way that replaces or moves instances")
            return self._staging
        if request.skip_rollout or not (self._is_release or self._is_repair):
            return self._staging
        if rollout and rollout.revision == revision.number and self._is_unchanged(rollout, desired, network):
            names = {name for component in rollout.components for name in component.stable.instances}
            self._staging = Staging(tuple(i for i in self._snapshot.actual if i.name in names))
            return self._staging
        if not (staged := [c for c in revision.components if c.rollout and c.rollout.is_staged]):
            return self._staging
        if (environment := await self._store.environments.find(revision.app)) and environment.preview:
            return self._staging  # it shares its `iarnet.yaml` with production, but has no traffic to judge
        stable = await self._store.revisions.get(revision.app, self._stable_revision)
        instances: list[Instance] = []
        for component in staged:
            wanted = [each for each in desired if each.spec.component == component.name]
            if wanted and (obstacle := _find_gateway_obstacle(component, network)):
                raise _build_refusal(component, obstacle, f"Pass `--set {component.name}.rollout.strategy=rolling`.")
            old = self._list_serving_instances(component.name)
            is_same = {i.spec_hash for i in old} & {each.spec.spec_hash for each in wanted}
            if is_same or not (old and wanted and stable) or stable.number == revision.number:
                continue
            if obstacle := self._find_conflict(component, old, stable, network):
                raise _build_refusal(component, obstacle, "To replace it at once, deploy with --skip-rollout.")
            instances += old
        if instances and request.on_failure == "hold":
            message = "A failed rollout is always rolled back, so its instances cannot be held."
            raise RolloutRefused(message, where="on_failure", hint="Omit --on-failure, or add --skip-rollout.")
        self._staging = Staging(tuple(instances), is_new=bool(instances))
        return self._staging

    def draft(
        self, revision: Revision, operations: Sequence[Operation], kept: Sequence[KeptInstance], now: datetime
    ) -> tuple[str, ...]:
        """Build the rollout that the plan starts, if any, and return its notes. `kept` lacks the stable ones."""
        rollout, deployment = self._open, self.prepare.deployment
        if not self._staging.is_new:
            verb = "continues" if self._staging.instances else "ends"
            return (f"rollout {rollout.id} {verb}",) if rollout else ()
        names = {each.instance for each in kept}
        new = [(i.component, i.name, i.revision) for i in self._snapshot.actual if i.name in names]
        new += [(op.component, op.spec.name, op.spec.revision) for op in operations if op.spec]
        components = tuple(
            RolloutComponent(
                name=c.name,
                strategy=c.rollout,
                ports=tuple(port.port for port in c.ports),
                preview_host=c.rollout.preview or _derive_preview_host(revision, deployment.run_id),
                stable=RolloutSide(instances=stable),
                candidate=RolloutSide(instances={name: n for component, name, n in new if component == c.name}),
            )
            for c in revision.components
            if c.rollout
            and (stable := {i.name: i.revision for i in self._staging.instances if i.component == c.name})
        )
        self._started = Rollout(
            id=f"{deployment.app}.{deployment.number}",
            app=deployment.app,
            revision=revision.number,
            stable_revision=self._stable_revision,
            components=components,
            actor=deployment.actor,
            started_at=now,
            step_started_at=now,
        )
        strategies = ", ".join(f"{c.name} ({c.strategy.strategy})" for c in components)
        return (
            f"r{self._stable_revision} keeps serving {strategies} until r{revision.number} is promoted; "
            f"follow the rollout with `iarnet deployments rollouts show -a {revision.app} --wait`",
        )

    async def save(self, revision: int, now: datetime) -> None:
        """Store the rollout that the accepted plan starts, or that it ends the open one. A stop has revision 0."""
        deployment = self.prepare.deployment
        if self._started:
            await self._store.rollouts.start(self._started)
        elif self._open and not self._staging.instances:
            reason = f"deployment {deployment.id} ({deployment.cause}) "
            reason += "did not succeed" if self.prepare.compensation else "ended it"
            number = revision or self._open.serving_revision
            await self._store.rollouts.update(
                self._open.id, lambda r: end_rollout(r, number, deployment, reason, now)
            )

    @property
    def _components(self) -> tuple[str, ...]:
        return tuple(component.name for component in self._open.components) if self._open else ()

    @property
    def _stable_revision(self) -> int:
        previous = self._snapshot.previous
        return self._open.serving_revision if self._open else previous.number if previous else 0

    def _redirect(self, prepare: PrepareChangeInput) -> PrepareChangeInput:
        """Make a change of the running revision use the one that serves, so that it promotes nothing."""
        rollout, request = self._open, prepare.request
        if request.cause == "rollout" and (rollout is None or rollout.status in ACTIVE_STATUSES):
            hint = f"Check `iarnet deployments rollouts show -a {request.app}`."
            raise RolloutRefused(f"{request.app} has no rollout that is ending.", where=request.app, hint=hint)
        if rollout is None and request.cause == "scale" and self._snapshot.previous:
            # The request may name the new revision of a rollout that has been aborted since.
            return _with_revision(prepare, self._snapshot.previous.number)
        if rollout is None or (request.cause == "rollback" and not prepare.compensation):
            return prepare
        # A request may have been built from the new revision just before that was aborted.
        if self._is_release and (rollout.status, request.revision) != ("rolling-back", rollout.revision):
            return prepare
        if prepare.pins and not prepare.compensation:
            raise build_open_rollout_error(rollout, "moved")
        if request.cause in SCALING_CAUSES and rollout.status in ACTIVE_STATUSES and not self._is_scaling:
            raise build_open_rollout_error(rollout, "scaled while an instance is down")
        number = rollout.revision if self._is_repair or self._is_scaling else rollout.serving_revision
        return _with_revision(prepare, number)

    def _is_intact(self) -> bool:
        """Check that the open rollout is undecided, and that all its instances run on reachable providers."""
        if self._open is None or self._open.status not in ACTIVE_STATUSES:
            return False
        active = self._snapshot.active
        running = {i.name for i in self._snapshot.actual if i.state == "running" and i.provider_id in active}
        return all({*c.stable.instances, *c.candidate.instances} <= running for c in self._open.components)

    def _is_unchanged(self, rollout: Rollout, desired: Sequence[DesiredInstance], network: NetworkPlan) -> bool:
        names = {name for component in rollout.components for name in component.candidate.instances}
        running = {
            (i.component, i.replica): (i.provider_id, i.spec_hash) for i in self._snapshot.actual if i.name in names
        }
        staged = (each for each in desired if each.spec.component in self._components)
        wanted = {(d.spec.component, d.spec.replica): (d.provider_id, d.spec.spec_hash) for d in staged}
        compared = wanted.keys() & running.keys() if self._is_scaling else wanted.keys()
        is_same = all(wanted[replica] == running.get(replica) for replica in compared)
        return self._is_intact() and is_same and not {*self._components} & {*network.stale_components}

    def _scale_stable_side(self, rollout: Rollout, counts: dict[str, int]) -> Staging:
        snapshot, specs = self._snapshot, {spec.name: spec for spec in self._snapshot.specs}
        instances: list[Instance] = []
        operations: list[Operation] = []
        for component in rollout.components:
            side = component.stable.instances
            actual = [i for i in snapshot.actual if i.component == component.name and i.revision in side.values()]
            if not (count := counts.get(component.name, len(side))):
                raise build_open_rollout_error(rollout, f"left without replicas of {component.name}")
            existing = [DesiredInstance(specs[i.name], i.provider_id) for i in actual if i.name in side]
            desired = replicate_instances(existing, count, self.prepare.deployment.epoch)
            found, _ = diff_instances(
                InstanceDiffInput(desired, actual, last_successful_epoch=snapshot.last_successful_epoch)
            )
            instances += actual
            # The new side has operations for the same replicas.
            suffix = f".stable-{component.name}"
            operations += (
                op.model_copy(update={"id": op.id + suffix, "after": tuple(id + suffix for id in op.after)})
                for op in found
            )
        return Staging(tuple(instances), operations=tuple(operations))

    def _list_serving_instances(self, name: str) -> list[Instance]:
        snapshot, rollout = self._snapshot, self._open
        found = [
            i
            for i in snapshot.actual
            if (i.component, i.state) == (name, "running")
            and i.epoch <= snapshot.last_successful_epoch
            and i.provider_id in snapshot.active
        ]
        if rollout and (component := next((c for c in rollout.components if c.name == name), None)):
            side = component.candidate if rollout.is_switched else component.stable
            return [instance for instance in found if instance.name in side.instances]
        return found

    def _find_conflict(
        self, component: Component, old: Sequence[Instance], stable: Revision, network: NetworkPlan
    ) -> str:
        """Return why the stable instances could not keep serving beside the new ones, or ""."""
        name, revision = component.name, network.request.revision
        after = [port for plan in network.providers.values() for port in plan.ports.after]
        if any(instance.image_volumes for instance in old):
            return "its image declares a volume, which only one instance can use"
        if _describe_ports(self._snapshot.services, name) != _describe_ports(after, name):
            return "its ports or its health check change, and the gateway has only one of each"
        if gone := [e.to for e in stable.edges if e.from_ == name and revision.get_component(e.to) is None]:
            return f"its stable revision needs {gone[0]}, which is removed"
        if name in network.stale_components:
            return "its stable instances could no longer reach the other components"
        if not {instance.provider_id for instance in old} <= network.providers.keys():
            return "the application leaves the provider of its stable instances"
        return ""


def _with_revision(prepare: PrepareChangeInput, number: int) -> PrepareChangeInput:
    return prepare.model_copy(update={"request": prepare.request.model_copy(update={"revision": number})})


def _is_release(request: ChangeRequest) -> bool:
    """Check whether a user asks for new code or settings. A change of bindings has the cause `configure` too."""
    is_rebinding = request.cause == "configure" and not (request.settings or request.secrets)
    return not (request.cause in _IMMEDIATE_CAUSES or request.restart or is_rebinding)


def _find_gateway_obstacle(component: Component, network: NetworkPlan) -> str:
    for id in network.providers:
        if (capabilities := network.request.get_capabilities(id)).native_services and not capabilities.has_proxy:
            return f"{id} cannot run a gateway pod, which needs `builds.registry` or `gateway.image`"
    served = {port.component for plan in network.providers.values() for port in plan.ports.after}
    return "" if component.name in served else "it is not reached through the gateway"


def _describe_ports(ports: Sequence[ServedPort], component: str) -> set[tuple[object, ...]]:
    return {
        (p.port, p.protocol, p.health and (p.health.type, p.health.path, p.health.service))
        for p in ports
        if p.component == component
    }


def _derive_preview_host(revision: Revision, run_id: str) -> str:
    """Return a host name that outsiders cannot guess, because anyone who reaches the port can send it."""
    return f"r{revision.number}-{sha256(run_id.encode()).hexdigest()[:12]}.localhost"


def _build_refusal(component: Component, obstacle: str, hint: str) -> RolloutRefused:
    message = f"{component.name} cannot follow its rollout strategy: {obstacle}."
    return RolloutRefused(message, where=f"{component.name}.rollout", component=component.name, hint=hint)
