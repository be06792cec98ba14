"""The images of one borrower on an engine, kept apart from those of the engine's owner and of other borrowers."""

import asyncio
import hashlib
from collections.abc import Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import Any
from weakref import WeakValueDictionary

from iarnet.docker_engine.client import DockerEngineClient
from iarnet.docker_engine.image_ownership import APP_LABEL, BORROWED_IMAGE_PREFIX, find_image_access_problem
from iarnet.docker_engine.raw_requests import send_engine_request
from iarnet.docker_engine.registries import require_allowed_registry
from iarnet.errors import Conflict, IarnetError, ImageUnavailable, ProviderUnavailable
from iarnet.models.image import is_image_name, is_locally_built
from iarnet.providers.base import ImageSource, LayerSource
from iarnet.providers.docker.image_archive import DIGEST
from iarnet.providers.docker.image_transfer import transfer_layers
from iarnet.providers.docker.images import ImageFetcher
from iarnet.runtime.ssrf_guard import HostAllowlist

_REGISTRY_TIMEOUT_S = 30.0
_HINT = "Build or pull it on the controller's engine, or add it to sharing.images on the provider's node."


def name_borrower_repository(owner: str) -> str:
    """Return the repository that holds all tags of the borrower with this owner label."""
    return BORROWED_IMAGE_PREFIX + _hash(owner)


def name_borrowed_image(owner: str, image: str) -> str:
    """Return the engine's tag for the image that the borrower with this owner label calls `image`."""
    return f"{name_borrower_repository(owner)}:{_hash(image)}"


class BorrowedImages:
    """Stores each image of the borrower `owner` under a tag of its own, and never moves any other tag.

    A borrower gets an image by sending it, by knowing its ID, from a registry that asks for no credentials, or
    because its name matches one of the engine owner's `shared` patterns.
    """

    def __init__(
        self, engine: DockerEngineClient, owner: str, shared: Sequence[str], allowlist: HostAllowlist
    ) -> None:
        self._engine = engine
        self._owner = owner
        self._repository = name_borrower_repository(owner)
        self._shared = shared
        self._allowlist = allowlist
        self._fetcher = ImageFetcher(engine)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def get_tag(self, image: str) -> str:
        """Return the engine's tag for the image that the borrower calls `image`."""
        return name_borrowed_image(self._owner, image)

    async def ensure(self, image: str, source: ImageSource | None) -> None:
        """Make the image available to the borrower. Raises like `ImageFetcher.ensure`."""
        async with self._locks.setdefault(image, asyncio.Lock()):
            if await self._engine.has_image(self.get_tag(image)):
                return
            if isinstance(source, LayerSource) and await source.has_image(image):
                await self._receive(image, source)
            elif not await self._adopt_shared(image):
                await self._adopt_public(image)

    async def inspect_image(self, image: str) -> dict[str, Any] | None:
        """Return the `docker inspect` data of the borrower's image, under the borrower's name, or None."""
        found = await self._engine.inspect_image(self.get_tag(image))
        if found is None and self._is_shared(image):
            found = await self._inspect_own(image)
        return found | {"RepoTags": [image]} if found else None

    async def require_image(self, image: str) -> dict[str, Any]:
        """Inspect the borrower's image, and make sure that `get_tag` exists. Raises `ImageUnavailable`."""
        if not await self._engine.has_image(self.get_tag(image)):
            await self._adopt_shared(image)
        if found := await self.inspect_image(image):
            return found
        raise self._unavailable_error(image)

    async def remove_built(self, app: str) -> None:
        """Remove the images that the borrower built for an application, except those that a container uses."""
        await self._remove_tags({"label": f"{APP_LABEL}={app}"})

    async def remove_all(self) -> None:
        """Remove all of the borrower's images, except those that a container uses."""
        await self._remove_tags({})

    async def _remove_tags(self, filters: dict[str, str]) -> None:
        found = await self._engine.query(lambda c: c.images(self._repository, filters=filters))
        for tag in (
            tag for each in found for tag in each["RepoTags"] or () if tag.startswith(f"{self._repository}:")
        ):
            with suppress(ImageUnavailable, Conflict):
                await self._engine.call(lambda c, tag=tag: c.remove_image(tag))  # type: ignore[misc]

    async def _receive(self, image: str, source: LayerSource) -> None:
        id = await source.get_image_id(image)
        if DIGEST.fullmatch(id) and await self._engine.has_image(id):
            await self._add_tag(id, image)
            return
        await transfer_layers(self._engine, self.get_tag(image), source)
        if not await self._engine.has_image(self.get_tag(image)):
            raise ImageUnavailable(f"The engine did not load image {image}.", where=image, hint="Rebuild the image.")

    async def _adopt_shared(self, image: str) -> bool:
        found = await self._inspect_own(image) if self._is_shared(image) else None
        if found:
            await self._add_tag(found["Id"], image)
        return found is not None

    async def _adopt_public(self, image: str) -> None:
        """Use an image that anybody could pull. One that the engine has is not pulled, which would move its tag."""
        if not is_image_name(image) or is_locally_built(image):
            raise self._unavailable_error(image)
        await require_allowed_registry(image, self._allowlist)
        if await self._engine.has_image(image):
            found = await self._inspect_own(image)
            if not (found and found.get("RepoDigests") and await self._is_public(image)):
                raise self._unavailable_error(image)
        else:
            try:
                await self._fetcher.pull(image, anonymous=True)
            except ImageUnavailable as error:
                error.hint = f"Check the image name; a peer pulls without credentials. {_HINT}"
                raise
        await self._add_tag(image, image)

    async def _inspect_own(self, image: str) -> dict[str, Any] | None:
        """Inspect an image of the engine's owner, unless it is named by ID or belongs to an application or member."""
        found = await self._engine.inspect_image(image) if is_image_name(image) else None
        is_private = BORROWED_IMAGE_PREFIX in image or find_image_access_problem("", image, found)
        return None if is_private else found

    async def _is_public(self, image: str) -> bool:
        try:
            async with asyncio.timeout(_REGISTRY_TIMEOUT_S):
                await self._engine.query(lambda c: send_engine_request(c, "GET", f"/distribution/{image}/json"))
        except ProviderUnavailable:
            raise
        except (IarnetError, TimeoutError):
            return False
        return True

    async def _add_tag(self, existing: str, image: str) -> None:
        await self._engine.call(lambda c: c.tag(existing, self._repository, _hash(image)))

    def _is_shared(self, image: str) -> bool:
        return any(fnmatchcase(image, pattern) for pattern in self._shared)

    def _unavailable_error(self, image: str) -> ImageUnavailable:
        return ImageUnavailable(f"Image {image} is not available to this member.", where=image, hint=_HINT)


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
