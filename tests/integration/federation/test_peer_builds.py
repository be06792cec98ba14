"""Builds on a peer's Docker engine over gRPC: the opt-in, the limits, and the isolation of borrowers."""

import asyncio
import gzip
import hashlib
import io
import secrets
import threading
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import psutil
import pytest

from iarnet.config.settings import Settings
from iarnet.errors import BuildFailed, Forbidden, ImageUnavailable, InsufficientCapacity, InvalidInput, InvalidUrl
from iarnet.models.component import BuildSpec, EnvVar
from iarnet.models.image import BuildRequest, PeerBuildRequest
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo
from iarnet.models.registry import RegistryCredential
from iarnet.providers.builds.peer import PeerBuilder
from iarnet.providers.builds.pool import BuilderPool
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.secrets.redaction import Redactor
from tests.integration.providers.test_builder import BASE, HOST, BuildFixture, engine, shop
from tests.support.network.members import Members, create_members
from tests.support.providers.private_registry import PASSWORD, USERNAME, run_private_registry
from tests.support.providers.provider_harness import docker_harness
from tests.support.stores import new_store
from tests.workflows.owner_node import until
from workers.adapters.builds import create_peer_builder, register_build_methods
from workers.adapters.sharing import NodeSharing

__all__ = ["engine", "shop"]  # fixtures

pytestmark = pytest.mark.needs("docker")

clock = partial(datetime.now, UTC)


@dataclass
class Network:
    """Starts an owner on the test engine, with two borrowers that build `shop`."""

    shop: BuildFixture
    directory: Path
    stack: AsyncExitStack
    members: Members

    async def start(
        self, build_settings: dict[str, Any] | None = None, **sharing: Any
    ) -> tuple[PeerBuilder, PeerBuilder]:
        name, defaults = f"t{secrets.token_hex(4)}", {"builds": True, "images": [BASE]}
        plain = Settings(data_dir=self.directory, node_name=name)
        settings = Settings.model_validate(
            {
                "data_dir": self.directory,
                "node_name": name,
                "sharing": defaults | sharing,
                "builds": build_settings or {},
            }
        )
        store = await new_store(self.directory / "iarnet.db", clock)
        self.stack.push_async_callback(store.aclose)
        secret_store = EncryptedSecretStore(store.secrets, b"k" * 32)
        providers = ProviderRegistry(
            node=name,
            owner=name,
            secrets=secret_store,
            docker=DockerOptions(allowlist=HostAllowlist(settings.builds.allowed_hosts)),
        )
        self.stack.push_async_callback(providers.aclose)
        assert await providers.discover_local_docker([HOST])
        node = NodeSharing(
            settings, store, secret_store, providers, name, clock, notify=lambda _: pytest.fail("no lease is granted")
        )
        self.stack.push_async_callback(node.aclose)
        owner, sources = await self.members.add("owner"), self.shop.sources
        pool = BuilderPool(lambda _: pytest.fail("only borrowers build"), lambda: pytest.fail("only borrowers build"))
        register_build_methods(owner.methods, node.scopes, settings, sources=sources, pool=pool, clock=clock)
        info = ProviderInfo(id="owner", name="Owner", type="peer", node_id=owner.id, remote_id=LOCAL_PROVIDER_ID)
        builders = []
        for borrower in [await self.members.add("ann"), await self.members.add("bob")]:
            scope = await node.scopes.get_scope(borrower.credentials.member, LOCAL_PROVIDER_ID)
            self.stack.push_async_callback(scope.partition.provider.remove_images)
            builders.append(create_peer_builder(plain, sources, secret_store, clock, borrower.calls, info))
        return builders[0], builders[1]

    async def request(self, text: str, /, **build: Any) -> BuildRequest:
        self.shop.write_file("Dockerfile", text)
        return await self.shop.request(self.shop.builder(), **build)

    async def build(self, builder: PeerBuilder, dockerfile: str, **build: Any) -> str:
        """Build, and return the image's ID."""
        return (await builder.build(await self.request(dockerfile, **build), lambda _: None)).digest


@pytest.fixture
async def network(shop: BuildFixture, tmp_path: Path) -> AsyncIterator[Network]:
    async with create_members() as members, AsyncExitStack() as stack:
        yield Network(shop, tmp_path, stack, members)


def is_running(marker: str) -> bool:
    """Return whether a process on this machine has the marker as an argument."""
    return any(marker in (each.info["cmdline"] or ()) for each in psutil.process_iter(["cmdline"]))


async def test_every_method_is_refused_unless_the_owner_opts_in(network: Network) -> None:
    assert Settings(data_dir=network.directory).sharing.builds is False
    ann, _ = await network.start(builds=False)
    request = await network.request(f"FROM {BASE}\nRUN true\n")
    for call in (
        partial(ann.build, request, print),
        partial(ann.peer.describe_image, request.image),
        partial(ann.peer.push_image, request.image, "ghcr.io/x/y:1", None),
        partial(ann.peer.remove_images, request.app),
        partial(anext, ann.peer.export_image(request.image)),
    ):
        with pytest.raises(Forbidden, match="does not build images for peers"):
            await call()
    assert network.shop.images() == []


async def test_builds_with_a_log_and_an_overlay_and_exports_under_the_borrowers_name(network: Network) -> None:
    ann, bob = await network.start({"args": {"WORD": "of-the-owner"}})
    shop, lines = network.shop, list[str]()
    for name, text in {"app/kept": "1", "app/private": "2", "app/.dockerignore": "private", "extra": "3"}.items():
        shop.write_file(name, text)
    dockerfile = f"FROM {BASE}\nARG WORD=none\nCOPY . /app\nRUN echo word=$WORD\n"
    request = await network.request(
        dockerfile, context="app", dockerfile="Dockerfile", overlay=(("extra", "/extra"),)
    )
    result = await ann.build(request, lines.append)
    assert "word=none" in lines
    assert shop.run(result.digest, "sh", "-c", "ls /app; cat /extra") == "kept\n3"
    assert (await ann.build(request, lines.append)).cached
    assert all(tag.startswith("borrowed.iarnet.invalid/") for tag in shop.images())
    assert (await bob.has_image(request.image), await shop.builder().has_image(request.image)) == (False, False)
    with pytest.raises(ImageUnavailable):
        await anext(bob.export_image(request.image))

    async with docker_harness() as harness:
        await harness.provider.ensure_image(request.image, ann)
    assert await shop.builder().get_image_id(request.image) == result.digest
    shop.engine.remove_image(request.image)

    await bob.remove_images(shop.app)
    assert await ann.has_image(request.image)
    await ann.remove_images(shop.app)
    assert shop.images() == []

    with pytest.raises(BuildFailed, match="failed at step") as raised:
        await network.build(ann, f"FROM {BASE}\nRUN echo the-reason && false\n")
    assert "the-reason" in raised.value.log


async def test_mounts_a_secret_and_shares_no_step_between_borrowers(network: Network) -> None:
    dockerfile = f"FROM {BASE}\nRUN --mount=type=secret,id=key wc -c < /run/secrets/key > /length\n"
    request = await network.request(dockerfile, secrets=(EnvVar(name="key", secret="shop/key"),))
    for builder, value in zip(await network.start(), ("one", "another"), strict=True):
        result = await builder.build(request.model_copy(update={"secret_values": {"key": value}}), lambda _: None)
        assert network.shop.run(result.digest, "cat", "/length").strip() == str(len(value))


async def test_downloads_on_the_owner_and_redacts_on_the_borrower(network: Network) -> None:
    (network.directory / "pages").mkdir()
    (network.directory / "pages" / "file").write_bytes(b"downloaded")
    handler = partial(SimpleHTTPRequestHandler, directory=str(network.directory / "pages"))
    server = network.stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), handler))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    network.stack.callback(server.shutdown)
    host, digest = f"127.0.0.1:{server.server_port}", hashlib.sha256(b"downloaded").hexdigest()
    ann, _ = await network.start({"allowed_hosts": [host]})
    redactor = await Redactor().extend(["hunter2"])
    ann, lines = replace(ann, get_redactor=lambda project: redactor), list[str]()
    request = await network.request(
        f"FROM {BASE}\nARG TOKEN\nADD --checksum=sha256:{digest} http://{host}/file /file\n"
        "RUN echo $(cat /file) $TOKEN && false\n",
        args={"TOKEN": "hunter2"},
    )
    with pytest.raises(BuildFailed) as raised:
        await ann.build(request, lines.append)
    assert "downloaded ***" in lines
    assert "hunter2" not in str([lines, raised.value.details()])
    assert network.shop.images() == []


async def test_caches_and_tags_are_not_shared(network: Network) -> None:
    ann, bob = await network.start()
    shop = network.shop
    # The first step shows a shared layer cache, and the second a shared cache mount.
    dockerfile = (
        f"FROM {BASE}\nRUN cat /proc/sys/kernel/random/uuid > /id # {shop.app}\n"
        "RUN --mount=type=cache,target=/cache cat /id >> /cache/ids && cp /cache/ids /ids\n"
    )
    request = await network.request(dockerfile, args={"BUILDKIT_CACHE_MOUNT_NS": shop.app})
    built = [(await each.build(request, lambda _: None)).digest for each in (shop.builder(), ann, bob)]
    found = [shop.run(image, "cat", "/ids").split() for image in built]
    assert [len(ids) for ids in found] == [1, 1, 1]
    assert len({ids[0] for ids in found}) == 3
    assert await shop.builder().get_image_id(request.image) == built[0]


async def test_other_images_cannot_be_read(network: Network) -> None:
    ann, bob = await network.start(registries=[])
    shop, private = network.shop, f"registry.invalid/{network.shop.app}:1"
    shop.engine.tag(BASE, private)
    network.stack.callback(shop.engine.remove_image, private)
    bobs = await network.build(bob, f"FROM {BASE}\nCOPY Dockerfile /\n")
    [bobs_tag] = shop.images()
    for dockerfile in (
        f"FROM {private}\n",
        f"FROM {bobs_tag}\n",
        f"FROM {BASE}\nCOPY --from={bobs} /Dockerfile /\n",
        f"FROM {BASE}\nRUN --mount=from={bobs_tag},target=/x true\n",
        f"FROM {BASE} AS a\nONBUILD COPY --from={bobs_tag} /Dockerfile /\nFROM a\n",
    ):
        with pytest.raises(ImageUnavailable) as raised:
            await network.build(ann, dockerfile)
        assert "sharing.images" in raised.value.hint
    own = await network.request(f"FROM {BASE}\nCOPY Dockerfile /owner\n")
    await shop.builder().build(own, lambda _: None)
    overlay = BuildSpec(dockerfile_inline=f"FROM {own.image}\n", overlay=((".", "/x"),))
    forged = own.model_copy(update={"build": overlay, "image": f"iarnet/{shop.app}:{'0' * 16}"})
    with pytest.raises(ImageUnavailable, match="not available to this member"):
        await ann.peer.build(PeerBuildRequest(request=forged, dockerfile=""), io.BytesIO(bytes(1024)), print)
    with pytest.raises(InvalidInput, match="not the name of a built image"):
        await anext(ann.export_image(BASE))


async def test_limits_the_context_and_the_image(network: Network) -> None:
    ann, _ = await network.start(build_context="64Ki", image_storage="20Mi")
    request = await network.request(f"FROM {BASE}\n")
    bomb = io.BytesIO(gzip.compress(bytes(1 << 20)))
    with pytest.raises(InvalidInput, match="context is invalid"):
        await ann.peer.build(PeerBuildRequest(request=request, dockerfile=f"FROM {BASE}\n"), bomb, print)
    with pytest.raises(InsufficientCapacity, match="limit on images per peer"):
        await network.build(ann, f"FROM {BASE}\nRUN head -c 25000000 /dev/zero > /large\n")
    network.shop.write_file("large", "x" * (2 << 20))
    with pytest.raises(BuildFailed, match="exceeds the peer's limit"):
        await network.build(ann, f"FROM {BASE}\n")
    assert network.shop.images() == []


async def test_the_owner_ends_a_build_at_its_timeout(network: Network) -> None:
    ann, _ = await network.start({"timeout_s": 2})
    with pytest.raises(BuildFailed, match="timed out after 2 s"):
        await network.build(ann, f"FROM {BASE}\nRUN sleep 250\n")


async def test_a_build_waits_for_a_slot_and_ends_with_its_stream(network: Network) -> None:
    ann, bob = await network.start(concurrent_builds=1)
    seconds, lines = f"250.{secrets.randbelow(10**9)}", list[str]()
    first = asyncio.create_task(ann.build(await network.request(f"FROM {BASE}\nRUN sleep {seconds}\n"), print))
    await until(lambda: asyncio.to_thread(is_running, seconds))
    request = await network.request(f"FROM {BASE}\nCOPY Dockerfile /\n")
    second = asyncio.create_task(ann.build(request, lines.append))
    await bob.build(request, print)
    assert (second.done(), lines) == (False, [])
    first.cancel()
    await second
    await until(lambda: asyncio.to_thread(lambda: not is_running(seconds)))


async def test_pushes_only_to_an_allowed_registry_under_the_images_own_name(network: Network) -> None:
    shop = network.shop
    with run_private_registry(network.directory / "registry") as registry:
        ann, _ = await network.start({"allowed_hosts": [registry.address]})
        request = await network.request(f"FROM {BASE}\nCOPY Dockerfile /\n")
        await ann.build(request, print)
        name = f"iarnet-{shop.app}:{request.image.partition(':')[2]}-amd64"
        push, target = partial(ann.peer.push_image, request.image), f"{registry.address}/{name}"
        login = RegistryCredential(registry.address, USERNAME, PASSWORD)
        with pytest.raises(InvalidInput, match="cannot be pushed as"):
            await push(BASE, login)
        with pytest.raises(InvalidUrl) as raised:
            await push(f"localhost:1/{name}", login)
        assert "builds.allowed_hosts on the peer" in raised.value.hint
        with pytest.raises(ImageUnavailable, match="Pushing image"):
            await push(target, None)
        shop.engine.tag(BASE, target)
        with pytest.raises(ImageUnavailable, match="has another image named"):
            await push(target, login)
        shop.engine.remove_image(target)
        await push(target, login)
        assert len(shop.images()) == 1
