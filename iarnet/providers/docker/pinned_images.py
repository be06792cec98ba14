"""Finding and fetching the exact image of a pin on an engine, without moving a tag that the engine has."""

from typing import Any

from docker.utils import parse_repository_tag

from iarnet.errors import ImageUnavailable
from iarnet.models.image_pin import ImagePin, name_image_by_digest
from iarnet.providers.base import IdentifiedImageSource, ImageSource
from iarnet.providers.capabilities import can_supply_image
from iarnet.providers.docker.image_transfer import transfer_image
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.image_ownership import list_registry_digests
from iarnet.runtime.ssrf_guard import HostAllowlist


class PinnedImages:
    """The pinned images of one engine. `allowlist` holds the private registries that may be used."""

    def __init__(self, engine: DockerEngineClient, fetcher: ImageFetcher, allowlist: HostAllowlist) -> None:
        self._engine = engine
        self._fetcher = fetcher
        self._allowlist = allowlist
        # A transferred image has no digest, and gets another ID if only one of the engines uses containerd's store.
        self._transferred: dict[str, str] = {}

    async def inspect(self, image: str, pin: ImagePin) -> dict[str, Any] | None:
        """Return the `docker inspect` data of a pinned image, or None if the engine doesn't have it."""
        by_digest = pin.digest and name_image_by_digest(image, pin.digest)
        for reference in filter(None, (pin.id, by_digest, self._transferred.get(pin.id or pin.digest))):
            if found := await self._engine.inspect_image(reference):
                return found
        # An image that was loaded by hand has no digest to compare, and its engine may not reach the registry.
        tagged = None if pin.id or pin.is_requested else await self._engine.inspect_image(image)
        return tagged if tagged and not list_registry_digests(tagged) else None

    async def require(self, image: str, pin: ImagePin) -> dict[str, Any]:
        """Inspect a pinned image. Raises `ImageUnavailable`."""
        if found := await self.inspect(image, pin):
            return found
        raise ImageUnavailable(
            f"The version of image {image} that was deployed ({pin.short}) is no longer on the engine.",
            where=image,
            hint="Run `iarnet deploy APP --pull` to use the image that the tag names now.",
        )

    async def ensure(
        self, image: str, pin: ImagePin, source: ImageSource | None, architecture: str, project: str
    ) -> None:
        """Transfer a pinned image from `source` or pull it, unless the engine has it. Raises as `ImageFetcher`."""
        async with self._fetcher.lock(f"pinned {pin.id or pin.digest}"):
            if await self.inspect(image, pin):
                return
            if isinstance(source, IdentifiedImageSource):
                await self._transfer(image, pin, source, architecture)
            if pin.digest and not await self.inspect(image, pin):
                await self._pull(image, pin, architecture, project)
            await self.require(image, pin)

    async def _transfer(self, image: str, pin: ImagePin, source: IdentifiedImageSource, architecture: str) -> None:
        id = pin.id or await source.get_image_id(name_image_by_digest(image, pin.digest))
        if not (id and await can_supply_image(source, id, architecture)):
            return
        if not await self._engine.has_image(image) and await source.get_image_id(image) == id:
            await self._fetcher.ensure(image, source, self._allowlist, architecture)
            id = (await self._engine.inspect_image(image) or {}).get("Id", id)
        elif not await self._engine.has_image(id):
            await transfer_image(self._engine, id, source)
        self._transferred[pin.id or pin.digest] = id

    async def _pull(self, image: str, pin: ImagePin, architecture: str, project: str) -> None:
        reference = name_image_by_digest(image, pin.digest)
        await self._fetcher.ensure(reference, None, self._allowlist, architecture, project=project)
        # Without a tag, `docker image prune` would take it for a leftover, and tasks would pull it again.
        if not await self._engine.has_image(image):
            repository, tag = parse_repository_tag(image)
            await self._engine.call(lambda c: c.tag(reference, repository, tag))
