"""Volume ownership across revisions.

A declaration says who mounts a volume; the last revision says where its data is.
"""

from collections import defaultdict
from collections.abc import Sequence

from iarnet.models.component import Component, Volume


def preserve_volume_owners(components: Sequence[Component], before: Sequence[Component]) -> tuple[Component, ...]:
    """Return `components` with each volume assigned to the component under whose name its data is stored.

    The owner stays the same even if it was renamed or another component now mounts the volume first. `before` are the
    components that run or ran last.
    """
    mounts: dict[tuple[str, str], list[tuple[Component, Volume]]] = defaultdict(list)
    for component in components:
        for volume in component.volumes:
            mounts[_owner(component, volume), volume.name].append((component, volume))
    existing = _ExistingVolumes(components, before)
    owners = {key: existing.owner(key[0], sharing) for key, sharing in mounts.items()}

    def with_owner(component: Component, volume: Volume) -> Volume:
        owner = owners[_owner(component, volume), volume.name]
        return volume.model_copy(update={"owner_component": owner if owner != component.name else None})

    return tuple(c.model_copy(update={"volumes": tuple(with_owner(c, v) for v in c.volumes)}) for c in components)


class _ExistingVolumes:
    """Index of the components that own the existing volume data."""

    def __init__(self, components: Sequence[Component], before: Sequence[Component]) -> None:
        self._names = {component.name for component in components}
        self._before = {c.name: {(v.name, v.path): _owner(c, v) for v in c.volumes} for c in before}
        self._removed_owners: dict[tuple[str, str], set[str]] = defaultdict(set)
        for name in self._before.keys() - self._names:
            for mount, owner in self._before[name].items():
                self._removed_owners[mount].add(owner)

    def owner(self, declared: str, sharing: Sequence[tuple[Component, Volume]]) -> str:
        """Return the owner of the volume that `sharing` mount.

        A component that stopped sharing keeps its own data.
        """
        found = [self._previous_owner(component.name, (volume.name, volume.path)) for component, volume in sharing]
        sharers = {component.name for component, _ in sharing}
        return next((owner for owner in found if owner and (owner in sharers or owner not in self._names)), declared)

    def _previous_owner(self, component: str, mount: tuple[str, str]) -> str:
        """Return a mount's previous owner. A new component may be a removed one under a new name."""
        if component in self._before:
            return next((owner for (name, _), owner in self._before[component].items() if name == mount[0]), "")
        candidates = self._removed_owners[mount]
        return next(iter(candidates)) if len(candidates) == 1 else ""


def _owner(component: Component, volume: Volume) -> str:
    return volume.owner_component or component.name
