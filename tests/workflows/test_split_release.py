"""Changes to an application that spans two providers leave listeners and networks only where it runs."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.gateway.noop import NoopGateway
from iarnet.models.component import PlacementConstraints
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.traffic import AppNetwork
from iarnet.providers.memory.provider import MemoryProvider
from tests.contract.gateway_doubles import SingleItemRegistry
from tests.stores import new_store
from tests.workflows.release_harness import NAMES, NODE, ReleaseHarness, clock, instance_name, wait_for_error

SERVED = {*NAMES} - {"migrate"}


class SplitHarness(ReleaseHarness):
    """A node with the providers `near` and `far`, whose gateways have tunnels."""

    async def add_providers(self) -> None:
        await self.providers.unregister(self.provider.info.id)
        self.gateways = SingleItemRegistry(NoopGateway(self.store.traffic))
        network = AppNetwork(addresses=("gateway",), subnet="memory")
        self.sites = {
            id: MemoryProvider(id, home=NODE, owner=NODE, network=network, faults=self._fault, pause=self._step)
            for id in ("near", "far")
        }
        self.provider = self.sites["near"]
        for site in self.sites.values():
            capabilities = site.info.capabilities.model_copy(update={"tunnels": True})
            site.info = site.info.model_copy(update={"capabilities": capabilities})
            self.providers.add(site)
            health, capacity = ProviderHealth(reachable=True), await site.capacity()
            await self.store.providers.save_state(
                ProviderState(info=site.info, status="active", capacity=capacity, health=health, seen_at=clock())
            )

    def place_far(self, *names: str) -> None:
        self.placement = {n: PlacementConstraints(providers=("far" if n in names else "near",)) for n in NAMES}

    async def describe(self, id: str) -> tuple[set[str], set[str], set[str]]:
        """Return a provider's components, its served components, and the applications with a network there."""
        services = await self.store.traffic.list_services("shop", id)
        site = self.sites[id]
        return {i.component for _, i in site.snapshot()}, {s.component for s in services}, site.networks


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[SplitHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = SplitHarness(client, store, tmp_path)
    await harness.add_providers()
    async with harness.run_workers():
        yield harness
    await store.aclose()


async def test_providers_join_and_leave_with_changes_and_their_rollbacks(harness: SplitHarness) -> None:
    alone = ({*NAMES}, SERVED, {"shop"}), (set(), set(), set())
    harness.place_far()
    assert await wait_for_error(await harness.deploy("shop", 1)) is None

    harness.place_far("api", "web")
    harness.broken = {instance_name("shop", "web", 2)}
    assert await wait_for_error(await harness.deploy("shop", 2)) is not None
    assert (await harness.describe("near"), await harness.describe("far")) == alone

    assert await wait_for_error(await harness.deploy("shop", 3)) is None
    assert await harness.describe("near") == ({"db", "migrate", "mail"}, SERVED, {"shop"})
    assert await harness.describe("far") == ({"api", "web"}, SERVED, {"shop"})
    assert harness.sites["far"].resolve_host(instance_name("shop", "api", 3), "db")

    harness.place_far()
    assert await wait_for_error(await harness.deploy("shop", 4)) is None
    assert (await harness.describe("near"), await harness.describe("far")) == alone
    await harness.end_watches("shop")


@pytest.mark.parametrize("on_failure", ["hold", "rollback"])
async def test_failed_first_deployment_releases_every_provider(harness: SplitHarness, on_failure: str) -> None:
    harness.place_far("web")
    harness.broken = {instance_name("shop", "db", 1)}
    assert await wait_for_error(await harness.deploy("shop", 1, on_failure=on_failure)) is not None
    assert [await harness.describe(id) for id in harness.sites] == [(set(), set(), set())] * 2
