"""Moves between in-memory providers whose volumes are real directories, which the real agent copies."""

import asyncio
import shutil
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from subprocess import PIPE
from typing import Any

from temporalio.client import Client, WorkflowHandle

from activities.moves import MoveActivities
from activities.options import SHARED_TASK_QUEUE
from iarnet.data.volumes import agent
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import AGENT_COMMAND
from iarnet.data.volumes.moves import VolumeMover
from iarnet.models.instance import Instance, InstanceSpec, OutputChunk
from iarnet.models.move import MOVE_WORKFLOW, Move, MoveRequest
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.traffic import AppNetwork
from iarnet.models.volume import build_volume_key
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.stores import new_store
from tests.support.traffic.gateway_doubles import SingleItemRegistry
from tests.workflows.release_harness import NODE, ReleaseHarness, clock, wait_for_error
from workers.pools import ActivityGroups

APP = "shop"


@dataclass
class _Session:
    process: asyncio.subprocess.Process

    async def read(self) -> OutputChunk:
        assert self.process.stdout
        return OutputChunk("stdout", await self.process.stdout.read(1 << 16))

    async def write(self, data: bytes) -> None:
        assert self.process.stdin
        self.process.stdin.write(data)
        await self.process.stdin.drain()

    def close(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()


class DirectoryProvider(MemoryProvider):
    """Keeps each volume under `directory`. Each command of the agent is a step, named after the command."""

    directory: Path

    def get_path(self, key: str) -> Path:
        return self.directory / APP / key

    async def deploy(self, spec: InstanceSpec) -> Instance:
        for volume in spec.volumes:
            self.get_path(build_volume_key(spec.component, volume)).mkdir(parents=True, exist_ok=True)
        return await super().deploy(spec)

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        await super().remove_managed_object(resource, epoch)
        if resource.kind == "volume":
            shutil.rmtree(self.get_path(resource.name))

    async def execute(self, name: str, command: Sequence[str], **options: bool) -> Any:
        await super().execute(name, command, **options)
        verb, _, *roots = command[len(AGENT_COMMAND) :]
        await self._step(verb, self.info.id)
        spec, instance = next(each for each in self.snapshot() if each[0].name == name)
        paths = {volume.path: str(self.get_path(volume.key or "")) for volume in spec.volumes}
        (state := self.directory / instance.id).mkdir(exist_ok=True)
        argv = (sys.executable, "-IS", agent.__file__, verb, str(state), *(paths[root] for root in roots))
        return _Session(await asyncio.create_subprocess_exec(*argv, stdin=PIPE, stdout=PIPE))


class MoveHarness(ReleaseHarness):
    """A node with the providers `near` and `far`."""

    async def add_providers(self, *, tunnels: bool) -> None:
        await self.providers.unregister(self.provider.info.id)
        network = AppNetwork(addresses=("gateway",), subnet="memory")
        self.near, self.far = (
            DirectoryProvider(id, home=NODE, owner=NODE, network=network, faults=self._fault, pause=self._step)
            for id in ("near", "far")
        )
        self.provider = self.near
        for site in (self.near, self.far):
            site.directory = self._directory / site.info.id
            capabilities = site.info.capabilities.model_copy(update={"tunnels": tunnels})
            site.info = site.info.model_copy(update={"capabilities": capabilities})
            self.providers.add(site)
        self.use_store(self.store)

    def use_store(self, store: SqlStore) -> None:
        self.store = store
        self.gateways = SingleItemRegistry(NoopGateway(self.store.traffic))
        self.helpers = VolumeHelpers(self.store, self.providers, UnavailableImageBuilder(), NODE)
        self.mover = VolumeMover(self.store, self.providers, self.helpers, clock)

    async def activate(self, site: DirectoryProvider) -> None:
        health, capacity = ProviderHealth(reachable=True), await site.capacity()
        state = ProviderState(info=site.info, status="active", capacity=capacity, health=health, seen_at=clock())
        await self.store.providers.save_state(state)

    async def start_move(self, *components: str, to: str = "far") -> WorkflowHandle[Any, Any]:
        request = MoveRequest(app=APP, components=components, to=to)
        return await self._client.start_workflow(
            MOVE_WORKFLOW, request, id=f"change.{APP}", task_queue=SHARED_TASK_QUEUE
        )

    async def get_move(self) -> Move:
        return (await self.store.moves.list_moves(APP))[0]

    def locate(self, component: str) -> list[str]:
        """Return the provider of each running instance of a component."""
        found = (instance for site in (self.near, self.far) for _, instance in site.snapshot())
        return [i.provider_id for i in found if i.component == component and i.state == "running"]

    async def _complete_job(self, name: str) -> None:
        for site in (self.near, self.far):
            if any(i.name == name and i.state == "running" for _, i in site.snapshot()):
                site.exit_instance(name)

    def _activities(self) -> ActivityGroups:
        groups, moves = super()._activities(), MoveActivities(self.mover)
        return replace(
            groups, shared=[*groups.shared, *moves.shared], node_local=[*groups.node_local, *moves.node_local]
        )


@asynccontextmanager
async def run_move_harness(
    client: Client, directory: Path, *, tunnels: bool = True, **placement: Any
) -> AsyncIterator[MoveHarness]:
    """Yield a harness whose application runs on `near`, with the file `rows` in the volume of `db`."""
    store = await new_store(directory / "iarnet.db", clock)
    harness = MoveHarness(client, store, directory)
    await harness.add_providers(tunnels=tunnels)
    harness.placement = placement
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy(APP, 1)) is None
        await harness.activate(harness.far)
        (harness.near.get_path("db/data") / "rows").write_text("first")
        try:
            yield harness
        finally:
            await harness.end_watches(APP)
    await store.aclose()
