"""When the pruner deletes the saved files of removed instances."""

from contextlib import aclosing
from datetime import timedelta
from pathlib import Path

from iarnet.apps.retention.pruner import Pruner
from iarnet.models.retention import RetentionPolicy
from iarnet.providers.registry import ProviderRegistry
from iarnet.sources.git import GitSourceStore
from tests.contract.store.builders import ManualClock
from tests.contract.store.test_saved_files import SAVED, stream
from tests.support.providers.provider_harness import PlainSecrets
from tests.support.stores import new_store


async def test_saved_files_are_kept_until_they_expire(tmp_path: Path) -> None:
    clock = ManualClock()
    providers = ProviderRegistry(node="node", owner="node", secrets=PlainSecrets())
    sources = GitSourceStore(tmp_path / "sources")
    async with aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        pruner = Pruner(
            RetentionPolicy(), store=store, providers=providers, sources=sources, node="node", clock=clock
        )
        await store.saved_files.put(SAVED, stream(b"ab"))

        clock.now = SAVED.expires_at - timedelta(seconds=1)
        await pruner.prune()
        assert await store.saved_files.list() == [SAVED]

        # Neither a dry run nor the removal of what users have deleted touches expired files.
        clock.now = SAVED.expires_at
        await pruner.prune(dry_run=True)
        await pruner.remove_deleted_files()
        assert await store.saved_files.list() == [SAVED]

        await pruner.prune()
        assert await store.saved_files.list() == []
