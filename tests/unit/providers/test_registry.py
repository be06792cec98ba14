"""Creation of providers by the factory of their type."""

from pathlib import Path

import pytest

from iarnet.errors import InvalidInput
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from tests.support.providers.provider_harness import PlainSecrets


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
    assert refused.value.hint == "Supported types: docker, vm."
    registry = ProviderRegistry(node="here", owner="here", secrets=PlainSecrets(), factories={"memory": factory})
    with pytest.raises(InvalidInput, match="no URL"):
        await registry.register(registration.model_copy(update={"url": "tcp://lab"}))
    assert not factory.directory.exists()
    assert await registry.register(registration) is registry.get("lab")
    assert registry.get("lab").info.home == "here"
    assert (factory.directory / "credential").exists()
    await registry.unregister("lab")
    assert not factory.directory.exists()


@pytest.mark.parametrize(
    ("url", "problem"),
    [
        ("ssh://me:s3cret@localhost:1", "contains a password"),
        ("ssh://me:s3cret@localhost:port", "is malformed"),
        ("ssh://localhost:99999", "is malformed"),
        ("ssh://local\0host", "is malformed"),
        ("tcp://[", "is malformed"),
    ],
)
async def test_refuses_a_malformed_url_or_one_with_a_password(url: str, problem: str) -> None:
    registry = ProviderRegistry(node="here", owner="here", secrets=PlainSecrets())
    registration = ProviderRegistration(id="lab", name="Lab", type="docker", url=url)
    for operation in (registry.resolve_registration, registry.inspect):
        with pytest.raises(InvalidInput, match=problem) as refused:
            await operation(registration)
        assert "s3cret" not in f"{refused.value} {refused.value.where} {refused.value.hint}"
