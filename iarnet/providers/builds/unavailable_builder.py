"""The builder of a node that has no Docker engine."""

from collections.abc import AsyncIterator, Callable

from iarnet.errors import PrerequisiteMissing
from iarnet.models.component import BuildSpec
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.providers.builds.image_tags import hash_build_inputs, image_name
from iarnet.sources.base import SourceTree


class UnavailableImageBuilder:
    """Rejects every build. Applications that use only prebuilt images can still be deployed."""

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Raise `PrerequisiteMissing`."""
        raise PrerequisiteMissing(
            f"{request.component} must be built, but this node has no Docker engine.",
            where=request.component,
            hint="Start Docker on this machine, or set docker.host. Run `iarnet doctor` for details.",
        )

    def image_name_for(self, app: str, tree: SourceTree, build: BuildSpec) -> str:
        """Return an image name for planning, without any builder settings."""
        return image_name(app, hash_build_inputs(tree, build), build)

    async def remove_images(self, app: str) -> None:
        """Do nothing; there are no images."""
        return

    async def has_image(self, image: str) -> bool:
        """Return False; there are no images."""
        return False

    async def export_image(self, image: str) -> AsyncIterator[bytes]:
        """Raise `PrerequisiteMissing`."""
        raise PrerequisiteMissing(
            f"This node has no image {image}.", where=image, hint="Start Docker on this machine, or set docker.host."
        )
        yield b""
