"""A replicated resource on in-memory providers, whose members record their commands instead of running them."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from temporalio.client import Client

from activities.analysis import AnalysisActivities
from activities.options import SHARED_TASK_QUEUE
from activities.resources import ResourceActivities
from activities.sources import SourceActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource
from iarnet.errors import Conflict
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.replication import MemberStatus, ReplicationStatus
from iarnet.models.resource_changes import DeployResourceRequest
from iarnet.models.traffic import AppNetwork
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.exec import EchoExecSession
from iarnet.sources.git import GitSourceStore
from tests.support.stores import new_store
from tests.workflows.move_harness import APP, DirectoryProvider, MoveHarness
from tests.workflows.release_harness import NODE, clock, wait_for_error
from workers.pools import ActivityGroups

CATALOG = ResourceCatalog()


class _Builder(UnavailableImageBuilder):
    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        return BuildResult(image=request.image, digest="", cached=False, duration_s=0)


class _FailedSession(EchoExecSession):
    async def exit_code(self) -> int:
        return 1


class _Site(DirectoryProvider):
    harness: "MemberHarness"

    async def execute(self, name: str, command: Sequence[str], **options: bool) -> Any:
        if command[0] != "iarnet-member":
            return await super().execute(name, command, **options)
        if not (found := [i for _, i in self.snapshot() if (i.name, i.state) == (name, "running")]):
            raise Conflict(f"{name} is not running.")
        return self.harness.run_command(found[0].component, command[1:])


class MemberHarness(MoveHarness):
    """A node with one provider for each machine.

    Attributes:
        log: The starts and removals of instances, and the commands of members other than `status`.
        failing: The entries of `log` that fail, each once.
        primary: The member that `status` reports as the primary, or None without a quorum.
    """

    async def add_machines(self, ids: str) -> None:
        await self.providers.unregister(self.provider.info.id)
        self.builder = _Builder()
        self.log: list[str] = []
        self.failing: set[str] = set()
        self.primary: str | None = "member-1"
        self.sites: dict[str, _Site] = {}
        self.use_store(self.store)
        for id in ids:
            await self.add_machine(id)

    async def add_machine(self, id: str) -> None:
        network = AppNetwork(addresses=tuple(f"gateway-{n}" for n in range(8)), subnet="memory")
        self.sites[id] = site = _Site(
            id, home=NODE, owner=NODE, network=network, faults=self._fault, pause=self._step
        )
        site.harness, site.directory = self, self._directory / id
        capabilities = site.info.capabilities.model_copy(update={"tunnels": True})
        site.info = site.info.model_copy(update={"capabilities": capabilities})
        self.providers.add(site)
        await self.activate(site)

    async def lose(self, id: str) -> None:
        self.sites[id].reachable = False
        state = next(each for each in await self.store.providers.list_states() if each.info.id == id)
        await self.store.providers.save_state(state.model_copy(update={"status": "unreachable"}))

    async def restore(self, id: str) -> None:
        self.sites[id].reachable = True
        await self.activate(self.sites[id])

    async def create(self, **settings: Any) -> BaseException | None:
        resource = build_resource(CATALOG, APP, "postgres", settings, project="default", actor="me", now=clock())
        await self.store.resources.create(resource)
        return await self.set()

    async def set(self, *, force: bool = False, **settings: Any) -> BaseException | None:
        return await self.run("DeployResource", DeployResourceRequest(resource=APP, settings=settings, force=force))

    async def change(self, cause: str, **fields: Any) -> BaseException | None:
        revision = (await self.store.apps.get(APP)).revision
        request = ChangeRequest.model_validate({"app": APP, "cause": cause, "revision": revision, **fields})
        return await self.run({"stop": "StopApp", "delete": "DeleteApp"}.get(cause, "DeployApp"), request)

    async def run(self, kind: str, request: object) -> BaseException | None:
        """Run a workflow under the resource's lock with an empty `log`, and return its error."""
        self.log.clear()
        handle = await self._client.start_workflow(kind, request, id=f"change.{APP}", task_queue=SHARED_TASK_QUEUE)
        return await wait_for_error(handle)

    async def list_notes(self) -> str:
        plan = await self.store.deployments.get_plan((await self.last_deployment(APP)).id)
        return "\n".join(plan.notes if plan else ())

    @property
    def locations(self) -> dict[str, str]:
        """The reachable provider of each running component."""
        sites = (site for site in self.sites.values() if site.reachable)
        return {i.component: i.provider_id for site in sites for _, i in site.snapshot() if i.state == "running"}

    def get_volume(self, component: str) -> str:
        instances = (i for _, i in self.sites[self.locations[component]].snapshot() if i.component == component)
        return next(instances).volumes[0]

    def run_command(self, member: str, arguments: Sequence[str]) -> EchoExecSession:
        if arguments[0] == "status":
            members = tuple(
                MemberStatus(name=name, role="primary" if name == self.primary else "replica", state="running")
                for name in sorted(self.locations)
            )
            is_up = self.primary is not None
            status = ReplicationStatus(members=members, has_quorum=is_up, accepts_writes=is_up)
            return EchoExecSession([status.model_dump_json()], stdin=False)
        self.log.append(entry := " ".join(arguments) if arguments[0] == "wait" else f"{arguments[0]} {member}")
        if entry in self.failing:
            self.failing.remove(entry)
            return _FailedSession(["The test says so."], stdin=False)
        return EchoExecSession((), stdin=False)

    async def _step(self, step: str, instance: str) -> None:
        component = instance.removeprefix(f"iarnet-{APP}-").rpartition("-r")[0].rstrip("-")
        if step in ("start", "remove") and (component == "server" or component.startswith("member-")):
            self.log.append(f"{step} {component}")

    def _activities(self) -> ActivityGroups:
        groups, sources = super()._activities(), GitSourceStore(self._directory / "objects")
        resources = ResourceActivities(self.store, self.secrets, CATALOG, clock)
        imports = SourceActivities(self.store, sources, self.secrets, self.builder, clock)
        analysis = AnalysisActivities(self.store, BuiltInAnalyzer(sources, analyze))
        return replace(
            groups,
            shared=[*groups.shared, resources.plan_resource, resources.save_resource_settings],
            node_local=[*groups.node_local, imports.import_source, imports.delete_source, analysis.analyze_source],
        )


@asynccontextmanager
async def run_member_harness(client: Client, directory: Path, machines: str) -> AsyncIterator[MemberHarness]:
    """Yield a harness with one machine for each letter."""
    store = await new_store(directory / "iarnet.db", clock)
    harness = MemberHarness(client, store, directory)
    await harness.add_machines(machines)
    async with harness.run_workers():
        try:
            yield harness
        finally:
            await harness.end_watches(APP)
    await store.aclose()
