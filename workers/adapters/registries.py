"""Creation of a node's client of image registries."""

from iarnet.config.settings import Settings
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.base import SecretStore


def create_registry_client(settings: Settings, secrets: SecretStore) -> RegistryClient:
    """Create a client with the stored credentials and the configured trust. It opens no connection."""
    builds = settings.builds
    return RegistryClient(
        RegistryCredentials(secrets),
        allowlist=HostAllowlist(builds.allowed_hosts),
        insecure_registries=builds.insecure_registries,
        ca_bundle=builds.registry_ca_bundle,
        push_prefixes=(settings.kubernetes.registry, builds.registry),
    )
