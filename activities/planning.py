"""Activities that turn a change request into a plan: resolve the revision, place it, diff, and reserve capacity."""

from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import timedelta
from functools import partial

from temporalio import activity

from activities.app_project import get_app_project
from activities.heartbeat import auto_heartbeat
from activities.newer_instances import check_volume_locations
from activities.options import build_task_queue, node_task_queue
from iarnet.apps.default_domains import DefaultDomains
from iarnet.apps.prepare.carried_data import CarriedData, find_carried_data
from iarnet.apps.prepare.domain_plan import DomainPlanner
from iarnet.apps.prepare.forced_replacements import RecordReplacements, record_forced_replacements
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.image_pins import (
    describe_image_updates,
    list_recreated_components,
    list_updated_components,
    require_deliverable_updates,
)
from iarnet.apps.prepare.images import check_admission, check_image_access, plan_builds
from iarnet.apps.prepare.members import MembershipPlanner
from iarnet.apps.prepare.network_plan import NetworkPlan, NetworkPlanner
from iarnet.apps.prepare.placement import PlacementResult
from iarnet.apps.prepare.provider_selection import ProviderSelector
from iarnet.apps.prepare.revisions import RevisionResolver, TargetRevision
from iarnet.apps.prepare.rollouts import RolloutPlanner
from iarnet.apps.prepare.snapshot import AppStateSnapshot, load_app_snapshot
from iarnet.apps.prepare.written_files import WrittenFileReviewer
from iarnet.apps.settings.planner import SettingsPlan, SettingsPlanner
from iarnet.data.backups.fence import require_complete_volumes
from iarnet.data.bindings.revisions import describe_unmatched_bindings
from iarnet.errors import (
    Conflict,
    IarnetError,
    MissingVariable,
    PayloadTooLarge,
)
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.edge import Edge
from iarnet.models.inference import ModelReplica
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.placement import Placement
from iarnet.models.plan import WARNING_PREFIX, IrreversibleEffect, Operation, Plan
from iarnet.models.retention import RetentionPolicy
from iarnet.models.workflow_io import ChangeRequest, SelectProvidersRequest
from iarnet.monitoring.failure_points import load_failure_points, predict_domain_failure_points
from iarnet.planning.completed_jobs import (
    describe_skipped_jobs,
    invalidate_jobs,
    list_changed_jobs,
    list_clients_of_empty_databases,
    skip_completed_jobs,
)
from iarnet.planning.dependency_graph import dependency_closure
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.image_pulls import add_image_pull_operations
from iarnet.planning.irreversible_effects import find_irreversible_effects, find_unremovable_instances
from iarnet.planning.member_order import Membership, delay_handover, order_members
from iarnet.planning.moves import require_reachable_pins
from iarnet.planning.operation_batches import group_into_batches
from iarnet.planning.plan_notes import (
    downtime_notes,
    port_handover_notes,
    privilege_notes,
    rollback_override_notes,
    rotated_secret_notes,
    runtime_detected_value_notes,
    undeleted_volume_notes,
    unremovable_instance_notes,
)
from iarnet.planning.port_discovery import add_port_discovery
from iarnet.planning.release_phase import ReleasePlanner, add_release_steps, add_setup_hints
from iarnet.planning.resource_demands import (
    add_grants,
    deployment_leases,
    selection_leases,
)
from iarnet.planning.smoke_tests import select_smoke_tests
from iarnet.planning.unconfirmed_volumes import build_unconfirmed_volume_error, find_needed_volume
from iarnet.planning.workload_bounds import describe_clamped_values
from iarnet.providers.base import BuildEngines, ImageAccess, ImageCatalog, Providers
from iarnet.providers.capabilities import get_image_store
from iarnet.runtime import fault_injection
from iarnet.scheduling.placement.capacity import allocatable_resources
from iarnet.store.base import Clock, Store
from iarnet.store.placement_context import PlacementContexts
from iarnet.tasks.job_runs import add_job_builds
from iarnet.traffic.published_ports import is_host_reachable

_MAX_PLAN_BYTES = 1_500_000
_CAUSES_WITHOUT_NEW_IMAGES = ("heal", "recover", "migrate", "scale")
_SELECTION_LEASE_S = 60.0


class PlanningActivities:
    """Activities for planning and placement.

    `owner` is the installation's owner label; `node` is this node's name.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        ports: HostPortAllocator,
        revisions: RevisionResolver,
        owner: str,
        node: str,
        clock: Clock,
        https_port: int = 443,
        images: ImageCatalog | None = None,
        contexts: PlacementContexts | None = None,
        *,
        default_domains: DefaultDomains | None = None,
        retention: RetentionPolicy | None = None,
        settings: SettingsPlanner | None = None,
        record_replacements: RecordReplacements | None = None,
        list_replicas: Callable[[], Sequence[ModelReplica]] = tuple,
    ) -> None:
        self._list_replicas = list_replicas
        self._record_replacements = record_replacements
        self._settings = settings
        self._files = WrittenFileReviewer(store, providers, retention or RetentionPolicy())
        self._selector = ProviderSelector(store, providers, images, contexts or PlacementContexts(store, node))
        self._members = MembershipPlanner(store, providers)
        self._images = images
        self._clock = clock
        self._store = store
        self._providers = providers
        self._ports = ports
        networking = NetworkPlanner(providers, ports, partial(is_host_reachable, store, node))
        self._networking = DomainPlanner(store, self._selector, networking, default_domains, owner, https_port)
        self._revisions = revisions
        self._owner = owner
        self._node = node

    @activity.defn
    async def prepare_change(self, prepare: PrepareChangeInput) -> Plan | None:
        """Plan a change, reserve its capacity and ports, and store the plan. A dry run writes nothing.

        A plan with early changes of settings is a dry run too. The caller applies them, and asks again.

        Returns:
            The plan, or None if this is not the change's controlling node, which has its sources and providers.

        Raises:
            IarnetError: The change is impossible, for example for lack of capacity or a required variable.
        """
        if prepare.deployment.node != self._node:
            return None
        async with auto_heartbeat():
            app = prepare.request.app
            if prepare.kind == "deploy" and not prepare.precedes_restore:
                await require_complete_volumes(self._store, app)
            unconfirmed = await check_volume_locations(self._store, self._providers, app, dry_run=prepare.dry_run)
            snapshot = await load_app_snapshot(self._store, self._providers, self._owner, app)
            require_reachable_pins(prepare.pins, snapshot.states)
            settings = await self._settings.plan(prepare, snapshot) if self._settings else SettingsPlan(snapshot)
            if any((each.section, each.action) == ("bindings", "remove") for each in settings.changes):
                # Stable instances would keep running without their path to the resource.
                request = prepare.request.model_copy(update={"skip_rollout": True})
                prepare = prepare.model_copy(update={"request": request})
            snapshot, requested = settings.snapshot, prepare
            if _awaits_settings(prepare, settings):
                prepare = prepare.model_copy(update={"dry_run": True})
            rollouts = RolloutPlanner(self._store, prepare, snapshot, await self._store.rollouts.get_open(app))
            prepare = rollouts.prepare
            target = await self._resolve_target(prepare, requested, settings) if prepare.kind == "deploy" else None
            async with self._revert_if_refused(prepare, target):
                if target:
                    await self._revisions.check_privileges(prepare, target.revision)
                    if record := find_needed_volume(unconfirmed, target.revision.components):
                        raise build_unconfirmed_volume_error(record)
                    target, plan, carried = await self._plan_with_data(prepare, target, snapshot, rollouts)
                    plan = await self._add_failure_points(plan, target.revision)
                    plan = await self._reserve_capacity(prepare, plan, snapshot)
                else:
                    plan, carried = await self._plan_teardown(prepare, snapshot), CarriedData()
                plan = await self._files.review(prepare, plan, target.revision if target else None, snapshot, carried)
                plan = _assign_batches(_assign_task_queues(plan, prepare.deployment.node))
                plan = _add_settings(plan, prepare, settings)
                _check_size(plan)
            if target and not prepare.dry_run:  # only now, so that a refused request stores nothing
                await self._revisions.save_target(target, prepare.request)
                if prepare.request.force and not prepare.compensation and (recorder := self._record_replacements):
                    epoch = prepare.deployment.epoch
                    plan = await record_forced_replacements(recorder, plan, target.revision, snapshot, epoch)
            if not prepare.dry_run:
                await rollouts.save(plan.revision, self._clock())
            if not prepare.dry_run and not prepare.compensation:
                await self._store.deployments.save_plan(prepare.deployment.id, plan)
            return plan

    @activity.defn
    async def select_providers(self, request: SelectProvidersRequest) -> Placement:
        """Place the latest revision's components, deployed or not. `reserve` holds the capacity for 60 s."""
        snapshot = await load_app_snapshot(self._store, self._providers, self._owner, request.app)
        latest = await self._revisions.resolve_latest(request.app)
        scope = dependency_closure(request.components, [c.name for c in latest.components], latest.edges)
        placer = await self._selector.create_placer(ChangeRequest(app=request.app), latest, snapshot)
        placement = placer.place(scope or None).placement
        if request.reserve:
            until = self._clock() + timedelta(seconds=_SELECTION_LEASE_S)
            leases = [lease for c in latest.components for lease in selection_leases(request, c, placement, until)]
            await self._reserve(leases, snapshot)
        return placement

    async def _resolve_target(
        self, prepare: PrepareChangeInput, requested: PrepareChangeInput, settings: SettingsPlan
    ) -> TargetRevision:
        try:
            return await self._revisions.resolve_target(prepare, settings.bindings)
        except MissingVariable:
            if prepare.dry_run and not requested.dry_run:  # fails too, but keeps the required values that were given
                await self._revisions.resolve_target(requested, settings.bindings)
            raise

    @asynccontextmanager
    async def _revert_if_refused(
        self, prepare: PrepareChangeInput, target: TargetRevision | None
    ) -> AsyncIterator[None]:
        """Take back the generated secrets and the port claims if the block fails.

        Both are inputs of the plan, so they exist before it can be refused. `finish_change` releases the capacity.
        """
        if target is None or prepare.dry_run:
            yield
            return
        claims = await self._ports.list_claims(prepare.request.app)
        try:
            yield
        except IarnetError:
            await self._ports.restore_claims(prepare.request.app, claims)
            await self._revisions.discard_target(target)
            raise

    async def _plan_teardown(self, prepare: PrepareChangeInput, snapshot: AppStateSnapshot) -> Plan:
        """Plan the removal of all instances of the application."""
        # An application without instances still has a network where its jobs have run.
        runs = () if snapshot.actual else await self._store.jobs.list_runs(prepare.request.app)
        used = snapshot.used | {attempt.provider_id for run in runs for attempt in run.attempts}
        if _deletes_data(prepare):
            saved = await self._store.saved_files.list(prepare.request.app)
            used |= {each.provider_id for each in saved if each.storage == "container"}
        active = [s.info.id for s in self._selector.list_candidates(snapshot) if s.info.id in used & snapshot.active]
        release = {id: await self._volumes_to_delete(prepare, id, snapshot) for id in active}
        operations, kept = diff_instances(
            InstanceDiffInput(
                desired=(),
                actual=snapshot.actual,
                old_edges=await self._old_edges(prepare, snapshot),
                unreachable=snapshot.unreachable,
                release=release,
            )
        )
        return Plan(
            app=prepare.request.app,
            revision=0,
            previous_revision=snapshot.previous.number if snapshot.previous else 0,
            cause=prepare.request.cause,
            operations=operations,
            kept=kept,
            notes=(
                *unremovable_instance_notes(snapshot.actual, snapshot.unreachable),
                *undeleted_volume_notes(snapshot.volumes if _deletes_data(prepare) else (), active),
            ),
            irreversible_effects=_irreversible_effects(prepare, operations, snapshot),
        )

    async def _old_edges(self, prepare: PrepareChangeInput, snapshot: AppStateSnapshot) -> Sequence[Edge]:
        """Return the edges among the existing instances. In a rollback, those of the reverted revision."""
        revision = snapshot.previous
        if prepare.reverted_revision:
            revision = await self._store.revisions.get(prepare.request.app, prepare.reverted_revision)
        return revision.edges if revision else ()

    async def _volumes_to_delete(
        self, prepare: PrepareChangeInput, provider_id: str, snapshot: AppStateSnapshot
    ) -> tuple[str, ...]:
        """List the volumes to delete. Only the provider knows all: a failed component may have left one."""
        if not _deletes_data(prepare):
            return ()
        app = prepare.request.app
        found = await self._providers.get(provider_id).list_managed_objects(self._owner)
        keys = {each.name for each in found if each.kind == "volume" and each.app == app and not each.misnamed}
        return tuple(sorted(keys | {each.key for each in snapshot.volumes if each.provider_id == provider_id}))

    async def _plan_with_data(
        self,
        prepare: PrepareChangeInput,
        target: TargetRevision,
        snapshot: AppStateSnapshot,
        rollouts: RolloutPlanner,
    ) -> tuple[TargetRevision, Plan, CarriedData]:
        """Plan a deployment, and plan it again with more volumes if it would leave data behind."""

        async def plan_target(target: TargetRevision, filled: Collection[str]) -> tuple[TargetRevision, Plan]:
            membership = await self._members.plan(prepare, target.revision, snapshot)
            placed = await self._selector.place(prepare, target.revision, snapshot, rollouts)
            if _moves_instance_name(target.revision, placed.placement, snapshot):
                target = await self._revisions.renumber_target(target)
            return target, await self._plan_deployment(
                prepare, target, placed, snapshot, rollouts, filled, membership
            )

        target, plan = await plan_target(target, prepare.request.restore_files)
        carried = await find_carried_data(
            self._store, self._providers, prepare=prepare, plan=plan, revision=target.revision, snapshot=snapshot
        )
        if carried.components:
            target = await self._revisions.add_volumes(target, carried)
        if carried.components or carried.directories:
            target, plan = await plan_target(target, {*prepare.request.restore_files, *carried.directories})
        return target, plan, carried

    async def _add_failure_points(self, plan: Plan, revision: Revision) -> Plan:
        placed = ((each.component, id) for each in plan.placement.assignments for id in each.provider_ids)
        points = await load_failure_points(self._store, self._node, revision, placed, self._list_replicas())
        points += await predict_domain_failure_points(self._store, revision, plan)
        notes = (f"{WARNING_PREFIX}single point of failure: {each.message} {each.remedy}" for each in points)
        return plan.model_copy(update={"notes": (*plan.notes, *notes)})

    async def _reserve_capacity(self, prepare: PrepareChangeInput, plan: Plan, snapshot: AppStateSnapshot) -> Plan:
        reservations = deployment_leases(plan.operations, prepare.deployment.epoch, snapshot.states)
        if prepare.dry_run:
            await self._store.quotas.check(reservations)
            return plan
        operations = add_grants(plan.operations, await self._reserve(reservations, snapshot))
        return plan.model_copy(update={"operations": operations})

    async def _plan_deployment(
        self,
        prepare: PrepareChangeInput,
        target: TargetRevision,
        placed: PlacementResult,
        snapshot: AppStateSnapshot,
        rollouts: RolloutPlanner,
        filled: Collection[str],
        membership: Membership | None,
    ) -> Plan:
        """Plan without reserving capacity. The volumes of the components `filled` get their old instances' files."""
        revision, request = target.revision, prepare.request
        network = await self._networking.plan(prepare, revision, placed.placement, snapshot, placed.scope)
        desired = await self._list_desired_instances(target, network, snapshot, rollouts)
        staging = await rollouts.stage(revision, desired, network)
        actual = invalidate_jobs(revision, snapshot.actual) if _repeats_jobs(prepare) else snapshot.actual
        state = await self._build_diff_input(prepare, revision, snapshot, desired, staging.exclude_from(actual))
        state = replace(
            state,
            scope=placed.scope,
            singletons={c.name for c in revision.components if c.singleton} | {*filled},
            force_replace=network.stale_components,
        )
        operations, kept = diff_instances(state)
        in_scope = {each.spec.component for each in desired if _is_in_scope(each.spec.component, placed)}
        releases = await self._create_release_planner(prepare, revision, snapshot)
        steps, release_notes = releases.select_steps(operations, () if prepare.compensation else in_scope)
        if steps:  # they run before a new instance, so one is needed even if only the command has changed
            operations, kept = diff_instances(replace(state, force_replace={*state.force_replace, *steps}))
        operations = await self._add_port_discovery(prepare, revision, snapshot, operations)
        operations = _skip_completed_jobs(prepare, revision, snapshot, operations)
        rollout_notes = rollouts.draft(revision, operations, kept, self._clock())
        operations, kept = operations + staging.operations, kept + staging.kept
        operations = order_members(operations, kept, membership) if membership else operations
        operations = await self._add_image_operations(prepare, target, placed, snapshot, operations)
        operations = network.add_operations(operations, kept, reroutes=staging.is_new)
        operations = delay_handover(operations, membership) if membership else operations
        # An application that was recreated from a backup has a revision that has never run.
        tested = snapshot.previous if snapshot.last_successful_epoch else None
        operations = add_setup_hints(add_release_steps(operations, revision, steps), revision)
        return Plan(
            app=request.app,
            revision=revision.number,
            commit=revision.commit,
            previous_revision=snapshot.previous.number if snapshot.previous else 0,
            cause=request.cause,
            operations=operations,
            kept=kept,
            smoke_tests=select_smoke_tests(request, revision, tested, snapshot.problems),
            placement=placed.placement,
            entry_providers=dict(network.request.entry_providers),
            ingress_providers=tuple(network.request.ingress_providers),
            image_pins={c.name: c.image_pin for c in revision.components if c.image_pin},
            notes=(
                *target.notes,
                *release_notes,
                *describe_skipped_jobs(revision, operations),
                *describe_image_updates(snapshot.previous, revision),
                *placed.notes,
                *(membership.notes if membership else ()),
                *network.notes,
                *rollout_notes,
                *_describe_consequences(request, target, placed, snapshot, operations),
            ),
            warnings=await self._revisions.list_warnings(revision) if prepare.dry_run and not prepare.pins else (),
            irreversible_effects=_irreversible_effects(prepare, operations, snapshot),
        )

    async def _list_desired_instances(
        self, target: TargetRevision, network: NetworkPlan, snapshot: AppStateSnapshot, rollouts: RolloutPlanner
    ) -> list[DesiredInstance]:
        desired = [
            DesiredInstance(spec, provider_id, target.builds.get(spec.component))
            for provider_id, each in network.providers.items()
            for spec in each.specs
        ]
        return [await self._omit_needless_build(each, snapshot) for each in rollouts.name_instances(desired)]

    async def _build_diff_input(
        self,
        prepare: PrepareChangeInput,
        revision: Revision,
        snapshot: AppStateSnapshot,
        desired: Sequence[DesiredInstance],
        actual: Sequence[Instance],
    ) -> InstanceDiffInput:
        return InstanceDiffInput(
            desired=desired,
            actual=actual,
            edges=revision.edges,
            old_edges=await self._old_edges(prepare, snapshot),
            rolling_back=prepare.compensation,
            last_successful_epoch=snapshot.last_successful_epoch,
            suspended=snapshot.suspended,
            reseed=prepare.compensation or prepare.deployment.epoch > snapshot.last_successful_epoch + 1,
            unreachable=snapshot.unreachable,
            restart=() if prepare.compensation else list_recreated_components(revision, prepare.request),
        )

    async def _add_port_discovery(
        self,
        prepare: PrepareChangeInput,
        revision: Revision,
        snapshot: AppStateSnapshot,
        operations: tuple[Operation, ...],
    ) -> tuple[Operation, ...]:
        if prepare.request.revision is not None or prepare.compensation:  # the change could not be planned again
            return operations
        modes = await self._revisions.select_port_discovery(revision, snapshot.previous)
        return tuple(add_port_discovery(operations, modes))

    async def _add_image_operations(
        self,
        prepare: PrepareChangeInput,
        target: TargetRevision,
        placed: PlacementResult,
        snapshot: AppStateSnapshot,
        operations: tuple[Operation, ...],
    ) -> tuple[Operation, ...]:
        """Check that the images can reach their providers, and add the builds and pulls."""
        request, revision = prepare.request, target.revision
        if isinstance(self._images, ImageAccess) and not prepare.compensation:
            project = await get_app_project(self._store, request.app)
            await check_image_access(operations, snapshot.actual, self._images, project)
        engines = self._images if isinstance(self._images, BuildEngines) else None
        operations = await plan_builds(operations, self._providers, snapshot.states, engines, snapshot.actual)
        if not prepare.compensation:
            await check_admission(operations, self._providers, snapshot.states, engines)
        if not (prepare.compensation or request.cause in _CAUSES_WITHOUT_NEW_IMAGES):
            selected = [c for c in revision.components if _is_in_scope(c.name, placed)]
            architectures = {snapshot.states[id].info.architecture for id in placed.placement.provider_ids}
            operations = add_job_builds(operations, selected, target.builds, architectures)
        builders = {id for id, state in snapshot.states.items() if state.info.origin == "internal"}
        updated = list_updated_components(snapshot.previous, revision)
        if request.revision is None and not prepare.compensation:
            require_deliverable_updates(updated, operations, snapshot.states)
        moved = {revision.images[component.name] for component in updated}
        return add_image_pull_operations(operations, snapshot.actual, builders, moved)

    async def _create_release_planner(
        self, prepare: PrepareChangeInput, revision: Revision, snapshot: AppStateSnapshot
    ) -> ReleasePlanner:
        bound = {each.binding.resource for each in revision.bindings if not each.binding.model}
        created = {each.name for each in prepare.applied if (each.section, each.action) == ("resources", "create")}
        environment = await self._store.environments.find(revision.app) if bound and not snapshot.previous else None
        if environment and environment.preview and environment.preview.databases == "empty":
            created = bound
        return ReleasePlanner(
            prepare.request,
            revision,
            snapshot.previous,
            prepare.deployment.epoch,
            snapshot.completed_jobs,
            volumes=None if prepare.pins else snapshot.volumes,
            external=await self._revisions.find_external_databases(revision),
            has_new_resources=bound <= {*created, *snapshot.new_resources},
        )

    async def _omit_needless_build(self, desired: DesiredInstance, snapshot: AppStateSnapshot) -> DesiredInstance:
        """Use the image that a previous controller left on any provider. Its source may be out of reach."""
        state = snapshot.states[desired.provider_id]
        if not (desired.build and state.info.adopted_origin_id and state.status == "active"):
            return desired
        images = get_image_store(self._providers.get(desired.provider_id))
        is_present = images is not None and await images.list_image_volume_paths(desired.spec.image) is not None
        if not is_present and isinstance(self._images, BuildEngines):
            is_present = await self._images.for_architecture(state.info.architecture).has_image(desired.spec.image)
        return replace(desired, build=None) if is_present else desired

    async def _reserve(self, reservations: list[Lease], snapshot: AppStateSnapshot) -> list[Lease]:
        limits = {provider_id: allocatable_resources(state) for provider_id, state in snapshot.states.items()}
        cpu_limited = {id for id, state in snapshot.states.items() if state.limits.cpu_millis is not None}
        if not reservations:
            return []
        leases = await self._store.ledger.reserve(reservations, limits, cpu_limited)
        fault_injection.crash_if_fault_armed("capacity.reserved")
        return leases


def _is_in_scope(component: str, placed: PlacementResult) -> bool:
    return placed.scope is None or component in placed.scope


def _repeats_jobs(prepare: PrepareChangeInput) -> bool:
    return prepare.request.run_jobs and not prepare.compensation


def _skip_completed_jobs(
    prepare: PrepareChangeInput, revision: Revision, snapshot: AppStateSnapshot, operations: tuple[Operation, ...]
) -> tuple[Operation, ...]:
    if _repeats_jobs(prepare):
        return operations
    # A move brings the volumes along.
    required = () if prepare.pins else list_clients_of_empty_databases(revision, operations, snapshot.volumes)
    changed = list_changed_jobs(snapshot.previous, revision)
    return skip_completed_jobs(
        operations, prepare.request, snapshot.completed_jobs, changed=changed, required=required
    )


def _describe_consequences(
    request: ChangeRequest,
    target: TargetRevision,
    placed: PlacementResult,
    snapshot: AppStateSnapshot,
    operations: Sequence[Operation],
) -> tuple[str, ...]:
    """Return the notes that follow from the revision and the final operations."""
    revision = target.revision
    clusters = {id for id, state in snapshot.states.items() if state.info.capabilities.native_services}
    in_scope = (each for each in snapshot.actual if _is_in_scope(each.component, placed))
    return (
        *runtime_detected_value_notes(request.observed),
        *rollback_override_notes(revision.number, target.deferred_overrides),
        *rotated_secret_notes(snapshot.previous, revision),
        *describe_unmatched_bindings(revision),
        *privilege_notes(revision.components),
        *describe_clamped_values(revision.components),
        *(() if _involves_members(revision, snapshot) else downtime_notes(operations, clusters)),
        *port_handover_notes(operations),
        *unremovable_instance_notes(in_scope, snapshot.unreachable),
    )


def _involves_members(revision: Revision, snapshot: AppStateSnapshot) -> bool:
    return bool(revision.members or (snapshot.previous and snapshot.previous.members))


def _awaits_settings(prepare: PrepareChangeInput, settings: SettingsPlan) -> bool:
    early = next((each for each in settings.changes if each.is_early), None)
    if early and prepare.applied:
        hint = f"Run `iarnet retry {prepare.request.app}`."
        raise Conflict(f"A command has changed {early.key} during the deployment.", where=early.location, hint=hint)
    return early is not None


def _add_settings(plan: Plan, prepare: PrepareChangeInput, settings: SettingsPlan) -> Plan:
    changes = (*prepare.applied, *settings.changes)
    lasting = (
        IrreversibleEffect(component=each.name, description=f"the {each.action}d resource {each.name}")
        for each in changes
        if each.section == "resources" and each.is_early
    )
    effects = (*plan.irreversible_effects, *lasting)
    return plan.model_copy(
        update={"settings": changes, "declared": settings.declared, "irreversible_effects": effects}
    )


def _deletes_data(prepare: PrepareChangeInput) -> bool:
    return prepare.kind == "delete" and not prepare.request.keep_data


def _moves_instance_name(revision: Revision, placement: Placement, snapshot: AppStateSnapshot) -> bool:
    """Check whether a replica leaves a provider on which its instance has the name that the new one would get."""
    return any(
        i.revision == revision.number
        and placement.get_provider_id(i.component, i.replica) not in (None, i.provider_id)
        for i in snapshot.actual
    )


def _assign_task_queues(plan: Plan, node: str) -> Plan:
    """Assign each operation one of the node's task queues."""

    def queue(operation: Operation) -> str:
        if operation.kind == "build":
            return build_task_queue(node)
        if operation.kind == "commit":
            return ""
        return node_task_queue(node)

    routed = tuple(op.model_copy(update={"queue": queue(op)}) for op in plan.operations)
    return plan.model_copy(update={"operations": routed})


def _assign_batches(plan: Plan) -> Plan:
    """Group operations into batches. Irreversible ones are excluded: it must be certain whether they started."""
    unbatched = {each.operation for each in plan.irreversible_effects}
    return plan.model_copy(update={"batches": group_into_batches(plan.operations, unbatched)})


def _irreversible_effects(
    prepare: PrepareChangeInput, operations: Sequence[Operation], snapshot: AppStateSnapshot
) -> tuple[IrreversibleEffect, ...]:
    """Return the effects that a rollback could not revert or, for a rollback plan, what it leaves behind."""
    if prepare.compensation:
        return find_unremovable_instances(snapshot.actual, snapshot.unreachable)
    return find_irreversible_effects(
        operations, snapshot.actual, {c.name for c in snapshot.previous.components} if snapshot.previous else ()
    )


def _check_size(plan: Plan) -> None:
    size = len(plan.model_dump_json())
    if size > _MAX_PLAN_BYTES:
        raise PayloadTooLarge(
            f"The plan for {plan.app} is {size:,} bytes, which exceeds the workflow payload limit "
            f"({_MAX_PLAN_BYTES:,}).",
            where=plan.app,
            hint=f"Deploy it in parts: iarnet deploy {plan.app} --component …",
        )
