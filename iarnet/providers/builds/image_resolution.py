"""Resolution of the images that a build reads: each is pulled and checked before BuildKit sees its name."""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from docker.utils import parse_repository_tag

from iarnet.errors import (
    BuildFailed,
    ImageUnavailable,
    InvalidUrl,
    NotFound,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.image import BuildRequest
from iarnet.providers.base import ImageNamespace
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.builds.dockerfile_compat import AdaptedDockerfile, ImageUse, ResolvedImage, list_trigger_images
from iarnet.providers.builds.errors import base_image_error, dockerfile_location
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.image_ownership import (
    find_image_access_problem,
    list_registry_digests,
    pin_engine_image,
)
from iarnet.providers.docker_engine.registries import (
    CredentialLookup,
    PullCheck,
    inspect_distribution,
    pull_image,
    require_allowed_registry,
)
from iarnet.runtime.ssrf_guard import HostAllowlist

_MAX_IMAGES = 100
_SINGLE_PLATFORM_TYPES = (
    "application/vnd.docker.distribution.manifest.v2+json",
    "application/vnd.oci.image.manifest.v1+json",
)


class ImageResolver:
    """Resolves the images of one build to images that the engine has, so that BuildKit contacts no registry.

    An image that can't be pulled may belong to an unused stage, so it is not an error yet. It resolves to a name that
    exists nowhere: BuildKit must not try again, because it might get an image that was never checked.

    `platform` is the engine's, such as `linux/amd64`. With a `namespace`, all images come from there.
    """

    def __init__(
        self,
        engine: DockerEngineClient,
        request: BuildRequest,
        *,
        platform: str,
        allowlist: HostAllowlist,
        credentials: CredentialLookup,
        check_pull: PullCheck,
        log: BuildLog,
        namespace: ImageNamespace | None = None,
    ) -> None:
        self._namespace, self._check_pull = namespace, check_pull
        self._engine, self._request, self._platform = engine, request, platform
        self._allowlist, self._credentials, self._log = allowlist, credentials, log
        self._resolved: dict[ImageUse, ResolvedImage] = {}
        self.unavailable: dict[str, tuple[str, str]] = {}
        """Maps each placeholder to the name of the image and the reason why it could not be pulled."""

    async def resolve(self, dockerfile: AdaptedDockerfile) -> Mapping[ImageUse, ResolvedImage]:
        """Resolve the Dockerfile's images, and those that `ONBUILD` instructions read.

        Raises:
            BuildFailed: An image belongs to another application, is in a private registry, or has an `ONBUILD`
                instruction that is not allowed.
            ImageUnavailable: An image that an `ONBUILD` instruction reads can't be pulled.
        """
        for use in dockerfile.images:
            await self._resolve(use, dockerfile.stages)
        await self._check_triggers("an earlier stage", dockerfile.triggers, dockerfile.stages)
        return self._resolved

    async def resolve_built_image(self, name: str) -> str:
        """Return the reference to one of this application's built images, once it is checked. Raises as `resolve`."""
        if self._namespace:
            name, image = await self._namespace.pin_image(name)
        else:
            image = await self._inspect(name) or {}
        await self._check_triggers("the Dockerfile", (image.get("Config") or {}).get("OnBuild") or (), ())
        return name

    async def _resolve(self, use: ImageUse, stages: Collection[str]) -> ResolvedImage:
        if use in self._resolved:
            return self._resolved[use]
        if len(self._resolved) >= _MAX_IMAGES:
            raise self._refusal(f"The build uses more than {_MAX_IMAGES} images.", "Use fewer images.")
        try:
            reference, image = await self._fetch(use)
        except ProviderUnavailable:
            raise
        except (ProviderError, NotFound) as error:
            placeholder = f"unavailable.invalid/image-{len(self.unavailable)}:none"
            self.unavailable[placeholder] = use.name, error.message
            return self._resolved.setdefault(use, ResolvedImage(placeholder))
        config = image.get("Config") or {}
        env = {name: value for name, _, value in (each.partition("=") for each in config.get("Env") or ())}
        self._resolved[use] = ResolvedImage(reference, env)
        # Some engines also run the triggers of an image that is only copied from.
        await self._check_triggers(use.name, config.get("OnBuild") or (), stages)
        return self._resolved[use]

    async def _fetch(self, use: ImageUse) -> tuple[str, dict[str, Any]]:
        """Return a reference to the image on the engine and its `docker inspect` data, pulling it if necessary."""
        platform = use.platform or self._platform
        if self._namespace:
            reference, pinned = await self._namespace.pin_image(use.name)
            if not _is_for_platform(pinned, platform):
                raise ImageUnavailable(f"The peer does not have the image for {platform}.")
            return reference, pinned
        image = await self._inspect(use.name)
        if image and list_registry_digests(image):
            await self._check_pull(use.name, self._request.project)
        if (
            self._request.pull
            and image
            and _is_for_platform(image, platform)
            and pin_engine_image(use.name, image).digest
        ):
            image = await self._pull(use.name, use.platform)
        if image is None and not use.platform:
            image = await self._pull(use.name, "")
        if image and _is_for_platform(image, platform):
            return use.name, image
        # By digest, because pulling the tag would replace the image that other applications run.
        await self._require_allowed_registry(use.name)
        credential = await self._credentials(use.name, self._request.project)
        found = await inspect_distribution(self._engine, use.name, credential)
        manifest = found["Descriptor"]
        reference = f"{parse_repository_tag(use.name.partition('@')[0])[0]}@{manifest['digest']}"
        is_single = manifest["mediaType"] in _SINGLE_PLATFORM_TYPES
        image = await self._pull(reference, "" if is_single else platform)
        if image is None or not (is_single or _is_for_platform(image, platform)):
            raise ImageUnavailable(f"The registry has no such image for {platform}.")
        return reference, image

    async def _pull(self, reference: str, platform: str) -> dict[str, Any] | None:
        await self._require_allowed_registry(reference)
        self._log.add_message({"status": f"Pulling {reference}"})
        credential = await self._credentials(reference, self._request.project)
        await pull_image(self._engine, reference, platform, credential=credential)
        return await self._inspect(reference)

    async def _require_allowed_registry(self, reference: str) -> None:
        try:
            await require_allowed_registry(reference, self._allowlist)
        except InvalidUrl as error:
            raise self._refusal(error.message, error.hint) from error

    async def _inspect(self, reference: str) -> dict[str, Any] | None:
        try:
            image = await self._engine.inspect_image(reference)
            problem = find_image_access_problem(self._request.app, reference, image)
        except ProviderRefused:
            image, problem = None, f"{reference} is not a valid image name."
        if problem:
            raise self._refusal(
                f"The Dockerfile cannot use an image: {problem}", "Use the name of an image from a registry."
            )
        return image

    async def _check_triggers(self, origin: str, triggers: Iterable[str], stages: Collection[str]) -> None:
        for trigger in triggers:
            try:
                names = list_trigger_images(trigger, stages)
            except ValueError as error:
                raise self._refusal(
                    f"The instruction `ONBUILD {trigger[:200]}` of {origin} is not allowed: {error}.",
                    "Use a base image without it, and write the instruction in your own Dockerfile.",
                ) from error
            for name in names:
                reference = (await self._resolve(ImageUse(name), stages)).reference
                if reference != name:
                    _, reason = self.unavailable.get(reference, (name, "The image is for another platform."))
                    raise base_image_error(self._request, name, reason)

    def _refusal(self, message: str, hint: str) -> BuildFailed:
        where, component = dockerfile_location(self._request), self._request.component
        return BuildFailed(message, where=where, hint=hint, component=component)


def _is_for_platform(image: Mapping[str, Any], platform: str) -> bool:
    """Return whether BuildKit takes the engine's image for a platform, instead of asking the registry for another."""
    system, architecture, variant, *_ = [*platform.split("/"), "", ""]
    # Images for ARM usually have a variant, which the engine doesn't report for itself.
    has_variant = image.get("Variant", "") in ("", variant) or (not variant and architecture.startswith("arm"))
    return (image["Os"], image["Architecture"]) == (system, architecture) and has_variant
