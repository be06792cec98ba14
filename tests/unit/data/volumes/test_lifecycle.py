"""Deleting an application's volumes from a provider."""

from contextlib import aclosing
from pathlib import Path

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from tests.contract.store.builders import ManualClock
from tests.support.providers.provider_harness import PlainSecrets, SingleImageSource
from tests.support.stores import new_store


async def test_deletion_spares_other_volumes_and_the_same_key_of_another_application(tmp_path: Path) -> None:
    provider = MemoryProvider()
    provider.volumes = {"shop/db/data", "shop/web/uploads", "blog/db/data"}
    providers = ProviderRegistry(node="node", owner="node", secrets=PlainSecrets())
    providers.add(provider)

    async with aclosing(await new_store(tmp_path / "iarnet.db", ManualClock())) as store:
        helpers = VolumeHelpers(store, providers, SingleImageSource("busybox", []), owner="node")
        await helpers.delete_volumes("shop", provider.info.id, {"db/data"})

    assert provider.volumes == {"shop/web/uploads", "blog/db/data"}
