"""The provider that holds a component's data."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.placement import PlacementDemand
from iarnet.models.volume import VolumeRecord, build_volume_key, parse_image_volume_key


def is_volume_of(component: Component, key: str) -> bool:
    """Return whether the component declares the volume, or one of its replicas had it as an image volume."""
    if any(build_volume_key(component.name, volume) == key for volume in component.volumes):
        return True
    if key in component.image_volumes.keys.values():
        return True
    holder = parse_image_volume_key(key)
    owner = component.image_volumes.owner or component.name
    return holder is not None and holder[0] == owner and holder[1] < component.replicas


def find_data_locations(
    component: Component, records: Sequence[VolumeRecord], instances: Sequence[Instance], usable: Collection[str]
) -> dict[int, VolumeRecord]:
    """Return, for each replica that has data, a volume on the provider that holds it.

    If several providers do, the one that was used last counts. A `usable` provider with the replica's newest instance
    takes precedence, because a forced replacement that failed has left an empty volume elsewhere.
    """
    own = [record for record in records if is_volume_of(component, record.key)]
    newest = {
        i.replica: i.provider_id for i in sorted(instances, key=lambda i: i.epoch) if i.component == component.name
    }
    locations: dict[int, VolumeRecord] = {}
    for replica in range(max(1, component.replicas)):
        # Replicas that share a declared volume are never apart.
        if mounted := [r for r in own if component.volumes or _get_replica(r) == replica]:
            provider_id = newest.get(0 if component.volumes else replica)
            in_use = [record for record in mounted if record.provider_id == provider_id and provider_id in usable]
            locations[replica] = max(in_use or mounted, key=lambda record: record.epoch)
    return locations


def pin_demand_to_data(demand: PlacementDemand, locations: Mapping[int, VolumeRecord]) -> PlacementDemand:
    """Return the demand with each replica pinned to the provider of its volume in `locations`."""
    if not locations:
        return demand
    pins = {replica: record.provider_id for replica, record in locations.items()}
    reason = f"its volume {locations[min(locations)].key} is there"
    if len(set(pins.values())) == 1 and len(pins) >= demand.replicas:
        return demand.model_copy(update={"pinned": pins[min(pins)], "pinned_because": reason})
    return demand.model_copy(update={"replica_pins": pins, "pinned_because": "its volumes are there"})


def group_by_shared_volumes(components: Iterable[Component]) -> list[list[str]]:
    """Return the sorted names of the components in groups that are connected by the volumes that they mount."""
    groups: list[tuple[set[str], set[str]]] = []
    for component in components:
        names, keys = {component.name}, {build_volume_key(component.name, volume) for volume in component.volumes}
        for other in [group for group in groups if group[1] & keys]:
            groups.remove(other)
            names, keys = names | other[0], keys | other[1]
        groups.append((names, keys))
    return sorted(sorted(names) for names, _ in groups)


def _get_replica(record: VolumeRecord) -> int:
    """Return the replica of an image volume. Replica 0 keeps the volumes that are no longer declared."""
    holder = parse_image_volume_key(record.key)
    return holder[1] if holder else 0
