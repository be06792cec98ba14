"""The dependencies that the exchange of control records and adoption share."""

from dataclasses import dataclass

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.federation.adoption.base import ControlHost
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.network.base import PeerCalls
from iarnet.secrets.base import SecretStore
from iarnet.sources.base import CommitArchiving
from iarnet.store.base import Clock, Store


@dataclass(frozen=True)
class ControlContext:
    """One node's storage, leases and connections to other members."""

    store: Store
    secrets: SecretStore
    table: ControlTable
    leases: LeaseService
    calls: PeerCalls
    host: ControlHost
    clock: Clock
    sources: CommitArchiving
    catalog: ResourceCatalog
