"""Demands and providers as plain numbers, which scorers read much faster than the models that they come from."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from math import inf
from operator import add, sub

from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PlacementContext, PolicyName
from iarnet.scheduling.placement.capacity import allocatable_resources, enforced_resources
from iarnet.scheduling.placement.filters import sum_resources

CPU, MEMORY, STORAGE, GPU = range(4)
"""The positions in lists of amounts, which have the units of `Resources`."""

_KINDS = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis")


class Request:
    """Demands that have to fit on one provider.

    Attributes:
        amounts: The resources of all replicas of all demands.
        needs_devices: Whether any demand needs GPUs or other devices.
        affinity: The labels and workloads that any demand prefers.
        data: The datasets and volumes that any demand prefers.
    """

    def __init__(self, demands: Sequence[PlacementDemand], context: PlacementContext) -> None:
        self.demands = demands
        self.context = context
        self.policy = select_policy(demands, context.policy)
        self.resources = sum_resources(demands)
        self.amounts = list_amounts(self.resources)
        self.needs_devices = bool(self.resources.gpu_millis or any(demand.devices for demand in demands))
        self.affinity = {term for demand in demands for term in demand.constraints.affinity}
        self.data = {name for demand in demands for name in demand.constraints.data}


class Candidate:
    """A provider while work is placed on it.

    Attributes:
        state: Its state before these placements.
        limits: The most that may be reserved; infinite for resources that are not enforced.
        reserved: What is reserved, including these placements.
        granted: The devices that are granted, including those of these placements.
        busy: What is used, or what other workloads use plus `reserved` if that is more.
        load: The larger of the busy fractions of CPU and memory; 1 if both are unknown.
        turn: Orders the providers by their last placement; 0 if it has had none.
        placed: How many of these placements it has received.
        neighbors: The names of the workloads on its node. The providers of a node share this object.
        data: The names of its datasets, AI models and volumes.
    """

    def __init__(self, state: ProviderState, turn: int, neighbors: Counter[str], volumes: Iterable[str]) -> None:
        self.state = state
        self.info = state.info
        self.id = state.info.id
        self.ledger = state.info.ledger_key
        self.node = state.info.node_key
        self.origin = state.info.origin
        self.attributes = state.info.attributes
        self.total = list_amounts(state.capacity.total)
        self.used = list_amounts(state.capacity.used)
        self.allocatable = list_amounts(allocatable_resources(state))
        enforced = enforced_resources(state)
        self.limits = [n if kind in enforced else inf for kind, n in zip(_KINDS, self.allocatable, strict=True)]
        self.reserved = list_amounts(state.reserved)
        self.granted = state.granted
        managed, of_peer = list_amounts(state.managed_usage), list_amounts(state.peer_usage)
        self._foreign = [max(0, self.used[n] - managed[n]) + of_peer[n] for n in range(len(_KINDS))]
        self._measure_load()
        self.turn = turn
        self.placed = 0
        self.neighbors = neighbors
        self.data = {*self.attributes.datasets, *self.info.supported_models, *volumes}

    def reserve(self, amounts: Sequence[int], sign: int) -> None:
        """Add amounts to `reserved`, or with a sign of -1, subtract them."""
        self.reserved = [*map(add if sign > 0 else sub, self.reserved, amounts)]
        self._measure_load()

    def has_room(self, amounts: Sequence[int]) -> bool:
        """Return whether amounts fit in sum. They may still be too large for its cores, machines or devices."""
        for amount, reserved, limit in zip(amounts, self.reserved, self.limits, strict=True):
            if amount and reserved + amount > limit:
                return False
        return True

    def _measure_load(self) -> None:
        self.busy: list[int] = [*map(max, self.used, map(add, self._foreign, self.reserved))]
        self.load = max([self.busy[n] / self.total[n] for n in (CPU, MEMORY) if self.total[n]] or [1.0])


def build_candidates(states: Iterable[ProviderState], context: PlacementContext) -> dict[str, Candidate]:
    """Return a candidate for each provider, by ID."""
    turns = {id: turn for turn, id in enumerate(context.turns, 1)}
    nodes = defaultdict(Counter, {node: Counter(names) for node, names in context.workloads.items()})
    return {
        (id := s.info.id): Candidate(s, turns.get(id, 0), nodes[s.info.node_key], context.volumes.get(id, ()))
        for s in states
    }


def select_policy(demands: Sequence[PlacementDemand], fallback: PolicyName) -> PolicyName:
    """Return the first policy that a demand selects, else `cost` if one has a maximum price, else `fallback`."""
    if selected := next((d.constraints.policy for d in demands if d.constraints.policy), None):
        return selected
    return "cost" if any(demand.constraints.max_price is not None for demand in demands) else fallback


def list_amounts(resources: Resources) -> list[int]:
    """Return resources in the order `CPU`, `MEMORY`, `STORAGE`, `GPU`."""
    return [resources.cpu_millis, resources.memory_bytes, resources.storage_bytes, resources.gpu_millis]
