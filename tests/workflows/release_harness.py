"""Five-component test applications, deployed by the real workflows and activities on an in-memory provider."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from temporalio.client import Client, WorkflowFailureError, WorkflowHandle

from activities.batch import BatchActivities
from activities.builds import BuildActivities
from activities.deployments import DeploymentRecordActivities
from activities.instance_recovery import RecoveryActivities
from activities.instances import InstanceActivities
from activities.options import SHARED_TASK_QUEUE
from activities.planning import PlanningActivities
from activities.smoke_tests import SmokeTestActivities
from activities.watches import WatchActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.smoke_test.tester import SmokeTester
from iarnet.errors import ProviderRefused, ProviderUnavailable
from iarnet.models.app import Revision
from iarnet.models.component import Component, HealthCheck, PlacementConstraints, Port, Volume
from iarnet.models.deployment import Deployment
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderHealth, ProviderState, ProviderStatus
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.base import Gateways
from iarnet.traffic.gateway.noop import NoopGateway
from workers.pools import ActivityGroups, create_workers, run_workers

NODE = "here"
NAMES = ("db", "migrate", "api", "web", "mail")
"""A chain of four components and a side branch.

`db` has a writable volume, so its old instance stops first. `migrate` is a job.
"""
EDGES = (
    Edge(from_="migrate", to="db"),
    Edge(from_="api", to="migrate", condition="completed"),
    Edge(from_="web", to="api"),
    Edge(from_="mail", to="db"),
)

StepHook = Callable[[str, str], Awaitable[None]]
"""Called with the operation and the instance name before each provider step."""


async def no_hook(operation: str, name: str) -> None:
    pass


class NoopGateways:
    def get(self, provider_id: str) -> NoopGateway:
        return NoopGateway()


class ReleaseHarness:
    """A node with real workflows and activities, and a provider with fault injection.

    Attributes:
        broken: Instances that the provider refuses to start.
        removal_outages: How many times the provider is unreachable when each instance is to be removed.
        before_step: Hook that runs before each provider step.
        placement: The constraints of the next revision, by component.
        last_replicas_removed: Instances that were removed while they were the last of their component.
    """

    def __init__(self, client: Client, store: SqlStore, directory: Path, webs: int = 2) -> None:
        self.store = store
        self._webs = webs
        self.broken: set[str] = set()
        self.removal_outages: Counter[str] = Counter()
        self.before_step: StepHook = no_hook
        self.last_replicas_removed: list[str] = []
        self.provider = MemoryProvider(
            "memory", home=NODE, owner=NODE, faults=self._fault, pause=self._step, clock=clock
        )
        self.builder = UnavailableImageBuilder()
        self.gateways: Gateways = NoopGateways()
        self.placement: dict[str, PlacementConstraints] = {}
        self._client = client
        self._directory = directory
        self.secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        self.providers = ProviderRegistry(node=NODE, owner=NODE, secrets=self.secrets)
        self.providers.add(self.provider)
        self._monitors = ProviderMonitorRegistry(_unexpected_monitor)

    @asynccontextmanager
    async def run_workers(self) -> AsyncIterator[None]:
        """Run the workers. Work in progress is interrupted when the block ends."""
        pool = create_workers(self._client, NODE, self._activities(), self.secrets)
        async with run_workers(pool):
            yield

    async def save_revision(self, app: str, revision: int) -> None:
        """Store the revision so that it can be deployed."""
        if revision == 1:
            await self.store.apps.create(app, GitSource(url="https://example.org/shop.git"))
            await self.set_provider_status("active")
        components = tuple(_component(name, revision, self._webs, self.placement.get(name)) for name in NAMES)
        await self.store.revisions.save(
            Revision(
                app=app,
                number=revision,
                commit="c",
                tree="t",
                components=components,
                edges=EDGES,
                images={c.name: str(c.image) for c in components},
                created_at=clock(),
            )
        )

    async def set_provider_status(self, status: ProviderStatus) -> None:
        """Record the provider's status as its monitor would."""
        health = ProviderHealth(reachable=status == "active")
        capacity = await self.provider.capacity()
        state = ProviderState(
            info=self.provider.info, status=status, capacity=capacity, health=health, seen_at=clock()
        )
        await self.store.providers.save_state(state)

    async def deploy(self, app: str, revision: int, **fields: Any) -> WorkflowHandle[Any, Any]:
        await self.save_revision(app, revision)
        request = ChangeRequest.model_validate({"app": app, "revision": revision, "on_failure": "rollback", **fields})
        return await self._client.start_workflow(
            "DeployApp", request, id=f"change.{app}", task_queue=SHARED_TASK_QUEUE
        )

    async def end_watches(self, *apps: str) -> None:
        for app in apps:
            await self._client.get_workflow_handle(f"watch.{app}").terminate()

    async def instances(self, app: str) -> dict[str, Instance]:
        """Return the instances that actually exist on the provider."""
        return {instance.name: instance for instance in await self.provider.list_instances(NODE, app)}

    async def last_deployment(self, app: str) -> Deployment:
        return (await self.store.deployments.list(app))[0]

    async def _step(self, operation: str, name: str) -> None:
        if operation == "remove":
            await self._track_last_replica(name)
        if operation == "inspect" and "-migrate-" in name:
            await self._complete_job(name)
        await self.before_step(operation, name)

    async def _track_last_replica(self, name: str) -> None:
        """Record the removal of a component's last instance, unless old and new cannot run at the same time."""
        app, component = name.split("-")[1:3]
        running = [
            i for i in (await self.instances(app)).values() if i.component == component and i.state == "running"
        ]
        if component not in ("db", "migrate") and [i.name for i in running] == [name]:
            self.last_replicas_removed.append(name)

    async def _complete_job(self, name: str) -> None:
        """Complete a job as soon as it is inspected."""
        found = {i.name: i for i in await self.provider.list_instances(NODE)}
        if name in found and found[name].state == "running":
            self.provider.exit_instance(name)

    def _fault(self, operation: str, name: str) -> None:
        if operation == "start" and name in self.broken:
            raise ProviderRefused(f"{name} is broken", hint="fix it")
        if operation == "remove" and self.removal_outages[name] > 0:
            self.removal_outages[name] -= 1
            raise ProviderUnavailable("The engine is unreachable", hint="wait")

    def watch_activities(self) -> WatchActivities:
        return WatchActivities(self.store, self.providers, self._monitors, self._client, clock)

    def _activities(self) -> ActivityGroups:
        """Build the activities as a freshly started node does."""
        store, providers = self.store, self.providers
        sources = GitSourceStore(self._directory / "objects")
        resolver = RevisionResolver(
            store,
            sources,
            self.secrets,
            self.builder.image_name_for,
            apply_overrides,
            clock,
            BuiltInAnalyzer(sources, analyze),
            providers,
        )
        ports = HostPortAllocator(store.ledger, range(20_000, 20_010))
        planning = PlanningActivities(store, providers, ports, resolver, NODE, NODE, clock)
        watches, monitors = self.watch_activities(), self._monitors
        records = DeploymentRecordActivities(store, NODE, clock, _unexpected_domain_removal)
        instances = InstanceActivities(
            store, providers, UnavailableImageBuilder(), self.gateways, monitors.expect_events
        )
        healing = RecoveryActivities(
            store,
            providers,
            UnavailableImageBuilder(),
            self.gateways,
            monitors.expect_events,
            instances.removal_locks,
            self.secrets,
            clock,
        )
        return ActivityGroups(
            shared=[
                records.begin_change,
                records.plan_retry,
                records.get_analyzed_commit,
                records.finish_change,
                planning.prepare_change,
                watches.ensure_watch,
                watches.signal_health_watch,
                watches.is_change_running,
                watches.is_instance_held,
                watches.get_home_node,
            ],
            node_local=[
                instances.serve_app,
                instances.pull_image,
                instances.deploy_instance,
                instances.await_instance,
                instances.run_member_command,
                instances.remove_instance,
                instances.release_provider,
                healing.restart_instance,
                healing.verify_instances,
                SmokeTestActivities(SmokeTester(store, providers, self.secrets, clock, 443).run).run_smoke_test,
                BatchActivities(instances, self.secrets).execute_batch,
            ],
            watches=[watches.follow_provider],
            builds=[BuildActivities(store, self.builder, self.secrets).build_image],
        )


def clock() -> datetime:
    return datetime.now(UTC)


async def wait_for_error(handle: WorkflowHandle[Any, Any]) -> BaseException | None:
    """Wait for the run and return the cause of its failure, or None."""
    try:
        await asyncio.wait_for(handle.result(), 60)
    except WorkflowFailureError as error:
        return error.cause
    return None


def instance_name(app: str, component: str, revision: int, replica: int = 0) -> str:
    return f"iarnet-{app}-{component}-r{revision}-{replica}"


def all_instance_names(app: str, revision: int, webs: int = 2) -> set[str]:
    return {instance_name(app, name, revision) for name in NAMES} | {
        instance_name(app, "web", revision, n) for n in range(webs)
    }


def _component(name: str, revision: int, webs: int, placement: PlacementConstraints | None) -> Component:
    return Component(
        name=name,
        kind="job" if name == "migrate" else "worker",
        image=f"{'shop' if name in ('api', 'web') else name}:{revision}",
        ports=(Port(port=80),),
        health=HealthCheck(type="tcp"),
        volumes=(Volume(name="data", path="/data"),) if name == "db" else (),
        replicas=webs if name == "web" else 1,
        placement=placement,
    )


def _unexpected_monitor(provider: Any, _: object) -> Any:
    raise AssertionError(f"unexpected monitor for {provider}")


async def _unexpected_domain_removal(host: str) -> None:
    raise AssertionError(f"unexpected removal of domain {host}")
