"""Connection tests of providers that are not registered."""

from dataclasses import replace

import pytest

from api.context import ApiContext
from api.provider_registration import check_registration
from iarnet.errors import NotFound
from iarnet.models.access import LOCAL_ADMINISTRATOR
from iarnet.models.provider import ProviderInspection, ProviderRegistration
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from tests.unit.api.conftest import inspect_memory_provider

KEY = "a private key"


async def test_credentials_never_reach_the_database(api_context: ApiContext) -> None:
    """What the database holds during the test is what a crash would leave behind."""
    rows = api_context.store.secrets
    secrets, seen = EncryptedSecretStore(rows, b"k" * 32), {}

    async def inspect(registration: ProviderRegistration) -> ProviderInspection:
        name = registration.secrets["ssh_key"]
        seen[name] = (await secrets.get(name), await rows.list_names(""))
        return await inspect_memory_provider(registration)

    request = ProviderRegistration(id="lab", name="Lab", type="docker", url="ssh://lab", config={"ssh_key": KEY})
    context = replace(api_context, secrets=secrets, inspect_provider=inspect)
    assert (await check_registration(context, LOCAL_ADMINISTRATOR, request)).ok

    ((name, during),) = seen.items()
    assert during == (KEY, [])
    assert secrets.redact(KEY) == "***"
    with pytest.raises(NotFound):
        await secrets.get(name)
