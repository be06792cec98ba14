"""The images of a new revision: which ones its tags name, and which builds are repeated (decision 0221)."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from weakref import WeakValueDictionary

from iarnet.errors import Conflict, IarnetError, ImageUnavailable, ProviderRefused, ProviderUnavailable
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.image import is_image_name, is_locally_built
from iarnet.models.image_pin import ImagePin
from iarnet.models.plan import WARNING_PREFIX, Operation
from iarnet.models.provider import ProviderState
from iarnet.models.workflow_io import ChangeRequest
from iarnet.providers.base import ImageTags

# Without a pin the tag is pulled as it is, so a slow registry must not delay the plan.
_OPTIONAL_LOOKUP_TIMEOUT_S = 3.0
_LOOKUP_TIMEOUT_S = 30.0


class ImagePinner:
    """Pins the prebuilt images of components. Without `tags`, no image gets a new pin."""

    def __init__(self, tags: ImageTags | None) -> None:
        self._tags = tags

    async def pin_images(
        self, components: Sequence[Component], previous: Revision | None, request: ChangeRequest | None, project: str
    ) -> tuple[Component, ...]:
        """Return the components with their pins. One that has the same tag as in `previous` keeps its pin.

        `request` is set for a deployment of the source, the only change that may resolve such a tag again.

        Raises:
            ImageUnavailable: A pull was requested, and the registry does not resolve the tag.
        """
        pinner = self._share_lookups()
        pins = await asyncio.gather(*(pinner._pin(each, previous, request, project) for each in components))
        return tuple(each.model_copy(update={"image_pin": pin}) for each, pin in zip(components, pins, strict=True))

    async def describe_moved_tags(self, revision: Revision) -> list[str]:
        """Return a note for each component that stays on an image although its tag has moved on the engine."""
        notes, pinner = [], self._share_lookups()
        for component in revision.components:
            if (image := component.image) and (pin := component.image_pin) and pin.id:
                found = await pinner._find(image)
                if found and not (found.is_same_image(pin) or (pin.is_requested and pin.digest)):
                    notes.append(
                        f"{component.name} stays on image {pin.short}, although {image} now names {found.short}; "
                        "deploy with --pull to update it"
                    )
        return notes

    async def require_base_image(self, app: str, component: Component) -> None:
        """Raise `Conflict` if a build cannot name a component's pinned image: it has no digest, and its tag moved."""
        image, pin = component.image or "", component.image_pin
        if pin and not pin.digest and (found := await self._find(image)) and not found.is_same_image(pin):
            raise Conflict(
                f"{app} runs on image {pin.short}, but its members would be built on {image}, which now names "
                f"{found.short}.",
                where=f"{component.name}.image",
                hint=f"Run `docker tag {pin.short} {image}`, or update it with `iarnet deploy {app} --pull`.",
            )

    def _share_lookups(self) -> "ImagePinner":
        return ImagePinner(self._tags and _RememberedTags(self._tags))

    async def _pin(
        self, component: Component, previous: Revision | None, request: ChangeRequest | None, project: str
    ) -> ImagePin | None:
        image = component.image or ""
        if not (self._tags and is_image_name(image)) or "@" in image or is_locally_built(image):
            return None
        old = previous.get_component(component.name) if previous else None
        kept = old.image_pin if old and old.image == image else None
        if request and _is_selected(component, request) and (request.pull or component.pull_policy == "always"):
            found = await self._resolve_again(self._tags, component.name, image, project)
            return (kept if kept and kept.is_same_image(found) else found).model_copy(update={"is_requested": True})
        if old and old.image == image and not (request and kept and await self._is_lost(self._tags, kept)):
            return kept
        return await self._find(image) or await self._ask_registry(self._tags, image, project)

    async def _resolve_again(self, tags: ImageTags, component: str, image: str, project: str) -> ImagePin:
        local = await tags.find_pin(image)
        if local and not local.digest:  # built or loaded on the engine; a registry's image of that name is another
            return local
        try:
            async with asyncio.timeout(_LOOKUP_TIMEOUT_S):
                digest = await tags.fetch_digest(image, project)
        except ProviderUnavailable:
            raise
        except (IarnetError, TimeoutError) as error:
            reason = error.message if isinstance(error, IarnetError) else "The registry did not respond."
            raise ImageUnavailable(
                f"Checking for a newer version of image {image} failed: {reason}",
                where=f"{component}.image",
                component=component,
                hint="Check the image name and the registry's credential. To keep the current image, deploy without "
                f"--pull and with `--set {component}.pull_policy=missing`.",
            ) from error
        return local if local and local.digest == digest else ImagePin(digest=digest)

    async def _is_lost(self, tags: ImageTags, pin: ImagePin) -> bool:
        """Check whether an image that no registry has is gone from the engine."""
        with suppress(ProviderUnavailable):
            return not pin.digest and await tags.find_pin(pin.id) is None
        return False

    async def _find(self, image: str) -> ImagePin | None:
        with suppress(IarnetError):  # the operation that needs the image reports the problem
            return await self._tags.find_pin(image) if self._tags else None
        return None

    async def _ask_registry(self, tags: ImageTags, image: str, project: str) -> ImagePin | None:
        with suppress(IarnetError, TimeoutError):
            async with asyncio.timeout(_OPTIONAL_LOOKUP_TIMEOUT_S):
                return ImagePin(digest=await tags.fetch_digest(image, project))
        return None


class _RememberedTags:
    """`ImageTags` that looks each image up on the engine once, however many components have it."""

    def __init__(self, tags: ImageTags) -> None:
        self._tags = tags
        self._pins: dict[str, ImagePin | None] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def find_pin(self, image: str) -> ImagePin | None:
        async with self._locks.setdefault(image, asyncio.Lock()):
            if image not in self._pins:
                self._pins[image] = await self._tags.find_pin(image)
            return self._pins[image]

    async def fetch_digest(self, image: str, project: str) -> str:
        return await self._tags.fetch_digest(image, project)


def assign_build_nonces(
    components: Iterable[Component], previous: Revision | None, request: ChangeRequest | None, nonce: str
) -> tuple[Component, ...]:
    """Give `nonce` to the builds that a request repeats. The others keep theirs, and therefore their images."""

    def assign(component: Component) -> Component:
        if component.build is None:
            return component
        old = previous.get_component(component.name) if previous else None
        is_repeated = request and (request.pull or request.no_cache) and _is_selected(component, request)
        chosen = nonce if is_repeated else old.build.nonce if old and old.build else ""
        return component.model_copy(update={"build": component.build.model_copy(update={"nonce": chosen})})

    return tuple(map(assign, components))


def list_recreated_components(revision: Revision, request: ChangeRequest) -> tuple[str, ...]:
    """Return the components whose instances a request replaces even if they are unchanged."""
    if not request.force_recreate:
        members = (c.name for c in revision.members if c.quorum and c.quorum.group in request.restart)
        return tuple(dict.fromkeys((*request.restart, *members)))
    return tuple(c.name for c in revision.components if c.kind != "job" and _is_selected(c, request))


def list_updated_components(previous: Revision | None, revision: Revision) -> list[Component]:
    """Return the components that have the same tag as in `previous`, but another image."""
    pairs = ((previous.get_component(c.name) if previous else None, c) for c in revision.components)
    return [
        new
        for old, new in pairs
        if old and old.image == new.image and new.image_pin
        if not (old.image_pin and old.image_pin.is_same_image(new.image_pin))
    ]


def describe_image_updates(previous: Revision | None, revision: Revision) -> list[str]:
    """Return a note for each component whose tag names another image, or whose pull policy has no effect."""
    old = {c.name: c.image_pin.short for c in (previous.components if previous else ()) if c.image_pin}
    updates = (
        f"{c.name}: image {c.image} changes from {old.get(c.name, 'an unknown version')} to {c.image_pin.short}"
        for c in list_updated_components(previous, revision)
        if c.image_pin
    )
    unused = (
        f"{WARNING_PREFIX}{c.name}.pull_policy has no effect on a build; deploy with --pull to update its base images"
        for c in revision.components
        if c.build and c.pull_policy == "always"
    )
    return [*updates, *unused]


def require_deliverable_updates(
    updated: Iterable[Component], operations: Iterable[Operation], states: Mapping[str, ProviderState]
) -> None:
    """Raise `ProviderRefused` if a peer or a cluster is to get a new version of an image that no registry has."""
    local = {c.name: c.image for c in updated if c.image_pin and c.image_pin.is_requested and not c.image_pin.digest}
    for operation in (op for op in operations if op.kind == "deploy" and op.component in local):
        info = states[operation.provider_id].info
        if info.node_id or info.capabilities.image_delivery != "transfer":
            raise ProviderRefused(
                f"Provider {info.id} cannot update image {local[operation.component]}, because it is in no registry.",
                where=f"{operation.component}.image",
                component=operation.component,
                hint="Give the new image another tag, or push it to a registry.",
            )


def _is_selected(component: Component, request: ChangeRequest) -> bool:
    return not request.components or component.name in request.components
