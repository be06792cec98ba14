"""The health of a cluster, derived from its watches."""

import time

from iarnet.errors import IarnetError
from iarnet.models.provider import ProviderHealth
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import POD


class HealthReader:
    """Reports a cluster as reachable while its watches are open, which costs no request.

    The version and the latency are measured once per connection.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._connected: ProviderHealth | None = None

    async def read_health(self) -> ProviderHealth:
        """Return the cluster's health. Never raises."""
        try:
            await self._cluster.watch(POD)
            if failure := self._cluster.cache.failure:
                return self._report(failure)
            if self._connected is None:
                started = time.monotonic()
                version = await self._cluster.client.get_version()
                self._connected = ProviderHealth(
                    reachable=True, latency_s=time.monotonic() - started, version=version
                )
        except IarnetError as error:
            return self._report(error)
        return self._connected

    def _report(self, error: IarnetError) -> ProviderHealth:
        self._connected = None
        return ProviderHealth(reachable=False, problem=error.message, hint=error.hint)
