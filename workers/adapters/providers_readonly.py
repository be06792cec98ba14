"""Provider clients of an API-only process, which reads logs and checks connectivity but monitors nothing."""

from collections.abc import Sequence

from iarnet.errors import IarnetError
from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Store
from workers.adapters.local_cluster import LocalCluster

_SYNC_INTERVAL_S = 2.0


def create_client_controller(
    providers: ProviderRegistry, store: Store, docker_urls: Sequence[str], local_cluster: LocalCluster | None = None
) -> Controller:
    """Return the controller that keeps a client for each registered provider, and for the node's own."""

    async def sync() -> None:
        await providers.discover_local_docker(docker_urls)
        await _sync_registered(providers, store)
        if local_cluster and all(provider.info.id != LOCAL_CLUSTER_ID for provider in providers.all()):
            providers.add(await local_cluster.clusters.create_local())

    return Controller(
        "provider-clients",
        sync,
        scope="process",
        interval_s=_SYNC_INTERVAL_S,
        starts_at_once=True,
        expected_errors=(IarnetError,),
    )


async def _sync_registered(providers: ProviderRegistry, store: Store) -> None:
    registered = {each.id: each for each in await store.providers.list_registrations()}
    known = {provider.info.id for provider in providers.all() if provider.info.origin != "internal"}
    for id in known - {*registered, LOCAL_CLUSTER_ID}:
        await providers.unregister(id)
    for id in registered.keys() - known:
        await providers.register(registered[id])
    for edited in filter(providers.is_outdated, registered.values()):
        await providers.update(edited)
