"""Images on a peer's Docker engine: transfer by layer, and isolation between borrowers and the owner."""

import asyncio
import io
import secrets
import tarfile
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field

import pytest

from iarnet.errors import ImageUnavailable, ProviderUnavailable
from iarnet.providers.docker.borrowed_images import name_borrowed_image
from iarnet.providers.docker.image_archive import ImageArchive
from iarnet.providers.peer.provider import PeerProvider
from tests.contract.docker_engine import IMAGE
from tests.contract.peer_harness import PeerPair, create_archive, create_peer_pair
from tests.contract.provider_harness import DockerHarness, SingleImageSource, docker_harness

pytestmark = [pytest.mark.slow, pytest.mark.docker]

NAME = "iarnet-test/sent:1"


@dataclass
class Lender:
    """One engine with two borrowers' scopes. `sent` has the index of each layer that a borrower began to send."""

    pair: PeerPair
    harness: DockerHarness
    first: PeerProvider
    second: PeerProvider
    sent: list[int] = field(default_factory=list)
    fail_at: int | None = None


@pytest.fixture
async def lender(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Lender]:
    async with AsyncExitStack() as stack:
        pair = await stack.enter_async_context(create_peer_pair())
        one, two = [await stack.enter_async_context(docker_harness(shared_images=())) for _ in range(2)]
        made = Lender(
            pair, one, pair.lend(one.owner, lambda: one.provider), pair.lend(two.owner, lambda: two.provider)
        )
        read_layer, loop = ImageArchive.read_layer, asyncio.get_running_loop()

        def record_layer(archive: ImageArchive, index: int) -> Iterator[bytes]:
            made.sent.append(index)
            if index == made.fail_at:
                loop.call_soon(made.first.connection.set_problem, "The connection was lost.")
            return read_layer(archive, index)

        monkeypatch.setattr(ImageArchive, "read_layer", record_layer)
        yield made


async def test_interrupted_transfer_resumes_after_the_last_layer(lender: Lender) -> None:
    source = create_source([create_layer() for _ in range(3)])
    lender.fail_at = 1
    with pytest.raises(ProviderUnavailable):
        await lender.first.ensure_image(NAME, source)
    lender.fail_at = None
    lender.first.connection.set_problem("")
    assert await lender.first.list_image_volume_paths(NAME) is None
    await lender.first.ensure_image(NAME, source)
    assert lender.sent == [0, 1, 1, 2]
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_sends_only_missing_layers(lender: Lender) -> None:
    base = [create_layer(), create_layer()]
    await lender.first.ensure_image(NAME, create_source(base))
    await lender.first.ensure_image(NAME, create_source(base))
    await lender.first.ensure_image(
        "iarnet-test/sent:2", create_source([*base, create_layer()], "iarnet-test/sent:2")
    )
    assert lender.sent == [0, 1, 2]


async def test_image_with_a_known_id_is_not_exported(lender: Lender) -> None:
    id = (await asyncio.to_thread(lender.harness.client.inspect_image, IMAGE))["Id"]

    class IdentifiedSource(SingleImageSource):
        async def get_image_id(self, image: str) -> str:
            return str(id)

    await lender.first.ensure_image(NAME, IdentifiedSource(NAME, [b"not an archive"]))
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_corrupt_layer_is_refused(lender: Lender) -> None:
    layer = create_layer()
    archive = create_archive(NAME, [layer]).replace(layer[600:632], bytes(32))
    with pytest.raises(ImageUnavailable, match=f"Layer 1 of image {NAME} is corrupt") as error:
        await lender.first.ensure_image(NAME, SingleImageSource(NAME, [archive]))
    assert error.value.hint
    assert await lender.first.list_image_volume_paths(NAME) is None


async def test_borrower_moves_no_tag_but_its_own(lender: Lender) -> None:
    client = lender.harness.client
    before = (await asyncio.to_thread(client.inspect_image, IMAGE))["Id"]
    await lender.first.ensure_image(IMAGE, create_source([create_layer()], IMAGE))
    await lender.second.ensure_image(IMAGE, create_source([create_layer()], IMAGE))
    assert lender.sent == [0, 0]
    assert (await asyncio.to_thread(client.inspect_image, IMAGE))["Id"] == before


async def test_borrower_cannot_use_the_images_of_others(lender: Lender) -> None:
    await lender.first.ensure_image(NAME, create_source([create_layer()]))
    tag = name_borrowed_image(lender.harness.owner, NAME)
    id = (await asyncio.to_thread(lender.harness.client.inspect_image, tag))["Id"]
    assert await lender.second.list_image_volume_paths(NAME) is None
    for image in (IMAGE, tag, id, id.removeprefix("sha256:")[:6], f"x/../{IMAGE}"):
        with pytest.raises(ImageUnavailable):
            await lender.second.ensure_image(image)
        if ".." not in image:
            assert await lender.second.list_image_volume_paths(image) is None


async def test_release_removes_the_images_built_for_the_application(lender: Lender) -> None:
    app = lender.harness.app
    archive = create_archive(NAME, [create_layer()], {"iarnet.app": app})
    await lender.first.ensure_image(NAME, SingleImageSource(NAME, [archive]))
    await lender.second.release(app, 1)
    await lender.first.release("another", 1)
    assert await lender.first.list_image_volume_paths(NAME) == []
    await lender.first.release(app, 1)
    assert await lender.first.list_image_volume_paths(NAME) is None


def create_source(layers: list[bytes], name: str = NAME) -> SingleImageSource:
    return SingleImageSource(name, [create_archive(name, layers)])


def create_layer() -> bytes:
    """Return a layer with one random file, larger than a message."""
    layer, content = io.BytesIO(), secrets.token_bytes(3 << 19)
    with tarfile.open(fileobj=layer, mode="w") as archive:
        member = tarfile.TarInfo(secrets.token_hex(4))
        member.size = len(content)
        archive.addfile(member, io.BytesIO(content))
    return layer.getvalue()
