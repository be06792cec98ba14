"""Volume identity across revisions (decision 0085).

A declaration says who mounts a volume and where. Earlier revisions say under which key its data is stored. Data is
never copied: a renamed volume keeps its key.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count

from iarnet.models.component import Component, EnvVar, ImageVolumes, Volume
from iarnet.models.volume import (
    build_declared_volume_key,
    build_image_volume_key,
    build_volume_key,
    parse_image_volume_key,
)
from iarnet.planning.data_location import is_volume_of
from iarnet.secrets.base import app_secret_prefix

_Mounts = Sequence[tuple[Component, Volume]]


@dataclass(frozen=True)
class ImageChange:
    """The `VOLUME` paths of a component's old and new image. `after` is None until that is built or pulled."""

    before: Collection[str]
    after: Collection[str] | None


@dataclass(frozen=True)
class VolumeHistory:
    """The past components and existing volumes of an application.

    Attributes:
        current: The components that run or ran last.
        earlier: The components of other revisions, the most relevant first.
        stored: The keys of the volumes that exist.
        image_paths: The paths that the image declares with `VOLUME`, by the name of each new component that drops a
            mount.
        image_changes: The changes of image, by the name of each new component whose data may depend on one.
    """

    current: Sequence[Component] = ()
    earlier: Sequence[Component] = ()
    stored: Collection[str] = ()
    image_paths: Mapping[str, Collection[str]] = field(default_factory=dict)
    image_changes: Mapping[str, ImageChange] = field(default_factory=dict)


@dataclass(frozen=True)
class VolumeChanges:
    """Phrases about volumes for the plan. Those in `unconfirmed` need the user's confirmation."""

    notes: tuple[str, ...] = ()
    unconfirmed: tuple[str, ...] = ()


def find_predecessors(components: Sequence[Component], before: Sequence[Component]) -> dict[str, Component]:
    """Map component names to the components in `before` that they continue.

    A new component continues a removed one if they resemble each other and nothing else does equally.
    """
    old = {component.name: component for component in before}
    found = {c.name: old.pop(c.name) for c in components if c.name in old}
    for describe in _RESEMBLANCES:
        added = _group(describe, (c for c in components if c.name not in found))
        for traits, removed in _group(describe, old.values()).items():
            if traits and len(removed) == len(added.get(traits, ())) == 1:
                found[added[traits][0].name] = old.pop(removed[0].name)
    return found


def assign_volume_keys(components: Sequence[Component], history: VolumeHistory) -> tuple[Component, ...]:
    """Return `components` with each volume, declared or not, assigned to the key under which its data is stored."""
    predecessors = find_predecessors(components, history.current)
    for component in history.earlier:
        if any(c.name == component.name for c in components):
            predecessors.setdefault(component.name, component)
    owners = _assign_image_volume_owners(components, predecessors)
    groups: dict[str, list[tuple[Component, Volume]]] = defaultdict(list)
    for component in components:
        for volume in component.volumes:
            groups[build_declared_volume_key(component.name, volume)].append((component, volume))
    keys = _KeyMatcher(history, predecessors, owners).match(groups)

    def with_key(component: Component, volume: Volume) -> Volume:
        declared = build_declared_volume_key(component.name, volume)
        # A mounted directory stays seeded when its last committed file is deleted, so that the file goes away.
        before = predecessors[component.name].volumes if component.name in predecessors else ()
        was_seeded = any((old.name, old.path, old.seed) == (volume.name, volume.path, "directory") for old in before)
        seed = volume.seed or ("directory" if was_seeded else None)
        return volume.model_copy(update={"key": keys[declared] if keys[declared] != declared else None, "seed": seed})

    def with_keys(component: Component) -> Component:
        owner = owners[component.name]
        inherited = _inherit_image_volumes(component, predecessors.get(component.name), history, {*keys.values()})
        image_volumes = ImageVolumes(
            owner=owner if owner != component.name else None,
            keys={path: key for path, key in inherited if key != build_image_volume_key(owner, 0, path)},
        )
        volumes = tuple(with_key(component, volume) for volume in component.volumes)
        return component.model_copy(update={"volumes": volumes, "image_volumes": image_volumes})

    return tuple(map(with_keys, components))


def keep_generated_secrets(
    app: str, components: Sequence[Component], provided: Collection[str]
) -> tuple[Component, ...]:
    """Refer to a renamed component's generated secrets by their first names: a database stores its password.

    The keys of `components` must be assigned. `provided` names the user's own secrets, which are left alone.
    """
    prefix = app_secret_prefix(app)
    owners = {f"{prefix}/{c.name}": f"{prefix}/{c.image_volumes.owner}" for c in components if c.image_volumes.owner}

    def rename(variable: EnvVar) -> EnvVar:
        scope, _, name = (variable.secret or "").rpartition("/")
        is_renamed = scope in owners and variable.secret not in provided
        return variable.model_copy(update={"secret": f"{owners[scope]}/{name}"}) if is_renamed else variable

    return tuple(c.model_copy(update={"env": tuple(map(rename, c.env))}) for c in components)


def describe_volume_changes(components: Sequence[Component], history: VolumeHistory) -> VolumeChanges:
    """Describe the data that `components`, with assigned keys, carry over under new names or leave behind.

    Leaving data behind needs confirmation if its component continues without it, or if a component or volume is added
    that may have been meant to get it.
    """
    predecessors = find_predecessors(components, history.current)
    successors = {predecessors[c.name].name: c for c in components if c.name in predecessors}
    mounted = {key for key in history.stored if any(_is_mounted(c, key, history) for c in components)}
    adds_volume = any(build_volume_key(c.name, v) not in history.stored for c in components for v in c.volumes)
    adds_component = len(predecessors) < len(components)
    notes: dict[str, str] = {}
    unconfirmed: dict[str, str] = {}
    for old in history.current:
        new = successors.get(old.name)
        volumes = {build_volume_key(old.name, volume): volume for volume in old.volumes}
        paths = {key: path for path, key in old.image_volumes.keys.items()} | {k: v.path for k, v in volumes.items()}
        for key in sorted(key for key in history.stored if is_volume_of(old, key)):
            place = f"volume {key} ({paths.get(key, 'declared by the image')} in {old.name})"
            is_data = key not in volumes or not volumes[key].concurrent
            if key in mounted:
                if new and any(v.path == paths.get(key) and _is_other(new, v, key, history) for v in new.volumes):
                    unconfirmed[key] = f"{place} is replaced with an empty volume there"
                elif new and (new.name != old.name or _is_renamed(new, key, volumes.get(key))):
                    notes[key] = f"{new.name} keeps the contents of {place}"
            elif new and key not in paths and not _covers_image_volume(new, key, old.replicas):
                continue  # the volume of a replica that is scaled away
            else:
                is_unclear = adds_volume or (is_data and (new is not None or adds_component))
                (unconfirmed if is_unclear else notes)[key] = f"{place} is left behind with its contents"
        if new and (change := history.image_changes.get(new.name)):
            for path, key in _list_image_dependent_volumes(new, old, change, history):
                text = f"volume {key} ({path} in {old.name}) is left behind with its contents"
                if change.after is None:
                    # Confirming every build would teach users to always confirm, so only a removed mount needs it.
                    reason = "unless the new image, which is not built or pulled yet, declares that path with VOLUME"
                    (unconfirmed if key in volumes else notes)[key] = f"{text} {reason}"
                elif path not in change.after:
                    unconfirmed[key] = f"{text}, because the new image does not declare that path with VOLUME"
    if not history.current:  # the application may have been deleted with its volumes kept
        left = {key: f"volume {key} is left behind with its contents" for key in sorted({*history.stored} - mounted)}
        (unconfirmed if adds_volume or not mounted else notes).update(left)
    return VolumeChanges(
        notes=tuple(text for key, text in notes.items() if key not in unconfirmed),
        unconfirmed=tuple(unconfirmed[key] for key in sorted(unconfirmed)),
    )


def find_unmounted_paths(component: Component, predecessor: Component) -> dict[str, str]:
    """Return the predecessor's keys by path, for the directories at which `component` mounts nothing."""
    taken = {*(volume.path for volume in component.volumes), *component.container.tmpfs}
    declared = {v.path: build_volume_key(predecessor.name, v) for v in predecessor.volumes if v.seed != "file"}
    return {path: key for path, key in (predecessor.image_volumes.keys | declared).items() if path not in taken}


class _KeyMatcher:
    """Gives each declared volume the best existing key that no other has, or else a new one."""

    def __init__(
        self, history: VolumeHistory, predecessors: Mapping[str, Component], owners: Mapping[str, str]
    ) -> None:
        self._history = history
        self._predecessors = predecessors
        self._owners = owners
        self._current = {build_volume_key(c.name, v) for c in history.current for v in c.volumes}

    def match(self, groups: Mapping[str, _Mounts]) -> dict[str, str]:
        """Map declared keys to actual ones. `groups` holds the mounts of each declared key."""
        keys: dict[str, str] = {}
        rules = (self._by_own_name, self._by_name, self._by_earlier_name, self._by_path, self._by_image_path)
        for rule in (*rules, self._by_new_name):
            for declared, mounts in groups.items():
                free = (key for c, volume in mounts for key in rule(c, volume) if key not in keys.values())
                if declared not in keys and (key := next(free, None)):
                    keys[declared] = key
        return keys

    def _list_previous(self, component: Component, volume: Volume) -> list[tuple[Volume, str]]:
        """Return the predecessor's volumes and keys. A volume holds either a directory or a single file for good."""
        old = self._predecessors.get(component.name)
        same_kind = [v for v in old.volumes if (v.seed == "file") == (volume.seed == "file")] if old else []
        return [(each, build_volume_key(old.name, each)) for each in same_kind if old]

    def _by_own_name(self, component: Component, volume: Volume) -> Iterable[str]:
        previous = self._list_previous(component, volume)
        return (key for old, key in previous if old.name == volume.name and not old.owner_component)

    def _by_name(self, component: Component, volume: Volume) -> Iterable[str]:
        return (key for old, key in self._list_previous(component, volume) if old.name == volume.name)

    def _by_earlier_name(self, component: Component, volume: Volume) -> Iterable[str]:
        declared = build_declared_volume_key(component.name, volume)
        mounts = ((c.name, old) for c in self._history.earlier for old in c.volumes)
        keys = (build_volume_key(*mount) for mount in mounts if build_declared_volume_key(*mount) == declared)
        return (key for key in keys if key in self._history.stored and key not in self._current)

    def _by_path(self, component: Component, volume: Volume) -> Iterable[str]:
        return (key for old, key in self._list_previous(component, volume) if old.path == volume.path)

    def _by_image_path(self, component: Component, volume: Volume) -> Iterable[str]:
        old = self._predecessors.get(component.name)
        key = old.image_volumes.keys.get(volume.path) if old else None
        key = key or build_image_volume_key(self._owners[component.name], 0, volume.path)
        return [key] if key in self._history.stored and volume.seed != "file" else []

    def _by_new_name(self, component: Component, volume: Volume) -> Iterable[str]:
        return _number(build_declared_volume_key(component.name, volume))


def _assign_image_volume_owners(
    components: Sequence[Component], predecessors: Mapping[str, Component]
) -> dict[str, str]:
    """Return the name in the keys of each component's image volumes. A new one may find its own name taken."""
    owners: dict[str, str] = {}
    for name, old in predecessors.items():
        if (owner := old.image_volumes.owner or old.name) not in owners.values():
            owners[name] = owner
    for name in (c.name for c in components if c.name not in owners):
        owners[name] = next(each for each in _number(name) if each not in owners.values())
    return owners


def _inherit_image_volumes(
    component: Component, predecessor: Component | None, history: VolumeHistory, taken: Collection[str]
) -> list[tuple[str, str]]:
    """Return the paths and keys of formerly declared volumes that the image's `VOLUME` paths keep in use."""
    if predecessor is None:
        return []
    declared = {*history.image_paths.get(component.name, ()), *predecessor.image_volumes.keys}
    unmounted = find_unmounted_paths(component, predecessor)
    return [(path, key) for path, key in unmounted.items() if path in declared and key not in taken]


def _list_image_dependent_volumes(
    component: Component, predecessor: Component, change: ImageChange, history: VolumeHistory
) -> Iterator[tuple[str, str]]:
    """Yield the paths and keys of the volumes that `component` keeps only if its image has the old `VOLUME` paths."""
    taken = {*(volume.path for volume in component.volumes), *component.container.tmpfs}
    declared = {build_volume_key(component.name, volume) for volume in component.volumes}
    unmounted = find_unmounted_paths(component, predecessor)
    owner = predecessor.image_volumes.owner or predecessor.name
    for path in sorted({*change.before} - taken):
        key = unmounted.get(path) or build_image_volume_key(owner, 0, path)
        if key in history.stored and key not in declared:
            yield path, key


def _is_mounted(component: Component, key: str, history: VolumeHistory) -> bool:
    """Return whether the component will mount the volume, taking its image's paths to be unchanged."""
    if any(build_volume_key(component.name, volume) == key for volume in component.volumes):
        return True
    if not is_volume_of(component, key) or _covers_image_volume(component, key, component.replicas):
        return False
    # The key of an image volume that was declared meanwhile stays in use only if the image still has the path.
    owner = component.image_volumes.owner or component.name
    paths = {v.path for c in history.current for v in c.volumes if v.key == key and parse_image_volume_key(key)}
    known = history.image_paths.get(component.name, ())
    return not paths or any(path in known and build_image_volume_key(owner, 0, path) == key for path in paths)


def _covers_image_volume(component: Component, key: str, replicas: int) -> bool:
    """Return whether the component mounts something else at the path of an image volume."""
    owner = component.image_volumes.owner or component.name
    paths = (*(volume.path for volume in component.volumes), *component.container.tmpfs)
    return any(build_image_volume_key(owner, replica, path) == key for path in paths for replica in range(replicas))


def _is_other(component: Component, volume: Volume, key: str, history: VolumeHistory) -> bool:
    return (other := build_volume_key(component.name, volume)) != key and other not in history.stored


def _is_renamed(component: Component, key: str, old: Volume | None) -> bool:
    name = next((v.name for v in component.volumes if build_volume_key(component.name, v) == key), None)
    return name != (old.name if old else None)


def _number(name: str) -> Iterator[str]:
    """Yield `name`, then variants that no declaration can have."""
    yield name
    yield from (f"{name}_{number}" for number in count(2))


def _group(
    describe: Callable[[Component], Hashable], components: Iterable[Component]
) -> dict[Hashable, list[Component]]:
    groups: dict[Hashable, list[Component]] = defaultdict(list)
    for component in components:
        groups[describe(component)].append(component)
    return groups


def _describe_origin(component: Component) -> Hashable:
    """Return the image or Dockerfile that a component comes from. Bind mounts follow the first line of the latter."""
    build = component.build
    if build is None:
        return f"FROM {component.image}"
    first = (build.dockerfile_inline or "").partition("\n")[0]
    is_image = first and component.language is None and build.context == "."
    return first if is_image else (build.context, build.dockerfile, build.target, first)


def _describe_mounts(component: Component) -> Hashable:
    return frozenset((volume.name, volume.path) for volume in component.volumes)


_RESEMBLANCES: tuple[Callable[[Component], Hashable], ...] = (
    lambda c: (_describe_origin(c), _describe_mounts(c), c.command, c.start_command),
    _describe_mounts,
    lambda c: (_describe_origin(c), frozenset(volume.path for volume in c.volumes)),
)
"""Traits that a renamed component may share with its predecessor, strongest first. Empty traits never match."""
