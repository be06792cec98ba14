"""Loads the context of a placement from the store."""

from collections.abc import Callable, Collection, Iterable, Sequence

from iarnet.models.component import PlacementConstraints
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.models.sharing import is_borrowed
from iarnet.models.task import ACTIVE_STATES, Task
from iarnet.models.workload import is_task_app
from iarnet.scheduling.placement.affinity import (
    add_workloads,
    list_component_names,
    list_task_names,
    qualify_terms,
    select_project_workloads,
)
from iarnet.store.base import Store


class PlacementContexts:
    """Completes `configured`, which has the policy and the location from the settings of `node`."""

    def __init__(self, store: Store, node: str, configured: PlacementContext = PlacementContext()) -> None:
        self._store = store
        self._node = node
        self._configured = configured

    async def load_for_queue(
        self, states: Collection[ProviderState], active: Sequence[Task], queued: Sequence[Task], asked: Sequence[str]
    ) -> PlacementContext:
        """Return the context for placing the `queued` tasks.

        `asked` has the provider of each task whose owner has not answered yet. These are the latest placements.
        """
        is_complete = any(_names_others(task.spec.placement) for task in queued)
        context = await self._load(states, active, is_complete=is_complete)
        if context.volumes:
            apps = await self._store.projects.map_app_names()
            terms = ((task.project, term) for task in queued for term in task.spec.placement.data)
            own = {term for project, term in terms if apps.get(term.partition("/")[0], DEFAULT_PROJECT) == project}
            context = _select_volumes(context, lambda volume: volume in own)
        turns = (*(id for id in context.turns if id not in asked), *dict.fromkeys(asked))
        return context.model_copy(update={"turns": turns, "seed": context.seed + len(asked)})

    async def load_for_app(self, app: str, constraints: Iterable[PlacementConstraints]) -> PlacementContext:
        """Return the context for placing an application, with the volumes and other workloads of its project."""
        is_complete = any(map(_names_others, constraints))
        active = await self._store.tasks.list_tasks(ACTIVE_STATES) if is_complete else ()
        states = await self._store.providers.list_states() if is_complete else ()
        context = await self._load(states, active, is_complete=is_complete, omitted_app=app)
        if not is_complete:
            return context
        apps = await self._store.projects.map_app_names()
        project = apps.get(app, DEFAULT_PROJECT)
        context = _select_volumes(context, lambda name: apps.get(name.partition("/")[0], DEFAULT_PROJECT) == project)
        return select_project_workloads(context, project)

    async def load_complete(self, states: Collection[ProviderState], active: Sequence[Task]) -> PlacementContext:
        """Return the context for placing anything, with all workloads and volumes."""
        return await self._load(states, active, is_complete=True)

    async def _load(
        self, states: Collection[ProviderState], active: Sequence[Task], *, is_complete: bool, omitted_app: str = ""
    ) -> PlacementContext:
        policy, placed_at = await self._store.scheduler.read(self._node)
        instances = [(task.attempts[-1].provider_id, list_task_names(task)) for task in active]
        volumes: dict[str, tuple[str, ...]] = {}
        if is_complete:
            for lease in await self._store.ledger.list_leases():
                if not (lease.app == omitted_app or is_task_app(lease.app) or is_borrowed(lease.app)):
                    names = list_component_names(lease.app, lease.component)
                    instances.append((lease.provider_id, qualify_terms(lease.project or DEFAULT_PROJECT, names)))
            for volume in await self._store.volumes.list():
                volumes[volume.provider_id] = (*volumes.get(volume.provider_id, ()), f"{volume.app}/{volume.key}")
        loaded = {
            "policy": policy or self._configured.policy,
            # It changes with every placement and not before, so a dry run draws what the real run will.
            "seed": round(max(placed_at.values()).timestamp() * 1e6) if placed_at else 0,
            "turns": tuple(sorted(placed_at, key=lambda id: (placed_at[id], id))),
            "volumes": volumes,
        }
        nodes = {state.info.id: state.info.node_key for state in states}
        located = ((nodes[id], names) for id, names in instances if id in nodes)
        return add_workloads(self._configured.model_copy(update=loaded), located)


def _select_volumes(context: PlacementContext, include: Callable[[str], bool]) -> PlacementContext:
    volumes = {id: tuple(filter(include, names)) for id, names in context.volumes.items()}
    return context.model_copy(update={"volumes": volumes})


def _names_others(constraints: PlacementConstraints) -> bool:
    return bool(constraints.affinity or constraints.anti_affinity or constraints.data)
