"""Leases on a provider's resources."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from iarnet.models.base import Timestamp, Value
from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.preemption import Preemption
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.resources import Resources

HostPort = tuple[int, str]
"""A host port number and its transport, `tcp` or `udp`. Each transport has its own port space."""


class Lease(Value):
    """Resources allocated to an instance.

    A `reserved` lease counts until `expires_at`, which is evaluated on read. An `active` lease counts until it is
    released. The ledger of the provider's owner picks `devices` from `resources.gpu_millis` and `device_needs`.

    `project` is empty for a borrower's lease. For an application's lease, the ledger sets it from the name.

    A lease with a `parent`, the ID of an allocation's lease, takes its resources and devices from that one. It counts
    against the provider only once the parent has ended.

    `bandwidth_bps` is the instance's bandwidth limit in bits per second, or 0 if it has none. It is not a capacity of
    the provider or of an allocation; only quotas sum it. The same holds for `cpu_limit_millis`, which is 0 unless
    the component sets it.

    `memory_headroom_bytes` is what the instance may use above its reservation. The ledger lowers the requested amount
    to what is available (decision 0283). It is not a capacity either.

    The last five fields matter only for the tasks of borrowers. `priority` is as requested, before the owner's limit.
    `granted_at` is when the lease was first written, and `preemption` is set once its instance has to stop.
    With `is_claim`, the owner's queue does not expect the lease to end.
    """

    id: str
    provider_id: str
    app: str
    project: str = DEFAULT_PROJECT
    component: str
    instance: str
    resources: Resources
    bandwidth_bps: int = 0
    cpu_limit_millis: int = 0
    memory_headroom_bytes: int = 0
    device_needs: DeviceNeeds = DeviceNeeds()
    devices: tuple[DeviceGrant, ...] = ()
    state: Literal["reserved", "active"]
    epoch: int = 0
    expires_at: Timestamp | None = None
    parent: str | None = None
    priority: int = 0
    preemptible: bool = True
    granted_at: Timestamp | None = None
    preemption: Preemption | None = None
    is_claim: bool = False

    def has_expired(self, now: datetime) -> bool:
        """Return whether the lease is a reservation whose expiry time has passed."""
        return self.state == "reserved" and self.expires_at is not None and self.expires_at <= now


@dataclass(frozen=True, kw_only=True)
class LeaseChange:
    """A lease that began (`before` is None), changed, or ended (`after` is None) at the time `at`.

    An expired lease ended at its expiry. If it is then activated or reserved again, it begins anew.
    """

    before: Lease | None
    after: Lease | None
    at: datetime


def select_counted(leases: Iterable[Lease]) -> list[Lease]:
    """Return the unexpired leases that count against their provider: all whose parent is not among them."""
    found = {lease.id: lease for lease in leases}
    return [lease for lease in found.values() if lease.parent not in found]
