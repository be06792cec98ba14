"""The image builder interface."""

from collections.abc import Callable
from typing import Protocol

from iarnet.models.image import BuildRequest, BuildResult


class ImageBuilder(Protocol):
    """Builds container images from an application's source tree."""

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Build the image unless its tag already exists, passing each log line to `on_line`.

        Raises:
            BuildFailed: The build failed. The error has the failing step and the end of the log.
            InsufficientCapacity: A disk is nearly full.
        """
        ...

    async def has_image(self, image: str) -> bool:
        """Return whether the image has been built. Raises `ProviderUnavailable` if that is unknown."""
        ...

    async def remove_images(self, app: str) -> None:
        """Remove the application's built images that no container uses."""
        ...
