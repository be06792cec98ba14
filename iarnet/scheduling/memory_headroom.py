"""The memory that instances may use above their reservations (decision 0283)."""

from collections.abc import Collection, Sequence

from iarnet.models.lease import Lease
from iarnet.models.quota import get_use_key, sum_use
from iarnet.models.resources import MIB

_GRANTED_FRACTION = 0.75
"""How much of the free memory one request gets. The rest is headroom for later ones."""


def share_memory_headroom(requested: Sequence[Lease], held: Collection[Lease], limit_bytes: int) -> list[Lease]:
    """Return the requested leases, with their headroom lowered to equal shares of what is free below a limit.

    Args:
        requested: The leases to write. One that is already held keeps its headroom, because its instance may exist.
        held: The leases that count against the limit. That of a replica which is being replaced holds no headroom.
        limit_bytes: A project's quota, or the limit of an owner for one peer.
    """
    granted = {lease.id: lease.memory_headroom_bytes for lease in held}
    replaced = {get_use_key(lease) for lease in requested if lease.id not in granted}
    reserved = sum_use({lease.id: lease for lease in (*held, *requested)}.values()).memory_bytes
    taken = sum(lease.memory_headroom_bytes for lease in held if get_use_key(lease) not in replaced)
    count = sum(lease.memory_headroom_bytes > 0 and lease.id not in granted for lease in requested)
    share = int(max(0, limit_bytes - reserved - taken) * _GRANTED_FRACTION) // max(count, 1) // MIB * MIB
    return [
        lease.model_copy(
            update={"memory_headroom_bytes": min(lease.memory_headroom_bytes, granted.get(lease.id, share))}
        )
        for lease in requested
    ]
