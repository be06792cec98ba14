"""A harness that reaches another harness's provider as a peer does, over gRPC and mTLS on loopback."""

import asyncio
import hashlib
import io
import json
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import gettempdir
from typing import IO, Any

from iarnet.errors import NotFound
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.network import Member
from iarnet.models.provider import ProviderInfo
from iarnet.models.task_files import FileStorage
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import require_task_files
from iarnet.providers.docker.image_archive import LayeredImage
from iarnet.providers.peer.dispatcher import register_provider_methods
from iarnet.providers.peer.provider import PeerProvider
from tests.support.network.members import RunningMember, create_members
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.provider_harness import MemoryHarness, PlainSecrets, SingleImageSource, docker_harness

BORROWER = "borrower"


@dataclass
class OpenScope:
    """A scope without a policy. `received` collects the secrets of each deployment."""

    owner: str
    get_provider: Callable[[], Provider]
    received: list[Mapping[str, str]] = field(default_factory=list)
    file_storage: FileStorage = field(default_factory=lambda: FileStorage(Path(gettempdir())))
    transfer_slots: asyncio.Semaphore = field(default_factory=asyncio.Semaphore)

    @property
    def provider(self) -> Provider:
        return self.get_provider()

    async def deploy(
        self, spec: InstanceSpec, secrets: Mapping[str, str], inputs: IO[bytes] | None = None
    ) -> Instance:
        self.received.append(secrets)
        if inputs:
            await require_task_files(self.provider).stage_files(spec, inputs)
        return await self.provider.deploy(spec)


class PeerPair:
    """Two members. The lender offers `scopes` by provider ID."""

    def __init__(self, borrower: RunningMember, lender: RunningMember) -> None:
        self.borrower = borrower
        self.lender = lender
        self.scopes: dict[str, OpenScope] = {}
        register_provider_methods(lender.methods, self)

    async def get_scope(self, member: Member, provider_id: str) -> OpenScope:
        if provider_id not in self.scopes:
            raise NotFound(f"No provider {provider_id}.", where="provider_id")
        return self.scopes[provider_id]

    def lend(self, owner: str, get_provider: Callable[[], Provider], **changes: Any) -> PeerProvider:
        """Offer a provider, and return the borrower's client for it."""
        remote_id = f"provider-{len(self.scopes)}"
        self.scopes[remote_id] = OpenScope(owner, get_provider)
        info = ProviderInfo(id="lender", name="Lender", type="peer", node_id=self.lender.id, remote_id=remote_id)
        return PeerProvider(
            info.model_copy(update=changes), self.borrower.calls, owner=BORROWER, secrets=PlainSecrets()
        )


class PeerHarness:
    """Changes the platform through `inner`, whose owner label differs from the borrower's."""

    owner = BORROWER

    def __init__(self, pair: PeerPair, inner: Any) -> None:
        self._pair = pair
        self._inner = inner
        self.provider = pair.lend(inner.owner, lambda: inner.provider)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    def restarted(self) -> Provider:
        provider = self._inner.restarted()
        return self._pair.lend(self._inner.owner, lambda: provider)

    def unreachable(self) -> Provider:
        provider = self._inner.unreachable()
        return self._pair.lend(self._inner.owner, lambda: provider)

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        await self._inner.crash_before_start(spec.model_copy(update={"owner": self._inner.owner}))

    async def missing_image(self) -> tuple[str, SingleImageSource]:
        if not isinstance(self._inner, MemoryHarness):
            return await self._inner.missing_image()
        return "remote:1", SingleImageSource("remote:1", [create_archive("remote:1", [b"layer"])])


def create_archive(
    tag: str, layers: Sequence[bytes], labels: Mapping[str, str] | None = None, *, architecture: str = "amd64"
) -> bytes:
    """Return a `docker save` archive of an image with these layers."""
    digests = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]
    config = {"architecture": architecture, "os": "linux", "config": {"Labels": labels}}
    file = io.BytesIO()
    image = LayeredImage(
        file, json.dumps(config | {"rootfs": {"type": "layers", "diff_ids": digests}}).encode(), [tag]
    )
    for index, layer in enumerate(layers):
        with image.append_layer(index):
            file.write(layer)
    return b"".join(image.read_complete())


@asynccontextmanager
async def create_peer_pair() -> AsyncIterator[PeerPair]:
    """Yield a borrower and a lender that can call each other."""
    async with create_members() as members:
        yield PeerPair(await members.add("borrower"), await members.add("lender"))


@asynccontextmanager
async def peer_harness(platform: str) -> AsyncIterator[Any]:
    """Yield a harness for a peer's provider of the type `memory` or `docker`."""
    async with AsyncExitStack() as stack:
        inner: Any = MemoryHarness("test", "shop")
        if platform == "docker":
            inner = await stack.enter_async_context(docker_harness(shared_images=(IMAGE,)))
        yield PeerHarness(await stack.enter_async_context(create_peer_pair()), inner)
