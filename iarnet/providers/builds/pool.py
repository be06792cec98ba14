"""The Docker engines on which a node builds: its own, and otherwise those of registered providers or peers."""

import asyncio
import copy
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from weakref import WeakValueDictionary

from iarnet.errors import ImageUnavailable, PrerequisiteMissing, ProviderRefused, ProviderUnavailable
from iarnet.models.image import (
    BuildRequest,
    BuildResult,
    can_execute,
    find_image_app,
    is_image_name,
    is_locally_built,
)
from iarnet.models.image_pin import ImagePin
from iarnet.models.registry import ImageDescription
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.builds.peer import PeerBuilder
from iarnet.providers.docker_engine.client import EngineAddress
from iarnet.providers.docker_engine.image_ownership import APP_LABEL
from iarnet.providers.docker_engine.registries import PullCheck, allow_any_pull


@dataclass(frozen=True)
class BuildEngine:
    """An engine that may build.

    Attributes:
        address: For a peer's engine, the builder that reaches it.
        is_active: False while its provider is unreachable or draining.
        adopted_apps: If there are any, the engine builds nothing, and only hands out the images that their earlier
            controllers have sent it.
    """

    provider_id: str
    address: EngineAddress | PeerBuilder
    architecture: str
    is_active: bool = True
    adopted_apps: frozenset[str] = frozenset()


class BuilderPool:
    """An `ImageBuilder` that chooses an engine for each architecture, and the source of those engines' images.

    The local engine builds whatever it can. No engine emulates another architecture.

    Args:
        create: Returns the builder for an engine.
        list_remote: Returns the registered engines and those of peers, in order of preference.
        check_pull: Checks the images that come from a registry.
        ask_registry: Returns an image's digest for a project, on a node that has no engine to ask.
    """

    def __init__(
        self,
        create: Callable[[EngineAddress], DockerBuilder],
        list_remote: Callable[[], Awaitable[Sequence[BuildEngine]]],
        check_pull: PullCheck = allow_any_pull,
        ask_registry: Callable[[str, str], Awaitable[str]] | None = None,
    ) -> None:
        self._check_pull = check_pull
        self._ask_registry = ask_registry
        self._create = create
        self._list_remote = list_remote
        self._local: BuildEngine | None = None
        self._builders: dict[str, tuple[EngineAddress, DockerBuilder]] = {}
        self._architecture = ""
        self._target_locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def use_local_engine(self, engine: BuildEngine) -> None:
        """Prefer this engine from now on. A node may find it after startup."""
        self._local = engine

    def for_architecture(self, architecture: str) -> "BuilderPool":
        """Return a view of the images that a provider with this architecture can run."""
        view = copy.copy(self)
        view._architecture = architecture
        return view

    async def require_builder(self, component: str, architecture: str) -> None:
        """Raise `PrerequisiteMissing` unless an engine can build for an architecture."""
        await self.for_architecture(architecture)._list_build_engines(component)

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Build the image for each requested architecture. Raises `PrerequisiteMissing` if there is no engine."""
        results = []
        for architecture in request.architectures or ("",):
            engines = await self.for_architecture(architecture)._list_build_engines(request.component)
            engine = await self._choose_engine(engines, request.image)
            if engine is not self._local:
                on_line(f"Building on provider {engine.provider_id}")
            results.append(await self._get_builder(engine).build(request, on_line))
        return results[-1]

    async def remove_images(self, app: str) -> None:
        """Remove the application's unused images from the engines that may have built them."""
        if self._local:
            await self._get_builder(self._local).remove_images(app)
        for engine in (each for each in await self._list_remote() if not each.adopted_apps):
            if engine.is_active and not (self._local and self._local.architecture == engine.architecture):
                with suppress(ProviderUnavailable):
                    await self._get_builder(engine).remove_images(app)

    async def has_image(self, image: str) -> bool:
        """Return whether an engine has the image."""
        return await self._find_holder(image) is not None

    async def has_image_for(self, image: str, architecture: str) -> bool:
        """Return whether an engine has the image, unless it pulled it for another architecture."""
        holder = await self._find_holder(image)
        return holder is not None and await holder.has_image_for(image, architecture)

    async def list_architectures(self, image: str) -> tuple[str, ...]:
        """Return the image's known architectures; none if there is no engine to ask."""
        engines = await self._list_sources(image)
        return await self._get_builder(engines[0]).list_architectures(image) if engines else ()

    async def get_image_id(self, image: str) -> str:
        """Return the image's ID, or "" if no engine has it."""
        holder = await self._find_holder(image)
        return await holder.get_image_id(image) if holder else ""

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe an image, or return None if no engine has it."""
        holder = await self._find_holder(image)
        return await holder.describe_image(image) if holder else None

    async def find_pin(self, image: str) -> ImagePin | None:
        """Return the pin of a prebuilt image on the local engine, or None."""
        builder = self._get_builder(self._local) if self._local else None
        return await builder.find_pin(image) if isinstance(builder, DockerBuilder) else None

    async def fetch_digest(self, image: str, project: str) -> str:
        """Ask the registry for an image's digest, preferably through an engine, which knows `docker login`."""
        for engine in await self._list_sources(image):
            if isinstance(builder := self._get_builder(engine), DockerBuilder):
                return await builder.fetch_digest(image, project)
        if self._ask_registry:
            return await self._ask_registry(image, project)
        raise PrerequisiteMissing("This node has no Docker engine.", where=image, hint="Start Docker.")

    async def require_image_access(self, image: str, *, app: str, project: str) -> None:
        """Check an image before it is sent anywhere, because a peer that receives it may not refuse it.

        Raises:
            ProviderRefused: The image was built for another application, or is named by its ID.
            IarnetError: The project could not pull it; see `PullAccess`.
        """
        is_private, found = is_locally_built(image), None
        if not is_image_name(image):
            raise ProviderRefused(f"{image!r} is not a valid image name.", where=image, hint="Check the name.")
        with suppress(ProviderUnavailable):  # an engine that is down hands out nothing
            if not is_private and (holder := await self._find_holder(image)):
                found = await holder.describe_image(image)
                is_private = found is None or found.labels.get(APP_LABEL, app) != app
        if is_private:
            raise ProviderRefused(
                f"{image} is an image ID, or was built for another application and is private to it.",
                where=image,
                hint="Use the name of an image from a registry.",
            )
        if found is None or found.is_pulled:
            await self._check_pull(image, project)

    async def push_image(self, image: str, target: str) -> None:
        """Push an image from the engine that has it. See `ImagePublisher`."""
        holder = await self._require_holder(image)
        async with self.lock_target(target):
            await holder.push_image(image, target)

    def lock_target(self, target: str) -> asyncio.Lock:
        """Return the lock for a name that an engine has during a push, whether for this node or for a borrower."""
        # The rest of a name has several spellings, such as with and without `docker.io/`.
        return self._target_locks.setdefault(target.rpartition("/")[2], asyncio.Lock())

    async def export_image(self, image: str) -> AsyncIterator[bytes]:
        """Stream the image as a `docker save` archive. Raises `ImageUnavailable` if no engine has it."""
        async with aclosing((await self._require_holder(image)).export_image(image)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def _list_build_engines(self, component: str) -> list[BuildEngine]:
        if self._local and self._is_suitable(self._local):
            return [self._local]
        if engines := await self._list_suitable_remote():
            return engines
        kind = f" for {self._architecture}" if self._architecture else ""
        raise PrerequisiteMissing(
            f"{component} must be built, but this node has no Docker engine{kind}.",
            where=component,
            component=component,
            hint="Start Docker on this machine, set docker.host, "
            "or connect an engine with `iarnet providers create`. "
            "To build on a peer, set sharing.builds on that node, "
            "and run `iarnet network trust add NODE` on this one.",
        )

    async def _choose_engine(self, engines: Sequence[BuildEngine], image: str) -> BuildEngine:
        """Prefer an engine that has the image, so that a retry or a rollback builds nothing."""
        for engine in engines if len(engines) > 1 else ():
            with suppress(ProviderUnavailable):
                if engine.is_active and await self._get_builder(engine).has_image(image):
                    return engine
        return engines[0]

    async def _require_holder(self, image: str) -> DockerBuilder | PeerBuilder:
        if holder := await self._find_holder(image):
            return holder
        hint = "Deploy the application to build it."
        raise ImageUnavailable(f"Image {image} was not found on a build engine.", where=image, hint=hint)

    async def _find_holder(self, image: str) -> DockerBuilder | PeerBuilder | None:
        """Find the engine that has an image. Raises `ProviderUnavailable` if an unreachable one may have it."""
        failure = None
        for engine in await self._list_sources(image):
            try:
                if await (builder := self._get_builder(engine)).has_image(image):
                    return builder
            except ProviderUnavailable as error:
                # A prebuilt image can be pulled instead, so one provider's outage must not affect the others.
                if engine is self._local or (is_locally_built(image) and not engine.adopted_apps):
                    failure = failure or error
        if failure:
            raise failure
        return None

    async def _list_sources(self, image: str) -> list[BuildEngine]:
        local = [self._local] if self._local else []
        if not is_locally_built(image):
            remote = [] if local else await self._list_suitable_remote()
            # A peer hands out only what it has built.
            return local or [each for each in remote if each.is_active and not isinstance(each.address, PeerBuilder)]
        return [*filter(self._is_suitable, local), *await self._list_suitable_remote(find_image_app(image))]

    async def _list_suitable_remote(self, app: str | None = None) -> list[BuildEngine]:
        """Return the engines that build, and those that may have the images of the adopted application `app`."""
        engines = (each for each in await self._list_remote() if not each.adopted_apps or app in each.adopted_apps)
        return sorted(filter(self._is_suitable, engines), key=lambda engine: not engine.is_active)

    def _is_suitable(self, engine: BuildEngine) -> bool:
        return not self._architecture or can_execute(self._architecture, engine.architecture)

    def _get_builder(self, engine: BuildEngine) -> DockerBuilder | PeerBuilder:
        """Return the engine's builder, which is kept because it serializes builds of the same image."""
        if isinstance(engine.address, PeerBuilder):
            return engine.address
        address, builder = self._builders.get(engine.provider_id, (None, None))
        if builder is None or address != engine.address:
            builder = self._create(engine.address)
            self._builders[engine.provider_id] = (engine.address, builder)
        return builder
