"""Placement scorers. Each rates a provider for a request from 0 (worst) to 1 (best).

A score depends only on the request and on that provider's node, so a placement leaves all other scores valid.
"""

from collections.abc import Callable, Mapping
from functools import lru_cache
from hashlib import blake2b
from math import asin, cos, log, radians, sin, sqrt

from iarnet.models.devices import Device
from iarnet.models.resources import GIB
from iarnet.scheduling.placement.affinity import matches_term
from iarnet.scheduling.placement.candidates import CPU, GPU, MEMORY, Candidate, Request
from iarnet.scheduling.placement.devices import DeviceAllocator
from iarnet.scheduling.placement.filters import largest_resource_demand

PlacementScorer = Callable[[Request, Candidate], float]

ORIGIN_SCORES = {"internal": 1.0, "external": 0.5, "discovered": 0.0}

_EARTH_RADIUS_KM = 6371.0
_SAME_REGION_KM, _OTHER_REGION_KM = 100.0, 5000.0


def score_best_fit(request: Request, candidate: Candidate) -> float:
    """Score by best fit: fuller memory after placement is better, which keeps large gaps for large components."""
    total, held = candidate.total[MEMORY], candidate.reserved[MEMORY] + candidate.state.peer_usage.memory_bytes
    left = candidate.allocatable[MEMORY] - held - request.amounts[MEMORY]
    # A peer that was last reported to be too full is still asked, but after the others.
    return 1 - left / total if 0 <= left <= total and total else 0.0


def score_idle_cpu(request: Request, candidate: Candidate) -> float:
    """Score by the fraction of CPU that is neither used nor reserved."""
    total = candidate.total[CPU]
    return max(0.0, 1 - max(candidate.used[CPU], candidate.reserved[CPU]) / total) if total else 0.0


def score_load(request: Request, candidate: Candidate) -> float:
    """Score by the busiest of CPU, memory and requested GPUs: 1 if idle, 0.5 if full, and less if overcommitted."""
    if request.amounts[GPU] and candidate.total[GPU]:
        return 1 / (1 + max(candidate.load, candidate.busy[GPU] / candidate.total[GPU]))
    return 1 / (1 + candidate.load)


def score_latency(request: Request, candidate: Candidate) -> float:
    """Score by the provider's API latency: 1 at zero, 0.5 at 50 ms."""
    return 1 / (1 + candidate.state.health.latency_s / 0.05)


def score_provider_origin(request: Request, candidate: Candidate) -> float:
    """Score by origin: internal, then external, then discovered."""
    return ORIGIN_SCORES[candidate.origin]


def score_ownership(request: Request, candidate: Candidate) -> float:
    """Score this node's providers above those of peers, whose owners may evict what runs there."""
    return float(candidate.origin != "discovered")


def score_gpus(request: Request, candidate: Candidate) -> float:
    """Score the GPUs that the ledger would grant by their memory (0.5 at 16 GiB), less up to half if they are busy.

    Work that needs no GPU gets 1 on a provider that has none, and 0 otherwise.
    """
    if not request.amounts[GPU]:
        return 0.0 if candidate.total[GPU] else 1.0
    if not (devices := candidate.state.capacity.devices):
        return 0.0
    demand = largest_resource_demand(request.demands, "gpu_millis")
    grants = DeviceAllocator(devices, candidate.granted).allocate(demand.resources.gpu_millis, demand.devices)
    ids = {grant.device_id for grant in grants or () if grant.kind == "gpu"}
    return min((_rate_gpu(device) for device in devices if device.id in ids), default=0.0)


def score_turn(request: Request, candidate: Candidate) -> float:
    """Score the provider whose last placement is the oldest highest."""
    return 1 / (1 + candidate.turn)


def score_random_draw(request: Request, candidate: Candidate) -> float:
    """Score by a draw that gives each provider the same chance."""
    return 1 / (1 + _draw_waiting_time(request, candidate))


def score_weighted_draw(request: Request, candidate: Candidate) -> float:
    """Score by a draw in which each provider's chance is proportional to its weight.

    Of independent exponential variables, each is the smallest with a probability that is proportional to its rate
    (Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006).
    """
    return 1 / (1 + _draw_waiting_time(request, candidate) / candidate.attributes.weight)


def score_distance(request: Request, candidate: Candidate) -> float:
    """Score by the distance from the node that places: 1 at zero, 0.5 at 1,000 km."""
    return 1 / (1 + _measure_distance_km(request, candidate) / 1000)


def score_performance(request: Request, candidate: Candidate) -> float:
    """Score by the declared speed, reduced in proportion if the CPU would be overcommitted: 0.5 at a speed of 1."""
    total, wanted = candidate.total[CPU], candidate.busy[CPU] + request.amounts[CPU]
    speed = candidate.attributes.performance * (total / wanted if wanted > total > 0 else 1)
    return speed / (1 + speed)


def score_price(request: Request, candidate: Candidate) -> float:
    """Score by the quote: 1 if free, 0.5 at a price of 1 per hour."""
    return 1 / (1 + candidate.attributes.quote(request.resources))


def score_energy(request: Request, candidate: Candidate) -> float:
    """Score by power divided by speed, which is energy per unit of work: 0.5 at 100 W, and 0 if it is unknown."""
    attributes, cores, gpus = candidate.attributes, request.amounts[CPU] / 1000, request.amounts[GPU] / 1000
    if (attributes.gpu_watts if gpus else attributes.core_watts) is None:
        return 0.0
    watts = cores * (attributes.core_watts or 0) + gpus * (attributes.gpu_watts or 0)
    return 1 / (1 + watts / attributes.performance / 100)


def score_affinity(request: Request, candidate: Candidate) -> float:
    """Score by the fraction of the preferred labels and workloads that the provider has."""
    matching = sum(matches_term(term, candidate.info, candidate.neighbors) for term in request.affinity)
    return matching / len(request.affinity)


def score_data_locality(request: Request, candidate: Candidate) -> float:
    """Score by the fraction of the named datasets and volumes that the provider has."""
    return len(request.data & candidate.data) / len(request.data)


PLACEMENT_SCORERS: Mapping[str, PlacementScorer] = {
    "fit": score_best_fit,
    "spread": score_idle_cpu,
    "load": score_load,
    "latency": score_latency,
    "origin": score_provider_origin,
    "own": score_ownership,
    "gpu": score_gpus,
    "turn": score_turn,
    "draw": score_random_draw,
    "weight": score_weighted_draw,
    "distance": score_distance,
    "performance": score_performance,
    "price": score_price,
    "energy": score_energy,
    "affinity": score_affinity,
    "data": score_data_locality,
}


def _rate_gpu(device: Device) -> float:
    return device.memory_bytes / (device.memory_bytes + 16 * GIB) * (1 - (device.utilization or 0) / 2)


def _draw_waiting_time(request: Request, candidate: Candidate) -> float:
    """Draw an exponential variable from the seed. Each earlier placement of the same pass adds its mean."""
    return candidate.placed + _draw_exponential(request.context.seed, candidate.id, candidate.placed)


@lru_cache(maxsize=4096)  # each kind of demand in a pass asks for the same draws
def _draw_exponential(seed: int, provider_id: str, number: int) -> float:
    digest = blake2b(f"{seed}/{provider_id}/{number}".encode(), digest_size=6).digest()
    return -log((int.from_bytes(digest) + 1) / 2**48)


def _measure_distance_km(request: Request, candidate: Candidate) -> float:
    """Return the great-circle distance by the haversine formula, or an estimate if coordinates are missing."""
    here, there, info = request.context.location, candidate.attributes, candidate.info
    if here.latitude is None or here.longitude is None or there.latitude is None or there.longitude is None:
        if info.region != here.region:
            return _OTHER_REGION_KM
        return 0.0 if info.datacenter == here.datacenter else _SAME_REGION_KM
    north, east = radians(there.latitude - here.latitude), radians(there.longitude - here.longitude)
    haversine = sin(north / 2) ** 2 + cos(radians(here.latitude)) * cos(radians(there.latitude)) * sin(east / 2) ** 2
    return 2 * _EARTH_RADIUS_KM * asin(sqrt(min(1.0, haversine)))
