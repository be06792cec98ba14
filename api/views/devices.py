"""Describes the devices of all providers, with their holders."""

from collections import defaultdict
from contextlib import suppress

from api.context import ApiContext
from api.schemas.devices import CountedGpus, DeviceHolder, DeviceList, DeviceStatus
from iarnet.errors import NotFound
from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS, Device
from iarnet.models.lease import Lease
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.sharing import is_borrowed
from iarnet.models.workload import is_task_app
from iarnet.scheduling.placement.capacity import free_resources
from iarnet.scheduling.placement.devices import DeviceAllocator, sum_granted_millis
from iarnet.store.base import Store


async def load_devices(context: ApiContext, projects: ProjectFilter) -> DeviceList:
    """Return the devices of the providers that this node can place work on."""
    known = await context.store.providers.list_states()
    # Each adoption has its own entry for a peer.
    states = [state for state in known if not state.info.adopted_origin_id]
    with_devices = [state for state in states if state.capacity.devices]
    listed = [each for state in with_devices for each in await _describe(context.store, state, projects)]
    counted = [
        CountedGpus(
            provider_id=state.info.id,
            provider_status=state.status,
            total_millis=state.capacity.total.gpu_millis,
            free_millis=free_resources(state).gpu_millis if state.status == "active" else 0,
        )
        for state in states
        if state.capacity.total.gpu_millis and all(device.kind != GPU for device in state.capacity.devices)
    ]
    return DeviceList(devices=listed, counted=counted)


async def _describe(store: Store, state: ProviderState, projects: ProjectFilter) -> list[DeviceStatus]:
    holders, granted = await _list_holders(store, state.info, projects), sum_granted_millis(state.granted)
    allocator = DeviceAllocator(state.capacity.devices, state.granted)
    return [
        DeviceStatus(
            device=device,
            provider_id=state.info.id,
            provider_status=state.status,
            node=state.info.node_name,
            is_peer=bool(state.info.node_id),
            is_lent=_is_lent(state.info, device),
            granted_millis=min(device.used_millis + granted[device.id], WHOLE_DEVICE_MILLIS),
            free_millis=allocator.get_free_millis(device) if state.status == "active" else 0,
            holders=tuple(holders[device.id]),
        )
        for device in state.capacity.devices
    ]


def _is_lent(info: ProviderInfo, device: Device) -> bool:
    if info.peer_limit is None:
        return True
    return bool(info.peer_limit.gpu_millis if device.kind == GPU else info.peer_device_limits.get(device.kind))


async def _list_holders(
    store: Store, info: ProviderInfo, projects: ProjectFilter
) -> defaultdict[str, list[DeviceHolder]]:
    """Return the holders by device ID."""
    holders = defaultdict[str, list[DeviceHolder]](list)
    leases = await store.ledger.list_leases(info.id)
    for lease in (each for each in leases if each.devices and is_visible(each.project, projects)):
        holder = await _identify_holder(store, lease)
        for grant in lease.devices:
            holders[grant.device_id].append(holder.model_copy(update={"millis": grant.millis}))
    # A peer picks the devices of an application's instance when it is deployed, so only the instance names them.
    instances = await store.instances.list(provider_id=info.id) if info.node_id else ()
    owners = await store.projects.find_projects("app", {each.app for each in instances if each.devices})
    for instance in (each for each in instances if is_visible(owners.get(each.app), projects)):
        for grant in instance.devices:
            holder = DeviceHolder(kind="application", id=instance.app, name=instance.component, millis=grant.millis)
            holders[grant.device_id].append(holder)
    return holders


async def _identify_holder(store: Store, lease: Lease) -> DeviceHolder:
    if is_task_app(lease.app):
        with suppress(NotFound):  # it has ended and was deleted since the lease was read
            task = await store.tasks.get(lease.component)
            return DeviceHolder(kind=task.kind, id=task.id, name=task.spec.name or "", millis=0)
        return DeviceHolder(kind="task", id=lease.component, name="", millis=0)
    if is_borrowed(lease.app):
        found = next((each for each in await store.peer_leases.list() if each.ledger_app == lease.app), None)
        return DeviceHolder(
            kind="peer", id=found.id if found else "", name=found.origin_name if found else "", millis=0
        )
    return DeviceHolder(kind="application", id=lease.app, name=lease.component, millis=0)
