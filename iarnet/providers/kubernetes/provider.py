"""The Kubernetes provider."""

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.models.provider import ProviderHealth, ProviderInfo
from iarnet.providers.base import SecretReader
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.permission_check import check_access


class KubernetesProvider:
    """Runs each instance as a Deployment, StatefulSet or Job with one pod.

    Args:
        info: The provider's description; `check_health` updates it.
        client: Connection to the API server, which the provider closes.
        owner: The installation whose instances this provider runs.
        secrets: Resolves the secrets in environment variables, commands and files.
        options: How the cluster is used.
    """

    def __init__(
        self,
        info: ProviderInfo,
        client: KubernetesClient,
        *,
        owner: str,
        secrets: SecretReader,
        options: KubernetesOptions,
    ) -> None:
        self.info = info
        self.cluster = Cluster(client, owner, options)
        """What the provider shares with its gateway."""
        self._secrets = secrets

    async def check_access(self) -> ProviderHealth:
        """Contact the cluster now, and check every RBAC permission. Never raises."""
        return await check_access(self.cluster.client, self.cluster.options)

    async def aclose(self) -> None:
        """Stop the watches and close all connections. Instances keep running."""
        await self.cluster.aclose()
