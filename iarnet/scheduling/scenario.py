"""The providers of a scenario: which ones it loses, and the states of those that it adds. Pure."""

from collections.abc import Collection, Sequence
from datetime import datetime
from difflib import get_close_matches

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.devices import WHOLE_DEVICE_MILLIS, Device
from iarnet.models.provider import ProviderCapabilities, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, Resources
from iarnet.models.simulation import SimulatedProvider

_DOCKER_CAPABILITIES = ProviderCapabilities(gateway=True, tunnels=True, disk_limit="measured", task_files=True)


def select_lost_providers(names: Sequence[str], states: Sequence[ProviderState], nodes: Collection[str]) -> list[str]:
    """Return the sorted IDs of the providers that the names stand for.

    Args:
        names: Names or IDs of nodes, and IDs of providers.
        states: All providers.
        nodes: The names and IDs of the known nodes, which may have no provider.

    Raises:
        NotFound: A name matches nothing.
    """
    keys = {state.info.id: {state.info.id, state.info.node_name, state.info.node_id} for state in states}
    known = {*nodes, *(key for each in keys.values() for key in each)} - {""}
    for name in (each for each in names if each not in known):
        suggestion = "".join(f"Did you mean {match}? " for match in get_close_matches(name, known, n=1))
        hint = f"{suggestion}List nodes with `iarnet network peers ls`, and providers with `iarnet providers ls`."
        raise NotFound(f"Node or provider {name!r} not found.", where="lose", hint=hint)
    return sorted(id for id, each in keys.items() if not each.isdisjoint(names))


def build_added_states(
    added: Sequence[SimulatedProvider], states: Sequence[ProviderState], node: str, now: datetime
) -> list[ProviderState]:
    """Return the states of idle engines that `node` has registered. They have the architecture of its own.

    Raises:
        AlreadyExists: An ID is taken.
    """
    taken = {state.info.id for state in states}
    for provider in added:
        if provider.id in taken:
            raise AlreadyExists(f"Provider {provider.id} already exists.", where="add", hint="Choose another ID.")
        taken.add(provider.id)
    own = next((state.info.architecture for state in states if state.info.origin == "internal"), "amd64")
    return [_build_state(provider, node, own, now) for provider in added]


def _build_state(provider: SimulatedProvider, node: str, architecture: str, now: datetime) -> ProviderState:
    total = Resources(
        cpu_millis=provider.cpu_millis,
        memory_bytes=provider.memory_bytes,
        storage_bytes=provider.storage_bytes,
        gpu_millis=provider.gpus * WHOLE_DEVICE_MILLIS,
    )
    gpus = tuple(
        Device(id=f"gpu{n}", model=provider.gpu_model, memory_bytes=provider.gpu_memory_bytes)
        for n in range(provider.gpus)
    )
    info = ProviderInfo(
        id=provider.id,
        name=provider.id,
        type="docker",
        origin="external",
        home=node,
        region=provider.region,
        architecture=architecture,
        labels=provider.labels,
        capabilities=_DOCKER_CAPABILITIES.model_copy(update={"gpu": bool(gpus), "port_forwarding": True}),
    )
    return ProviderState(
        info=info,
        status="active",
        capacity=Capacity(total=total, used=Resources(), available=total, devices=gpus),
        health=ProviderHealth(reachable=True),
        seen_at=now,
        pools=provider.pools,
    )
