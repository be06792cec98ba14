"""Named volumes, which outlive the instances that use them."""

from functools import partial
from typing import Any

import docker

from iarnet.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.errors import Conflict, SpecMismatch
from iarnet.models.instance import InstanceSpec
from iarnet.providers.docker.container_spec import VolumeMount, list_volume_mounts, volume_labels
from iarnet.providers.docker.names import DockerNames


class DockerVolumes:
    """Creates and removes the named volumes on one engine."""

    def __init__(self, engine: DockerEngineClient, names: DockerNames) -> None:
        self._engine = engine
        self._names = names

    async def ensure(self, spec: InstanceSpec) -> list[VolumeMount]:
        """Create the missing volumes of the spec and of its image, and return their mounts.

        Raises:
            SpecMismatch: An unmanaged volume has the same name.
        """
        image = await self._engine.inspect_image(spec.image) or {}
        mounts = list_volume_mounts(spec, (image.get("Config") or {}).get("Volumes") or ())
        for mount in mounts:
            component, _, short = mount.key.partition("/")
            name = self._names.volume(spec.app, component, short)
            labels = volume_labels(self._names.owner, spec.app, component)
            # If the volume exists, the engine returns it with its existing labels.
            created = await self._engine.call(partial(_create, name=name, labels=labels))
            _require_labels(name, created["Labels"], labels)
        return mounts

    async def remove(self, app: str, volume: str) -> None:
        """Remove the volume `{component}/{volume}` if it exists. Raises `Conflict` if it is in use."""
        component, _, short = volume.partition("/")
        name = self._names.volume(app, component, short)
        existing = await none_if_not_found(self._engine.query(lambda c: c.inspect_volume(name)))
        if existing is None:
            return
        _require_labels(name, existing["Labels"], volume_labels(self._names.owner, app, component))
        try:
            await none_if_not_found(self._engine.call(lambda c: c.remove_volume(name)))
        except Conflict as e:
            raise Conflict(f"Volume {name} is in use.", hint="Remove the instances that use it first.") from e


def _create(client: docker.APIClient, name: str, labels: dict[str, str]) -> dict[str, Any]:
    created: dict[str, Any] = client.create_volume(name, labels=labels)
    return created


def _require_labels(name: str, actual: dict[str, str] | None, expected: dict[str, str]) -> None:
    if any((actual or {}).get(key) != value for key, value in expected.items()):
        raise SpecMismatch(
            f"Volume {name} already exists and was not created for this component.",
            hint=f"Check its contents. `docker volume rm {name}` deletes it with all its data.",
        )
