"""Image transfer to a remote engine: layer by layer, and without sending a layer twice."""

import asyncio
import io
import json
import secrets
import tarfile
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, cast

import docker
import pytest

from iarnet.errors import ImageUnavailable, ProviderUnavailable
from iarnet.providers.base import Provider
from iarnet.providers.docker.image_archive import TRANSFER_LABEL, ImageArchive
from iarnet.providers.docker.image_transfer import uses_containerd_store
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.engine_access import open_engine_access
from tests.support.providers.provider_harness import DockerHarness, SingleImageSource, docker_harness, instance_spec
from tests.support.providers.remote_engine import Relay

pytestmark = pytest.mark.needs("docker")

LAYER_BYTES = 2 << 20
LAYERS = 3
# The allowance for request and archive overhead.
OVERHEAD_BYTES = 128 << 10
TRANSFER_TIMEOUT_S = 120.0


@dataclass(frozen=True)
class Transfer:
    """An engine behind a relay that counts bytes, and an image whose top three layers the engine lacks."""

    harness: DockerHarness
    relay: Relay
    provider: Provider
    image: str
    source: SingleImageSource
    archive_bytes: int

    def assert_sent(self, layers: int) -> None:
        """Check the bytes sent. The containerd image store needs the whole archive (decision 0029)."""
        is_whole = uses_containerd_store(self.harness.client.info())
        expected = self.archive_bytes if is_whole else layers * LAYER_BYTES
        assert expected < self.relay.sent < expected + OVERHEAD_BYTES


@pytest.fixture(params=["tls"])
async def transfer(request: pytest.FixtureRequest) -> AsyncIterator[Transfer]:
    with TemporaryDirectory(prefix="access-") as directory:
        async with (
            open_engine_access(request.param, engine_url(), Path(directory)) as access,
            docker_harness(access) as harness,
        ):
            image = f"iarnet-test/{harness.app}:transferred"
            harness.image_tags.append(image)
            chunks = await asyncio.to_thread(build_and_export, harness.client, image)
            assert access.relay
            yield Transfer(
                harness,
                access.relay,
                harness.provider,
                image,
                SingleImageSource(image, chunks),
                sum(map(len, chunks)),
            )


@pytest.mark.parametrize("transfer", ["tls", "ssh"], indirect=True)
async def test_resumes_without_resending_layers(transfer: Transfer) -> None:
    transfer.relay.limit = LAYER_BYTES + LAYER_BYTES // 2
    with pytest.raises(ProviderUnavailable):
        await transfer.provider.ensure_image(transfer.image, transfer.source)
    transfer.relay.limit = None
    await transfer.relay.start()
    await _resume(transfer)
    transfer.assert_sent(LAYERS - 1)
    instance = await transfer.provider.deploy(instance_spec(transfer.harness, image=transfer.image))
    assert instance.state == "running"
    assert _partial_images(transfer) == []


async def test_skips_layers_that_the_engine_has(transfer: Transfer) -> None:
    await transfer.provider.ensure_image(transfer.image, transfer.source)
    transfer.assert_sent(LAYERS)
    again = f"iarnet-test/{transfer.harness.app}:again"
    transfer.harness.image_tags.append(again)
    chunks = await asyncio.to_thread(_export_as, transfer.harness.client, transfer.image, again)
    transfer.relay.sent = 0
    await transfer.provider.ensure_image(again, SingleImageSource(again, chunks))
    transfer.assert_sent(0)
    assert _partial_images(transfer) == []


async def test_falls_back_to_complete_archive(transfer: Transfer, monkeypatch: pytest.MonkeyPatch) -> None:
    """The containerd image store is such an engine. An invalid partial archive simulates it."""

    def incomplete(saved: ImageArchive, depth: int, *, include_layer: bool) -> Iterator[bytes]:
        return iter([bytes(1024)])

    monkeypatch.setattr(ImageArchive, "read_partial", incomplete)
    await transfer.provider.ensure_image(transfer.image, transfer.source)
    assert (await transfer.provider.deploy(instance_spec(transfer.harness, image=transfer.image))).state == "running"


async def test_rejects_invalid_archive() -> None:
    async with docker_harness() as harness:
        with pytest.raises(ImageUnavailable, match="image archive is invalid") as error:
            await harness.provider.ensure_image("any:1", SingleImageSource("any:1", [b"layers"]))
        assert error.value.hint


async def _resume(transfer: Transfer) -> None:
    """Retry while the engine is unreachable, as a deployment does; `ssh` may notice a lost connection late."""
    async with asyncio.timeout(TRANSFER_TIMEOUT_S):
        while True:
            with suppress(ProviderUnavailable):
                return await transfer.provider.ensure_image(transfer.image, transfer.source)
            await asyncio.sleep(0.1)


def _partial_images(transfer: Transfer) -> list[str]:
    """Return the leftover partial images that share a layer with the transferred image."""
    client = transfer.harness.client
    layers = client.inspect_image(transfer.image)["RootFS"]["Layers"][-LAYERS:]
    partial_images = client.images(filters={"label": TRANSFER_LABEL})
    return [
        each["Id"]
        for each in partial_images
        if set(client.inspect_image(each["Id"])["RootFS"]["Layers"]) & set(layers)
    ]


def build_and_export(client: docker.APIClient, image: str) -> list[bytes]:
    """Build, export and remove an image. Its last layer duplicates the first, so the archive holds it once."""
    files = {name: secrets.token_bytes(LAYER_BYTES) for name in ("one", "two")}
    files["Dockerfile"] = f"FROM {IMAGE}\nCOPY one /file\nCOPY two /file\nCOPY one /file\n".encode()
    messages = list(client.build(fileobj=_tar(files), custom_context=True, tag=image, rm=True, decode=True))
    assert not any("error" in line for line in messages), messages
    chunks = list(client.get_image(image))
    with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
        (manifest,) = json.load(cast("IO[bytes]", archive.extractfile("manifest.json")))
        once = len(set(manifest["Layers"])) < len(manifest["Layers"])
        assert once or any(member.issym() for member in archive)  # Engine 25 and newer, or older
    client.remove_image(image)
    return chunks


def _export_as(client: docker.APIClient, image: str, name: str) -> list[bytes]:
    """Export the image under another tag, and remove that tag."""
    client.tag(image, *name.split(":"))
    chunks = list(client.get_image(name))
    client.remove_image(name)
    return chunks


def _tar(files: dict[str, bytes]) -> io.BytesIO:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    packed.seek(0)
    return packed
