"""Images on a peer's Docker engine: transfer by layer, and isolation between borrowers and the owner."""

import asyncio
import base64
import bz2
import gzip
import hashlib
import io
import json
import secrets
import tarfile
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from iarnet.errors import ImageUnavailable, InsufficientCapacity, ProviderRefused, ProviderUnavailable
from iarnet.models.resources import MIB
from iarnet.models.sharing import ImagePolicy
from iarnet.providers.docker.borrowed_images import name_borrowed_image, name_borrower_repository
from iarnet.providers.docker.image_archive import ImageArchive, LayeredImage
from iarnet.providers.docker.image_transfer import uses_containerd_store
from iarnet.providers.peer.provider import PeerProvider
from iarnet.runtime.ssrf_guard import HostAllowlist
from tests.integration.providers.test_docker_image_transfer import build_and_export
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.peer_harness import BORROWER, PeerPair, create_archive, create_peer_pair
from tests.support.providers.provider_harness import DockerHarness, SingleImageSource, docker_harness, instance_spec

pytestmark = pytest.mark.needs("docker")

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

    @property
    def uses_containerd(self) -> bool:
        """Whether the engine needs all layers in one archive (decision 0029), and keeps them packed and unpacked."""
        return uses_containerd_store(self.harness.client.info())

    @property
    def layer_room(self) -> int:
        """The bytes that suffice for one layer, but not for two."""
        return (4 if self.uses_containerd else 2) * MIB

    def set_policy(self, *shared: str, storage_bytes: int = 1 << 30) -> None:
        """Change what the first borrower may have."""
        self.harness.image_policy = ImagePolicy(storage_bytes, shared)
        self.harness.provider = self.harness.restarted()

    async def count_tags(self) -> int:
        """Count the first borrower's tags, including those of incomplete images."""
        repository = name_borrower_repository(self.harness.owner)
        images = await asyncio.to_thread(self.harness.client.images, repository)
        return sum(tag.startswith(repository) for image in images for tag in image["RepoTags"])


class IdentifiedSource(SingleImageSource):
    def __init__(self, id: str, archive: bytes) -> None:
        super().__init__(NAME, [archive])
        self._id = id

    async def get_image_id(self, image: str) -> str:
        return self._id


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
    assert lender.sent == ([0, 1, 1, 0, 2] if lender.uses_containerd else [0, 1, 1, 2])
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_sends_only_missing_layers(lender: Lender) -> None:
    base = [create_layer(), create_layer()]
    await lender.first.ensure_image(NAME, create_source(base))
    await lender.first.ensure_image(NAME, create_source(base))
    await lender.first.ensure_image(
        "iarnet-test/sent:2", create_source([*base, create_layer()], "iarnet-test/sent:2")
    )
    assert lender.sent == ([0, 1, 2, 0, 1] if lender.uses_containerd else [0, 1, 2])


async def test_shared_image_is_not_exported(lender: Lender) -> None:
    id = (await asyncio.to_thread(lender.harness.client.inspect_image, IMAGE))["Id"]
    source = IdentifiedSource(id, b"not an archive")
    with pytest.raises(ImageUnavailable, match="archive is invalid"):
        await lender.first.ensure_image(NAME, source)
    lender.set_policy(IMAGE)
    await lender.first.ensure_image(NAME, source)
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_digests_do_not_replace_the_content(lender: Lender) -> None:
    secret = create_layer()
    archive = create_archive(NAME, [secret])
    await lender.second.ensure_image(NAME, SingleImageSource(NAME, [archive]))
    id = f"sha256:{hashlib.sha256(ImageArchive(io.BytesIO(archive)).config).hexdigest()}"
    lender.set_policy("*")
    for stolen in (archive, create_archive(NAME, [secret, create_layer()])):
        with pytest.raises(ImageUnavailable, match=r"Layer 1 .* is corrupt"):
            await lender.first.ensure_image(NAME, IdentifiedSource(id, stolen.replace(secret[600:632], bytes(32))))
    assert await lender.count_tags() == 0
    await lender.first.ensure_image(NAME, IdentifiedSource(id, archive))
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_built_image_is_shared_only_by_an_explicit_pattern(lender: Lender) -> None:
    built, client = f"iarnet/{lender.harness.app}:{'0' * 16}", lender.harness.client
    lender.harness.image_tags.append(built)
    archive = create_archive(built, [create_layer()], {"iarnet.app": lender.harness.app})
    await asyncio.to_thread(lambda: list(client.load_image(archive)))
    source = IdentifiedSource((await asyncio.to_thread(client.inspect_image, built))["Id"], b"not an archive")
    lender.set_policy("*")
    with pytest.raises(ImageUnavailable, match="archive is invalid"):
        await lender.first.ensure_image(NAME, source)
    lender.set_policy("iarnet/*")
    await lender.first.ensure_image(NAME, source)


async def test_limit_removes_unused_images_and_refuses_what_does_not_fit(lender: Lender) -> None:
    running = f"iarnet-test/{lender.harness.app}:running"
    chunks = await asyncio.to_thread(build_and_export, lender.harness.client, running)
    await lender.first.ensure_image(running, SingleImageSource(running, chunks))
    instance = await lender.first.deploy(instance_spec(lender.harness, image=running, owner=BORROWER))
    tag = name_borrowed_image(lender.harness.owner, running)
    (listed,) = await asyncio.to_thread(lender.harness.client.images, tag)
    lender.set_policy(storage_bytes=listed["Size"] + lender.layer_room)

    for name in ("iarnet-test/old:1", "iarnet-test/new:1"):
        await lender.first.ensure_image(name, create_source([create_layer()], name))
    assert await lender.first.list_image_volume_paths("iarnet-test/old:1") is None
    large = create_source([create_layer(), create_layer()])
    with pytest.raises(InsufficientCapacity, match="exceeds the limit on images per peer") as error:
        await lender.first.ensure_image(NAME, large)
    assert "sharing.image_storage" in error.value.hint
    assert await lender.count_tags() == 1
    assert (await lender.first.restart(instance.name)).state == "running"
    await lender.second.ensure_image(NAME, large)


async def test_limit_counts_layers_that_are_not_sent(lender: Lender) -> None:
    lender.set_policy(storage_bytes=lender.layer_room)
    base = create_layer()
    await lender.first.ensure_image("iarnet-test/base:1", create_source([base], "iarnet-test/base:1"))
    with pytest.raises(InsufficientCapacity, match="exceeds the limit on images per peer"):
        await lender.first.ensure_image(NAME, create_source([base, create_layer()]))
    assert (lender.sent, await lender.count_tags()) == ([0, 1, 0] if lender.uses_containerd else [0, 1], 1)


async def test_layer_that_the_engine_would_decompress_is_refused(lender: Lender) -> None:
    with pytest.raises(ImageUnavailable, match="not an uncompressed tar archive"):
        await lender.first.ensure_image(NAME, create_source([bz2.compress(bytes(MIB))]))


async def test_cleanup_removes_an_incomplete_image_unless_it_may_be_resumed(lender: Lender) -> None:
    lender.fail_at = 2
    with pytest.raises(ProviderUnavailable):
        await lender.first.ensure_image(NAME, create_source([create_layer() for _ in range(3)]))
    provider = lender.harness.providers[-1]
    await provider.remove_images(keep_pending=True)
    assert await lender.count_tags() == 1
    await provider.remove_images()
    assert await lender.count_tags() == 0


async def test_borrower_removes_only_its_own_copy_of_an_image(lender: Lender) -> None:
    source = create_source([create_layer()])
    await lender.first.ensure_image(NAME, source)
    assert await lender.second.list_own_images([NAME]) == []
    assert not await lender.second.remove_image(NAME)
    assert [each.name for each in await lender.first.list_own_images([NAME, "busybox:stable"])] == [NAME]
    assert not await lender.first.remove_image("busybox:stable")
    assert await lender.first.remove_image(NAME)
    assert await lender.count_tags() == 0


async def test_image_for_another_architecture_does_not_start(lender: Lender) -> None:
    await lender.first.ensure_image(
        NAME, SingleImageSource(NAME, [create_archive(NAME, [create_layer()], architecture="s390x")])
    )
    with pytest.raises(ProviderRefused, match="is built for s390x, but the provider is"):
        await lender.first.deploy(instance_spec(lender.harness, image=NAME, owner=BORROWER))
    assert await lender.first.list_managed_objects(BORROWER) == []


async def test_borrower_cannot_pull_from_a_registry_of_its_choice(
    lender: Lender, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def resolve_as_public(*_: object, **__: object) -> None:
        return None

    monkeypatch.setattr("iarnet.providers.docker_engine.registries.resolve_host_addresses", resolve_as_public)
    with run_registry() as registry:
        registry.is_private = False
        with pytest.raises(ImageUnavailable, match="Peers may not pull"):
            await lender.first.ensure_image(f"{registry.address}/app:1")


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


async def test_runs_an_image_that_an_engine_exported(lender: Lender) -> None:
    image = f"iarnet-test/{lender.harness.app}:exported"
    source = SingleImageSource(image, await asyncio.to_thread(build_and_export, lender.harness.client, image))
    lender.set_policy(IMAGE)
    await lender.first.ensure_image(image, source)
    base = lender.harness.client.inspect_image(IMAGE)["RootFS"]["Layers"] if lender.uses_containerd else ()
    assert len(lender.sent) == 3 + len(base), "the engine has the layers of the base image"
    instance = await lender.first.deploy(instance_spec(lender.harness, image=image, owner=BORROWER))
    assert (instance.state, instance.image) == ("running", image)
    assert await asyncio.to_thread(lender.harness.client.images, image) == []


async def test_falls_back_to_a_complete_archive(lender: Lender, monkeypatch: pytest.MonkeyPatch) -> None:
    """The containerd image store refuses partial archives. An invalid one simulates that."""
    source = create_source([create_layer(), create_layer()])
    monkeypatch.setattr(LayeredImage, "read_partial", lambda *_, **__: iter([bytes(1024)]))
    await lender.first.ensure_image(NAME, source)
    assert (lender.sent, await lender.first.list_image_volume_paths(NAME)) == ([0, 1], [])


async def test_sends_compressed_layers_uncompressed(lender: Lender) -> None:
    layer, file = create_layer(), io.BytesIO()
    image = LayeredImage(file, ImageArchive(io.BytesIO(create_archive(NAME, [layer]))).config, [NAME])
    with image.append_layer(0):
        file.write(gzip.compress(layer))
    await lender.first.ensure_image(NAME, SingleImageSource(NAME, list(image.read_complete())))
    assert await lender.first.list_image_volume_paths(NAME) == []


async def test_borrower_pulls_without_the_owners_credentials(
    lender: Lender, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with run_registry() as registry:
        credentials = {"auths": {registry.address: {"auth": base64.b64encode(b"owner:password").decode()}}}
        (tmp_path / "config.json").write_text(json.dumps(credentials))
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        image = f"{registry.address}/app:1"
        async with docker_harness() as owner:
            owner.image_tags.append(image)
            owner.allowlist = lender.harness.allowlist = HostAllowlist([registry.address])
            lender.harness.provider = lender.harness.restarted()
            with pytest.raises(ImageUnavailable, match="Pulling image"):
                await lender.first.ensure_image(image)
            await owner.restarted().ensure_image(image)
            with pytest.raises(ImageUnavailable, match="not available to this member"):
                await lender.first.ensure_image(image)

            registry.is_private = False
            await lender.first.ensure_image(image)
            assert await lender.first.list_image_volume_paths(image) == []
            await lender.harness.provider.remove_images()
            await asyncio.to_thread(owner.client.remove_image, image)
            await lender.first.ensure_image(image)
            assert await lender.first.list_image_volume_paths(image) == []
            assert await asyncio.to_thread(owner.client.images, image) == [], "only the borrower's tag keeps it"


@dataclass
class Registry:
    address: str = ""
    is_private: bool = True


@contextmanager
def run_registry() -> Iterator[Registry]:
    """Serve one image under every name, on loopback."""
    layer, registry = create_layer(), Registry()
    contents = {
        "config": ImageArchive(io.BytesIO(create_archive(NAME, [layer]))).config,
        "layer": gzip.compress(layer),
    }
    digests = {name: f"sha256:{hashlib.sha256(content).hexdigest()}" for name, content in contents.items()}
    kind = "application/vnd.docker.distribution.manifest.v2+json"

    def describe(name: str, media_type: str) -> dict[str, object]:
        return {
            "mediaType": f"application/vnd.docker.{media_type}",
            "size": len(contents[name]),
            "digest": digests[name],
        }

    parts = {
        "config": describe("config", "container.image.v1+json"),
        "layers": [describe("layer", "image.rootfs.diff.tar.gzip")],
    }
    manifest = json.dumps({"schemaVersion": 2, "mediaType": kind, **parts}).encode()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            is_refused = registry.is_private and "Authorization" not in self.headers
            blob = next((contents[name] for name, digest in digests.items() if self.path.endswith(digest)), manifest)
            body = b"" if is_refused else blob
            self.send_response(401 if is_refused else 200)
            self.send_header("WWW-Authenticate", 'Basic realm="test"')
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Docker-Content-Digest", f"sha256:{hashlib.sha256(body).hexdigest()}")
            self.end_headers()
            self.wfile.write(body if self.command == "GET" else b"")

        do_HEAD = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        registry.address = f"127.0.0.1:{server.server_port}"
        try:
            yield registry
        finally:
            server.shutdown()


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
