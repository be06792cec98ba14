"""The images of one borrower on an engine, kept apart from those of the engine's owner and of other borrowers."""

import asyncio
import hashlib
from collections.abc import AsyncGenerator, Callable, Collection, Iterable, Sequence
from contextlib import aclosing, suppress
from fnmatch import fnmatchcase
from itertools import takewhile
from tempfile import TemporaryFile
from typing import IO, Any
from urllib.parse import urlsplit

from iarnet.errors import (
    Conflict,
    IarnetError,
    ImageUnavailable,
    InsufficientCapacity,
    InvalidUrl,
    ProviderUnavailable,
)
from iarnet.models.image import is_image_name, is_locally_built
from iarnet.models.quantity import format_size
from iarnet.models.registry import ImageDescription, RegistryCredential, parse_registry
from iarnet.models.retention import StoredImage
from iarnet.models.sharing import ImagePolicy
from iarnet.providers.base import ImageSource, LayerSource
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.image_archive import DIGEST, LayeredImage
from iarnet.providers.docker.image_removal import describe_stored_image
from iarnet.providers.docker.image_transfer import load_archive, try_load_archive
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.image_ownership import (
    APP_LABEL,
    BORROWED_IMAGE_PREFIX,
    describe_engine_image,
    find_image_access_problem,
    list_registry_digests,
)
from iarnet.providers.docker_engine.raw_requests import send_engine_request
from iarnet.providers.docker_engine.registries import push_image, require_allowed_registry
from iarnet.runtime.ssrf_guard import HostAllowlist

_REGISTRY_TIMEOUT_S = 30.0
# Empty images take no storage, but each one slows the engine down.
_MAX_TAGS = 256
_BUILT_PREFIX = "iarnet/"
_HINT = "Build or pull it on the controller's engine, or add it to sharing.images on the provider's node."


def name_borrower_repository(owner: str) -> str:
    """Return the repository that holds all tags of the borrower with this owner label."""
    return BORROWED_IMAGE_PREFIX + _hash(owner)


def name_borrowed_image(owner: str, image: str) -> str:
    """Return the engine's tag for the image that the borrower with this owner label calls `image`."""
    return f"{name_borrower_repository(owner)}:{_hash(image)}"


class BorrowedImages:
    """Stores each image of the borrower `owner` under a tag of its own, and never moves any other tag.

    A borrower gets an image by sending it, from a registry that asks for no credentials, or because the engine's
    owner shares it. Knowing a digest is not enough (decision 0113). An incomplete image has the tag `TAG-DEPTH`.

    Attributes:
        name: Identifies the borrower; see `ImageNamespace`.
        lock_name: Returns the lock that everyone holds who pulls an image name to this engine.
    """

    def __init__(self, engine: DockerEngineClient, owner: str, policy: ImagePolicy, allowlist: HostAllowlist) -> None:
        self._engine = engine
        self._owner = owner
        self.name = _hash(owner)
        self._repository = name_borrower_repository(owner)
        self._policy = policy
        self._allowlist = allowlist
        self._fetcher = ImageFetcher(engine)
        self.lock_name: Callable[[str], asyncio.Lock] = self._fetcher.lock
        # One fetch at a time, or each of them could take all the space that is left.
        self._fetch_lock = asyncio.Lock()
        self._pending: dict[str, None] = {}

    def get_tag(self, image: str) -> str:
        """Return the engine's tag for the image that the borrower calls `image`."""
        return name_borrowed_image(self._owner, image)

    async def ensure(self, image: str, source: ImageSource | None) -> None:
        """Make the image available to the borrower. Raises `InsufficientCapacity`, or like `ImageFetcher.ensure`."""
        tag = self.get_tag(image)
        self._mark_pending(tag)
        if await self._engine.has_image(tag):
            return
        async with self._fetch_lock:
            if await self._engine.has_image(tag):
                return
            try:
                if isinstance(source, LayerSource) and await source.has_image(image):
                    await self._receive(image, source)
                elif not await self._adopt_shared(image):
                    await self._adopt_public(image)
            finally:
                # Also after a failure or a cancellation, so that hanging up does not escape the limit.
                await asyncio.shield(self._enforce_limit(image))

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
            self._pending.pop(self.get_tag(image), None)
            return found
        raise self._unavailable_error(image)

    async def pin_image(self, image: str) -> tuple[str, dict[str, Any]]:
        """Fetch a base image. See `ImageNamespace.pin_image`."""
        await self.ensure(image, None)
        if not (found := await self._engine.inspect_image(self.get_tag(image))):
            raise self._unavailable_error(image)
        # The borrower could replace `image` once it is checked, but cannot send one whose name has a space.
        pinned = f"pinned {found['Id']}"
        await self._add_tag(found["Id"], pinned)
        self._mark_pending(self.get_tag(pinned))
        return self.get_tag(pinned), found

    async def admit(self, image: str) -> None:
        """Count an image that was built under `get_tag`, or remove it and raise `InsufficientCapacity`."""
        self._mark_pending(self.get_tag(image))
        async with self._fetch_lock:
            await self._enforce_limit(image)

    async def describe(self, image: str) -> ImageDescription | None:
        """Describe the borrower's image, or return None."""
        found = await self._engine.inspect_image(self.get_tag(image))
        return describe_engine_image(image, found | {"RepoTags": [image]}) if found else None

    async def export(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream the borrower's image as a `docker save` archive with the engine's tag. Raises `ImageUnavailable`."""
        if not await self._engine.has_image(self.get_tag(image)):
            raise self._unavailable_error(image)
        async with aclosing(self._engine.export_image(self.get_tag(image))) as chunks:
            async for chunk in chunks:
                yield chunk

    async def push(self, image: str, target: str, credential: RegistryCredential | None) -> None:
        """Push the borrower's image, never with a credential of the engine's owner.

        Raises:
            InvalidUrl: The registry is private, and the owner does not allow it.
            ImageUnavailable: The image is missing, `target` names another image, or the registry refused the push.
        """
        try:
            await require_allowed_registry(target, self._allowlist)
        except InvalidUrl as error:
            error.hint = f"Add {parse_registry(target)} to builds.allowed_hosts on the peer that builds."
            raise
        if not (found := await self.describe(image)):
            raise self._unavailable_error(image)
        if (existing := await self._engine.inspect_image(target)) and existing["Id"] != found.id:
            hint = "Use another path in builds.registry, or ask the peer's operator to remove that image."
            raise ImageUnavailable(f"The peer's engine has another image named {target}.", where=target, hint=hint)
        await push_image(self._engine, self.get_tag(image), target, credential, use_login=False)

    async def share(self, image: str) -> None:
        """Give the borrower an image of the engine's owner, if it exists."""
        if await self._engine.has_image(image):
            await self._add_tag(image, image)

    async def remove_built(self, app: str) -> None:
        """Remove the images that the borrower built for an application, except those that a container uses."""
        await self._remove_tags(await self._list_tags({"label": f"{APP_LABEL}={app}"}))

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """Describe the named images that the borrower has."""
        tags, used = await self._list_tags(), await self._list_used_ids()
        found = {name: tags[self.get_tag(name)] for name in references if self.get_tag(name) in tags}
        return [describe_stored_image(name, image, used) for name, image in found.items()]

    async def remove_image(self, name: str) -> bool:
        """Remove the borrower's tag of an image, unless a container uses the image. Return whether it is gone now."""
        if not any(not each.is_used for each in await self.list_own_images([name])):
            return False
        await self._remove_tags([self.get_tag(name)])
        return not await self._engine.has_image(self.get_tag(name))

    async def remove_all(self, *, keep_pending: bool = False) -> None:
        """Remove the borrower's images, except those in use and, optionally, those not yet deployed."""
        tags = await self._list_tags()
        await self._remove_tags([tag for tag in tags if not (keep_pending and tag.startswith((*self._pending,)))])

    def _mark_pending(self, tag: str) -> None:
        self._pending[tag] = None
        if len(self._pending) > _MAX_TAGS:
            del self._pending[next(iter(self._pending))]

    async def _list_tags(self, filters: dict[str, str] | None = None) -> dict[str, dict[str, Any]]:
        """Return the `docker images` data of the borrower's images by tag, oldest first."""
        found = await self._engine.query(lambda c: c.images(self._repository, filters=filters))
        found.sort(key=lambda each: each["Created"])
        return {tag: each for each in found for tag in each["RepoTags"] or () if self._is_borrowers(tag)}

    async def _remove_tags(self, tags: Iterable[str]) -> None:
        for tag in tags:
            with suppress(ImageUnavailable, Conflict):
                await self._engine.call(lambda c, tag=tag: c.remove_image(tag))  # type: ignore[misc]

    async def _receive(self, image: str, source: LayerSource) -> None:
        id = await source.get_image_id(image)
        found = await self._engine.inspect_image(id) if DIGEST.fullmatch(id) else None
        if found and self._may_use(found["RepoTags"], (found.get("Config") or {}).get("Labels")):
            await self._add_tag(id, image)
            return
        # The archives are written here, so the borrower can neither choose a tag nor add a second image.
        with TemporaryFile() as file:
            layered = LayeredImage(file, await source.read_config(), [self.get_tag(image)])
            await self._load_layers(image, source, layered, file)
        if not await self._engine.has_image(self.get_tag(image)):
            raise ImageUnavailable(f"The engine did not load image {image}.", where=image, hint="Rebuild the image.")

    async def _load_layers(self, image: str, source: LayerSource, layered: LayeredImage, file: IO[bytes]) -> None:
        """Load one layer after the other (see `image_transfer`), or all at once if the engine requires that."""
        tags, used = await self._list_tags(), await self._list_used_ids()
        room = self._policy.storage_bytes - _sum_sizes(each for each in tags.values() if each["Id"] in used)

        async def download(index: int) -> None:
            if layered.has_layer(index):
                return
            try:
                with layered.append_layer(index):
                    await source.download_layer(index, layered.digests[index], file, room - file.tell())
            except InsufficientCapacity:
                await self._remove_tags(tag for tag in await self._list_tags() if tag.startswith(self.get_tag(image)))
                raise self._limit_error(image, self._policy.storage_bytes - room) from None
            if layered.is_compressed(index):  # its size on the engine would be unbounded
                message = f"Layer {index + 1} of image {image} is not an uncompressed tar archive."
                raise ImageUnavailable(message, where=image, hint="Rebuild the image.")

        usable = await self._count_usable_layers(layered.digests)
        for depth in range(min(usable + 1, layered.layer_count), layered.layer_count + 1):
            if depth > usable:
                await download(depth - 1)
            archive = layered.read_partial(depth, include_layer=depth > usable, tag=f"{self.get_tag(image)}-{depth}")
            if not await try_load_archive(self._engine, archive, interruptible=False):
                for index in range(layered.layer_count):
                    await download(index)
                await load_archive(self._engine, layered.read_complete(), interruptible=False)
                return
            if depth < layered.layer_count:
                await self._enforce_limit(image)

    async def _count_usable_layers(self, digests: Sequence[str]) -> int:
        """Return how many leading layers are also those of an image that the borrower may use.

        The engine may have more, but the borrower must send them to show that it has their content.
        """
        count = 0
        for each in await self._engine.query(lambda c: c.images()):
            if self._may_use(each["RepoTags"], each["Labels"]) and (
                found := await self._engine.inspect_image(each["Id"])
            ):
                pairs = zip(digests, found["RootFS"].get("Layers") or (), strict=False)
                count = max(count, len(list(takewhile(lambda pair: pair[0] == pair[1], pairs))))
        return count

    def _may_use(self, tags: Sequence[str] | None, labels: dict[str, str] | None) -> bool:
        """Check that an image is the borrower's or shared. A bare `*` shares no image built for an application."""
        is_built = APP_LABEL in (labels or {})
        patterns = [each for each in self._policy.shared if not is_built or each.startswith(_BUILT_PREFIX)]
        names = [tag for tag in tags or () if not tag.startswith((BORROWED_IMAGE_PREFIX, "<none>"))]
        names += [name.removesuffix(":latest") for name in names]
        return any(map(self._is_borrowers, tags or ())) or any(fnmatchcase(n, p) for n in names for p in patterns)

    async def _enforce_limit(self, image: str) -> None:
        """Remove the borrower's unused images until `image` fits, or else remove it and raise."""
        tags, own = await self._list_tags(), self.get_tag(image)
        # Each step of a transfer includes the layers of the earlier ones.
        steps = sorted((t for t in tags if t.startswith(own)), key=lambda t: (t == own, len(t), t))
        await self._remove_tags(steps[:-1])
        others = {tag: each for tag, each in tags.items() if tag not in steps}

        def fits(kept: Iterable[dict[str, Any]]) -> bool:
            images = [*kept, tags[steps[-1]]]
            return len(images) <= _MAX_TAGS and _sum_sizes(images) <= self._policy.storage_bytes

        if not steps or fits(others.values()):
            return
        used = await self._list_used_ids()
        if not fits(in_use := [each for each in others.values() if each["Id"] in used]):
            await self._remove_tags(steps[-1:])
            raise self._limit_error(image, _sum_sizes(in_use))
        for tag in sorted(others, key=lambda tag: tag in self._pending):
            if others[tag]["Id"] not in used and not fits(others.values()):
                await self._remove_tags([tag])
                del others[tag]

    async def _list_used_ids(self) -> set[str]:
        filters = {"label": f"{OWNER_LABEL}={self._owner}"}
        return {
            each["ImageID"] for each in await self._engine.query(lambda c: c.containers(all=True, filters=filters))
        }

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
        self._require_trusted_registry(image)
        async with self.lock_name(image):
            if await self._engine.has_image(image):
                found = await self._inspect_own(image)
                if not (found and list_registry_digests(found) and await self._is_public(image)):
                    raise self._unavailable_error(image)
                await self._add_tag(image, image)
                return
            try:
                await self._fetcher.pull(image, anonymous=True)
                await self._add_tag(image, image)
            except ImageUnavailable as error:
                error.hint = f"Check the image name; a peer pulls without credentials. {_HINT}"
                raise
            finally:
                await self._remove_tags([image])  # the public name would keep the image after the lease

    def _require_trusted_registry(self, image: str) -> None:
        """Refuse a registry that the borrower may control: an engine does not download digests that it has."""
        registry = parse_registry(image)
        address = urlsplit(f"//{registry}")
        if registry in self._policy.registries or self._allowlist.allows(address.hostname or "", address.port or 443):
            return
        raise ImageUnavailable(
            f"Peers may not pull image {image} from {registry}.",
            where="sharing.registries",
            hint="Pull it on the controller's engine, or add the registry to the owner's sharing.registries.",
        )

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
        return any(fnmatchcase(image, pattern) for pattern in self._policy.shared)

    def _is_borrowers(self, tag: str) -> bool:
        return tag.startswith(f"{self._repository}:")

    def _limit_error(self, image: str, used_bytes: int) -> InsufficientCapacity:
        return InsufficientCapacity(
            f"Image {image} exceeds the limit on images per peer ({format_size(self._policy.storage_bytes)} in "
            f"at most {_MAX_TAGS} images). This peer's instances use {format_size(used_bytes)}.",
            where="sharing.image_storage",
            hint="Make the image smaller, or ask the operator of the provider's node to raise sharing.image_storage.",
        )

    def _unavailable_error(self, image: str) -> ImageUnavailable:
        return ImageUnavailable(f"Image {image} is not available to this member.", where=image, hint=_HINT)


def _sum_sizes(images: Iterable[dict[str, Any]]) -> int:
    return sum({each["Id"]: each["Size"] for each in images}.values())


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
