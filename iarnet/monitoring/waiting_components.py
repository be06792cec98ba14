"""Lookup of the components of a deployed application that wait for an unreachable provider."""

from iarnet.models.app import Revision
from iarnet.models.instance import Instance
from iarnet.models.volume import VolumeRecord
from iarnet.planning.failover import WaitingComponent, find_waiting_components
from iarnet.store.base import Store


async def load_waiting_components(store: Store, app: str, revision_number: int) -> list[WaitingComponent]:
    """Return the components of a revision that have instances and wait for a provider, according to the store."""
    instances = await store.instances.list(app=app)
    active = {state.info.id for state in await store.providers.list_states() if state.status == "active"}
    is_stranded = any(instance.provider_id not in active for instance in instances)
    if not is_stranded or (revision := await store.revisions.get(app, revision_number)) is None:
        return []
    return select_waiting_components(revision, instances, await store.volumes.list(app), active)


def select_waiting_components(
    revision: Revision, instances: list[Instance], volumes: list[VolumeRecord], active_providers: set[str]
) -> list[WaitingComponent]:
    """Return the components of a revision that have instances and wait for a provider."""
    stranded = {instance.component for instance in instances if instance.provider_id not in active_providers}
    waiting = find_waiting_components(revision, instances, volumes, active_providers)
    return [each for each in waiting if each.component in stranded]
