"""Connects a node in the mode `k8s` to its own cluster."""

import time
from dataclasses import dataclass

from iarnet.errors import ProviderUnavailable
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import check_provider_access
from workers.adapters.kubernetes import NodeClusters

_RETRY_INTERVAL_S = 2.0
# Checking permissions takes about a hundred requests, and only an administrator can change the result.
_PERMISSION_RETRY_INTERVAL_S = 30.0


@dataclass
class LocalCluster:
    """The node's own cluster.

    Attributes:
        fallback_docker_urls: Where to look for a Docker engine while the cluster cannot be used. Empty unless the
            mode was detected.
    """

    clusters: NodeClusters
    fallback_docker_urls: tuple[str, ...] = ()
    _retry_at: float = 0.0

    @property
    def is_attempt_due(self) -> bool:
        """Whether the pause after a failed attempt has ended."""
        return time.monotonic() >= self._retry_at

    async def connect(self) -> Provider:
        """Return the provider, once the cluster has responded and grants the required permissions.

        Raises:
            IarnetError: The credentials cannot be read, or the cluster cannot be used.
        """
        self._retry_at = time.monotonic() + _RETRY_INTERVAL_S
        provider = await self.clusters.create_local()
        try:
            health = await check_provider_access(provider)
            if not health.reachable:
                if health.missing_permissions:
                    self._retry_at = time.monotonic() + _PERMISSION_RETRY_INTERVAL_S
                raise ProviderUnavailable(health.problem, where=provider.info.id, hint=health.hint)
        except BaseException:
            await provider.aclose()
            raise
        return provider
