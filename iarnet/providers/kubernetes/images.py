"""How images reach a cluster: the node's own through an OCI registry, all others from where their names point."""

import asyncio
import hashlib
import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal
from weakref import WeakValueDictionary

from iarnet.errors import (
    IarnetError,
    ImageUnavailable,
    PrerequisiteMissing,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.image import can_execute, is_image_name, is_locally_built
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import (
    PREBUILT_REPOSITORY,
    REGISTRY_HINT,
    ImageDescription,
    RegistryCredential,
    parse_image_reference,
)
from iarnet.providers.base import ImagePublisher, ImageSource
from iarnet.providers.docker_engine.image_ownership import APP_LABEL
from iarnet.providers.docker_engine.registries import require_allowed_registry
from iarnet.providers.kubernetes.pull_credentials import CoversRegistry, PullCredentials
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import format_docker_config

_BUILT_PREFIX = "iarnet-"
_MAX_REMEMBERED = 1024
_ANSWER_TTL_S, _FAILURE_TTL_S = 600.0, 30.0


@dataclass(frozen=True)
class PodImage:
    """An image as a pod template refers to it.

    Attributes:
        reference: The container's `image`; by digest if this node has pushed it.
        volume_paths: The image's `VOLUME` paths, or None if neither an engine nor a registry told them.
        architecture: The `kubernetes.io/arch` that the pod must select, or "" if the image may have several.
        docker_config: The `.dockerconfigjson` of the pull secret, or "" if there is no pull-only credential.
        credential_project: The project whose credential that is.
        user: The image's `USER`, or None if neither an engine nor a registry told it.
        home: The image's variable `HOME`, or "".
        working_dir: The image's `WORKDIR`, or "".
    """

    reference: str
    volume_paths: tuple[str, ...] | None = None
    architecture: str = ""
    docker_config: str = field(default="", repr=False)
    credential_project: str = DEFAULT_PROJECT
    user: str | None = None
    home: str = ""
    working_dir: str = ""


@dataclass(frozen=True)
class _Location:
    reference: str
    description: ImageDescription | None
    is_pushed: bool = False


class ClusterImages:
    """The images of one cluster. Every `architecture` argument is the cluster's, such as `amd64`.

    Args:
        provider_id: Names the cluster in errors.
        registries: Reads registries, and has their credentials.
        registry: `HOST[:PORT][/PATH]` under which images are pushed, or "" if none is configured.
        clock: Returns monotonic seconds.
        covers_registry: Tells which registries the cluster already has a login for.
    """

    def __init__(
        self,
        provider_id: str,
        registries: RegistryClient,
        registry: str,
        clock: Callable[[], float] = time.monotonic,
        *,
        covers_registry: CoversRegistry | None = None,
    ) -> None:
        self._provider_id = provider_id
        self._registries = registries
        self._registry = registry
        self._clock = clock
        self._pull_credentials = PullCredentials(provider_id, registries, covers_registry, clock)
        self._locations: dict[tuple[str, str], _Location] = {}
        self._answers: dict[tuple[str, str, str], tuple[float, ImageDescription | None]] = {}
        self.delivery: Literal["registry", "none"] = "registry" if registry else "none"
        """The provider's `capabilities.image_delivery`."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def ensure(
        self, image: str, source: ImageSource | None, architecture: str, project: str = DEFAULT_PROJECT
    ) -> None:
        """Make an image pullable: push it from `source` if only that has it. Implements `ImageStore.ensure_image`.

        Raises:
            PrerequisiteMissing: The image must be pushed, and no registry is configured.
            ImageUnavailable: A built image is neither in the registry nor in `source`, or the push was refused.
            InvalidUrl: The image is in a private registry that is not allowed.
            ProviderError: The registry is unreachable. The error is retryable.
        """
        await self._ensure(image, source, architecture, project)

    async def resolve(self, app: str, image: str, architecture: str, project: str = DEFAULT_PROJECT) -> PodImage:
        """Return how the pods of an application pull an image.

        Raises:
            ProviderRefused: The image was built for another application.
            PrerequisiteMissing: The cluster needs a pull-only credential; see `PullCredentials.select`.
            IarnetError: As `ensure` without a source.
        """
        location = self._locations.get((image, architecture)) or await self._ensure(
            image, None, architecture, project
        )
        self._require_access(app, image, location.description)
        # What the node has pushed is pulled with the node's pull-only credential.
        holder = DEFAULT_PROJECT if location.is_pushed else project
        credential = await self._select_credential(location.reference, holder)
        return PodImage(
            location.reference,
            location.description.volume_paths if location.description else None,
            architecture if location.is_pushed else "",
            format_docker_config(credential) if credential else "",
            holder,
            user=location.description.user if location.description else None,
            home=location.description.home if location.description else "",
            working_dir=location.description.working_dir if location.description else "",
        )

    async def list_volume_paths(self, image: str, architecture: str) -> list[str] | None:
        """Return an image's `VOLUME` paths, or None if unknown. Implements `ImageStore.list_image_volume_paths`."""
        location = self._locations.get((image, architecture))
        with suppress(IarnetError):
            location = location or await self._ensure(image, None, architecture, DEFAULT_PROJECT)
        return list(location.description.volume_paths) if location and location.description else None

    async def find_user(self, image: str, source: ImageSource | None, architecture: str, project: str) -> str | None:
        """Return an image's `USER` without pushing it, or None if it is unknown, such as before its build."""
        with suppress(IarnetError):
            found = await self._describe_local(image, source)
            found = found or (await self._locate(image, None, architecture, project)).description
            return found.user if found else None
        return None

    async def is_pushed(self, image: str, architecture: str) -> bool:
        """Return whether the registry has a built image now, so that it needs no builder. Raises as `resolve`."""
        target = self._name_target(image, architecture)
        found = await self._find_pushed(target, architecture)
        await self._select_credential(target, DEFAULT_PROJECT)
        return found is not None

    async def check(
        self, app: str, image: str, source: ImageSource | None, architecture: str, project: str = DEFAULT_PROJECT
    ) -> None:
        """Check that an image that is not built now can reach the cluster, without pushing. Raises as `resolve`."""
        if is_locally_built(image):
            self._require_access(app, image, None)
            if not await self.is_pushed(image, architecture):
                await self._require_local(image, source, architecture)
            return
        local = await self._describe_local(image, source)
        self._require_access(app, image, local)
        if local and not local.is_pulled:
            self._require_architecture(image, local, architecture)
            await self.is_pushed(image, architecture)
        elif local is None and (copy := await self._find_copy(image, architecture)):
            await self._select_credential(copy.reference, DEFAULT_PROJECT)
        else:
            await self._require_allowed_registry(image)
            await self._select_credential(image, project)

    async def _select_credential(self, image: str, project: str) -> RegistryCredential | None:
        return await self._pull_credentials.select(image, project, trusted=self._is_in_own_registry(image))

    async def _ensure(self, image: str, source: ImageSource | None, architecture: str, project: str) -> _Location:
        async with self._locks.setdefault(image, asyncio.Lock()):
            location = await self._locate(image, source, architecture, project)
        self._locations.pop((image, architecture), None)
        self._locations[image, architecture] = location
        if len(self._locations) > _MAX_REMEMBERED:
            del self._locations[next(iter(self._locations))]
        return location

    async def _locate(self, image: str, source: ImageSource | None, architecture: str, project: str) -> _Location:
        if is_locally_built(image):
            # A second build of the same inputs has another digest. The first one stays, so that replicas are alike.
            pushed = await self._find_pushed(self._name_target(image, architecture), architecture)
            return pushed or await self._push(image, source, architecture)
        local = await self._describe_local(image, source)
        if local and not local.is_pulled:
            pushed = await self._find_pushed(self._name_target(image, architecture), architecture)
            # With the containerd image store, an image's ID is the digest of its manifest.
            if pushed and pushed.description and local.id in (pushed.description.id, pushed.description.digest):
                return pushed
            return await self._push(image, source, architecture)
        if local is None and (copy := await self._find_copy(image, architecture)):
            return copy
        await self._require_allowed_registry(image)
        return _Location(image, local or await self._ask_origin(image, architecture, project))

    async def _describe_local(self, image: str, source: ImageSource | None) -> ImageDescription | None:
        if not is_image_name(image):
            raise ImageUnavailable(f"{image!r} is not a valid image name.", where=image, hint="Check the name.")
        # A container runtime finds every image on its machine by a prefix of the ID, which is short enough to guess.
        if image.startswith("sha256:"):
            hint = "Use the name of an image from a registry."
            raise ProviderRefused(f"{image} is an image ID, not an image name.", where=image, hint=hint)
        try:
            return await source.describe_image(image) if isinstance(source, ImagePublisher) else None
        except ProviderUnavailable:
            # While the engine is down, a prebuilt image is found as on a node that has none.
            if is_locally_built(image):
                raise
            return None

    async def _find_copy(self, image: str, architecture: str) -> _Location | None:
        """Find a prebuilt image that was pushed from an engine which is gone, or no longer has it."""
        if not self._registry or "@" in image:
            return None
        return await self._find_pushed(self._name_target(image, architecture), architecture)

    async def _find_pushed(self, target: str, architecture: str) -> _Location | None:
        found = await self._registries.describe_image(target, architecture, trusted=True)
        return _Location(f"{target.rpartition(':')[0]}@{found.digest}", found, is_pushed=True) if found else None

    async def _push(self, image: str, source: ImageSource | None, architecture: str) -> _Location:
        target = self._name_target(image, architecture)
        await (await self._require_local(image, source, architecture)).push_image(image, target)
        if pushed := await self._find_pushed(target, architecture):
            return pushed
        raise ProviderError(
            f"Image {target} was pushed, but this node does not find it in the registry.",
            where=self._registry,
            hint="Check that the registry's name refers to the same host on this node and on the build engine, and "
            "that the stored credential may read from it.",
        )

    async def _require_local(self, image: str, source: ImageSource | None, architecture: str) -> ImagePublisher:
        local = await self._describe_local(image, source)
        if local is None or not isinstance(source, ImagePublisher):
            raise ImageUnavailable(
                f"Image {image} is neither in {self._registry} nor on a build engine.",
                where=image,
                hint="Deploy the application again to build it.",
            )
        self._require_architecture(image, local, architecture)
        return source

    async def _ask_origin(self, image: str, architecture: str, project: str) -> ImageDescription | None:
        """Describe an image that the cluster pulls by itself, with access that this node may lack."""
        now = self._clock()
        self._answers = {each: answer for each, answer in self._answers.items() if answer[0] > now}
        if (key := (image, architecture, project)) not in self._answers:
            found = None
            with suppress(IarnetError):
                trusted = self._is_in_own_registry(image)
                found = await self._registries.describe_image(image, architecture, trusted=trusted, project=project)
            self._answers[key] = (now + (_ANSWER_TTL_S if found else _FAILURE_TTL_S), found)
        return self._answers[key][1]

    def _name_target(self, image: str, architecture: str) -> str:
        """Return the tag under which an image is pushed. Not every registry allows nested repositories."""
        if not self._registry:
            origin = "is built from source" if is_locally_built(image) else "exists only on a Docker engine"
            raise PrerequisiteMissing(
                f"Image {image} {origin}, and cluster {self._provider_id} has no registry from which to pull it.",
                where="builds.registry",
                hint=REGISTRY_HINT,
            )
        reference = parse_image_reference(image)
        name = reference.repository.rpartition("/")[2]
        if is_locally_built(image):
            return f"{self._registry}/{_BUILT_PREFIX}{name}:{reference.version}-{architecture}"
        label = re.sub(r"[^A-Za-z0-9.-]", "-", f"{name}-{reference.version}")[:80]
        digest = hashlib.sha256(f"{reference.name}:{reference.version}".encode()).hexdigest()[:24]
        return f"{self._registry}/{PREBUILT_REPOSITORY}:{label}-{digest}-{architecture}"

    async def _require_allowed_registry(self, image: str) -> None:
        if not self._is_in_own_registry(image):
            await require_allowed_registry(image, self._registries.allowlist)

    def _is_in_own_registry(self, image: str) -> bool:
        return bool(self._registry) and parse_image_reference(image).name.startswith(self._get_prefix())

    def _get_prefix(self) -> str:
        return parse_image_reference(f"{self._registry}/x").name.removesuffix("x")

    def _require_access(self, app: str, image: str, description: ImageDescription | None) -> None:
        """Refuse the builds of other applications, by name too, because the registry may not have answered."""
        owners = {description.labels.get(APP_LABEL, app)} if description else set()
        name = parse_image_reference(image).name
        if is_locally_built(image):
            owners.add(name.rpartition("/")[2])
        elif description is None and self._registry and name.startswith(self._get_prefix() + _BUILT_PREFIX):
            owners.add(name.removeprefix(self._get_prefix() + _BUILT_PREFIX))
        if owners - {app}:
            raise ProviderRefused(
                f"{image} was built for another application and is private to it.",
                where=image,
                hint="Use the name of an image from a registry, or build the component from source.",
            )

    def _require_architecture(self, image: str, local: ImageDescription, architecture: str) -> None:
        if not can_execute(architecture, local.architecture):
            raise ImageUnavailable(
                f"Image {image} is built for {local.architecture}, but {self._provider_id} is {architecture}.",
                where=image,
                hint=f"Use an image for {architecture}, or add an {architecture} Docker engine to build it: "
                "`iarnet providers create`.",
            )
