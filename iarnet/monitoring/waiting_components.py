"""Lookup of the components of a deployed application that wait for an unreachable provider."""

from collections.abc import Collection

from iarnet.models.app import Revision
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderState
from iarnet.models.volume import VolumeRecord
from iarnet.planning.failover import Takeover, WaitingComponent, find_waiting_components
from iarnet.store.base import Store

_RECENT_CHANGES = 10


async def load_waiting_components(store: Store, app: str, revision_number: int) -> list[WaitingComponent]:
    """Return the components of a revision that have instances and wait for a provider, according to the store."""
    instances = await store.instances.list(app=app)
    states = await store.providers.list_states()
    active = {state.info.id for state in states if state.status == "active"}
    existing = {i.component for i in instances if i.state not in ("lost", "removed")}
    is_stranded = any(i.provider_id not in active or i.component not in existing for i in instances)
    volumes = await store.volumes.list(app)
    is_stranded |= bool(instances) and any(each.provider_id not in active for each in volumes)
    if not is_stranded or (revision := await store.revisions.get(app, revision_number)) is None:
        return []
    waiting = select_waiting_components(revision, instances, volumes, states)
    takeover = await load_takeover(store, app, existing | {each.component for each in waiting})
    return [*waiting, *(takeover.find_waiting(revision, instances, volumes) if takeover else ())]


async def load_takeover(store: Store, app: str, existing: Collection[str]) -> Takeover | None:
    """Return the state of an adoption by this node, or None. The components `existing` have instances."""
    if (claim := next((each.claim for each in await store.controls.list(app) if each.is_adopted_here), None)) is None:
        return None
    states = [s for s in await store.providers.list_states() if s.info.adopted_origin_id == claim.origin_id]
    peers = await store.peers.list_peers(states[0].info.home if states else claim.controller_name)
    inactive = {state.info.node_id for state in states if state.status != "active"}
    members = (peer for peer in peers if peer.verified and peer.status != "revoked")
    silent = tuple(peer.info.name for peer in members if peer.status != "alive" or peer.info.id in inactive)
    own = (each for each in await store.deployments.list(app, limit=_RECENT_CHANGES) if each.epoch >= claim.epoch)
    plans = [await store.deployments.get_plan(each.id) for each in own]
    placed = {each.component for plan in plans if plan for each in plan.placement.assignments}
    return Takeover(frozenset({*existing, *placed}), silent)


def select_waiting_components(
    revision: Revision, instances: list[Instance], volumes: list[VolumeRecord], states: Collection[ProviderState]
) -> list[WaitingComponent]:
    """Return the components of a revision that have instances and wait for a provider.

    A member needs none, because the others start without it.
    """
    active = {state.info.id for state in states if state.status == "active"}
    revoked = {state.info.id for state in states if state.info.is_revoked}
    stranded = {instance.component for instance in instances if instance.provider_id not in active}
    waiting = find_waiting_components(revision, instances, volumes, active, revoked=revoked)
    return [each for each in waiting if each.component in stranded or (each.is_member and instances)]
