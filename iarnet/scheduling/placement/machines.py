"""The machines that pools could create, as providers that placement can try. Pure."""

from collections.abc import Iterable, Sequence

from iarnet.models.placement import PlacementDemand
from iarnet.models.pool import Pool
from iarnet.models.provider import (
    MACHINE_POOL_LABEL,
    ProviderCapabilities,
    ProviderHealth,
    ProviderInfo,
    ProviderState,
)
from iarnet.models.resources import Capacity, ProviderLimits, Resources
from iarnet.scheduling.placement.filters import find_provider_rejection

_CAPABILITIES = ProviderCapabilities(disk_limit="measured", task_files=True, port_forwarding=True)


def build_machine_states(pool: Pool, count: int, region: str) -> list[ProviderState]:
    """Return the states of `count` idle machines of a pool. `region` is the node's, which its providers share."""
    if not (pool.cloud and (kind := pool.machine_type)):
        return []
    info = ProviderInfo(
        id=pool.name,
        name=pool.name,
        type="vm",
        origin="external",
        region=region,
        labels={MACHINE_POOL_LABEL: pool.name},
        architecture=kind.architecture,
        attributes=kind.split_price(pool.cloud.price),
        capabilities=_CAPABILITIES,
    )
    return [
        ProviderState(
            info=info.model_copy(update={"id": f"{pool.name}-new-machine-{number + 1}"}),
            status="active",
            capacity=Capacity(total=kind.usable, used=Resources(), available=kind.usable),
            limits=ProviderLimits(cpu_millis=kind.usable.cpu_millis),
            health=ProviderHealth(reachable=True),
            seen_at=pool.updated_at,
            pools=(pool.name,),
        )
        for number in range(count)
    ]


def list_possible_machines(pools: Iterable[Pool], count: int, region: str) -> list[ProviderState]:
    """Return up to `count` idle machines of each pool, as far as its maximum allows."""
    return [state for pool in pools for state in build_machine_states(pool, min(count, pool.max_machines), region)]


def describe_pool_growth(pools: Sequence[Pool], demand: PlacementDemand, region: str) -> str:
    """Say what each pool whose machines suit a demand does about it. Each sentence starts with a space."""
    suitable = (
        pool
        for pool in pools
        for state in build_machine_states(pool, 1, region)
        if not find_provider_rejection([demand], state)
    )
    return "".join(f" {_describe_growth(pool)}" for pool in suitable)


def _describe_growth(pool: Pool) -> str:
    if starting := [each.name for each in pool.machines if each.state == "starting"]:
        return f"Machine {starting[0]} of pool {pool.name} is starting."
    if problem := pool.problem:
        retry = f"It tries again at {problem.retry_at:%H:%M:%S} UTC."
        return f"Pool {pool.name} could not add a machine: {problem.message} {problem.hint} {retry}"
    if len(pool.machines) >= pool.max_machines:
        return f"Pool {pool.name} has reached its maximum number of machines, {pool.max_machines}."
    return f"Pool {pool.name} can add a machine."
