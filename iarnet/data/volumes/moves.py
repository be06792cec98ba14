"""The steps of a move that touch its data or its record. Each can be repeated after a crash (decision 0192)."""

import asyncio
import hashlib
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import structlog

from iarnet.data.volumes.lifecycle import IsRunOpen, VolumeHelpers
from iarnet.data.volumes.mounts import (
    MountedVolumes,
    index_target,
    require_equal_checksums,
    send_changes,
    track_progress,
)
from iarnet.errors import Conflict, IarnetError, InsufficientCapacity, NotFound, StaleEpoch
from iarnet.models.app import AppEvent
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.instance import InstanceSpec
from iarnet.models.move import (
    FinishMoveInput,
    Move,
    MovePlan,
    MoveStepInput,
    OpenMoveInput,
    PlacementChange,
    derive_move_id,
)
from iarnet.models.quantity import format_size
from iarnet.models.resources import MIB
from iarnet.models.volume_helper import CopyResult, HelperVolume, VolumeChecksum, VolumeHelper
from iarnet.planning.desired_state import build_instance_specs
from iarnet.planning.moves import MoveState, allow_target, plan_move, require_free_target
from iarnet.providers.base import AdmissionControl, Providers
from iarnet.providers.capabilities import get_image_store, list_spec_volume_paths
from iarnet.providers.container_inputs import list_volume_mounts
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import list_volume_users, require_unmounted

_MAX_LIVE_PASSES = 3
# A pass that sends less takes hardly longer than reading the data, so another one would not leave less to do.
_SETTLED_BYTES = 2048 * MIB
_INTERRUPTED = DeploymentFailure(
    code="Cancelled",
    message="The move's workflow ended without recording a result.",
    hint="See where the components run with `iarnet status`, and the run's history in the Temporal web UI.",
)

log = structlog.get_logger()


async def load_move_state(store: Store, name: str) -> MoveState:
    """Read what planning needs to know about an application. Raises `NotFound`."""
    app = await store.apps.get(name)
    return MoveState(
        app=app,
        revision=await store.revisions.get(name, app.revision),
        instances=await store.instances.list(app=name),
        volumes=await store.volumes.list(name),
        states={state.info.id: state for state in await store.providers.list_states()},
        open_moves=await store.moves.list_moves(name, only_open=True),
        bindings=[
            *await store.resource_bindings.list_bindings(app=name),
            *await store.resource_bindings.list_bindings(resource=name),
        ],
        task_ids=[task.id for task in await list_volume_users(store, name)],
    )


class VolumeMover:
    """Executes the steps of moves between this node's providers."""

    def __init__(self, store: Store, providers: Providers, helpers: VolumeHelpers, clock: Clock) -> None:
        self._store = store
        self._providers = providers
        self._helpers = helpers
        self._clock = clock

    async def cordon(self, provider_id: str) -> None:
        """Cordon the source of a drain. Raises `NotFound`."""
        if all(state.info.id != provider_id for state in await self._store.providers.list_states()):
            raise NotFound(f"Provider {provider_id} not found.", where=provider_id, hint="iarnet providers ls")
        await self._store.providers.set_cordoned(provider_id, is_cordoned=True)

    async def open(self, opening: OpenMoveInput) -> Move:
        """Plan and record a move, and let its components run on the target. Raises like `plan_move`."""
        state = await load_move_state(self._store, opening.request.app)
        plan, id = plan_move(opening.request, state, is_accepted=True), derive_move_id(opening.run_id)
        move = await self._store.moves.create(
            Move(
                id=id,
                app=state.app.name,
                plan=plan,
                actor=opening.actor,
                run_id=opening.run_id,
                started_at=self._clock(),
            )
        )
        if move.status != "running":  # an earlier attempt has recorded its refusal
            raise Conflict(f"Move {id} has ended.", where=id, hint=f"See `iarnet volumes moves ls {move.app}`.")
        await require_unmounted(self._store, move.app)  # a task that starts from now on sees the move
        await self._allow_target(state, plan, move)
        fault_injection.crash_if_fault_armed("move.opened")
        # The API may have recorded it first, without the application's lock.
        return await self._update(id, plan=plan)

    async def enter_step(self, step: MoveStepInput, name: str) -> Move:
        """Record the step that is starting. Raises `StaleEpoch` if a newer change has started."""
        deployment = step.deployment
        if (await self._store.apps.get(deployment.app)).epoch > deployment.epoch:
            hint = f"Follow the newer change with `iarnet status {deployment.app}`."
            raise StaleEpoch(f"Move {step.move_id} was superseded by a newer change.", where=step.move_id, hint=hint)
        return await self._update(step.move_id, step=name, deployment_id=deployment.id)

    async def copy(self, step: MoveStepInput) -> None:
        """Copy the volumes while they are in use, and prepare the final pass.

        Raises:
            Conflict: The target already has one of the volumes.
            InsufficientCapacity: The target has too little space.
        """
        move = await self.enter_step(step, "copying")
        if not move.spare_copy:
            move = await self._claim_target(move)
        pairs = await self._start_helpers(move)
        spaces = [(await source.measure(), await target.measure()) for source, target in pairs]
        await self._update(move.id, size_bytes=sum(needed.used_bytes for needed, _ in spaces))
        for needed, available in spaces:
            _require_space(move.plan, needed.used_bytes, available.used_bytes + available.free_bytes)
        for source, target in pairs:
            await index_target(source, target)
            for _ in range(_MAX_LIVE_PASSES):
                result = await self._send(move.id, source, target)
                await index_target(source, target)
                if result.sent_bytes < _SETTLED_BYTES:
                    break
        fault_injection.crash_if_fault_armed("move.copied")

    async def synchronize(self, step: MoveStepInput, *, is_retry: bool) -> VolumeChecksum:
        """Copy what has changed, once the components are stopped, and return the checksum of the source.

        Raises:
            Conflict: Something still writes to the source.
        """
        move = await self.enter_step(step, "synchronizing")
        _require_not_switched(move)
        if is_retry:
            pairs = await self._start_helpers(move)
            for source, target in pairs:
                await index_target(source, target)
        else:
            attach = self._helpers.attach
            pairs = [(attach(source), attach(target)) for source, target in self._describe_helpers(move)]
        results = [await self._send(move.id, source, target) for source, target in pairs]
        if not all(result.is_stable for result in results):
            raise Conflict(
                f"The volumes on {move.plan.source} changed although {', '.join(move.plan.components)} had stopped.",
                where=move.plan.source,
                hint="Stop whatever else writes to them, then start the move again.",
            )
        fault_injection.crash_if_fault_armed("move.synchronized")
        return _combine_checksums([result.checksum for result in results])

    async def verify(self, step: MoveStepInput) -> None:
        """Read the whole copy, and keep its helper from writing again. Raises `Conflict` if the checksums differ."""
        assert step.checksum, "the final pass returns it"
        move = await self.enter_step(step, "verifying")
        targets = [self._helpers.attach(target) for _, target in self._describe_helpers(move)]
        checksum = _combine_checksums([await target.compute_checksum(seal=True) for target in targets])
        require_equal_checksums(step.checksum, checksum, move.plan.target)
        await self._update(move.id, checksum=step.checksum)
        fault_injection.crash_if_fault_armed("move.verified")

    async def switch(self, step: MoveStepInput) -> None:
        """Make the verified copy the application's data. Raises like `MoveRepository.switch`."""
        move = await self.enter_step(step, "starting")
        assert move.checksum, "only a verified copy is used"
        await self._store.moves.switch(move.id, step.deployment.epoch, to_target=True)
        fault_injection.crash_if_fault_armed("move.switched")

    async def list_unused_instances(self, step: MoveStepInput) -> list[str] | None:
        """Return the moved components' instances on the target, or None if one of them has received traffic."""
        move = await self._store.moves.get(step.move_id)
        names, target = move.plan.components, move.plan.target
        if any(each.component in names for each in await self._store.traffic.list_endpoints(move.app, target)):
            return None
        return [i.name for i in await self._store.instances.list(move.app, target) if i.component in names]

    async def switch_back(self, step: MoveStepInput) -> None:
        """Make the source the application's data again. Raises like `MoveRepository.switch`."""
        await self._store.moves.switch(step.move_id, step.deployment.epoch, to_target=False)

    async def remove_helpers(self, step: MoveStepInput) -> None:
        """Remove the move's helpers."""
        await self._remove_helpers(await self._store.moves.get(step.move_id))

    async def clean_up(self, step: MoveStepInput) -> None:
        """Remove the helpers, a copy that was never used, and what only they needed on both providers."""
        move = await self._store.moves.get(step.move_id)
        await self._remove_helpers(move)
        await self._delete_unused_copy(move)
        for provider_id in (move.plan.source, move.plan.target):
            await self._helpers.release_provider(move.app, provider_id, step.deployment.epoch)
        fault_injection.crash_if_fault_armed("move.cleaned")

    async def finish(self, finish: FinishMoveInput) -> None:
        """Record the end of a move, unless it has ended. One that did not succeed gives up its placement change."""
        if finish.outcome != "succeeded":
            await self._revert_placement(await self._store.moves.get(finish.move_id))

        def change(move: Move) -> Move:
            success = "awaiting-confirmation" if move.spare_copy else "completed"
            status = success if finish.outcome == "succeeded" else finish.outcome
            ended = {"failure": finish.failure, "downtime_s": finish.downtime_s, "finished_at": self._clock()}
            return move.model_copy(update={"status": status, **ended}) if move.status == "running" else move

        await self._store.moves.update(finish.move_id, change)

    async def end_abandoned(self, is_open: IsRunOpen) -> bool:
        """End the moves whose workflow is gone, and delete their unused copies on the reachable providers.

        Returns:
            Whether any move was running or had such a copy.
        """
        moves = await self._store.moves.list_moves(only_open=True)
        unsettled = [m for m in moves if m.status == "running" or (m.spare_copy and not m.keeps_spare_copy)]
        for move in unsettled:
            if await is_open(change_workflow_id(move.app), move.run_id):
                continue
            # A running change, such as the recovery from this move, would store the move's revision again.
            if (
                move.status == "running"
                and move.placement_change
                and await is_open(change_workflow_id(move.app), None)
            ):
                continue
            await self.finish(FinishMoveInput(move_id=move.id, outcome="failed", failure=_INTERRUPTED))
            if move.spare_copy in await self._helpers.list_active_providers():
                try:
                    # Read again: the workflow may have switched before it ended.
                    await self._delete_unused_copy(await self._store.moves.get(move.id))
                except IarnetError as error:
                    log.warning("unused copy not deleted", move=move.id, problem=error.message)
        return bool(unsettled)

    async def _allow_target(self, state: MoveState, plan: MovePlan, move: Move) -> None:
        """Widen the running revision's constraints first, so that any recovery finds a valid placement."""
        assert state.revision, "a move needs a running revision"
        app, store = state.app, self._store
        (latest,) = await store.revisions.list(app.name, limit=1)
        revision, overrides = allow_target(state.revision, plan, latest.number + 1, self._clock())
        if not overrides:
            return
        # An earlier attempt may have set the overrides already.
        previous = {key: app.settings.values.get(key) for key in overrides}
        previous |= move.placement_change.previous_overrides if move.placement_change else {}
        change = PlacementChange(
            revision=revision.number, previous_revision=app.revision, previous_overrides=previous
        )
        await self._update(move.id, placement_change=change)
        values = app.settings.values | overrides
        await store.apps.set_overrides(app.name, app.settings.model_copy(update={"values": values}))
        await store.revisions.save(revision)
        await store.apps.set_revision(app.name, revision.number, app.epoch)
        message = "the move set " + " and ".join(f"{key}={value}" for key, value in overrides.items())
        await self._report_placement(move, message)

    async def _revert_placement(self, move: Move) -> None:
        """Undo `_allow_target`, unless the data is on the target or a later change has replaced the revision."""
        change, apps = move.placement_change, self._store.apps
        if change is None or move.status != "running" or move.is_switched:
            return
        app = await apps.get(move.app)
        if app.revision not in (change.revision, change.previous_revision):
            return
        await apps.set_revision(app.name, change.previous_revision, app.epoch)
        restored = {**app.settings.values, **change.previous_overrides}
        values = {key: value for key, value in restored.items() if value is not None}
        await apps.set_overrides(app.name, app.settings.model_copy(update={"values": values}))
        await self._report_placement(move, f"the move restored {' and '.join(change.previous_overrides)}")

    async def _report_placement(self, move: Move, message: str) -> None:
        await self._store.events.add(
            AppEvent(time=self._clock(), app=move.app, kind="move.placement", actor=move.actor, message=message)
        )

    async def _claim_target(self, move: Move) -> Move:
        """Record that the target's volumes belong to this move, before they exist."""
        require_free_target(move.app, move.plan, await self._helpers.list_volume_keys(move.app, move.plan.target))
        paths = await self._find_mount_paths(move)
        volumes = tuple(HelperVolume(key=v.key, path=v.path or paths.get(v.key, "")) for v in move.plan.volumes)
        plan = move.plan.model_copy(update={"volumes": volumes})
        move = await self._update(move.id, plan=plan, spare_copy=plan.target)
        fault_injection.crash_if_fault_armed("move.claimed")
        return move

    async def _find_mount_paths(self, move: Move) -> dict[str, str]:
        """Return where the instances on the source mount each volume. Only the image knows its own."""
        images = get_image_store(self._providers.get(move.plan.source))
        paths: dict[str, str] = {}
        for instance in await self._store.instances.list(move.app, move.plan.source):
            if images and instance.image_volumes and (spec := await self._store.instances.get_spec(instance.name)):
                mounts = list_volume_mounts(spec, await list_spec_volume_paths(images, spec) or ())
                paths |= {mount.key: mount.path for mount in mounts}
        return paths

    async def _start_helpers(self, move: Move) -> list[tuple[MountedVolumes, MountedVolumes]]:
        _require_not_switched(move)
        await self._helpers.end_transfers(move.app, move.plan.source, move.keys)
        start = self._helpers.start
        return [
            (await start(source), await start(target, await self._find_writer(move, target)))
            for source, target in self._describe_helpers(move)
        ]

    def _describe_helpers(self, move: Move) -> list[tuple[VolumeHelper, VolumeHelper]]:
        """Return pairs of a helper that reads the source and one that writes the target.

        With a cluster, each component has its own pair, because its volumes may need another user and another node.
        """
        plan, groups = move.plan, defaultdict[str, list[HelperVolume]](list)
        has_cluster = any(isinstance(self._providers.get(id), AdmissionControl) for id in (plan.source, plan.target))
        for volume in plan.volumes:
            groups[volume.key.partition("/")[0] if has_cluster else ""].append(volume)
        sources = (
            VolumeHelper(
                app=move.app,
                provider_id=plan.source,
                volumes=tuple(volumes),
                workflow_id=change_workflow_id(move.app),
                run_id=move.run_id,
                purpose=component,
            )
            for component, volumes in groups.items()
        )
        writing = {"provider_id": plan.target, "writable": True, "storage_bytes": plan.storage_bytes}
        return [(source, source.model_copy(update=writing)) for source in sources]

    async def _find_writer(self, move: Move, helper: VolumeHelper) -> InstanceSpec | None:
        """Return the spec of an instance that uses a helper's volumes, if its provider needs to know one."""
        if not isinstance(self._providers.get(helper.provider_id), AdmissionControl):
            return None
        app = await self._store.apps.get(move.app)
        revision = await self._store.revisions.get(app.name, app.revision)
        assert revision, "a move needs a running revision"
        specs = [
            spec.model_copy(update={"project": app.project})
            for each in revision.components
            for spec in build_instance_specs(
                revision, each.model_copy(update={"replicas": max(1, each.replicas)}), {}, "", app.epoch
            )
            if any(map(spec.can_mount, helper.mount_paths))
        ]
        return min(specs, key=lambda spec: spec.component != helper.purpose, default=None)

    async def _remove_helpers(self, move: Move) -> None:
        recorded = (each for each in await self._store.volume_helpers.list_helpers() if each.run_id == move.run_id)
        for result in await asyncio.gather(*map(self._helpers.remove, recorded), return_exceptions=True):
            if result is not None:
                raise result

    async def _delete_unused_copy(self, move: Move) -> None:
        if not move.spare_copy or move.keeps_spare_copy:
            return
        # A volume has a record once an instance mounts it, which a forced deployment may have caused.
        used = {v.key for v in await self._store.volumes.list(move.app) if v.provider_id == move.spare_copy}
        await self._helpers.delete_volumes(move.app, move.spare_copy, move.keys - used)
        await self._update(move.id, spare_copy="")

    async def _send(self, id: str, source: MountedVolumes, target: MountedVolumes) -> CopyResult:
        """Send what differs, and add its size to the move's progress."""
        before = (await self._store.moves.get(id)).copied_bytes
        async with track_progress(
            lambda count: self._update(id, copied_bytes=before + count),
            lambda: fault_injection.crash_if_fault_armed("move.transferring"),
        ) as on_progress:
            return await send_changes(source, target, on_progress)

    async def _update(self, id: str, **changes: Any) -> Move:
        return await self._store.moves.update(id, lambda move: move.model_copy(update=changes))


def _combine_checksums(parts: Sequence[VolumeChecksum]) -> VolumeChecksum:
    if len(parts) == 1:
        return parts[0]
    return VolumeChecksum(
        sha256=hashlib.sha256("".join(part.sha256 for part in parts).encode()).hexdigest(),
        files=sum(part.files for part in parts),
        size_bytes=sum(part.size_bytes for part in parts),
    )


def _require_not_switched(move: Move) -> None:
    """Keep an abandoned attempt from writing to a copy that an instance has used."""
    if move.keeps_spare_copy:
        hint = f"See `iarnet volumes moves ls {move.app}`."
        raise Conflict(f"Move {move.id} has already switched to {move.plan.target}.", where=move.id, hint=hint)


def _require_space(plan: MovePlan, needed: int, available: int) -> None:
    if needed > available:
        raise InsufficientCapacity(
            f"The volumes need {format_size(needed)}, but {plan.target} has space for {format_size(available)}.",
            where=plan.target,
            hint="Free up disk space there or choose another provider. On a cluster, raise the component's storage.",
        )
