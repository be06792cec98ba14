"""Both ends of an image transfer to a peer.

The owner asks only for what it lacks: the image's ID, its configuration, and single layers. The borrower answers each
request with any number of chunks and then an empty message.
"""

import asyncio
import hashlib
import io
import shutil
from collections.abc import AsyncIterator
from contextlib import ExitStack
from tempfile import TemporaryFile, gettempdir
from typing import IO, Literal

from pydantic import Field

from iarnet.errors import ImageUnavailable, InsufficientCapacity
from iarnet.models.base import Value
from iarnet.network.base import PeerStream
from iarnet.providers.base import IdentifiedImageSource, ImageSource
from iarnet.providers.capabilities import can_supply_image, get_image_store
from iarnet.providers.docker.image_archive import ImageArchive, LayeredImage
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import encode_result, invalid_reply_error
from iarnet.providers.peer.connection import GuardedStream, PeerConnection
from iarnet.providers.peer.methods import ENSURE_IMAGE, ImageArguments

MAX_IMAGE_BYTES = 64 << 30
_DISK_RESERVE_BYTES = 1 << 30
_MAX_CONFIG_BYTES = 1 << 20
_MAX_ID_BYTES = 128
# The borrower exports the whole image before it can send the configuration.
_EXPORT_TIMEOUT_S = 900.0
_CHUNK_TIMEOUT_S = 60.0


class ImageRequest(Value):
    """The owner's request for a part of the image. `layer` is an index into the configuration's `diff_ids`."""

    want: Literal["presence", "id", "config", "layer"]
    layer: int = Field(default=0, ge=0)


async def send_image(
    connection: PeerConnection, arguments: ImageArguments, source: ImageSource | None, architecture: str
) -> None:
    """Ask the owner of a provider with this architecture to make an image available, and answer from `source`."""
    async with connection.open_stream(ENSURE_IMAGE, arguments) as stream:
        with ExitStack() as files:
            sender = _ImageSender(stream, arguments.image, source, files, connection.provider_id, architecture)
            while request := await stream.receive_reply(ImageRequest | None):
                await sender.answer(request)


async def serve_image(scope: ProviderScope, arguments: ImageArguments, stream: PeerStream) -> None:
    """Make an image available to a borrower, with the borrower as its source."""
    if images := get_image_store(scope.provider):
        await images.ensure_image(arguments.image, BorrowerImage(stream, arguments.image))
    await stream.send(encode_result(None))


class BorrowerImage:
    """One image of a borrower as a `LayerSource`. Every layer is checked against its digest."""

    def __init__(self, stream: PeerStream, image: str) -> None:
        self._stream = stream
        self._image = image
        self._remaining_bytes = MAX_IMAGE_BYTES

    async def has_image(self, image: str) -> bool:
        """Ask whether the borrower has the image."""
        return image == self._image and bool(await self._read(ImageRequest(want="presence"), 1))

    async def get_image_id(self, image: str) -> str:
        """Return the ID that the borrower claims, or "" if it does not know it."""
        return (await self._read(ImageRequest(want="id"), _MAX_ID_BYTES)).decode(errors="replace")

    async def read_config(self) -> bytes:
        """Return the image's configuration."""
        return await self._read(ImageRequest(want="config"), _MAX_CONFIG_BYTES)

    async def download_layer(self, index: int, digest: str, file: IO[bytes], max_bytes: int) -> None:
        """Append a layer to `file`. See `LayerSource.download_layer`."""
        found = hashlib.sha256()
        async for chunk in self._request(ImageRequest(want="layer", layer=index), self._remaining_bytes):
            self._remaining_bytes -= len(chunk)
            max_bytes -= len(chunk)
            if max_bytes < 0:
                message = f"Layer {index + 1} of image {self._image} is too large."
                raise InsufficientCapacity(message, where=self._image, hint="Make the image smaller.")
            await asyncio.to_thread(append_chunk, chunk, file, found)
        if f"sha256:{found.hexdigest()}" != digest:
            raise ImageUnavailable(
                f"Layer {index + 1} of image {self._image} is corrupt: its digest is sha256:{found.hexdigest()} "
                f"instead of {digest}.",
                where=self._image,
                hint="Remove the image from the controller's engine, and deploy again to build or pull it.",
            )

    async def export_image(self, image: str) -> AsyncIterator[bytes]:
        """Stream the whole image as a `docker save` archive, for a provider that cannot skip layers."""
        with TemporaryFile() as file:
            layered = LayeredImage(file, await self.read_config(), [image])
            for index in range(layered.layer_count):
                with layered.append_layer(index):
                    await self.download_layer(index, layered.digests[index], file, MAX_IMAGE_BYTES)
            chunks = layered.read_complete()
            while (chunk := await asyncio.to_thread(next, chunks, None)) is not None:
                yield chunk

    async def _read(self, request: ImageRequest, max_bytes: int) -> bytes:
        content = io.BytesIO()
        async for chunk in self._request(request, max_bytes):
            content.write(chunk)
        return content.getvalue()

    async def _request(self, request: ImageRequest, max_bytes: int) -> AsyncIterator[bytes]:
        await self._stream.send(encode_result(request))
        timeout_s = _EXPORT_TIMEOUT_S if request.want == "config" else _CHUNK_TIMEOUT_S
        while chunk := await self._receive(timeout_s):
            max_bytes -= len(chunk)
            if max_bytes < 0:
                raise self._error(f"its {request.want} exceeds the size limit", "Make the image smaller.")
            yield chunk

    async def _receive(self, timeout_s: float) -> bytes:
        hint = "Deploy again; the transfer resumes after the last complete layer."
        try:
            async with asyncio.timeout(timeout_s):
                chunk = await self._stream.receive()
        except TimeoutError:
            raise self._error(f"nothing arrived for {timeout_s:g} s", hint) from None
        if chunk is None:
            raise self._error("the stream ended early", hint)
        return chunk

    def _error(self, problem: str, hint: str) -> ImageUnavailable:
        return ImageUnavailable(f"Receiving image {self._image} failed: {problem}.", where=self._image, hint=hint)


class _ImageSender:
    """Answers the owner's requests. The image is exported only if the owner asks for its content."""

    def __init__(
        self,
        stream: GuardedStream,
        image: str,
        source: ImageSource | None,
        files: ExitStack,
        provider_id: str,
        architecture: str,
    ) -> None:
        self._stream = stream
        self._image = image
        self._source = source
        self._files = files
        self._provider_id = provider_id
        self._architecture = architecture
        self._archive: ImageArchive | None = None
        self._answered: set[ImageRequest] = set()

    async def answer(self, request: ImageRequest) -> None:
        if request in self._answered or (request.layer and request.want != "layer"):
            raise invalid_reply_error(self._provider_id, f"it asked for the image's {request.want} again")
        self._answered.add(request)
        async for chunk in self._read(request):
            if chunk:
                await self._stream.send(chunk)
        await self._stream.send(b"")

    async def _read(self, request: ImageRequest) -> AsyncIterator[bytes]:
        source = self._source
        if request.want == "presence":
            yield b"1" if await can_supply_image(source, self._image, self._architecture) else b""
        elif request.want == "id":
            yield (
                (await source.get_image_id(self._image)).encode()
                if isinstance(source, IdentifiedImageSource)
                else b""
            )
        elif request.want == "config":
            yield (await self._export()).config
        elif request.layer < (archive := await self._export()).layer_count:
            chunks = archive.read_layer(request.layer)
            while (chunk := await asyncio.to_thread(next, chunks, None)) is not None:
                yield chunk
        else:
            raise invalid_reply_error(self._provider_id, "it asked for a layer that the image does not have")

    async def _export(self) -> ImageArchive:
        if self._source is None:
            raise invalid_reply_error(self._provider_id, "it asked for an image that this node does not have")
        if self._archive is None:
            file = self._files.enter_context(TemporaryFile())  # noqa: SIM115 - closed with the stack
            async for chunk in self._source.export_image(self._image):
                await asyncio.to_thread(file.write, chunk)
            self._archive = await asyncio.to_thread(ImageArchive, file)
        return self._archive


def append_chunk(chunk: bytes, file: IO[bytes], digest: "hashlib._Hash | None" = None) -> None:
    """Write a chunk, unless that would leave this machine's other processes without temporary space."""
    disk = shutil.disk_usage(gettempdir())
    if disk.free - len(chunk) < min(_DISK_RESERVE_BYTES, disk.total // 20):
        hint = "Free space in the temporary directory of that node."
        raise ImageUnavailable("The receiving node has no space for the transfer.", where="TMPDIR", hint=hint)
    if digest:
        digest.update(chunk)
    file.write(chunk)
