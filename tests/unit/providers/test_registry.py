"""Creation of providers by the factory of their type."""

from pathlib import Path

import pytest

from iarnet.errors import InvalidInput
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from tests.contract.provider_harness import PlainSecrets


class MemoryFactory:
    """Creates in-memory providers, and refuses a registration that has a URL."""

    directory = Path()

    async def create_registered(
        self, info: ProviderInfo, registration: ProviderRegistration, directory: Path
    ) -> Provider:
        self.directory = directory
        (directory / "credential").touch()
        if registration.url:
            raise InvalidInput("An in-memory provider has no URL.")
        return MemoryProvider(info.id, home=info.home)


async def test_registers_a_type_once_it_has_a_factory_and_deletes_its_credentials() -> None:
    registry, factory = ProviderRegistry(node="here", owner="here", secrets=PlainSecrets()), MemoryFactory()
    registration = ProviderRegistration(id="lab", name="Lab", type="memory")
    with pytest.raises(InvalidInput, match="type memory is not supported") as refused:
        await registry.register(registration)
    assert refused.value.hint == "Supported types: docker."
    registry.add_factory("memory", factory)
    with pytest.raises(InvalidInput, match="no URL"):
        await registry.register(registration.model_copy(update={"url": "tcp://lab"}))
    assert not factory.directory.exists()
    assert await registry.register(registration) is registry.get("lab")
    assert registry.get("lab").info.home == "here"
    assert (factory.directory / "credential").exists()
    await registry.unregister("lab")
    assert not factory.directory.exists()
