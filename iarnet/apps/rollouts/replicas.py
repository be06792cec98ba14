"""Scaling during a rollout. Either side may get all the traffic at any time, so both get the new count.

Added instances take the revision number of their side, by which the gateway divides the requests.
"""

from collections.abc import Sequence
from dataclasses import replace

from iarnet.apps.autoscaling.replicas import with_replicas
from iarnet.models.app import Revision
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.rollout import Rollout, RolloutSide
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.desired_state import format_instance_name
from iarnet.planning.diff import DesiredInstance

SCALING_CAUSES = ("scale", "autoscale")


def get_requested_counts(request: ChangeRequest, revision: Revision) -> dict[str, int]:
    """Return the replica counts that a request has set in `revision`, by component."""
    return {
        c.name: c.replicas
        for c in revision.components
        if c.name in request.replicas or f"{c.name}.replicas" in request.settings
    }


def join_candidates(rollout: Rollout, desired: Sequence[DesiredInstance]) -> list[DesiredInstance]:
    """Return the desired instances, with those of the rollout's components numbered like its new side."""
    numbers = {c.name: max(c.candidate.instances.values()) for c in rollout.components}
    return [
        replace(
            each, spec=_rename(each.spec, numbers.get(each.spec.component, each.spec.revision), each.spec.replica)
        )
        for each in desired
    ]


def replicate_instances(existing: Sequence[DesiredInstance], count: int, epoch: int) -> list[DesiredInstance]:
    """Return `count` replicas of one component. Those that are added copy the existing ones in turn."""
    by_replica = {each.spec.replica: each for each in existing}

    def copy(replica: int) -> DesiredInstance:
        model = by_replica.get(replica) or existing[replica % len(existing)]
        spec = model.spec.model_copy(update={"epoch": epoch, "devices": ()})
        return replace(model, spec=_rename(spec, spec.revision, replica))

    return [copy(replica) for replica in range(count)]


def scale_stable_revision(stable: Revision, scaled: Revision, request: ChangeRequest) -> Revision:
    """Return a copy of the stable revision with the counts that `request` has set in `scaled`."""
    counts = get_requested_counts(request, scaled)
    for component in stable.components:
        is_single = component.singleton or any(not (each.read_only or each.seed) for each in component.volumes)
        if is_single and counts.get(component.name, 0) > 1:
            del counts[component.name]
    keys = {f"{c.name}.replicas" for c in stable.components if c.name in counts}
    values = stable.settings.values | {key: value for key, value in request.settings.items() if key in keys}
    return with_replicas(stable, counts).model_copy(
        update={
            "settings": stable.settings.model_copy(update={"values": values}),
            "copy_of": stable.copy_of or stable.number,
            "created_at": scaled.created_at,
        }
    )


def record_scaling(rollout: Rollout, revision: int, stable_revision: int, instances: Sequence[Instance]) -> Rollout:
    """Return the rollout with the revisions and the instances that a change of replica counts has left."""

    def update(name: str, side: RolloutSide) -> RolloutSide:
        own = {i.name: i.revision for i in instances if i.component == name and i.revision in side.instances.values()}
        return side.model_copy(update={"instances": own or side.instances})

    components = tuple(
        c.model_copy(update={"stable": update(c.name, c.stable), "candidate": update(c.name, c.candidate)})
        for c in rollout.components
    )
    return rollout.model_copy(
        update={"revision": revision, "stable_revision": stable_revision, "components": components}
    )


def _rename(spec: InstanceSpec, revision: int, replica: int) -> InstanceSpec:
    if (spec.revision, spec.replica) == (revision, replica):
        return spec
    name = format_instance_name(spec.app, spec.component, revision, replica)
    return spec.model_copy(update={"name": name, "revision": revision, "replica": replica})
