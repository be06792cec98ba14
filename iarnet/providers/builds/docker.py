"""An image builder that uses the BuildKit built into a Docker engine."""

import asyncio
import tempfile
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager, nullcontext, suppress
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import IO, Any
from weakref import WeakValueDictionary

from iarnet.errors import BuildFailed, Conflict, IarnetError, ImageUnavailable, ProviderError, ProviderUnavailable
from iarnet.models.component import BuildSpec
from iarnet.models.hashing import compute_hash
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.image_pin import ImagePin
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import ImageDescription
from iarnet.providers.base import ImageNamespace
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.builds.buildkit import import_image, run_build
from iarnet.providers.builds.context import CONTEXT_DOCKERFILE, git_stub_files, write_build_context
from iarnet.providers.builds.disk_space import abort_if_disk_fills, require_free_space
from iarnet.providers.builds.dockerfile_compat import (
    FRONTEND_ARG,
    AdaptedDockerfile,
    DockerfileOptions,
    DockerfileStagePreamble,
    adapt_dockerfile_for_engine,
)
from iarnet.providers.builds.dockerfile_syntax import read_dockerfile
from iarnet.providers.builds.errors import build_failed_error, build_rejected_error, dockerfile_location
from iarnet.providers.builds.file_overlay import create_file_overlay_build, overlay_base_image
from iarnet.providers.builds.image_architectures import ImageArchitectures
from iarnet.providers.builds.image_resolution import ImageResolver
from iarnet.providers.builds.image_tags import downloads_image_name, name_built_image
from iarnet.providers.builds.inputs import BuildInputs, open_build_inputs, split_overlay_build
from iarnet.providers.builds.limits import BuildLimiter
from iarnet.providers.docker.metadata_filter import BuildFilters
from iarnet.providers.docker_engine.client import EngineAddress, connect_docker_engine
from iarnet.providers.docker_engine.image_ownership import (
    APP_LABEL,
    BASE_LABEL,
    BORROWED_IMAGE_PREFIX,
    BUILDER_LABEL,
    describe_engine_image,
    list_registry_digests,
    pin_engine_image,
)
from iarnet.providers.docker_engine.registries import (
    CredentialLookup,
    PullCheck,
    allow_any_pull,
    find_no_credential,
    inspect_distribution,
    push_image,
    require_allowed_registry,
)
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS, HostAllowlist
from iarnet.runtime.tracing import trace_methods
from iarnet.secrets.base import NODE_OWNER
from iarnet.secrets.redaction import Redactor
from iarnet.sources.base import Downloader, RemoteSource, SourceStore, SourceTree

_CACHE_NAMESPACE_ARG = "BUILDKIT_CACHE_MOUNT_NS"
"""The build argument that namespaces cache mounts, so that they are shared only within an application."""

_CA_FILE, _CA_TARGET = ".iarnet-ca.pem", "/etc/ssl/certs/iarnet-ca.pem"
_CA_VARIABLES = (
    "SSL_CERT_FILE",
    "REQUESTS_CA_BUNDLE",
    "PIP_CERT",
    "CURL_CA_BUNDLE",
    "GIT_SSL_CAINFO",
    "NODE_EXTRA_CA_CERTS",
)
_PROXY_VARIABLES = ("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy")


@trace_methods("builds", "build")
class DockerBuilder:
    """An `ImageBuilder` that uses a Docker engine, and the `ImageSource` of the images that it has built.

    Args:
        address: Engine URL (`unix://...` or `tcp://...`), or a provider's connection.
        sources: Provides the source trees.
        downloader: Fetches the remote sources of `ADD` instructions.
        clock: Provides the modification time of the files in the context.
        allowlist: The private registries from which images may be pulled.
        credentials: Finds the stored credentials for base images and pushes.
        check_pull: Checks the base images that the engine has already pulled.
        frontends: Allowed Dockerfile frontends besides Docker's own.
        network: Network mode of the build steps.
        filters: Keeps the steps on the default bridge from metadata addresses.
        args: Build arguments, passed to the Dockerfiles that declare them.
        base_images: Base image overrides; see `override_base_image`.
        ca_bundle: Copied to /etc/ssl/certs/iarnet-ca.pem in every stage, with build-time variables that point common
            tools to it. Tools that read only the system bundle, such as apt, need a base image that trusts the CA.
        proxy: HTTP proxy for the build steps.
        timeout_s: Time limit of one build.
        min_free_bytes: Free space that a new build needs on the disks of `data_dir` and of a local engine.
        data_dir: The node's data directory.
        limiter: Limits the memory, CPU and processes of the steps.
        get_redactor: Returns the function that masks a project's secrets in log lines and errors.
        namespace: Set for `build_from` on behalf of a borrower, which gets only its own images, tags and caches.
        owner: The installation, whose retention may remove the images.
    """

    def __init__(
        self,
        address: EngineAddress,
        sources: SourceStore,
        downloader: Downloader,
        *,
        clock: Callable[[], datetime],
        allowlist: HostAllowlist = NO_PRIVATE_HOSTS,
        credentials: CredentialLookup = find_no_credential,
        check_pull: PullCheck = allow_any_pull,
        frontends: Collection[str] = (),
        network: str = "",
        filters: BuildFilters | None = None,
        args: Mapping[str, str] | None = None,
        base_images: Mapping[str, str] | None = None,
        ca_bundle: Path | None = None,
        proxy: str = "",
        timeout_s: float = 1800.0,
        min_free_bytes: int = 0,
        data_dir: Path | None = None,
        limiter: BuildLimiter | None = None,
        get_redactor: Callable[[str], Redactor] = lambda project: Redactor(),
        namespace: ImageNamespace | None = None,
        owner: str = "",
    ) -> None:
        self._namespace, self._owner = namespace, owner
        self._address, self._sources, self._clock = address, sources, clock
        self._architectures = ImageArchitectures(address, allowlist, credentials, clock)
        self._credentials, self._check_pull = credentials, check_pull
        self._downloader, self._allowlist, self._frontends = downloader, allowlist, frontends
        self._network, self._args, self._base_images = network, dict(args or {}), dict(base_images or {})
        self._min_free_bytes, self._data_dir, self._limiter = min_free_bytes, data_dir, limiter
        self._ca_bundle, self._proxy, self._timeout_s = ca_bundle, proxy, timeout_s
        self._get_redactor = get_redactor
        self._filters = filters
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def image_name_for(self, app: str, tree: SourceTree, build: BuildSpec) -> str:
        """Return the content-based image name. `tree` is the application's directory.

        Raises:
            NotFound: The build context is not in the tree.
        """
        return name_built_image(app, tree, build, args=self._args, base_images=self._base_images)

    async def build(self, request: BuildRequest, on_line: Callable[[str], None]) -> BuildResult:
        """Build the image unless the engine has it. Concurrent builds of the same image are serialized."""
        async with self._locks.setdefault(request.image, asyncio.Lock()):
            existing = await self._inspect(request.image)
            if existing and _belongs_to_app(existing, request):
                return BuildResult(image=request.image, digest=existing["Id"], cached=True, duration_s=0)
            started = time.monotonic()
            await self.require_free_space()
            if request.build.overlay:
                base, request = await split_overlay_build(
                    self._sources, request, args=self._args, base_images=self._base_images
                )
                await self.build(base, on_line)
            async with open_build_inputs(self._sources, request) as inputs:
                result = await self.build_from(request, inputs, on_line)
        return result.model_copy(update={"duration_s": time.monotonic() - started})

    async def build_from(
        self, request: BuildRequest, inputs: BuildInputs, on_line: Callable[[str], None]
    ) -> BuildResult:
        """Build the image without reading the source store. The base image of an overlay must exist."""
        started = time.monotonic()
        log = BuildLog(on_line, redact=await self._select_redactor(request).extend(request.secret_values.values()))
        await self._build_with_timeout(request, inputs, log)
        built = await self._inspect(self._get_tag(request.image))
        if built is None:
            raise BuildFailed(
                f"Image {request.image} was removed immediately after it was built.",
                hint="Retry the deployment to rebuild it.",
            )
        duration = time.monotonic() - started
        return BuildResult(
            image=request.image, digest=built["Id"], cached=False, duration_s=duration, log=log.finish()
        )

    async def has_image(self, image: str) -> bool:
        """Return whether the build engine has the image."""
        return await self._inspect(image) is not None

    async def has_image_for(self, image: str, architecture: str) -> bool:
        """Return whether the build engine has the image, unless it pulled it for another architecture."""
        found = await self._inspect(image)
        return found is not None and (found["Architecture"] == architecture or not list_registry_digests(found))

    async def list_architectures(self, image: str) -> tuple[str, ...]:
        """Return the architectures that the build engine or the image's registry has; none if unknown."""
        return await self._architectures.look_up(image)

    async def get_image_id(self, image: str) -> str:
        """Return the image's ID on the build engine, or "" if it is missing."""
        return str((await self._inspect(image) or {}).get("Id", ""))

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe an image, or return None if the engine has none by this name."""
        return describe_engine_image(image, await self._inspect(image))

    async def find_pin(self, image: str) -> ImagePin | None:
        """Return the pin of an image, or None if the engine doesn't have it."""
        found = await self._inspect(image)
        return pin_engine_image(image, found) if found else None

    async def fetch_digest(self, image: str, project: str) -> str:
        """Let the engine ask the image's registry for its digest. Raises `IarnetError`."""
        await require_allowed_registry(image, self._allowlist)
        async with connect_docker_engine(self._address) as engine:
            found = await inspect_distribution(engine, image, await self._credentials(image, project))
        return str(found["Descriptor"]["digest"])

    async def push_image(self, image: str, target: str) -> None:
        """Push an image under the name `target`. See `ImagePublisher`."""
        credential = await self._credentials(target, DEFAULT_PROJECT)
        async with self._locks.setdefault(target, asyncio.Lock()), connect_docker_engine(self._address) as engine:
            await push_image(engine, image, target, credential)

    async def export_image(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream the image as a `docker save` archive. Raises `ImageUnavailable` if it is missing or corrupt."""
        if not await self.has_image(image):
            raise ImageUnavailable(
                f"Image {image} was not found on the build engine.",
                where=image,
                hint="Deploy the application to build it.",
            )
        try:
            async with connect_docker_engine(self._address) as engine, aclosing(engine.export_image(image)) as chunks:
                async for chunk in chunks:
                    yield chunk
        except ProviderError as error:
            # The engine checks each file of a layer against the checksum that it recorded.
            if "integrity checksum failed" not in error.message:
                raise
            raise ImageUnavailable(
                f"Image {image} is corrupt on the build engine: {error.message}",
                where=image,
                hint="Remove the image from that engine, and deploy again to build or pull it.",
            ) from error

    async def remove_images(self, app: str) -> None:
        """Remove the images labeled with the application, except those that a container uses."""
        async with connect_docker_engine(self._address) as engine:
            for name in await engine.query(lambda c: _list_image_names(c, app)):
                with suppress(ImageUnavailable, Conflict):
                    await engine.call(lambda c, name=name: c.remove_image(name))  # type: ignore[misc]

    async def require_free_space(self) -> None:
        """Raise `InsufficientCapacity` if a disk is too full for a new build."""
        await asyncio.to_thread(require_free_space, await self._list_directories(), self._min_free_bytes)

    async def _list_directories(self) -> list[Path]:
        directories = [self._data_dir] if self._data_dir else []
        async with connect_docker_engine(self._address) as engine:
            if engine.connection.local:
                directories.append(Path((await engine.query(lambda c: c.info()))["DockerRootDir"]))
        return directories

    async def _build_with_timeout(self, request: BuildRequest, inputs: BuildInputs, log: BuildLog) -> None:
        try:
            async with asyncio.timeout(self._timeout_s):
                # Half, so that a build which was just admitted has some room.
                async with abort_if_disk_fills(await self._list_directories(), self._min_free_bytes // 2):
                    await self._build(request, inputs, log)
        except TimeoutError as error:
            raise BuildFailed(
                f"The build of {request.component} timed out after {self._timeout_s:g} s at: "
                f"{log.step or 'the start'}",
                where=dockerfile_location(request),
                hint="Speed up that step, or increase builds.timeout_s.",
                component=request.component,
                log=log.finish(),
            ) from error

    async def _build(self, request: BuildRequest, inputs: BuildInputs, log: BuildLog) -> None:
        async with connect_docker_engine(self._address) as engine:
            version = await engine.query(lambda c: c.version())
            platform = f"{version['Os']}/{version['Arch']}"
            images = ImageResolver(
                engine,
                request,
                platform=platform,
                allowlist=self._allowlist,
                credentials=self._credentials,
                check_pull=self._check_pull,
                log=log,
                namespace=self._namespace,
            )
            dockerfile = await self._prepare_dockerfile(request, inputs.dockerfile, images, platform)
        limiting = self._limiter.enforce(log) if self._limiter else nullcontext()
        with tempfile.TemporaryFile() as context:
            await self._write_context(request, dockerfile, inputs, context)
            async with (
                self._downloads_image(request, dockerfile.downloads, log),
                self._filter_steps(request, log),
                limiting as limits,
            ):
                try:
                    await run_build(
                        self._address, context, log.add_message, **self._build_options(request, dockerfile)
                    )
                except ProviderUnavailable:
                    raise
                except IarnetError as error:
                    raise build_rejected_error(request, self._select_redactor(request)(error.message)) from error
        if log.error:
            raise build_failed_error(request, log, images.unavailable, limits)

    def _select_redactor(self, request: BuildRequest) -> Redactor:
        # A borrower names a project of its own node.
        return self._get_redactor(NODE_OWNER if self._namespace else request.project)

    @asynccontextmanager
    async def _downloads_image(
        self, request: BuildRequest, sources: Sequence[RemoteSource], log: BuildLog
    ) -> AsyncIterator[None]:
        """Provide the remote `ADD` sources as an image. In the context, `COPY . .` would copy them too."""
        if not sources:
            yield
            return
        name = self._name_downloads(request)
        with tempfile.TemporaryFile() as archive:
            for source in sources:
                log.add_message({"status": f"Downloading {source.label}"})
            try:
                await self._downloader.download(sources, archive, mtime=self._clock().timestamp())
            except IarnetError as error:
                kind = type(error) if error.retryable else BuildFailed
                message, where = self._select_redactor(request)(error.message), dockerfile_location(request)
                raise kind(message, where=where, hint=error.hint, component=request.component) from error
            archive.seek(0)
            await import_image(self._address, archive, tag=name, labels={APP_LABEL: request.app})
        try:
            yield
        finally:
            # An image that is left behind is removed with the application.
            with suppress(IarnetError):
                async with connect_docker_engine(self._address) as engine:
                    await engine.call(lambda c: c.remove_image(name))

    def _filter_steps(self, request: BuildRequest, log: BuildLog) -> AbstractAsyncContextManager[None]:
        if self._network or not self._filters:
            return nullcontext()

        def warn(text: str) -> None:
            log.add_message({"stream": f"Warning: {text}\n"})

        return self._filters.protect(self._address, self._owner, self._get_tag(request.image), warn)

    def _build_options(self, request: BuildRequest, dockerfile: AdaptedDockerfile) -> dict[str, Any]:
        args = {k: v for k, v in self._args.items() if k in dockerfile.declared} | request.build.args
        # An application's name can pass to another project, and no name contains these separators.
        owner = request.app if request.project == DEFAULT_PROJECT else f"{request.app}_{request.project}"
        args[_CACHE_NAMESPACE_ARG] = f"{self._namespace.name}.{owner}" if self._namespace else owner
        args.pop(FRONTEND_ARG, None)  # if it is allowed, it has become the `syntax` directive
        if self._proxy:
            args |= dict.fromkeys(_PROXY_VARIABLES, self._proxy)
        labels = {APP_LABEL: request.app} | ({BUILDER_LABEL: self._owner} if self._owner else {})
        if request.build.overlay:
            labels[BASE_LABEL] = overlay_base_image(request.build)
        mounts = _name_secret_mounts(request, self._namespace)
        return {
            "tag": self._get_tag(request.image),
            "dockerfile": CONTEXT_DOCKERFILE,
            "build_args": args,
            "secrets": {mount: request.secret_values[name] for name, mount in mounts.items()},
            "target": request.build.target,
            "network_mode": self._network,
            "labels": labels,
            "no_cache": request.no_cache,
        }

    async def _prepare_dockerfile(
        self, request: BuildRequest, text: str, images: ImageResolver, platform: str
    ) -> AdaptedDockerfile:
        """Return the Dockerfile for the engine, once all of its images are checked."""
        if request.build.overlay:
            base = await images.resolve_built_image(overlay_base_image(request.build))
            return AdaptedDockerfile(create_file_overlay_build(base, request.build).dockerfile_inline or "")
        options = DockerfileOptions(
            where=dockerfile_location(request),
            args=self._args | request.build.args,
            secrets=_name_secret_mounts(request, self._namespace),
            base_images=self._base_images,
            frontends=self._frontends,
            preamble=DockerfileStagePreamble(_CA_FILE, _CA_TARGET, _CA_VARIABLES) if self._ca_bundle else None,
            platform=platform,
            downloads_image=self._name_downloads(request),
            cache_scope=f"{self._namespace.name}{request.cache_scope}" if self._namespace else request.cache_scope,
        )
        parsed = await asyncio.to_thread(read_dockerfile, text, options.where)
        # The first pass finds the images. The second can use their environment variables in `ADD` URLs.
        resolved = await images.resolve(await asyncio.to_thread(adapt_dockerfile_for_engine, parsed, options))
        return await asyncio.to_thread(adapt_dockerfile_for_engine, parsed, replace(options, images=resolved))

    async def _write_context(
        self, request: BuildRequest, dockerfile: AdaptedDockerfile, inputs: BuildInputs, context: IO[bytes]
    ) -> None:
        extra = {_CA_FILE: self._ca_bundle.read_bytes()} if self._ca_bundle else {}
        extra |= git_stub_files(dockerfile.text, request.tree)
        await asyncio.to_thread(
            write_build_context,
            inputs.archive,
            context,
            dockerfile=dockerfile.text,
            ignore=inputs.ignore,
            extra=extra,
            mtime=self._clock().timestamp(),
        )
        context.seek(0)

    def _get_tag(self, image: str) -> str:
        return self._namespace.get_tag(image) if self._namespace else image

    def _name_downloads(self, request: BuildRequest) -> str:
        name = downloads_image_name(request.app, request.image)
        # With a space, it is not a name under which the borrower can send an image.
        return self._namespace.get_tag(f"downloads {name}") if self._namespace else name

    async def _inspect(self, image: str) -> dict[str, Any] | None:
        async with connect_docker_engine(self._address) as engine:
            return await engine.inspect_image(image)


def _name_secret_mounts(request: BuildRequest, namespace: ImageNamespace | None) -> dict[str, str]:
    """Return the mount ID of each secret.

    A step's cache key has the ID but not the value. The ID therefore changes with the secret's version, and differs
    between applications, so that none gets a step that ran with another's secret.
    """
    owner = (namespace.name if namespace else "", request.project, request.app)
    return {
        each.name: compute_hash(owner, each, request.build.secret_versions.get(each.name))
        for each in request.build.secrets
        if each.name in request.secret_values
    }


def _belongs_to_app(existing: dict[str, Any], request: BuildRequest) -> bool:
    labels = (existing.get("Config") or {}).get("Labels") or {}
    return labels.get(APP_LABEL) == request.app


def _list_image_names(client: Any, app: str) -> list[str]:
    """Return the tags of the application's images, and the IDs of the untagged ones."""
    names = []
    for image in client.images(filters={"label": f"{APP_LABEL}={app}"}):
        names += [tag for tag in image.get("RepoTags") or [] if tag != "<none>:<none>"] or [image["Id"]]
    # A member's application may have the same name.
    return [name for name in names if not name.startswith(BORROWED_IMAGE_PREFIX)]
