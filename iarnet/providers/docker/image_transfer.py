"""Resumable transfer of an image to an engine, one layer at a time.

An engine discards an interrupted archive completely. Each layer is therefore sent in its own archive, as the top
layer of a partial image. The engine doesn't look in the archive for layers that it already has (moby,
`image/tarexport/load.go`, looks up a layer by its chain ID first). The partial images are untagged, and are removed
when the transfer is complete.
"""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import suppress
from tempfile import TemporaryFile
from typing import IO, Any

import docker
from docker.utils.json_stream import json_stream

from iarnet.errors import Conflict, ImageUnavailable, ProviderError, ProviderRefused, ProviderUnavailable
from iarnet.providers.base import ImageSource
from iarnet.providers.docker.image_archive import ImageArchive, LayeredImage
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.raw_requests import send_engine_request


async def transfer_image(engine: DockerEngineClient, image: str, source: ImageSource) -> None:
    """Copy an image from `source` to the engine. The temporary directory must have space for the image.

    Raises:
        ProviderUnavailable: The connection was lost. Calling again resumes the transfer.
    """
    with TemporaryFile() as archive:
        await _download(archive, source, image)
        saved = await asyncio.to_thread(ImageArchive, archive)
        if uses_containerd_store(await engine.query(lambda c: c.info())):
            # It accepts only the first partial image, under an ID by which that could not be removed.
            await load_archive(engine, saved.read_all())
            return
        try:
            await _load_missing_layers(engine, saved)
        except ProviderUnavailable:
            raise
        except (ProviderError, ProviderRefused):
            # The engine requires all layers in one archive, or a layer was removed during the transfer.
            await load_archive(engine, saved.read_all())
        await _remove_partial_images(engine, saved)


def uses_containerd_store(info: Mapping[str, Any]) -> bool:
    """Return whether an engine keeps its images in containerd, given its `docker info` data."""
    return ["driver-type", "io.containerd.snapshotter.v1"] in (info.get("DriverStatus") or ())


async def _download(archive: IO[bytes], source: ImageSource, image: str) -> None:
    async for chunk in source.export_image(image):
        await asyncio.to_thread(archive.write, chunk)


async def _load_missing_layers(engine: DockerEngineClient, saved: ImageArchive) -> None:
    present = await _count_present_layers(engine, saved)
    for depth in range(present + 1, saved.layer_count + 1):
        await load_archive(engine, saved.read_partial(depth, include_layer=True))


async def _count_present_layers(engine: DockerEngineClient, saved: LayeredImage) -> int:
    """Return how many leading layers the engine has, by binary search with archives that contain no layer data."""
    present, missing = 0, saved.layer_count + 1
    middle = saved.layer_count
    while present + 1 < missing:
        if await try_load_archive(engine, saved.read_partial(middle, include_layer=False)):
            present = middle
        else:
            missing = middle
        middle = (present + missing) // 2
    return present


async def try_load_archive(
    engine: DockerEngineClient, archive: Iterator[bytes], *, interruptible: bool = True
) -> bool:
    """Load an archive, and return whether the engine accepted it. Raises `ProviderUnavailable`."""
    try:
        await load_archive(engine, archive, interruptible=interruptible)
    except ProviderUnavailable:
        raise
    except (ProviderError, ProviderRefused):
        return False
    return True


async def load_archive(engine: DockerEngineClient, archive: Iterator[bytes], *, interruptible: bool = True) -> None:
    """Load an archive; unless `interruptible`, a cancellation waits for that. Raises `ProviderError`."""
    await (engine.query if interruptible else engine.call)(lambda c: _send(c, archive))


def _send(client: docker.APIClient, archive: Iterator[bytes]) -> None:
    """Post an archive to the engine, which reports load errors in the body of a 200 response."""
    response = send_engine_request(client, "POST", "/images/load", data=archive, params={"quiet": 1})
    lines: Iterator[Any] = json_stream(iter([response.text]))
    for line in lines:
        if "error" in line:
            raise ProviderError(
                str(line["error"]), where=client.base_url, hint="Check the Docker engine's log on its host."
            )


async def _remove_partial_images(engine: DockerEngineClient, image: LayeredImage) -> None:
    await asyncio.gather(
        *(_remove_partial_image(engine, image.partial_image_id(depth)) for depth in range(1, image.layer_count))
    )


async def _remove_partial_image(engine: DockerEngineClient, id: str) -> None:
    with suppress(ImageUnavailable, Conflict):  # never created, or in use
        await engine.query(lambda c: c.remove_image(id))
