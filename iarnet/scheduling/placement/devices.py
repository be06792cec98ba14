"""Selection of specific devices. The ledger and placement use the same functions, so they agree (decision 0150)."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS, Device, DeviceGrant, DeviceNeeds, is_grantable_amount
from iarnet.models.instance import Instance
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size

_LISTED_MODELS = 4


class DeviceAllocator:
    """The free part of each device of one provider, which `allocate` reduces.

    A provider that lists no GPUs may still count them, as a cluster does. It gets no grants for them.
    """

    def __init__(self, devices: Sequence[Device], granted: Iterable[DeviceGrant] = ()) -> None:
        self._devices = devices
        self._lists_gpus = any(device.kind == GPU for device in devices)
        self._free = {device.id: WHOLE_DEVICE_MILLIS - device.used_millis for device in devices}
        self._subtract(granted)

    def get_free_millis(self, device: Device) -> int:
        """Return the thousandths of a device that can still be granted: none if it is unhealthy."""
        return max(0, self._free[device.id]) if device.is_healthy else 0

    def allocate(self, gpu_millis: int, needs: DeviceNeeds) -> tuple[DeviceGrant, ...] | None:
        """Take the devices for one instance, or return None and take nothing.

        The choice is the best fit: the fullest device with room, then the one with the least memory, then by ID. A
        device that is occupied although nothing of it is granted is used by another program, and comes last.
        """
        if not is_grantable_amount(gpu_millis) and self._lists_gpus:
            return None
        if not self._lists_gpus and (needs.gpu_models or needs.gpu_memory_bytes):
            return None
        grants: list[DeviceGrant] = []
        for kind, millis in self._list_amounts(gpu_millis, needs).items():
            if (chosen := self._choose(self._list_suitable(kind, millis, needs), millis)) is None:
                return None
            grants += chosen
        self._subtract(grants)
        return tuple(grants)

    def describe_shortage(self, gpu_millis: int, needs: DeviceNeeds) -> str:
        """Return why `allocate` fails for these arguments."""
        if not is_grantable_amount(gpu_millis):
            return _describe_invalid_amount(gpu_millis)
        for kind, millis in self._list_amounts(gpu_millis, needs).items():
            if self._choose(suitable := self._list_suitable(kind, millis, needs), millis) is None:
                wanted = _describe_gpu_needs(needs) if kind == GPU else ""
                return (
                    f"{kind} {format_milli_units(millis)}{wanted} requested, {self._describe_supply(kind, suitable)}"
                )
        return f"gpu{_describe_gpu_needs(needs)} requested, but the provider lists no GPUs to choose from"

    def _list_amounts(self, gpu_millis: int, needs: DeviceNeeds) -> dict[str, int]:
        others = {kind: count * WHOLE_DEVICE_MILLIS for kind, count in sorted(needs.counts.items())}
        return {GPU: gpu_millis, **others} if gpu_millis and self._lists_gpus else others

    def _list_suitable(self, kind: str, millis: int, needs: DeviceNeeds) -> list[Device]:
        same = [device for device in self._devices if device.kind == kind]
        if kind != GPU:
            return same
        # A CUDA process can use only one MIG instance (NVIDIA MIG User Guide, "CUDA Device Enumeration").
        return [d for d in same if needs.accepts_gpu(d) and not (d.parent_id and millis > WHOLE_DEVICE_MILLIS)]

    def _choose(self, suitable: Iterable[Device], millis: int) -> list[DeviceGrant] | None:
        each = min(millis, WHOLE_DEVICE_MILLIS)
        fitting = [device for device in suitable if self.get_free_millis(device) >= each]
        if len(fitting) < (count := millis // each):
            return None
        fitting.sort(key=lambda d: (self._is_used_by_others(d), self._free[d.id], d.memory_bytes, d.id))
        return [DeviceGrant(device_id=device.id, kind=device.kind, millis=each) for device in fitting[:count]]

    def _is_used_by_others(self, device: Device) -> bool:
        return device.is_occupied and self._free[device.id] == WHOLE_DEVICE_MILLIS

    def _describe_supply(self, kind: str, suitable: Sequence[Device]) -> str:
        if not suitable:
            models = Counter(_describe_device(device) for device in self._devices if device.kind == kind)
            listed = ", ".join(f"{count} x {model}" for model, count in models.most_common(_LISTED_MODELS))
            return f"provider has {listed or 'none'}"
        amounts = Counter(free for device in suitable if (free := self.get_free_millis(device)))
        if amounts.total() > 1 and set(amounts) != {WHOLE_DEVICE_MILLIS}:
            parts = (f"{n} x {format_milli_units(free)}" for free, n in sorted(amounts.items(), reverse=True))
            supply = f"{' and '.join(parts)} free on different GPUs"
        else:
            supply = f"{format_milli_units(sum(amounts.elements()))} free"
        broken = next((device for device in suitable if not device.is_healthy), None)
        return f"{supply} ({broken.id} is unhealthy: {broken.problem.removesuffix('.')})" if broken else supply

    def _subtract(self, grants: Iterable[DeviceGrant]) -> None:
        for grant in grants:
            if grant.device_id in self._free:
                self._free[grant.device_id] -= grant.millis


def describe_device_shortage(demands: Sequence[PlacementDemand], state: ProviderState) -> str:
    """Return why a provider's devices do not suffice for all replicas of the demands, or "" if they do.

    The total amount of GPU is checked with the other resources.
    """
    if not (needy := [d for d in demands if d.replicas and (d.resources.gpu_millis or d.devices)]):
        return ""
    if refusal := _describe_counted_gpu_refusal(needy, state) or _describe_peer_limit(needy, state):
        return refusal
    allocator = DeviceAllocator(state.capacity.devices, state.granted)
    # Largest first, which is the order of the ledger.
    for demand in sorted(needy, key=lambda demand: -demand.resources.gpu_millis):
        for placed in range(demand.replicas):
            if allocator.allocate(demand.resources.gpu_millis, demand.devices) is None:
                shortage = allocator.describe_shortage(demand.resources.gpu_millis, demand.devices)
                replicas = f": {placed} of {demand.replicas} replicas of {demand.component} fit"
                return shortage + (replicas if demand.replicas > 1 else "")
    return ""


def grant_devices(state: ProviderState, gpu_millis: int, needs: DeviceNeeds) -> ProviderState:
    """Return the state after the ledger has picked the devices for one instance; unchanged if they do not fit."""
    if not (state.capacity.devices and (gpu_millis or needs)):
        return state
    grants = DeviceAllocator(state.capacity.devices, state.granted).allocate(gpu_millis, needs)
    return state.model_copy(update={"granted": (*state.granted, *grants)}) if grants else state


def release_devices(state: ProviderState, grants: Iterable[DeviceGrant]) -> ProviderState:
    """Return the state without these grants. Those that it does not have are ignored."""
    if not state.granted:
        return state
    return state.model_copy(update={"granted": tuple((Counter(state.granted) - Counter(grants)).elements())})


def release_instance_devices(state: ProviderState, instances: Iterable[Instance]) -> ProviderState:
    """Return the state without the grants of an application's instances. On a peer, they count as `used_millis`."""
    grants = [grant for each in instances if each.provider_id == state.info.id for grant in each.devices]
    if not (grants and state.info.node_id):
        return release_devices(state, grants)
    sums = sum_granted_millis(grants)
    devices = (
        d.model_copy(update={"used_millis": max(0, d.used_millis - sums[d.id])}) for d in state.capacity.devices
    )
    return state.model_copy(update={"capacity": state.capacity.model_copy(update={"devices": tuple(devices)})})


def sum_free_gpu_millis(state: ProviderState) -> int:
    """Return the thousandths that are free on a provider's healthy GPUs."""
    allocator = DeviceAllocator(state.capacity.devices, state.granted)
    return sum(allocator.get_free_millis(device) for device in state.capacity.devices if device.kind == GPU)


def sum_granted_millis(grants: Iterable[DeviceGrant]) -> Mapping[str, int]:
    """Return the granted thousandths by device ID; zero for any other ID."""
    sums = Counter[str]()
    for grant in grants:
        sums[grant.device_id] += grant.millis
    return sums


def mark_used(devices: Iterable[Device], grants: Iterable[DeviceGrant]) -> tuple[Device, ...]:
    """Return an owner's devices as a peer sees them, with `used_millis` set to the sum of these grants."""
    sums = sum_granted_millis(grants)
    return tuple(d.model_copy(update={"used_millis": min(sums[d.id], WHOLE_DEVICE_MILLIS)}) for d in devices)


def _describe_counted_gpu_refusal(demands: Sequence[PlacementDemand], state: ProviderState) -> str:
    """Refuse shares where GPUs are only counted: a cluster's device plugin hands out whole ones."""
    capacity = state.capacity
    has_gpus = capacity.total.gpu_millis or "gpu_millis" in capacity.unknown
    if not has_gpus or any(device.kind == GPU for device in capacity.devices):
        return ""
    share = next((millis for d in demands if (millis := d.resources.gpu_millis) % WHOLE_DEVICE_MILLIS), 0)
    return f"gpu {format_milli_units(share)} requested, but the provider has only whole GPUs" if share else ""


def _describe_peer_limit(demands: Sequence[PlacementDemand], state: ProviderState) -> str:
    if not state.info.node_id:
        return ""
    limit_is_zero = state.info.peer_limit is not None and not state.info.peer_limit.gpu_millis
    gpu_millis = sum(demand.resources.gpu_millis * demand.replicas for demand in demands)
    if gpu_millis and limit_is_zero and any(device.kind == GPU for device in state.capacity.devices):
        return f"gpu {format_milli_units(gpu_millis)} requested, but its owner lends none (sharing.gpu)"
    for kind in sorted({kind for demand in demands for kind in demand.devices.counts}):
        needed = sum(demand.devices.counts.get(kind, 0) * demand.replicas for demand in demands)
        held, limit = sum(grant.kind == kind for grant in state.granted), state.info.peer_device_limits.get(kind, 0)
        if held + needed > limit and any(device.kind == kind for device in state.capacity.devices):
            lent = f"{limit} per peer, of which this node holds {held}" if limit else "none"
            return f"{kind} {needed} requested, but its owner lends {lent} (sharing.devices)"
    return ""


def _describe_invalid_amount(gpu_millis: int) -> str:
    return f"gpu {format_milli_units(gpu_millis)} requested, but more than one GPU must be a whole number"


def _describe_gpu_needs(needs: DeviceNeeds) -> str:
    models = f" of model {' or '.join(needs.gpu_models)}" if needs.gpu_models else ""
    return models + (f" with at least {format_size(needs.gpu_memory_bytes)}" if needs.gpu_memory_bytes else "")


def _describe_device(device: Device) -> str:
    memory = f" with {format_size(device.memory_bytes)}" if device.memory_bytes else ""
    return f"{device.model or 'an unnamed model'}{memory}" + (" (MIG, one per instance)" if device.parent_id else "")
