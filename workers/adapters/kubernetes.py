"""Kubernetes providers. A node imports their code only once it uses a cluster."""

import asyncio
import platform
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.config.settings import Settings
from iarnet.models.provider import LOCAL_CLUSTER_ID, ProviderInfo, ProviderRegistration
from iarnet.providers.base import Provider
from iarnet.providers.docker.engine_info import parse_architecture
from iarnet.providers.kubernetes.credentials import ServiceAccount
from iarnet.secrets.base import SecretStore
from workers.adapters.registries import create_registry_client

if TYPE_CHECKING:
    from iarnet.providers.kubernetes.client import KubernetesClient
    from iarnet.providers.kubernetes.factory import KubernetesProviderFactory


@dataclass(frozen=True)
class NodeClusters:
    """Creates the node's Kubernetes providers. Implements `ProviderFactory` and `RegistrationResolver`."""

    settings: Settings
    owner: str
    secrets: SecretStore
    service_account: ServiceAccount | None

    @property
    def local_info(self) -> ProviderInfo:
        """The description of the node's own cluster before its first health check.

        Its origin is `external`, because `internal` stands for this machine, which builds images and publishes ports.
        """
        return ProviderInfo(
            id=LOCAL_CLUSTER_ID,
            name="The node's own Kubernetes cluster",
            type="kubernetes",
            origin="external",
            home=self.settings.node_name,
            attributes=self.settings.provider_attributes,
        )

    async def create_local(self) -> Provider:
        """Create the provider for the node's own cluster, without connecting to it."""
        return await (await self._load_factory()).create_local(self.local_info, self.settings.kubernetes)

    async def create_registered(
        self, info: ProviderInfo, registration: ProviderRegistration, directory: Path
    ) -> Provider:
        """Create the provider for a registered cluster, without connecting to it."""
        return await (await self._load_factory()).create_registered(info, registration, directory)

    async def resolve_registration(self, registration: ProviderRegistration) -> ProviderRegistration:
        """Return the registration with its server and namespaces filled in."""
        return await (await self._load_factory()).resolve_registration(registration)

    async def _load_factory(self) -> "KubernetesProviderFactory":
        return await asyncio.to_thread(lambda: self._factory)

    @cached_property
    def _factory(self) -> "KubernetesProviderFactory":
        from iarnet.providers.kubernetes.factory import KubernetesProviderFactory
        from iarnet.providers.kubernetes.images import ClusterImages
        from iarnet.providers.kubernetes.provider import KubernetesProvider
        from iarnet.providers.kubernetes.pull_credentials import has_pull_secret

        def construct(info: ProviderInfo, client: "KubernetesClient", options: KubernetesOptions) -> Provider:
            agent = self.settings.agent
            located = info.model_copy(update={"region": agent.region, "datacenter": agent.datacenter})
            registries = create_registry_client(self.settings, self.secrets)
            images = ClusterImages(
                info.id,
                registries,
                options.registry or self.settings.builds.registry,
                covers_registry=partial(has_pull_secret, client, options),
            )
            return KubernetesProvider(
                located,
                client,
                owner=self.owner,
                secrets=self.secrets,
                options=options,
                images=images,
                egress=self.settings.egress,
                gateway_architecture=_select_gateway_architecture(
                    self.settings, has_registry=images.delivery != "none"
                ),
            )

        return KubernetesProviderFactory(construct, self.secrets, self.service_account)


def detect_envoy_architecture() -> str:
    """Return the CPU architecture of this node's Envoy binary, by the name that images use."""
    return parse_architecture({"Architecture": platform.machine()})


def _select_gateway_architecture(settings: Settings, *, has_registry: bool) -> str | None:
    """Return the architecture of the gateway pods' image: "" for any, or None if no image can reach a cluster."""
    if not (settings.gateway.enabled and settings.gateway.remote):
        return None
    if settings.gateway.image:
        return ""
    return detect_envoy_architecture() if has_registry and platform.system() == "Linux" else None
