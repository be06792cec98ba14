"""Effects of a plan that a rollback cannot revert."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.instance import Instance
from iarnet.models.plan import IrreversibleEffect, Operation


def find_irreversible_effects(
    operations: Iterable[Operation], actual: Sequence[Instance], restorable: Collection[str]
) -> tuple[IrreversibleEffect, ...]:
    """Return the effects of `operations` that no plan can revert.

    `restorable` names the components of the revision that a rollback would restore.
    """
    existing = {(i.name, i.provider_id): i for i in actual}
    image_volumes = {(i.component, i.replica): i.image_volumes for i in actual if i.image_volumes}
    return tuple(
        IrreversibleEffect(operation=op.id, component=op.component, description=description)
        for op in operations
        for description in _describe_effects(
            op, existing.get((op.instance, op.provider_id)), restorable, image_volumes
        )
    )


def find_unremovable_instances(
    actual: Sequence[Instance], unreachable: Collection[str]
) -> tuple[IrreversibleEffect, ...]:
    """Return an effect for each instance that cannot be removed now because its provider is unreachable."""
    return tuple(
        IrreversibleEffect(
            component=i.component, description=f"{i.name} on {i.provider_id} (until the provider is reachable again)"
        )
        for i in actual
        if i.provider_id in unreachable
    )


def _describe_effects(
    operation: Operation,
    instance: Instance | None,
    restorable: Collection[str],
    image_volumes: Mapping[tuple[str, int], Sequence[str]],
) -> Iterable[str]:
    spec = operation.spec
    if operation.kind == "deploy" and spec and not operation.is_skipped:
        if spec.kind == "job":
            yield f"any side effects of job {spec.component}"
        for step in (each for each in operation.release_steps if each.kind != "check"):
            yield f"any side effects of the {step.kind} command of {spec.component}"
        for writable in (volume.name for volume in spec.volumes if not volume.read_only):
            yield f"any writes by {spec.component} to volume {writable}"
        for key in image_volumes.get((spec.component, spec.replica), ()):
            yield f"any writes by {spec.component} to volume {key.partition('/')[2]}"
    if (
        operation.kind == "remove"
        and instance
        and instance.state == "running"
        and instance.component not in restorable
    ):
        yield f"the removal of {instance.name} (no previous revision contains {instance.component})"
    if operation.kind == "release":
        for volume in operation.volumes:
            yield f"the deletion of volume {volume}"
