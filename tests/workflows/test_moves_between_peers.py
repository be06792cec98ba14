"""A real PostgreSQL moves between the Docker providers of peers, without a node or a gateway."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, suppress
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from iarnet.errors import Conflict, NotFound
from iarnet.models.app import Revision
from iarnet.models.component import Component, EnvVar, HealthCheck, PlacementConstraints
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.source import GitSource
from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.peer.provider import PeerProvider
from tests.support.providers.peer_harness import create_peer_pair
from tests.support.providers.provider_harness import PlainSecrets, docker_harness, eventually
from tests.support.stores import new_store
from tests.workflows.move_harness import APP, MoveHarness
from tests.workflows.release_harness import NODE, clock, wait_for_error

pytestmark = pytest.mark.needs("docker")

POSTGRES = "postgres:15"
# The data is in the volume that the image declares.
DB = Component(
    name="db",
    kind="database",
    image=POSTGRES,
    env=(EnvVar(name="POSTGRES_HOST_AUTH_METHOD", value="trust"),),
    capabilities=("CHOWN", "DAC_OVERRIDE", "FOWNER", "SETGID", "SETUID"),
    health=HealthCheck(type="command", command=("pg_isready", "-h", "127.0.0.1"), timeout_s=30),
    placement=PlacementConstraints(providers=("near",)),
)


class PeerMoveHarness(MoveHarness):
    """`near` and `far` have different owner labels on one engine, so they share no volume."""

    async def add_peers(self, stack: AsyncExitStack) -> None:
        await self.providers.unregister(self.provider.info.id)
        pair, total = (
            await stack.enter_async_context(create_peer_pair()),
            Resources(cpu_millis=2000, memory_bytes=GIB),
        )
        for id in ("near", "far"):
            inner = await stack.enter_async_context(docker_harness(shared_images=(POSTGRES, HELPER_IMAGE)))
            info = pair.lend(inner.owner, lambda inner=inner: inner.provider, id=id, home=NODE).info
            self.providers.add(PeerProvider(info, pair.borrower.calls, owner=NODE, secrets=PlainSecrets()))
            capacity, health = (
                Capacity(total=total, used=Resources(), available=total),
                ProviderHealth(reachable=True),
            )
            await self.store.providers.save_state(
                ProviderState(info=info, status="active", capacity=capacity, health=health, seen_at=clock())
            )
        self.helpers = VolumeHelpers(self.store, self.providers, UnavailableImageBuilder(), NODE)
        self.mover = VolumeMover(self.store, self.providers, self.helpers, clock)

    async def save_revision(self, app: str, revision: int) -> None:
        await self.store.apps.create(app, GitSource(url="https://example.org/shop.git"))
        source = {"commit": "c", "tree": "t", "images": {"db": POSTGRES}}
        await self.store.revisions.save(Revision(app=app, number=1, components=(DB,), created_at=clock(), **source))

    async def query(self, sql: str) -> str | None:
        """Return the output of a statement that the recorded instance has committed, or None."""
        for instance in await self.store.instances.list(app=APP):
            provider = self.providers.get(instance.provider_id)
            assert isinstance(provider, PeerProvider)
            with suppress(NotFound, Conflict):
                session = await provider.execute(instance.name, ("psql", "-U", "postgres", "-qAtc", sql))
                result = await collect_exec_result(session)
                return result.output if result.exit_code == 0 else None
        return None


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[PeerMoveHarness]:
    async with AsyncExitStack() as stack:
        store = await new_store(tmp_path / "iarnet.db", clock)
        stack.push_async_callback(store.aclose)
        harness = PeerMoveHarness(client, store, tmp_path)
        await harness.add_peers(stack)
        await stack.enter_async_context(harness.run_workers())
        yield harness
        await harness.end_watches(APP)


async def test_database_moves_under_a_writer_without_losing_a_row(harness: PeerMoveHarness) -> None:
    assert await wait_for_error(await harness.deploy(APP, 1)) is None
    assert await harness.query("CREATE TABLE entries (n int)") is not None
    acknowledged: set[str] = set()

    async def write() -> None:
        for number in itertools.count():
            if await harness.query(f"INSERT INTO entries VALUES ({number})") is not None:
                acknowledged.add(str(number))
            await asyncio.sleep(0.2)

    async def has_rows() -> bool:
        return bool(acknowledged)

    writer = asyncio.create_task(write())
    try:
        await eventually(has_rows, "the writer has started", 60)
        await (await harness.start_move("db")).result()
        assert not writer.done()
    finally:
        writer.cancel()
        await asyncio.wait([writer])
    stored = (await harness.query("SELECT n FROM entries") or "").split()
    assert acknowledged - {*stored} == set()
    move = await harness.get_move()
    assert (move.status, move.spare_copy) == ("awaiting-confirmation", "near")
    assert [volume.path for volume in move.plan.volumes] == ["/var/lib/postgresql/data"]
    found = [i for provider in harness.providers.all() for i in await provider.list_instances(NODE)]
    assert [(i.provider_id, i.component, {*i.volumes}) for i in found] == [("far", "db", move.keys)]
