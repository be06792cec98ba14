"""Named volumes, which outlive the instances that use them."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any
from weakref import WeakValueDictionary

import docker

from iarnet.errors import Conflict, SpecMismatch, VolumeUnavailable
from iarnet.models.component import SharedMount
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import build_volume_key
from iarnet.providers.claim_home import find_home, has_home_volume, mount_home, read_image_home
from iarnet.providers.container_inputs import VolumeMount, list_volume_mounts
from iarnet.providers.docker.container_spec import list_image_volume_paths, volume_labels
from iarnet.providers.docker.container_user import is_root
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.volume_seeding import (
    SeedResult,
    find_user_home,
    remove_manifest,
    remove_volume,
    seed_volume,
)
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found


class DockerVolumes:
    """Creates and removes the named volumes on one engine."""

    def __init__(self, engine: DockerEngineClient, slow_engine: DockerEngineClient, names: DockerNames) -> None:
        self._engine = engine
        self._slow_engine = slow_engine
        self._names = names
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def ensure(self, spec: InstanceSpec, image: dict[str, Any]) -> tuple[list[VolumeMount], tuple[str, ...]]:
        """Create the missing volumes of the spec and of its image, and deliver the image's files to seeded ones.

        `image` is the engine's description of the spec's image, or empty if the engine does not have it.

        Returns:
            The mounts, and notes for the user about files that were not delivered.

        Raises:
            SpecMismatch: An unmanaged volume has the same name.
            VolumeUnavailable: The volume of a bound resource is not on this engine.
        """
        for shared in spec.mounts:
            await self._require_shared(shared)
        user = spec.user or (image.get("Config") or {}).get("User") or ""
        prepared = {
            build_volume_key(spec.component, volume): volume
            for volume in spec.volumes
            if volume.seed or not (volume.read_only or is_root(user))
        }
        # On this engine, the name of a borrower's image may belong to another image.
        resolved = spec.model_copy(update={"image": image.get("Id", spec.image)})
        mounts: list[VolumeMount] = []
        notes: list[str] = []
        for mount in list_volume_mounts(spec, list_image_volume_paths(image)):
            component, _, short = mount.key.partition("/")
            labels = volume_labels(self._names.owner, spec.app, component)
            volume = prepared.get(mount.key)
            is_seeded = bool(volume and volume.seed)
            async with self._locks.setdefault(self._names.volume(spec.app, component, short), asyncio.Lock()):
                name, _ = await self._find(spec.app, mount.key)
                created = await self._engine.call(partial(_create, name=name, labels=labels, is_seeded=is_seeded))
                _require_labels(name, created["Labels"], labels)
                seed = partial(seed_volume, spec=resolved, volume=volume, name=name, user=user) if volume else None
                result = await self._slow_engine.call(seed) if seed else SeedResult()
            notes += result.notes
            if result.file:
                mounts.append(mount._replace(host_file=f"{created['Mountpoint']}/{result.file}"))
            elif not (volume and volume.seed == "file"):
                mounts.append(mount)
        return mounts, tuple(dict.fromkeys(notes))

    async def place_home(self, spec: InstanceSpec, image: dict[str, Any]) -> InstanceSpec:
        """Return the spec with the home volume of a claim at the home directory of its user."""
        if not has_home_volume(spec):
            return spec
        config = image.get("Config") or {}
        user = spec.user or config.get("User") or ""
        if not (home := find_home(spec, read_image_home(config), user)) and image:
            name = self._names.volume(spec.app, spec.component, "home")
            resolved = spec.model_copy(update={"image": image["Id"]})
            home = await self._slow_engine.call(partial(find_user_home, spec=resolved, name=name, user=user))
        return mount_home(spec, home)

    async def find_names(self, spec: InstanceSpec, mounts: Sequence[VolumeMount]) -> dict[tuple[str, str], str]:
        """Return the engine's names of `mounts` and of the bound resources' volumes, by application and key."""
        keys = [*((spec.app, each.key) for each in mounts), *((each.resource, each.key) for each in spec.mounts)]
        return {key: (await self._find(*key))[0] for key in keys}

    async def remove(self, app: str, volume: str) -> None:
        """Remove the volume `{component}/{volume}` if it exists. Raises `Conflict` if it is in use."""
        name, existing = await self._find(app, volume)
        if existing is None:
            return
        _require_labels(name, existing["Labels"], volume_labels(self._names.owner, app, volume.partition("/")[0]))
        try:
            await self._engine.call(lambda c: remove_volume(c, name))
        except Conflict as e:
            raise Conflict(f"Volume {name} is in use.", hint="Remove the instances that use it first.") from e

    async def _find(self, app: str, key: str) -> tuple[str, dict[str, Any] | None]:
        """Return the name that a volume has or would get, and its description if it exists (decision 0268)."""
        component, _, short = key.partition("/")
        fallback = self._names.fallback_volume(app, component, short)
        # First, because the usual name may have become free since.
        if found := await none_if_not_found(self._engine.query(lambda c: c.inspect_volume(fallback))):
            return fallback, found
        name = self._names.volume(app, component, short)
        found = await none_if_not_found(self._engine.query(lambda c: c.inspect_volume(name)))
        labels, own = (found or {}).get("Labels") or {}, volume_labels(self._names.owner, app, component)
        is_taken = labels.keys() >= own.keys() and not labels.items() >= own.items()
        return (fallback, None) if is_taken else (name, found)

    async def _require_shared(self, mount: SharedMount) -> None:
        """Check that a resource's volume exists, because the engine would create an empty one."""
        component = mount.key.partition("/")[0]
        name, existing = await self._find(mount.resource, mount.key)
        if existing is None:
            hint = f"Check the resource with `iarnet resources show {mount.resource}`."
            raise VolumeUnavailable(f"The volume of {mount.resource} is not on this engine.", where=name, hint=hint)
        _require_labels(name, existing["Labels"], volume_labels(self._names.owner, mount.resource, component))


def _create(client: docker.APIClient, name: str, labels: dict[str, str], is_seeded: bool) -> dict[str, Any]:
    if is_seeded:
        with suppress(docker.errors.NotFound):
            return dict(client.inspect_volume(name))
        remove_manifest(client, name)  # left behind if the volume was removed by hand
    # If the volume exists, the engine returns it with its existing labels.
    created: dict[str, Any] = client.create_volume(name, labels=labels)
    return created


def _require_labels(name: str, actual: dict[str, str] | None, expected: dict[str, str]) -> None:
    if any((actual or {}).get(key) != value for key, value in expected.items()):
        raise SpecMismatch(
            f"Volume {name} already exists and was not created for this component.",
            hint=f"Check its contents. `docker volume rm {name}` deletes it with all its data.",
        )
