"""Wiring of a Kubernetes provider's gateway. A node imports this module only once it uses a cluster."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from iarnet.gateway.base import Gateway
from iarnet.providers.base import Provider
from iarnet.providers.kubernetes.gateway import KubernetesGateway
from iarnet.providers.kubernetes.provider import KubernetesProvider
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store


@asynccontextmanager
async def open_cluster_gateway(provider: Provider, store: Store, secrets: SecretStore) -> AsyncIterator[Gateway]:
    """Manage a cluster's Services for the duration of the block. They keep carrying traffic afterward."""
    assert isinstance(provider, KubernetesProvider)
    gateway = KubernetesGateway(provider.cluster, store, secrets)
    restoring = asyncio.create_task(gateway.run(), name=f"gateway {provider.info.id}")
    try:
        yield gateway
    finally:
        restoring.cancel()
        await asyncio.wait([restoring])
