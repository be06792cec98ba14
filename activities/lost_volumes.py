"""Reporting of volumes that were deleted outside IARNet, which a provider would silently create again."""

from datetime import datetime

from iarnet.models.app import AppEvent
from iarnet.models.instance import InstanceSpec
from iarnet.models.problem import Problem
from iarnet.models.volume import build_volume_key
from iarnet.providers.base import Provider
from iarnet.store.base import Store


async def announce_lost_volumes(
    store: Store, provider: Provider, spec: InstanceSpec, now: datetime
) -> Problem | None:
    """Add an event if a volume of the spec was mounted on the provider before, and no longer exists.

    Returns:
        The problem to record once the instance exists, or None if nothing is lost.
    """
    declared, id = {build_volume_key(spec.component, each) for each in spec.volumes}, provider.info.id
    records = await store.volumes.list(spec.app) if declared else ()
    if not (expected := declared & {each.key for each in records if each.provider_id == id and each.epoch}):
        return None
    found = await provider.list_managed_objects(spec.owner)
    if not (lost := expected - {each.name for each in found if (each.kind, each.app) == ("volume", spec.app)}):
        return None
    problem = Problem(
        code="volume-lost",
        component=spec.component,
        message=f"The volume {', '.join(sorted(lost))} was deleted from {id} outside IARNet, so {spec.component} "
        f"got an empty one at {now:%Y-%m-%d %H:%M:%S} UTC.",
        remedy=f"To get its data back, restore a backup: `iarnet backups ls {spec.app}`.",
    )
    subject = {"app": spec.app, "component": spec.component, "instance": spec.name}
    event = {**subject, "time": now, "kind": "volume.lost", "message": f"{problem.message} {problem.remedy}"}
    await store.events.add(AppEvent.model_validate(event))
    return problem
