"""The owner's side of a node, with a real Docker engine, store and Temporal server, but without a network."""

import asyncio
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from temporalio.client import Client

from activities.leases import LeaseActivities, notify_lease_workflow
from iarnet.config.devices import DeviceSettings
from iarnet.config.settings import Settings
from iarnet.config.sharing import SharingSettings
from iarnet.federation.sharing.leases import LeaseService
from iarnet.federation.sharing.scoped_provider import MemberScope
from iarnet.models.container import ContainerOptions
from iarnet.models.instance import InstanceSpec
from iarnet.models.network import Member
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderState
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.providers.base import Provider
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from tests.support.providers.docker_engine import IMAGE, engine_url, sweeping_client
from tests.support.stores import new_store
from workers import pools
from workers.adapters.sharing import NodeSharing

clock = partial(datetime.now, UTC)
CAPACITY = Resources(cpu_millis=2000, memory_bytes=GIB)
_KEY = b"k" * 32


@dataclass
class OwnerNode:
    """A node that shares its engine. `name` is also its owner label."""

    name: str
    client: Client
    store: SqlStore
    secrets: EncryptedSecretStore
    providers: ProviderRegistry
    settings: Settings

    def __post_init__(self) -> None:
        self.sharing = self._create_sharing()

    @property
    def leases(self) -> LeaseService:
        return self.sharing.leases

    @property
    def provider(self) -> Provider:
        return self.providers.get(LOCAL_PROVIDER_ID)

    async def get_scope(self, borrower: str = "ann") -> MemberScope:
        member = Member(id=f"{borrower}-{self.name}", name=borrower, expires_at=clock())
        return await self.sharing.scopes.get_scope(member, LOCAL_PROVIDER_ID)

    @asynccontextmanager
    async def run(self) -> AsyncIterator[None]:
        """Run the workers as a new process would: only the store, the engine and Temporal keep their state."""
        self.sharing = self._create_sharing()
        local = [LeaseActivities(self.leases).check_lease]
        groups = pools.ActivityGroups(shared=[], node_local=local, watches=local, builds=local)
        pool = pools.create_workers(self.client, self.name, groups, self.secrets)
        async with pools.run_workers(pool):
            await self.leases.recover()
            yield

    def _create_sharing(self) -> NodeSharing:
        notify = partial(notify_lease_workflow, self.client, self.settings.node_name)
        return NodeSharing(self.settings, self.store, self.secrets, self.providers, self.name, clock, notify=notify)


@asynccontextmanager
async def open_owner(
    client: Client, directory: Path, machine: tuple[DeviceSettings, ...] = (), /, **sharing: Any
) -> AsyncIterator[OwnerNode]:
    """Yield a node with the devices in `machine` and the given `sharing` settings, and remove what it leaves."""
    name, url = f"t{secrets.token_hex(4)}", engine_url()
    async with AsyncExitStack() as stack:
        stack.enter_context(sweeping_client(url, name))
        store = await new_store(directory / "iarnet.db", clock)
        stack.push_async_callback(store.aclose)
        secret_store = EncryptedSecretStore(store.secrets, _KEY)
        options = DockerOptions(devices=machine, list_endpoints=store.traffic.list_endpoint_addresses)
        providers = ProviderRegistry(node=name, owner=name, secrets=secret_store, docker=options)
        stack.push_async_callback(providers.aclose)
        provider = await providers.discover_local_docker([url])
        assert provider
        devices = (await provider.capacity()).devices if machine else ()
        total = CAPACITY + Resources(gpu_millis=1000 * sum(each.kind == "gpu" for each in devices))
        capacity = Capacity(total=total, used=Resources(), available=total, devices=devices)
        health = await provider.check_health()
        await store.providers.save_state(
            ProviderState(info=provider.info, status="active", capacity=capacity, health=health, seen_at=clock())
        )
        settings = Settings(data_dir=directory, node_name=name, sharing=SharingSettings(images=(IMAGE,), **sharing))
        node = OwnerNode(name, client, store, secret_store, providers, settings)
        stack.push_async_callback(_clean_up, node)
        yield node


def build_spec(component: str = "web", *, app: str = "shop", memory_mib: int = 32, **fields: Any) -> InstanceSpec:
    """Return the spec of an instance that does nothing and stops at once."""
    defaults = {
        "name": f"iarnet-{app}-{component}-r1-0",
        "kind": "worker",
        "owner": "the-controller",
        "revision": 1,
        "replica": 0,
        "epoch": 1,
        "image": IMAGE,
        "command": ("sleep", "600"),
        "resources": Resources(cpu_millis=100, memory_bytes=memory_mib * MIB),
        "container": ContainerOptions(stop_grace_period_s=0),
    }
    return InstanceSpec.model_validate(defaults | {"app": app, "component": component} | fields)


async def until(condition: Callable[[], Awaitable[object]]) -> None:
    async with asyncio.timeout(90):
        while not await condition():  # noqa: ASYNC110
            await asyncio.sleep(0.05)


async def _clean_up(node: OwnerNode) -> None:
    for lease in await node.store.peer_leases.list():
        handle = node.client.get_workflow_handle(lease.workflow_id)
        if (await handle.describe()).close_time is None:
            await handle.terminate()
    for borrower in ("ann", "bob"):
        partition = (await node.get_scope(borrower)).partition
        for instance in await partition.provider.list_instances(partition.owner):
            await partition.remove_instance(instance.app, instance.name)
        await partition.provider.remove_images()
    await node.sharing.aclose()
