"""Provider clients of an API-only process, which reads logs and checks connectivity but monitors nothing."""

import asyncio
from collections.abc import Sequence

import structlog

from iarnet.errors import IarnetError
from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.providers.registry import ProviderRegistry
from iarnet.store.base import Store
from workers.wiring.local_cluster import LocalCluster

_SYNC_INTERVAL_S = 2.0

log = structlog.get_logger()


async def sync_provider_clients(
    providers: ProviderRegistry, store: Store, docker_urls: Sequence[str], local_cluster: LocalCluster | None = None
) -> None:
    """Keep clients for the registered providers and the node's own in sync with the store, until cancelled."""
    problem = ""
    while True:
        try:
            await providers.discover_local_docker(docker_urls)
            await _sync_registered(providers, store)
            if local_cluster and all(provider.info.id != LOCAL_CLUSTER_ID for provider in providers.all()):
                providers.add(await local_cluster.clusters.create_local())
            problem = ""
        except IarnetError as error:
            if error.message != problem:
                log.warning("provider sync failed", problem=error.message)
            problem = error.message
        await asyncio.sleep(_SYNC_INTERVAL_S)


async def _sync_registered(providers: ProviderRegistry, store: Store) -> None:
    registered = {each.id: each for each in await store.providers.list_registrations()}
    known = {provider.info.id for provider in providers.all() if provider.info.origin != "internal"}
    for id in known - {*registered, LOCAL_CLUSTER_ID}:
        await providers.unregister(id)
    for id in registered.keys() - known:
        await providers.register(registered[id])
    for edited in filter(providers.is_outdated, registered.values()):
        await providers.update(edited)
