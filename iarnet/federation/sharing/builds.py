"""The owner's end of builds for other members. Every argument is untrusted (decision 0124)."""

import asyncio
import re
import tarfile
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from tempfile import TemporaryFile
from typing import IO, Any
from weakref import WeakValueDictionary

from iarnet.config.sharing import SharingSettings
from iarnet.errors import BuildFailed, Forbidden, IarnetError, ImageUnavailable, InvalidInput
from iarnet.federation.sharing.scoped_provider import MemberScope, MemberScopes
from iarnet.models.base import Value
from iarnet.models.image import BuildRequest, BuildResult, PeerBuildRequest
from iarnet.models.network import Member
from iarnet.models.quantity import format_size
from iarnet.models.registry import ImageDescription, RegistryCredential, parse_registry
from iarnet.models.sharing import split_remote_id
from iarnet.network.base import PeerMethods, PeerStream
from iarnet.providers.base import ImageNamespace
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.builds.file_overlay import overlay_base_image
from iarnet.providers.builds.inputs import BuildInputs
from iarnet.providers.docker.borrowed_images import BorrowedImages
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.client import EngineAddress
from iarnet.providers.peer import builds
from iarnet.providers.peer.builds import AppArguments, BuildProgress, PushArguments
from iarnet.providers.peer.codec import decode_arguments, encode_error, encode_result
from iarnet.providers.peer.images import append_chunk
from iarnet.providers.peer.methods import ImageArguments

_BUILT_IMAGE = re.compile(r"iarnet/([a-z0-9-]+):([0-9a-f]{16})")
_MAX_CONTEXT_FILES = 250_000
# A build does not wait for a borrower that reads slowly. Older lines are dropped instead.
_MAX_QUEUED_LINES = 2000
_LINES_PER_MESSAGE = 100
_LOG_INTERVAL_S = 0.2


@dataclass(frozen=True)
class _Borrower:
    member: Member
    scope: MemberScope
    engine: EngineAddress
    images: BorrowedImages

    def require_app(self, app: str) -> str:
        if refusal := self.scope.find_control_refusal(app):
            raise refusal
        return app

    def parse_image(self, image: str) -> tuple[str, str]:
        """Return the application and the tag of a built image that the borrower controls."""
        if not (found := _BUILT_IMAGE.fullmatch(image)):
            message = f"{image[:100]!r} is not the name of a built image."
            raise InvalidInput(message, where="image", hint="Use iarnet/APP:TAG, with 16 hexadecimal digits.")
        return self.require_app(found[1]), found[2]


class BorrowedBuilds:
    """Builds images in the borrowers' own namespaces, and hands them out again, if `sharing.builds` is on.

    An adopter gets the images of its applications in any case, because it may not have their source.

    Args:
        create_builder: Returns the builder for one request, without this node's credentials and build arguments.
        lock_target: Returns the lock that everyone holds who pushes under a name from this node's engines.
        timeout_s: Time limit of one build, including the transfer of its context.
    """

    def __init__(
        self,
        scopes: MemberScopes,
        settings: SharingSettings,
        create_builder: Callable[[EngineAddress, ImageNamespace, PeerBuildRequest], DockerBuilder],
        *,
        lock_target: Callable[[str], asyncio.Lock],
        timeout_s: float,
    ) -> None:
        self._scopes = scopes
        self._settings = settings
        self._create_builder = create_builder
        self._lock_target = lock_target
        self._timeout_s = timeout_s
        self._slots: WeakValueDictionary[tuple[str, str], asyncio.Semaphore] = WeakValueDictionary()

    def register(self, methods: PeerMethods) -> None:
        """Offer the methods to the members of the network."""
        methods.add_call(builds.DESCRIBE, partial(self._answer, ImageArguments, self._describe, only_reads=True))
        methods.add_call(builds.PUSH, partial(self._answer, PushArguments, self._push))
        methods.add_call(builds.REMOVE, partial(self._answer, AppArguments, self._remove))
        methods.add_stream(builds.BUILD, self._serve_build)
        methods.add_stream(builds.EXPORT, self._serve_export)

    async def _answer(
        self,
        kind: type[Value],
        run: Callable[[_Borrower, Any], Awaitable[object]],
        member: Member,
        provider_id: str,
        payload: bytes,
        *,
        only_reads: bool = False,
    ) -> bytes:
        try:
            borrower = await self._admit(member, provider_id, only_reads)
            return encode_result(await run(borrower, decode_arguments(kind, payload)))
        except IarnetError as error:
            return encode_error(error)

    async def _admit(self, member: Member, provider_id: str, only_reads: bool) -> _Borrower:
        if self._settings.builds or (only_reads and split_remote_id(provider_id)[1]):
            scope = await self._scopes.get_scope(member, provider_id)
            provider = scope.partition.provider
            if isinstance(provider, DockerProvider) and provider.borrowed_images:
                return _Borrower(member, scope, provider.connection, provider.borrowed_images)
        raise Forbidden(
            f"Node {self._scopes.leases.policy.node} does not build images for peers.",
            where="sharing.builds",
            hint="Ask its operator to set sharing.builds, or connect an engine with `iarnet providers create`.",
        )

    async def _describe(self, borrower: _Borrower, arguments: ImageArguments) -> ImageDescription | None:
        borrower.parse_image(arguments.image)
        # The borrower is about to use the image, so its removal is postponed.
        borrower.scope.leases.schedule_image_cleanup(borrower.scope.scope)
        return await borrower.images.describe(arguments.image)

    async def _remove(self, borrower: _Borrower, arguments: AppArguments) -> None:
        await borrower.images.remove_built(borrower.require_app(arguments.app))

    async def _push(self, borrower: _Borrower, arguments: PushArguments) -> None:
        app, tag = borrower.parse_image(arguments.image)
        target = arguments.target
        # The engine has this name during the push, so it must not be one under which anything is run or built.
        if not re.fullmatch(rf"[^@]+/iarnet-{app}:{tag}-[a-z0-9]+", target):
            message = f"{arguments.image} cannot be pushed as {target}."
            raise InvalidInput(message, where="target", hint=f"Use REGISTRY/iarnet-{app}:{tag}-ARCHITECTURE.")
        credential = None
        if arguments.username:
            credential = RegistryCredential(parse_registry(target), arguments.username, arguments.password)
        try:
            async with (
                asyncio.timeout(builds.TRANSFER_TIMEOUT_S),
                self._get_slots(borrower, "transfers"),
                self._lock_target(target),
            ):
                await borrower.images.push(arguments.image, target, credential)
        except TimeoutError:
            message = f"Pushing image {target} timed out."
            raise ImageUnavailable(message, where=target, hint="Check the registry, and deploy again.") from None

    async def _serve_export(self, member: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        async def export(borrower: _Borrower, arguments: ImageArguments) -> None:
            borrower.parse_image(arguments.image)
            chunks = borrower.images.export(arguments.image)
            async with aclosing(chunks), self._get_slots(borrower, "transfers"):
                async for chunk in chunks:
                    if chunk:
                        await stream.send(chunk)

        reply = await self._answer(ImageArguments, export, member, provider_id, payload, only_reads=True)
        await stream.send(b"")
        await stream.send(reply)

    async def _serve_build(self, member: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        build = partial(self._build, stream)
        await stream.send(await self._answer(PeerBuildRequest, build, member, provider_id, payload))

    async def _build(self, stream: PeerStream, borrower: _Borrower, build: PeerBuildRequest) -> BuildProgress:
        request, scope = build.request, borrower.scope
        names = [request.image, *([overlay_base_image(request.build)] if request.build.overlay else [])]
        if any(borrower.parse_image(name)[0] != request.app for name in names):
            raise InvalidInput("The image belongs to another application.", where="image", hint="Use iarnet/APP:TAG.")
        async with scope.partition.lock(f"build {request.image}"), self._get_slots(borrower, "builds"):
            if found := await borrower.images.describe(request.image):
                result = BuildResult(image=request.image, digest=found.id, cached=True, duration_s=0)
                return BuildProgress(result=result)
            scope.leases.schedule_image_cleanup(scope.scope)  # postpones one that is about to run
            try:
                async with asyncio.timeout(self._timeout_s):
                    return BuildProgress(result=await self._run_build(stream, borrower, build))
            except TimeoutError:
                raise BuildFailed(
                    f"The build of {request.component} timed out after {self._timeout_s:g} s.",
                    where="builds.timeout_s",
                    hint=f"Speed up the build, or increase builds.timeout_s on node {scope.leases.policy.node}.",
                ) from None
            except ImageUnavailable as error:
                error.hint = "A peer builds only on public images, and on those in its sharing.images."
                raise
            finally:
                scope.leases.schedule_image_cleanup(scope.scope)
                # Also after a cancellation, so that hanging up does not escape the limit.
                await asyncio.shield(borrower.images.admit(request.image))

    async def _run_build(self, stream: PeerStream, borrower: _Borrower, build: PeerBuildRequest) -> BuildResult:
        builder = self._create_builder(borrower.engine, borrower.images, build)
        await builder.require_free_space()
        lines: deque[str] = deque(maxlen=_MAX_QUEUED_LINES)
        with TemporaryFile() as context:
            await self._receive_context(stream, build.request, context)
            inputs = BuildInputs(build.dockerfile, context, [])
            task = asyncio.create_task(builder.build_from(build.request, inputs, lines.append))
            try:
                while lines or not task.done():
                    await asyncio.wait([task], timeout=_LOG_INTERVAL_S)
                    while batch := [lines.popleft() for _ in range(min(len(lines), _LINES_PER_MESSAGE))]:
                        await stream.send(encode_result(BuildProgress(lines=tuple(batch))))
                return task.result()
            finally:
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)

    async def _receive_context(self, stream: PeerStream, request: BuildRequest, context: IO[bytes]) -> None:
        limit = self._settings.build_context_bytes
        await stream.send(encode_result(BuildProgress()))
        while chunk := await stream.receive():
            if context.tell() + len(chunk) > limit:
                raise BuildFailed(
                    f"The build context of {request.component} exceeds the peer's limit of {format_size(limit)}.",
                    where="sharing.build_context",
                    hint="Exclude files with .dockerignore, or ask the peer's operator to raise the limit.",
                )
            await asyncio.to_thread(append_chunk, chunk, context)
        await asyncio.to_thread(_check_context, context)

    def _get_slots(self, borrower: _Borrower, kind: str) -> asyncio.Semaphore:
        return self._slots.setdefault((borrower.member.id, kind), asyncio.Semaphore(self._settings.concurrent_builds))


def _check_context(context: IO[bytes]) -> None:
    """Accept only what a Git tree can hold. Compression and sparse files would escape the size limit."""
    context.seek(0)
    try:
        with tarfile.open(fileobj=context, mode="r:") as archive:
            for count, member in enumerate(archive):
                if count >= _MAX_CONTEXT_FILES:
                    raise ValueError(f"it has more than {_MAX_CONTEXT_FILES:,} files")
                if member.type not in (tarfile.REGTYPE, tarfile.DIRTYPE, tarfile.SYMTYPE) or member.issparse():
                    raise ValueError("an entry is not a file, a directory or a symbolic link")
                if member.size < 0 or member.name.startswith("/") or ".." in member.name.split("/"):
                    raise ValueError("an entry has an invalid size or path")
    except (tarfile.TarError, ValueError, RecursionError) as error:
        hint = "Send an uncompressed tar archive of a directory."
        raise InvalidInput(f"The build context is invalid: {error}.", where="context", hint=hint) from None
    context.seek(0)
