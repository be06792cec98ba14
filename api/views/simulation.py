"""Simulation of a scenario: loads the state, moves the applications, and then runs the queue (decision 0161)."""

import asyncio
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from api.context import ApiContext
from iarnet.apps.prepare.placement import RevisionPlacer, find_image_architectures
from iarnet.apps.prepare.snapshot import AppStateSnapshot, load_app_snapshot
from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, StopUnconfirmed, VolumeUnavailable
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.placement import Placement
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.scheduler import PlacementContext
from iarnet.models.simulation import Scenario, SimulatedWorkload, SimulationResult
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task
from iarnet.models.task_queue import QueueSnapshot
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.failover import find_waiting_components, is_finished_job
from iarnet.planning.resource_demands import placement_demand
from iarnet.providers.base import Provider
from iarnet.scheduling.placement.affinity import (
    list_component_names,
    qualify_terms,
    remove_app_workloads,
    select_project_workloads,
)
from iarnet.scheduling.placement.volumes import add_volume_locations
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.scenario import build_added_states, select_lost_providers
from iarnet.scheduling.simulation import QueueSimulation, SimulatedProviders
from iarnet.store.named_volumes import load_volume_statuses
from iarnet.store.placement_context import PlacementContexts
from iarnet.tasks.service import TaskService

_RUNNING_STATUSES = ("running", "degraded", "deploying", "failed")


async def simulate_scenario(
    context: ApiContext, tasks: TaskService, scenario: Scenario, project: str = DEFAULT_PROJECT
) -> SimulationResult:
    """Return the scheduler's reaction to a scenario. The store is only read, and no provider is called.

    Raises:
        NotFound: A node, a provider, a pool or a group does not exist.
        AlreadyExists: An added provider has the ID of another one.
        InvalidInput: A hypothetical task cannot be simulated.
    """
    store, now = context.store, context.clock()
    submitted = [task.model_copy(update={"project": project}) for task in await _expand_tasks(context, scenario)]
    rows = (await store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES)))[::-1]
    snapshot, peers = (
        await tasks.dispatcher.take_snapshot(*{task.project for task in submitted}),
        await store.peers.list_peers(context.node),
    )
    nodes = {context.node, *(key for peer in peers for key in (peer.info.id, peer.info.name))}
    lost = select_lost_providers(scenario.lose, snapshot.providers, nodes)
    added = build_added_states(scenario.add, snapshot.providers, context.node, now)
    contexts = PlacementContexts(store, context.node, tasks.policy.placement)
    placement = await contexts.load_complete(snapshot.providers, snapshot.active)
    placement = placement.model_copy(update={"policy": scenario.policy or placement.policy})
    volumes = await load_volume_statuses(store, (*snapshot.queued, *snapshot.active, *submitted), snapshot.providers)
    snapshot = snapshot.model_copy(update={"volumes": volumes})
    for statuses in volumes.values():
        placement = add_volume_locations(placement, statuses)
    providers = SimulatedProviders((*snapshot.providers, *added), placement)
    providers.lose(lost)
    queue = QueueSimulation(snapshot, rows, providers, now)
    queue.lose(lost)
    replicas = await _migrate_apps(context, providers, {state.info.id for state in added})
    await asyncio.to_thread(queue.submit, submitted)
    await asyncio.to_thread(queue.run)
    workloads = (*replicas, *queue.list_results())
    notes = _list_notes(context.node, scenario, snapshot, placement, workloads)
    return SimulationResult(
        policy=placement.policy,
        lost_providers=tuple(lost),
        workloads=workloads,
        lost_volumes=tuple(volume for volume in await store.volumes.list() if volume.provider_id in lost),
        notes=(*notes, *(() if queue.is_settled else ["The queue had not come to rest when the simulation ended."])),
    )


async def _expand_tasks(context: ApiContext, scenario: Scenario) -> list[Task]:
    for pool in {
        *(spec.placement.pool for spec in scenario.tasks),
        *(p for each in scenario.add for p in each.pools),
    }:
        if pool:
            await context.store.pools.get(pool)
    for spec in scenario.tasks:
        if spec.depends_on or spec.inputs or spec.allocation:
            message = "A hypothetical task can have no dependencies, inputs or allocation."
            raise InvalidInput(message, where="tasks", hint="Describe only what it needs from a provider.")
        if spec.placement.group:
            await context.store.groups.require_membership(spec.placement.group)
    # A real idempotency key has no spaces, so these IDs are not taken.
    return expand_submission(scenario.tasks, "simulated tasks", "", context.clock())


class _NoProviders:
    """Makes `load_app_snapshot` use the stored instances. Implements `Providers`."""

    def get(self, provider_id: str) -> Provider:
        raise NotFound(f"Provider {provider_id} is not connected.", where=provider_id)

    def all(self) -> list[Provider]:
        return []


async def _migrate_apps(
    context: ApiContext, providers: SimulatedProviders, added: Collection[str]
) -> list[SimulatedWorkload]:
    """Move each application that has instances on an unreachable provider, in the order of their names."""
    down = {id for id, state in providers.states.items() if state.status == "unreachable"}
    affected = {each.app for each in await context.store.instances.list() if each.provider_id in down}
    results: list[SimulatedWorkload] = []
    for app in sorted(await context.store.apps.list(), key=lambda app: app.name):
        if app.name not in affected or app.status not in _RUNNING_STATUSES:
            continue
        snapshot = await load_app_snapshot(context.store, _NoProviders(), context.owner, app.name)
        if snapshot.previous:
            ids = [*snapshot.states, *(() if snapshot.aliases else added)]
            states = snapshot.states | {id: providers.states[id] for id in ids if id in providers.states}
            leases = await context.store.ledger.list_leases(app=app.name)
            migration = _Migration(
                snapshot.previous, replace(snapshot, states=states), leases, providers, app.project
            )
            results += await migration.run(context)
    return results


@dataclass(frozen=True)
class _Migration:
    """The change that an application's health watch requests after the loss of a provider."""

    revision: Revision
    snapshot: AppStateSnapshot
    leases: Sequence[Lease]
    providers: SimulatedProviders
    project: str

    async def run(self, context: ApiContext) -> list[SimulatedWorkload]:
        """Place the running revision again, and return the replicas that move or wait."""
        revision, snapshot, replicas = self.revision, self.snapshot, [*self._list_replicas()]
        if all(instance.provider_id in snapshot.active for _, instance in replicas):
            return []
        candidates, app = [*self.snapshot.states.values()], revision.app
        request = ChangeRequest(app=app, cause="migrate", avoid_providers=tuple(sorted(snapshot.unreachable)))
        architectures = await find_image_architectures(context.images, revision, candidates)
        others = remove_app_workloads(select_project_workloads(self.providers.context, self.project), app)
        waiting = find_waiting_components(revision, snapshot.actual, snapshot.volumes, snapshot.active, revision)
        reasons = {each.component: each.to_error().message for each in waiting}
        placement, failure = Placement(), ""
        try:
            placer = RevisionPlacer(request, revision, snapshot, candidates, architectures, others)
            placement = placer.place(None).placement
        except (InsufficientCapacity, StopUnconfirmed, VolumeUnavailable) as error:
            failure = error.message
        results = (self._apply(*each, placement, reasons.get(each[0].name, failure)) for each in replicas)
        return [result for result in results if result]

    def _list_replicas(self) -> Iterator[tuple[Component, Instance]]:
        """Yield each replica's newest instance. An older one may remain on an unreachable provider."""
        newest = {(i.component, i.replica): i for i in sorted(self.snapshot.actual, key=lambda i: i.epoch)}
        for component in self.revision.components:
            instances = (newest.get((component.name, replica)) for replica in range(component.replicas))
            yield from ((component, instance) for instance in instances if instance)

    def _apply(
        self, component: Component, instance: Instance, placement: Placement, obstacle: str
    ) -> SimulatedWorkload | None:
        source, target = instance.provider_id, placement.get_provider_id(component.name, instance.replica)
        is_done = is_finished_job(component, instance)
        if target == source or (target is None and (is_done or source in self.snapshot.active)):
            return None
        app, name = self.revision.app, component.name
        replica = SimulatedWorkload(
            kind="application", id=app, name=name, replica=instance.replica, outcome="waits", source=source
        )
        if target is None:
            return replica.model_copy(update={"reason": obstacle})
        names = qualify_terms(self.project, list_component_names(app, name))
        for lease in (each for each in self.leases if (each.instance, each.provider_id) == (instance.name, source)):
            self.providers.release(lease, names)
        if target in self.providers.states and not is_done:  # a job frees its capacity again
            self.providers.reserve(target, placement_demand(component), names)
        is_lost = source not in self.snapshot.active
        reason = f"Provider {source} is lost." if is_lost else "It moves with the rest of its application."
        return replica.model_copy(update={"outcome": "moves", "target": target, "reason": reason})


def _list_notes(
    node: str,
    scenario: Scenario,
    snapshot: QueueSnapshot,
    placement: PlacementContext,
    workloads: Sequence[SimulatedWorkload],
) -> Iterator[str]:
    peers = {state.info.id for state in snapshot.providers if state.info.node_id}
    if node in scenario.lose:
        yield (
            f"{node} is this node. The result holds for the loss of its providers. While the node itself is down, "
            "it moves nothing."
        )
    if scenario.lose and any(each.kind == "task" and each.source and not each.preempted_by for each in workloads):
        yield "A task on an unreachable provider is waited for until its timeout, or until it is stopped."
    if peers and any(each.target in peers or each.outcome == "waits" for each in workloads):
        yield "The free capacity of peers is as last reported. Their owners may refuse, or preempt other work."
    if placement.policy in ("random", "weighted") and any(each.target for each in workloads):
        yield f"The policy {placement.policy} draws again after each placement, so a real outcome may differ."
