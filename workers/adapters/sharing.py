"""Connects the parts that run other members' applications on this node's providers."""

from collections.abc import Callable

from iarnet.config.settings import Settings
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.federation.sharing.leases import LeaseHook, LeaseService
from iarnet.federation.sharing.partitions import Partitions
from iarnet.federation.sharing.scoped_provider import MemberScopes
from iarnet.models.sharing import ImagePolicy, SharingPolicy
from iarnet.providers.base import Providers
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.tasks.gang_routes import GangMachines


class NodeSharing:
    """The owner's side of running on a peer. See `LeaseService` and `MemberScopes` for the callbacks.

    Attributes:
        scopes: What the handlers of members' calls use.
        controllers: It must be loaded before members can call.
    """

    def __init__(
        self,
        settings: Settings,
        store: Store,
        secrets: SecretStore,
        providers: Providers,
        owner: str,
        clock: Clock,
        *,
        notify: LeaseHook,
        on_release: Callable[[], None] = lambda: None,
        get_node_id: Callable[[], str] = str,
        machines: GangMachines | None = None,
    ) -> None:
        policy = create_sharing_policy(settings)
        partitions = Partitions(providers, secrets, owner, policy)
        self.leases = LeaseService(store, secrets, partitions, policy, clock, notify, on_release)
        self.controllers = ControlTable(store.controls, settings.node_name)
        self.scopes = MemberScopes(self.leases, self.controllers, get_node_id, machines)

    async def aclose(self) -> None:
        """Close the connections. Borrowed instances keep running."""
        await self.leases.preemption.aclose()
        await self.leases.partitions.aclose()


def create_sharing_policy(settings: Settings) -> SharingPolicy:
    """Return the owner's policy from the settings."""
    sharing = settings.sharing
    return SharingPolicy(
        node=settings.node_name,
        resources=sharing.to_resources(),
        instances=sharing.instances,
        applications=sharing.applications,
        images=ImagePolicy(sharing.image_storage_bytes, sharing.images, sharing.registries),
        max_priority=sharing.max_priority,
        abandon_after_s=sharing.abandon_after_s,
        max_allocation_s=sharing.max_allocation_s,
        host_ports=settings.docker.port_range,
        gateway_ports=settings.gateway.reserved_ports,
        network_pool=settings.docker.network_pool,
        builds=sharing.builds,
        workloads=sharing.workloads,
        files=settings.task_file_storage,
        task_retention_s=settings.tasks.retention_s,
        devices=sharing.devices,
    )
