"""The providers that hold each scope's objects under an owner label of its own."""

import asyncio
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from iarnet.errors import NotFound
from iarnet.federation.sharing.secrets import BorrowerSecrets
from iarnet.models.instance import Instance
from iarnet.models.peer_workloads import MAX_EPOCH
from iarnet.models.provider import ProviderInfo, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Resources
from iarnet.models.sharing import Scope, SharingPolicy
from iarnet.providers.base import Provider, ProviderPartition, Providers, Shareable
from iarnet.secrets.base import SecretStore

EVICTION_EPOCH = MAX_EPOCH + 1
"""An evicted borrower is still there, and could keep outbidding any epoch that it is allowed to use."""

_CONCURRENT_TRANSFERS = 4


@dataclass
class Partition:
    """A scope on its provider. It isolates, but checks no policy, so borrowers never call it directly.

    Attributes:
        shared: The provider as this node uses it.
        provider: The provider for the scope's objects, whose label is `owner`.
        usage: The last measured usage of the scope's instances.
        image_cleanup: The task that will remove the scope's images if it has no lease by then.
        transfer_slots: See `ProviderScope.transfer_slots`.
        storage_stops: The instances that were killed for filling the disk. The borrower stores what it reads here.
        seen_running: The instances that have run since this node started. Others may have been replaced meanwhile.
    """

    owner: str
    shared: Provider
    provider: ProviderPartition
    secrets: BorrowerSecrets
    usage: Resources = field(default_factory=Resources)
    image_cleanup: asyncio.Task[None] | None = None
    transfer_slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(_CONCURRENT_TRANSFERS))
    storage_stops: dict[str, Instance] = field(default_factory=dict)
    seen_running: set[str] = field(default_factory=set)
    _locks: WeakValueDictionary[str, asyncio.Lock] = field(default_factory=WeakValueDictionary)

    def lock(self, instance: str) -> asyncio.Lock:
        """Return the lock that keeps an instance and its entry in the ledger in step.

        A borrower's calls queue here. The owner's removals do not, so they wait for at most one of them.
        """
        return self._locks.setdefault(instance, asyncio.Lock())

    async def sample_usage(self) -> list[UsageSample]:
        """Sample the scope's running instances, and update `usage`."""
        samples = await self.provider.usage(self.owner)
        self.usage = Resources(
            cpu_millis=sum(s.cpu_millis for s in samples), memory_bytes=sum(s.memory_bytes for s in samples)
        )
        return samples

    async def record_storage_stop(self, instance: Instance) -> None:
        """Remember why an instance is about to be killed."""
        self.storage_stops[instance.name] = instance

    def add_storage_stop(self, instance: Instance) -> Instance:
        """Return an instance with its `storage_stop`, if it has one."""
        return instance.inherit_storage_stop(self.storage_stops.get(instance.name))

    async def remove_instance(self, app: str, name: str) -> None:
        """Remove an instance on the owner's authority, whatever its epoch."""
        await self.provider.remove(name, await self.provider.get_newest_epoch(app))

    async def remove_object(self, resource: ManagedObject) -> None:
        """Remove an object on the owner's authority."""
        await self.provider.remove_managed_object(resource, await self.provider.get_newest_epoch(resource.app))

    async def remove_app(self, app: str, *, is_evicted: bool = False) -> None:
        """Remove an application's instances and network on the owner's authority. Its volumes are kept."""
        epoch = EVICTION_EPOCH if is_evicted else await self.provider.get_newest_epoch(app)
        instances = await self.provider.list_instances(self.owner, app)
        await asyncio.gather(*(self.provider.remove(each.name, epoch) for each in instances))
        await self.provider.release(app, epoch)

    async def list_data(self, app: str) -> list[ManagedObject]:
        """List what outlives an application's lease: its kept containers, then the volumes that they may mount."""
        return [*await self.list_objects(app, "kept-container"), *await self.list_objects(app, "volume")]

    async def list_objects(self, app: str, kind: str) -> list[ManagedObject]:
        """List an application's objects of one kind."""
        objects = await self.provider.list_managed_objects(self.owner)
        return [each for each in objects if (each.app, each.kind) == (app, kind)]


class Partitions:
    """Creates a partition when its scope is first used. `installation` is this node's own owner label."""

    def __init__(self, providers: Providers, secrets: SecretStore, installation: str, policy: SharingPolicy) -> None:
        self._providers = providers
        self._secrets = secrets
        self._installation = installation
        self._policy = policy
        self._partitions: dict[Scope, Partition] = {}

    def list_provider_ids(self) -> set[str]:
        """Return the IDs of the attached providers."""
        return {each.info.id for each in self._providers.all()}

    def list_providers(self) -> list[ProviderInfo]:
        """Describe the attached providers."""
        return [each.info for each in self._providers.all()]

    def get(self, scope: Scope) -> Partition:
        """Return a scope's partition. Raises `NotFound` unless its provider is attached and can be shared."""
        shared = next((each for each in self._providers.all() if each.info.id == scope.provider_id), None)
        if not isinstance(shared, Shareable) or shared.info.is_cloud_machine:
            raise NotFound(
                f"Node {self._policy.node} does not offer a provider {scope.provider_id[:100]!r}.",
                where="provider_id",
                hint=f"See `iarnet providers ls` on {self._policy.node}.",
            )
        known = self._partitions.get(scope)
        if known is None or known.shared is not shared:
            owner, secrets = scope.derive_owner(self._installation), BorrowerSecrets(scope, self._secrets)
            provider = shared.create_partition(owner, secrets, self._policy.images)
            known = self._partitions[scope] = Partition(owner, shared, provider, secrets)
        known.provider.info = shared.info
        return known

    async def aclose(self) -> None:
        """Close all partitions. Their instances keep running."""
        while self._partitions:
            partition = self._partitions.popitem()[1]
            if partition.image_cleanup:
                partition.image_cleanup.cancel()
            await partition.provider.aclose()
