"""Borrowers' instances, as the owner's storage guard sees them."""

from contextlib import suppress
from functools import partial

from iarnet.errors import StoreUnavailable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.models.instance import Instance
from iarnet.models.sharing import Scope
from iarnet.providers.base import StorageControl
from iarnet.providers.storage import StorageWorkload
from iarnet.store.base import Store


async def list_borrowed_workloads(
    store: Store, leases: LeaseService, provider: StorageControl
) -> list[StorageWorkload]:
    """List the instances that hold resources on a provider for other members."""
    workloads = []
    for lease in await store.peer_leases.list(provider_id=provider.info.id):
        partition = leases.partitions.get(lease.scope)
        if isinstance(own := partition.provider, StorageControl):
            record = partial(_record_stop, leases, lease.scope)
            workloads += [
                StorageWorkload(own, entry.instance, entry.resources.storage_bytes, record, partition.owner)
                for entry in await leases.accounting.list_entries(lease)
            ]
    return workloads


async def _record_stop(leases: LeaseService, scope: Scope, instance: Instance) -> None:
    await leases.partitions.get(scope).record_storage_stop(instance)
    with suppress(StoreUnavailable):  # its disk may be the one that is full
        await leases.record_stop(scope, instance.name)
