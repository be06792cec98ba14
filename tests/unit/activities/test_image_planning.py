"""What a plan says about builders, registries and architectures."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from activities.planning import PlanningActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.errors import InsufficientCapacity, PrerequisiteMissing
from iarnet.models.plan import Plan
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.builds.pool import BuildEngine, BuilderPool
from tests.support.node.repository import repository
from tests.support.stores import new_store
from tests.unit.activities.test_failover import Cluster
from tests.unit.activities.test_planning import OWNER, clock

IMAGE = f"iarnet/shop:{'0' * 16}"


class BuildingCluster(Cluster):
    """Plans an application that is built from source, on the registered engines in `engines`."""

    engines: tuple[BuildEngine, ...] = ()

    async def plan_on(self, provider_id: str = "any") -> Plan:
        async def list_engines() -> tuple[BuildEngine, ...]:
            return self.engines

        pool = BuilderPool(lambda _: pytest.fail("planning needs no engine"), list_engines)
        analyzer = BuiltInAnalyzer(self.sources, analyze)
        resolver = RevisionResolver(
            self.store, self.sources, self.secrets, lambda *_: IMAGE, apply_overrides, clock, analyzer, self.registry
        )
        ports = HostPortAllocator(self.store.ledger, range(20_000, 20_010))
        self.planning = PlanningActivities(
            self.store, self.registry, ports, resolver, OWNER, OWNER, clock, images=pool
        )
        await self.set_provider_status(one="active", two="active", three="active")
        request = ChangeRequest(app="shop", settings={"web.placement.provider": provider_id})
        return await self.plan(await self.begin(request, dry_run=True))

    def set_capabilities(self, id: str, **fields: Any) -> None:
        self.set_info(id, capabilities=self.providers[id].info.capabilities.model_copy(update=fields))


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[BuildingCluster]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    made = BuildingCluster(store, tmp_path)
    await made.import_and_analyze(repository(tmp_path / "source", Dockerfile='FROM busybox\nCMD ["sleep", "9"]\n'))
    yield made
    await store.aclose()


async def test_builds_for_the_architecture_of_the_provider(cluster: BuildingCluster) -> None:
    with pytest.raises(PrerequisiteMissing, match="no Docker engine for amd64") as raised:
        await cluster.plan_on()
    assert "iarnet providers create" in raised.value.hint

    cluster.engines = (BuildEngine("one", "unix:///one", "amd64"),)
    cluster.set_info("two", architecture="arm64", origin="external")
    with pytest.raises(InsufficientCapacity, match="built for amd64, provider is arm64"):
        await cluster.plan_on("two")

    cluster.set_info("three", architecture="arm64", origin="external", type="docker")
    cluster.engines += (BuildEngine("three", "unix:///three", "arm64"),)
    plan = await cluster.plan_on("two")
    assert [op.build.architectures for op in plan.operations if op.build] == [("arm64",)]


async def test_a_cluster_without_a_registry_gets_no_built_component(cluster: BuildingCluster) -> None:
    cluster.engines = (BuildEngine("three", "unix:///three", "amd64"),)
    for id in ("one", "two"):
        cluster.set_capabilities(id, image_delivery="none")
    assert (await cluster.plan_on()).placement.provider_ids == ("three",)
    with pytest.raises(InsufficientCapacity, match="no registry is configured") as raised:
        await cluster.plan_on("one")
    assert "builds.registry" in raised.value.hint
