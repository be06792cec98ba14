"""The provider that holds a component's data."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.errors import VolumeUnavailable
from iarnet.models.component import Component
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


def select_demands(demands: Mapping[str, PlacementDemand], names: Collection[str]) -> dict[str, PlacementDemand]:
    """Return the named demands. Unpinned ones follow a pinned demand that is left out, to stay on its provider."""
    other = next((d for name, d in demands.items() if d.pinned and name not in names), None)
    pin = {"pinned": other.pinned, "pinned_because": "the application's data is there"} if other else {}
    return {name: demands[name] if demands[name].pinned else demands[name].model_copy(update=pin) for name in names}


def pin_demands_to_data(
    demands: Mapping[str, PlacementDemand],
    components: Iterable[Component],
    records: Sequence[VolumeRecord],
    usable: Collection[str],
) -> dict[str, PlacementDemand]:
    """Return the demands by component name, each pinned to the provider that holds its volumes, if it has any.

    If several providers do, the one where the component runs takes precedence, then the one that was used last.

    Raises:
        VolumeUnavailable: That provider is not in `usable`. On any other, the component would start without its data.
    """
    pinned = dict(demands)
    for component in components:
        demand = demands[component.name]
        own = [record for record in records if is_volume_of(component, record.key)]
        if not own:
            continue
        record = max([r for r in own if r.provider_id == demand.pinned] or own, key=lambda r: r.epoch)
        if record.provider_id not in usable:
            raise VolumeUnavailable(
                f"The data of {component.name} (volume {record.key}) is on provider {record.provider_id}, which is "
                "unavailable.",
                where=record.provider_id,
                component=component.name,
                hint=f"Restore {record.provider_id}. To give up the data instead, run `iarnet volumes rm "
                f"{record.app}/{record.key} --force` and deploy again.",
            )
        reason = f"its volume {record.key} is there"
        pinned[component.name] = demand.model_copy(update={"pinned": record.provider_id, "pinned_because": reason})
    return pinned
