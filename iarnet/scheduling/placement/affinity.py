"""Affinity terms and failure domains. A term is a provider's label, as `KEY=VALUE`, or the name of a workload."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from iarnet.models.placement import PlacementDemand
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderInfo
from iarnet.models.scheduler import FailureDomain, PlacementContext
from iarnet.models.task import Task

# No term in a request may contain a control character, so none can name a workload of another project.
_PROJECT_SEPARATOR = "\x1f"


def qualify_terms(project: str, terms: Iterable[str]) -> tuple[str, ...]:
    """Return terms as the queue, which places the work of all projects together, tells them apart."""
    is_default = project == DEFAULT_PROJECT
    return tuple(term if is_default or "=" in term else f"{project}{_PROJECT_SEPARATOR}{term}" for term in terms)


def select_project_workloads(context: PlacementContext, project: str) -> PlacementContext:
    """Return the context with only the workloads of one project, under their own names."""
    prefix = "" if project == DEFAULT_PROJECT else project
    workloads = {
        node: tuple(
            name for owner, _, name in (each.rpartition(_PROJECT_SEPARATOR) for each in names) if owner == prefix
        )
        for node, names in context.workloads.items()
    }
    return context.model_copy(update={"workloads": workloads})


def list_component_names(app: str, component: str) -> tuple[str, ...]:
    """Return the terms that match an instance of a component, the most specific one last."""
    return app, f"{app}/{component}"


def list_task_names(task: Task) -> tuple[str, ...]:
    """Return the terms that match a task, and the name of its array if that is spread."""
    names = qualify_terms(task.project, filter(None, (task.id, task.spec.name)))
    return tuple(filter(None, (*names, build_array_name(task))))


def build_array_name(task: Task) -> str:
    """Return a name that the elements of an array share, or "" unless it is to be spread."""
    return f"array:{task.array_id}" if task.spec.placement.spread else ""


def matches_term(term: str, info: ProviderInfo, neighbors: Mapping[str, int]) -> bool:
    """Return whether a provider has a label, or its node a workload. `neighbors` counts that node's workloads."""
    key, is_label, value = term.partition("=")
    return info.labels.get(key) == value if is_label else neighbors.get(term, 0) > 0


def find_avoided_workload(demands: Sequence[PlacementDemand], neighbors: Mapping[str, int]) -> str | None:
    """Return why the demands must not share a node with its workloads or with each other, or None if they may."""
    for demand in (each for each in demands if each.replicas):
        for term in demand.constraints.anti_affinity:
            name = term.rpartition(_PROJECT_SEPARATOR)[2]
            if neighbors.get(term):
                return f"{demand.component} avoids {name}, which runs on the provider's node"
            if sum(other.replicas for other in demands if term in other.names) > (term in demand.names):
                return f"{demand.component} avoids {name}, so they need different nodes"
    return None


def get_failure_domain(info: ProviderInfo, level: FailureDomain | None = None) -> str:
    """Return a key that is equal for the providers of one node (the default), datacenter or region."""
    if level == "region":
        return info.region
    return f"{info.region}\n{info.datacenter}" if level == "datacenter" else info.node_key


def add_workloads(context: PlacementContext, instances: Iterable[tuple[str, Sequence[str]]]) -> PlacementContext:
    """Return the context with further instances, each given as its `ProviderInfo.node_key` and its names."""
    workloads = {node: list(names) for node, names in context.workloads.items()}
    for node, names in instances:
        workloads.setdefault(node, []).extend(names)
    return context.model_copy(update={"workloads": {node: tuple(names) for node, names in workloads.items()}})


def remove_app_workloads(context: PlacementContext, app: str) -> PlacementContext:
    """Return the context without the instances of an application."""
    workloads = {}
    for node, names in context.workloads.items():
        own = Counter(term for name in names if name.startswith(f"{app}/") for term in (app, name))
        workloads[node] = tuple((Counter(names) - own).elements())
    return context.model_copy(update={"workloads": workloads})
