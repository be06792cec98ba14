"""The borrower's end of builds on a peer, and their messages. `docs/peer-providers.md` describes the protocol."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from tempfile import TemporaryFile
from typing import IO, Any

from pydantic import Field

from iarnet.models.base import AppName, Value
from iarnet.models.image import IMAGE_NAME_PATTERN, BuildResult, PeerBuildRequest
from iarnet.models.registry import ImageDescription, RegistryCredential
from iarnet.network.base import CALL_TIMEOUT_S, MAX_MESSAGE_BYTES
from iarnet.providers.docker.image_archive import ImageArchive
from iarnet.providers.peer.codec import decode_reply, invalid_reply_error
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.images import MAX_IMAGE_BYTES, append_chunk
from iarnet.providers.peer.methods import ImageArguments

BUILD = "builds.build"
DESCRIBE = "builds.describe_image"
EXPORT = "builds.export_image"
PUSH = "builds.push_image"
REMOVE = "builds.remove_images"

TRANSFER_TIMEOUT_S = 900.0
"""The timeout of a push, and of each chunk of an export: an engine writes the whole archive before it responds."""


class PushArguments(ImageArguments):
    """Names a built image and its name in a registry. Without `username`, the push is anonymous."""

    target: str = Field(pattern=IMAGE_NAME_PATTERN, max_length=512)
    username: str = ""
    password: str = Field(default="", repr=False)


class AppArguments(Value):
    """Names an application."""

    app: AppName


class BuildProgress(Value):
    """New lines of a build's log. The last message has the result."""

    lines: tuple[str, ...] = ()
    result: BuildResult | None = None


class PeerBuildClient:
    """Implements `PeerBuilds` for one provider of one peer."""

    def __init__(self, connection: PeerConnection) -> None:
        self._connection = connection

    async def build(self, build: PeerBuildRequest, context: IO[bytes], on_line: Callable[[str], None]) -> BuildResult:
        """Send the context once the owner is ready for it, and follow the build. The caller sets a timeout."""
        async with self._connection.open_stream(BUILD, build) as stream:
            progress: BuildProgress = await stream.receive_reply(BuildProgress)
            if progress.result is None:
                while chunk := await asyncio.to_thread(context.read, MAX_MESSAGE_BYTES):
                    await stream.send(chunk)
                await stream.send(b"")
            while progress.result is None:
                progress = await stream.receive_reply(BuildProgress)
                for line in progress.lines:
                    on_line(line)
            return progress.result

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe a built image, or return None if the peer lacks it."""
        found: ImageDescription | None = await self._call(
            DESCRIBE, ImageArguments(image=image), ImageDescription | None
        )
        return found

    async def export_image(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream a built image. The archive is rewritten here, so that it has no other tag than `image`."""
        with TemporaryFile() as file:
            async with self._connection.open_stream(EXPORT, ImageArguments(image=image)) as stream:
                # An empty message separates the chunks from the reply, which may be an error.
                while chunk := await stream.receive(TRANSFER_TIMEOUT_S):
                    if file.tell() > MAX_IMAGE_BYTES:
                        raise invalid_reply_error(self._connection.provider_id, "the image is too large")
                    await asyncio.to_thread(append_chunk, chunk, file)
                async with self._connection.guard(CALL_TIMEOUT_S):
                    await stream.receive_reply(None)
            chunks = (await asyncio.to_thread(ImageArchive, file, [image])).read_complete()
            while (part := await asyncio.to_thread(next, chunks, None)) is not None:
                yield part

    async def push_image(self, image: str, target: str, credential: RegistryCredential | None) -> None:
        """Let the peer's engine push a built image."""
        username, password = (credential.username, credential.password) if credential else ("", "")
        arguments = PushArguments(image=image, target=target, username=username, password=password)
        await self._call(PUSH, arguments, None, TRANSFER_TIMEOUT_S)

    async def remove_images(self, app: str) -> None:
        """Remove the application's built images that no instance uses."""
        await self._call(REMOVE, AppArguments(app=app), None)

    async def _call(self, name: str, arguments: Value, result: Any, timeout_s: float = CALL_TIMEOUT_S) -> Any:
        reply = await self._connection.send_request(name, arguments, timeout_s)
        return decode_reply(result, reply, self._connection.provider_id)
