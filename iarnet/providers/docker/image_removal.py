"""Removal of one installation's images and build cache from an engine that others may use too."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any

from iarnet.errors import Conflict, ImageUnavailable, NotFound
from iarnet.models.image import is_locally_built
from iarnet.models.retention import StoredImage
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.image_ownership import BASE_LABEL, BUILDER_LABEL


class ImageRemover:
    """Implements `ImageRemoval` and `BuildCache` for the installation `owner`."""

    def __init__(self, engine: DockerEngineClient, owner: str) -> None:
        self._engine = engine
        self._owner = owner
        self._removed_layers: set[tuple[int, int]] = set()

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """List built images by their label, or by name if they have none, and untagged images by reference."""
        found: dict[str, Mapping[str, Any]] = {}
        for image in await self._engine.query(lambda c: c.images("iarnet/*")):
            builder = (image["Labels"] or {}).get(BUILDER_LABEL)
            for tag in filter(is_locally_built, image["RepoTags"] or ()):
                if builder == self._owner or (not builder and tag in references):
                    found[tag] = image
        for reference in sorted(each for each in references if not is_locally_built(each)):
            if (image := await self._engine.inspect_image(reference)) and not image["RepoTags"]:
                found[reference] = image
        used = await list_used_image_ids(self._engine) if found else set()
        return [describe_stored_image(name, image, used) for name, image in found.items()]

    async def remove_image(self, name: str) -> bool:
        """Remove a name without force, so that the engine refuses it if a container has appeared."""
        with suppress(ImageUnavailable, NotFound, Conflict):
            history = await self._engine.query(lambda c: c.history(name))  # type: ignore[no-untyped-call]
            await self._engine.call(lambda c: c.remove_image(name))
            if is_locally_built(name):
                self._removed_layers |= {(layer["Created"], layer["Size"]) for layer in history}
            return True
        return False

    async def prune_build_cache(self, max_bytes: int | None, *, dry_run: bool) -> int:
        """Remove the records of removed layers, and apply the limit. A dry run estimates only the latter."""
        if dry_run:
            records = await self._list_private_records() if max_bytes is not None else []
            return max(sum(int(each["Size"]) for each in records) - (max_bytes or 0), 0)
        freed = await self._prune_removed_layers() if self._removed_layers else 0
        return freed + (0 if max_bytes is None else await self._prune(keep_storage=max_bytes))

    async def _prune_removed_layers(self) -> int:
        """Remove the records that still hold the layers of removed images.

        Records have no labels. BuildKit writes a record's creation time into the history of the image, so a record is
        recognized by that time and its size. The engine keeps those that another image or a running build uses.
        """
        layers = set(self._removed_layers)
        records = [(_parse_time(each["CreatedAt"]), each) for each in await self._list_private_records()]
        freed = 0
        # Newest first, because a record is in use for as long as its children exist.
        for created, record in sorted(records, key=lambda pair: pair[0], reverse=True):
            if (int(created), record["Size"]) in layers and record["Type"] == "regular":
                freed += await self._prune(filters={"id": record["ID"]})
        self._removed_layers -= layers
        return freed

    async def _list_private_records(self) -> list[dict[str, Any]]:
        usage = await self._engine.query(lambda c: c.df())
        return [each for each in usage.get("BuildCache") or () if not (each["Shared"] or each["InUse"])]

    async def _prune(self, **options: Any) -> int:
        return int((await self._engine.call(lambda c: c.prune_builds(**options)))["SpaceReclaimed"])


async def list_used_image_ids(engine: DockerEngineClient) -> set[str]:
    """Return the IDs of the images of all containers on an engine, running or not."""
    return {each["ImageID"] for each in await engine.query(lambda c: c.containers(all=True))}


def describe_stored_image(name: str, image: Mapping[str, Any], used_ids: Collection[str]) -> StoredImage:
    """Describe the `docker images` or `docker inspect` data of an image."""
    return StoredImage(
        name=name,
        size_bytes=image["Size"],
        digests=(image["Id"], *(each.partition("@")[2] for each in image.get("RepoDigests") or ())),
        base=(image.get("Labels") or {}).get(BASE_LABEL, ""),
        is_used=image["Id"] in used_ids,
    )


def _parse_time(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
