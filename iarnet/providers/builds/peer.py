"""An image builder that sends its builds to a peer."""

import asyncio
import tempfile
from collections.abc import AsyncGenerator, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime

from iarnet.errors import BuildFailed, Forbidden, IarnetError, NotFound
from iarnet.models.image import BuildRequest, BuildResult, PeerBuildRequest
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import ImageDescription
from iarnet.providers.base import PeerBuilds
from iarnet.providers.builds.context import write_build_context
from iarnet.providers.builds.errors import dockerfile_location
from iarnet.providers.builds.inputs import open_build_inputs, split_overlay_build
from iarnet.providers.docker_engine.registries import CredentialLookup
from iarnet.secrets.redaction import Redactor
from iarnet.sources.base import SourceStore


@dataclass(frozen=True)
class PeerBuilder:
    """An `ImageBuilder` that uses a peer's provider, and the source of the images that it has built.

    The peer sees the source, the build arguments and secrets, and the credentials for pushes. See `DockerBuilder`
    for the fields.
    """

    peer: PeerBuilds
    sources: SourceStore
    clock: Callable[[], datetime]
    credentials: CredentialLookup
    args: Mapping[str, str]
    base_images: Mapping[str, str]
    timeout_s: float
    get_redactor: Callable[[str], Redactor]

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Build the image unless the peer has it. The timeout includes the wait for this node's other builds."""
        if found := await self.describe_image(request.image):
            return BuildResult(image=request.image, digest=found.id, cached=True, duration_s=0)
        if request.pull:
            raise BuildFailed(
                f"{request.component} is built on a peer, which does not pull its base images again.",
                where=dockerfile_location(request),
                hint="Name the base image by its digest in the Dockerfile, and deploy without --pull.",
                component=request.component,
            )
        if request.build.overlay:
            base, request = await split_overlay_build(
                self.sources, request, args=self.args, base_images=self.base_images
            )
            await self.build(base, on_line)
        redact = await self.get_redactor(request.project).extend(request.secret_values.values())
        try:
            async with asyncio.timeout(self.timeout_s):
                result = await self._send_build(request, lambda line: on_line(redact(line)))
        except TimeoutError:
            raise BuildFailed(
                f"The build of {request.component} on a peer timed out after {self.timeout_s:g} s.",
                where=dockerfile_location(request),
                hint="Speed up the build, or increase builds.timeout_s on both nodes.",
                component=request.component,
            ) from None
        except IarnetError as error:
            # The peer does not know which values are secrets.
            log = tuple(map(redact, error.log))
            message, hint = redact(error.message), error.hint
            raise type(error)(message, where=error.where, hint=hint, component=request.component, log=log) from None
        return result.model_copy(update={"image": request.image, "log": tuple(map(redact, result.log))})

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe a built image, or return None if the peer lacks it or no longer builds for this node."""
        with suppress(Forbidden, NotFound):
            return await self.peer.describe_image(image)
        return None

    async def has_image(self, image: str) -> bool:
        """Return whether the peer has a built image."""
        return await self.describe_image(image) is not None

    async def has_image_for(self, image: str, architecture: str) -> bool:
        """Return whether the peer has a built image. The pool has selected the peer by its architecture."""
        return await self.has_image(image)

    async def list_architectures(self, image: str) -> tuple[str, ...]:
        """Return no architectures: only those of prebuilt images are looked up."""
        return ()

    async def get_image_id(self, image: str) -> str:
        """Return the ID of a built image, or "" if it is missing."""
        found = await self.describe_image(image)
        return found.id if found else ""

    async def push_image(self, image: str, target: str) -> None:
        """Let the peer push a built image under the name `target`. See `ImagePublisher`."""
        await self.peer.push_image(image, target, await self.credentials(target, DEFAULT_PROJECT))

    def export_image(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream a built image as a `docker save` archive."""
        return self.peer.export_image(image)

    async def remove_images(self, app: str) -> None:
        """Remove the application's unused images. A peer that refuses removes them later by itself."""
        with suppress(Forbidden, NotFound):
            await self.peer.remove_images(app)

    async def _send_build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        with tempfile.TemporaryFile() as context:
            async with open_build_inputs(self.sources, request) as inputs:
                text, mtime = inputs.dockerfile, self.clock().timestamp()
                # Ignored files never leave this node.
                await asyncio.to_thread(
                    write_build_context,
                    inputs.archive,
                    context,
                    dockerfile=text,
                    ignore=inputs.ignore,
                    extra={},
                    mtime=mtime,
                )
            context.seek(0)
            # Only the arguments that the Dockerfile may declare: the others may be meant for other applications.
            args = {name: value for name, value in self.args.items() if name in text}
            sent = PeerBuildRequest(request=request, dockerfile=text, args=args, base_images=dict(self.base_images))
            return await self.peer.build(sent, context, on_line)
