"""The description that a node advertises to its peers.

Every change of it is sent to every node, so measurements are quantized and change only with hysteresis.
"""

from collections.abc import Sequence
from itertools import islice

import psutil

from iarnet import __version__
from iarnet.config.sections import is_loopback, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.network import MAX_ADVERTISED_PROVIDERS, AdvertisedProvider, NodeInfo, NodeLoad
from iarnet.models.peer_workloads import describe_shared_capabilities, is_offered
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.scheduling.placement.capacity import free_resources, select_distinct_machines
from iarnet.scheduling.placement.devices import mark_used
from iarnet.store.base import Store

_STEPS = 10
# More than half a step, so that a value that oscillates around the midpoint of two steps stays at one of them.
_HYSTERESIS_STEPS = 0.75
_MIN_LOAD_UPDATE_GAP_S = 10.0
_LOAD_UPDATE_GAP_PER_PEER_S = 2.0
_MAX_TEXT_LENGTH = 255
_MAX_LABELS = 32


async def describe_node(
    settings: Settings,
    store: Store,
    *,
    node_id: str,
    address: str = "",
    join_address: str = "",
    is_admin: bool = False,
    allow_remote_access: bool = True,
    models: Sequence[str] = (),
    previous: NodeInfo | None = None,
) -> NodeInfo:
    """Measure this machine and return the node's description, with the providers whose home it is.

    Args:
        settings: The source of the node's name, region and datacenter.
        store: The source of the providers' states and leases.
        node_id: The UUID derived from the node's key.
        address: The `host:port` at which peers reach the node, or empty.
        join_address: The `host:port` at which the node issues certificates, or empty.
        is_admin: Whether the node holds the key of the network's CA.
        allow_remote_access: Whether to advertise providers and models.
        models: The AI models that answer on this node and are offered to members.
        previous: The last result. Its measurements are kept unless they are off by three quarters of a step.

    Raises:
        StoreUnavailable: The database does not respond.
    """
    known = await store.providers.list_states()
    states = [state for state in known if state.info.origin != "discovered"]
    allocations = sum([len(await store.ledger.list_leases(state.info.id)) for state in states])
    own = select_distinct_machines([state for state in states if state.info.origin == "internal"])
    lendable = (state for state in states if not state.info.is_cloud_machine)
    offered = [state for state in lendable if is_offered(state.info.capabilities, settings.sharing.workloads)]
    memory, cores = psutil.virtual_memory(), psutil.cpu_count() or 1
    last = previous.load if previous else None
    cpu_percent = quantize(psutil.getloadavg()[0] / cores * 100, 100, round(last.cpu * 100) if last else None)
    return NodeInfo(
        id=node_id,
        name=settings.node_name,
        address=address,
        join_address=join_address,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        mode="Master" if is_admin else "Slave",
        allow_remote_access=allow_remote_access,
        version=__version__,
        resources=Resources(
            cpu_millis=cores * 1000,
            memory_bytes=memory.total,
            storage_bytes=sum(s.capacity.total.storage_bytes for s in own),
            gpu_millis=sum(s.capacity.total.gpu_millis for s in own),
        ),
        load=NodeLoad(
            cpu=cpu_percent / 100,
            available_memory_bytes=quantize(
                memory.available, memory.total, last.available_memory_bytes if last else None
            ),
            active_allocations=allocations,
        ),
        supported_models=tuple(models) if allow_remote_access else (),
        providers=_advertise_providers(offered, address, previous, settings) if allow_remote_access else (),
    )


def differs_beyond_load(first: NodeInfo, second: NodeInfo) -> bool:
    """Return whether two descriptions differ in more than their load and free capacity."""
    return _strip_load(first) != _strip_load(second)


def get_update_gap_s(published: NodeInfo, current: NodeInfo, peer_count: int) -> float:
    """Return how many seconds after `published` a changed description may be advertised.

    Every update reaches every node, so the gap between load updates grows with the network. All nodes together then
    send at most one every two seconds.
    """
    if differs_beyond_load(published, current):
        return 0.0
    return max(_MIN_LOAD_UPDATE_GAP_S, _LOAD_UPDATE_GAP_PER_PEER_S * peer_count)


def check_node_id(settings: Settings, node_id: str) -> None:
    """Check that `agent.node_id` is empty or equals the ID derived from the node's key.

    Raises:
        InvalidConfig: The IDs differ.
    """
    expected = settings.agent.node_id
    if expected and expected.lower() != node_id:
        raise InvalidConfig(
            f"`agent.node_id` is {expected}, but the ID derived from this node's key is {node_id}.",
            where="agent.node_id",
            hint=f"An ID cannot be chosen. Remove the key, set it to {node_id}, or use that node's data directory.",
        )


def quantize(value: float, total: int, previous: int | None = None) -> int:
    """Round `value` to a tenth of `total`, at most `total`. Return `previous` if it is still close enough."""
    if total <= 0:
        return 0
    value, step = min(value, total), total / _STEPS
    if previous is not None and previous <= total and abs(value - previous) < _HYSTERESIS_STEPS * step:
        return previous
    return round(value / step) * total // _STEPS


def _advertise_providers(
    states: Sequence[ProviderState], address: str, previous: NodeInfo | None, settings: Settings
) -> tuple[AdvertisedProvider, ...]:
    last = {provider.id: provider.available for provider in previous.providers} if previous else {}
    node_host = parse_address(address).host if address else ""
    return tuple(
        _advertise_provider(s, node_host, last.get(s.info.id), settings) for s in states[:MAX_ADVERTISED_PROVIDERS]
    )


def _advertise_provider(
    state: ProviderState, node_host: str, last: Resources | None, settings: Settings
) -> AdvertisedProvider:
    info, total, free = state.info, state.capacity.total, free_resources(state)
    available = {
        key: quantize(getattr(free, key), getattr(total, key), getattr(last, key) if last else None)
        for key in ("cpu_millis", "memory_bytes", "storage_bytes")
    }
    share = settings.sharing.to_resources()
    labels = ((k, v) for k, v in sorted(info.labels.items()) if max(len(k), len(v)) <= _MAX_TEXT_LENGTH)
    return AdvertisedProvider(
        id=info.id,
        name=info.name[:_MAX_TEXT_LENGTH],
        type=info.type,
        # To a peer, `localhost` would mean its own machine.
        host=(info.public_host or (node_host if node_host and is_loopback(info.host) else info.host))[
            :_MAX_TEXT_LENGTH
        ],
        port=info.port,
        machine=info.machine[:_MAX_TEXT_LENGTH],
        status=state.status,
        is_cordoned=state.is_cordoned,
        architecture=info.architecture[:_MAX_TEXT_LENGTH],
        labels=dict(islice(labels, _MAX_LABELS)),
        capabilities=describe_shared_capabilities(
            info.capabilities,
            share,
            settings.docker.port_range,
            builds=settings.sharing.builds and info.type in ("docker", "vm"),
        ),
        attributes=info.attributes,
        share=share,
        total=total,
        # GPUs are reserved, not measured, so their number does not fluctuate.
        available=Resources(**available, gpu_millis=free.gpu_millis),
        # Utilization swings between idle and busy, which no hysteresis would absorb.
        devices=tuple(d.without_measurements() for d in mark_used(state.capacity.devices, state.granted)),
        device_share=settings.sharing.devices if state.capacity.devices else {},
    )


def _strip_load(info: NodeInfo) -> NodeInfo:
    providers = tuple(
        each.model_copy(update={"available": Resources(), "devices": mark_used(each.devices, ())})
        for each in info.providers
    )
    return info.model_copy(update={"load": NodeLoad(), "providers": providers})
