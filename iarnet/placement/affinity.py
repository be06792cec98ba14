"""Affinity terms and failure domains. A term is a provider's label, as `KEY=VALUE`, or the name of a workload."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderInfo
from iarnet.models.scheduler import FailureDomain, PlacementContext
from iarnet.models.task import Task


def list_component_names(app: str, component: str) -> tuple[str, ...]:
    """Return the terms that match an instance of a component, the most specific one last."""
    return app, f"{app}/{component}"


def list_task_names(task: Task) -> tuple[str, ...]:
    """Return the terms that match a task, and the name of its array if that is spread."""
    return tuple(filter(None, (task.id, task.spec.name, build_array_name(task))))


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
            if neighbors.get(term):
                return f"{demand.component} avoids {term}, which runs on the provider's node"
            if sum(other.replicas for other in demands if term in other.names) > (term in demand.names):
                return f"{demand.component} avoids {term}, so they need different nodes"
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
