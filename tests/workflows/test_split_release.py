"""Changes to an application that spans two providers leave listeners and networks only where it runs."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
from temporalio import activity
from temporalio.client import Client

from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.component import PlacementConstraints
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.traffic import AppNetwork
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.stores import new_store
from tests.support.traffic.gateway_doubles import SingleItemRegistry
from tests.support.traffic.gateway_harness import eventually
from tests.workflows.release_harness import NAMES, NODE, ReleaseHarness, clock, instance_name, wait_for_error
from workers.pools import ActivityGroups

SERVED = {*NAMES} - {"migrate"}


class SplitHarness(ReleaseHarness):
    """A node with the providers `near`, `far` and `spare`, whose gateways have tunnels."""

    async def add_providers(self) -> None:
        await self.providers.unregister(self.provider.info.id)
        self.gateways = SingleItemRegistry(NoopGateway(self.store.traffic))
        network = AppNetwork(addresses=("gateway",), subnet="memory")
        self.sites = {
            id: MemoryProvider(id, home=NODE, owner=NODE, network=network, faults=self._fault, pause=self._step)
            for id in ("near", "far", "spare")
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

    def _activities(self) -> ActivityGroups:
        @activity.defn
        async def start_change(request: ChangeRequest) -> bool:
            """Start the change with the first revision, because the harness has no source to analyze."""
            return await self.watch_activities().start_change(request.model_copy(update={"revision": 1}))

        groups = super()._activities()
        return replace(groups, shared=[*groups.shared, start_change])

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
    assert [await harness.describe(id) for id in harness.sites] == [(set(), set(), set())] * 3


async def test_failed_migration_is_retried_without_a_provider_event(
    harness: SplitHarness, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("workflows.health_watch._FIRST_MIGRATION_RETRY_S", 2.0)

    async def set_status(id: str, status: str) -> None:
        (state,) = (each for each in await harness.store.providers.list_states() if each.info.id == id)
        await harness.store.providers.save_state(state.model_copy(update={"status": status}))

    async def has_migration(status: str) -> bool:
        latest = await harness.last_deployment("shop")
        return (latest.cause, latest.status) == ("migrate", status)

    harness.placement = {"db": PlacementConstraints(providers=("near",))}
    harness.placement["mail"] = PlacementConstraints(providers=("far", "spare"))
    await set_status("spare", "draining")
    assert await wait_for_error(await harness.deploy("shop", 1)) is None

    await set_status("far", "unreachable")
    lost = ProviderEventBatch(provider_id="far", cursor=1, status="unreachable")
    await client.get_workflow_handle("watch.shop").signal("provider_events", lost)
    await eventually(lambda: has_migration("failed"), 30)

    await set_status("spare", "active")
    await eventually(lambda: has_migration("succeeded"), 90)
    assert "mail" in (await harness.describe("spare"))[0]
    await harness.end_watches("shop")
