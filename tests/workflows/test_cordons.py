"""A cordon keeps new applications away, and moves nothing by itself."""

from pathlib import Path

from temporalio.client import Client

from tests.workflows.move_harness import APP, run_move_harness
from tests.workflows.release_harness import NAMES, wait_for_error


async def test_application_stays_until_it_is_moved_and_then_stays_away(client: Client, tmp_path: Path) -> None:
    async with run_move_harness(client, tmp_path) as harness:

        async def list_providers(app: str) -> set[str]:
            return {instance.provider_id for instance in await harness.store.instances.list(app=app)}

        await harness.store.providers.set_cordoned("near", is_cordoned=True)
        assert await wait_for_error(await harness.deploy(APP, 2)) is None
        assert await list_providers(APP) == {"near"}

        await harness.store.providers.set_cordoned("far", is_cordoned=True)
        assert "near: provider is cordoned" in str(await wait_for_error(await harness.deploy("other", 1)))
        await harness.store.providers.set_cordoned("far", is_cordoned=False)

        assert await wait_for_error(await harness.start_move(*NAMES)) is None
        assert await list_providers(APP) == {"far"}
