"""A builder for a node that may find its Docker engine after startup."""

from collections.abc import AsyncIterator, Callable

from iarnet.builds.docker import DockerBuilder
from iarnet.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.models.component import BuildSpec
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.registry import ImageDescription
from iarnet.sources.base import SourceTree


class LazyImageBuilder:
    """Rejects builds until `use_engine` is called. `create` returns the builder for an engine URL."""

    def __init__(self, create: Callable[[str], DockerBuilder]) -> None:
        self._create = create
        self._builder: DockerBuilder | UnavailableImageBuilder = UnavailableImageBuilder()

    def use_engine(self, url: str) -> None:
        """Send all further calls to the engine at `url`."""
        self._builder = self._create(url)

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Build on the engine. Raises `PrerequisiteMissing` if there is none yet."""
        return await self._builder.build(request, on_line)

    def image_name_for(self, app: str, tree: SourceTree, build: BuildSpec) -> str:
        """Return the content-based image name; this needs no engine."""
        return self._builder.image_name_for(app, tree, build)

    async def remove_images(self, app: str) -> None:
        """Remove the application's unused images, if there is an engine."""
        await self._builder.remove_images(app)

    async def has_image(self, image: str) -> bool:
        """Return whether there is an engine and it has the image."""
        return await self._builder.has_image(image)

    async def has_image_for(self, image: str, architecture: str) -> bool:
        """Return whether there is an engine and it has the image, unless it pulled it for another architecture."""
        return isinstance(self._builder, DockerBuilder) and await self._builder.has_image_for(image, architecture)

    async def list_architectures(self, image: str) -> tuple[str, ...]:
        """Return the image's known architectures; none if there is no engine."""
        return await self._builder.list_architectures(image) if isinstance(self._builder, DockerBuilder) else ()

    async def get_image_id(self, image: str) -> str:
        """Return the image's ID, or "" if there is no engine or it lacks the image."""
        return await self._builder.get_image_id(image) if isinstance(self._builder, DockerBuilder) else ""

    async def describe_image(self, image: str, architecture: str) -> ImageDescription | None:
        """Describe an image, or return None if there is no engine or it lacks the image."""
        builder = self._builder
        return await builder.describe_image(image, architecture) if isinstance(builder, DockerBuilder) else None

    async def push_image(self, image: str, architecture: str, target: str) -> None:
        """Push an image that `describe_image` has found."""
        assert isinstance(self._builder, DockerBuilder)
        await self._builder.push_image(image, architecture, target)

    def export_image(self, image: str) -> AsyncIterator[bytes]:
        """Stream the image from the engine as a `docker save` archive."""
        return self._builder.export_image(image)
