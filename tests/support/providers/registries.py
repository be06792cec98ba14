"""A registry client for API and CLI tests, whose generated host names must never be contacted."""

from iarnet.errors import ImageUnavailable
from iarnet.models.registry import RegistryCredential
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.secrets.base import SecretStore

REJECTED_PASSWORD = "rejected-password"


class OfflineRegistryClient(RegistryClient):
    """Accepts every password except `REJECTED_PASSWORD`."""

    def __init__(self, secrets: SecretStore) -> None:
        super().__init__(RegistryCredentials(secrets))

    async def verify_credential(self, credential: RegistryCredential, *, trusted: bool = True) -> None:
        if credential.password == REJECTED_PASSWORD:
            raise ImageUnavailable("The registry rejected the credential.", hint="Store a valid credential.")

    async def can_push(self, repository: str, credential: RegistryCredential, *, trusted: bool) -> bool:
        return False
