"""Pulling or loading images onto an engine."""

import asyncio
import re
from weakref import WeakValueDictionary

from iarnet.errors import ImageUnavailable, NotFound, ProviderError, ProviderUnavailable
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import parse_registry
from iarnet.providers.base import ImageSource
from iarnet.providers.capabilities import can_supply_image
from iarnet.providers.docker.image_transfer import transfer_image
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.registries import (
    CredentialLookup,
    find_no_credential,
    is_access_denied,
    pull_image,
    require_allowed_registry,
)
from iarnet.runtime.ssrf_guard import HostAllowlist

PULL_TIMEOUT_S = 120.0


_HINTS = (
    ("manifest unknown", "Check the image tag."),
    ("not found", "Check the image name and tag."),
    ("no such host", "The engine's host can't reach the registry. Build or load the image on that host."),
    ("dial tcp", "The engine's host can't reach the registry. Build or load the image on that host."),
    ("toomanyrequests", "The registry's rate limit was reached. Wait, or run `iarnet admin registries set`."),
    ("no space left", "Free disk space on the engine's host."),
)
# How the engine reports a connection to the registry that broke. A registry that it never reached is not retried.
_CONNECTION_LOST = re.compile(
    r"\bEOF\b|connection reset|broken pipe|read tcp|TLS handshake timeout|stream error|GOAWAY"
)


class ImageFetcher:
    """Fetches images for an engine. Concurrent requests for the same image share one fetch."""

    def __init__(
        self,
        engine: DockerEngineClient,
        *,
        credentials: CredentialLookup = find_no_credential,
        pull_timeout_s: float = PULL_TIMEOUT_S,
    ) -> None:
        self._credentials = credentials
        self._engine = engine
        self._pull_timeout_s = pull_timeout_s
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def ensure(
        self,
        image: str,
        source: ImageSource | None,
        allowlist: HostAllowlist | None = None,
        architecture: str = "",
        *,
        project: str = DEFAULT_PROJECT,
    ) -> None:
        """Load the image from `source` or pull it, unless the engine has it.

        `allowlist` holds the private registries that may be used; None allows all, for an image of the node's own.
        `architecture` is the engine's, if known. A pull uses the credential of `project`.

        Raises:
            ImageUnavailable: The image can't be loaded or pulled.
            InvalidUrl: The registry is not allowed.
            ProviderError: The pull lost its connection. The error is retryable.
        """
        if await self._engine.has_image(image):
            return
        async with self.lock(image):
            if await self._engine.has_image(image):
                return
            if source is not None and await can_supply_image(source, image, architecture):
                await self._load(image, source)
                return
            if allowlist is not None:
                await require_allowed_registry(image, allowlist)
            await self.pull(image, project=project)

    def lock(self, image: str) -> asyncio.Lock:
        """Return the lock that is held while an image name is fetched."""
        return self._locks.setdefault(image, asyncio.Lock())

    async def _load(self, image: str, source: ImageSource) -> None:
        await transfer_image(self._engine, image, source)
        if not await self._engine.has_image(image):
            raise ImageUnavailable(
                f"The loaded archive doesn't contain image {image}.",
                where=self._engine.connection.url,
                hint="Rebuild the image.",
            )

    async def pull(self, image: str, *, anonymous: bool = False, project: str = DEFAULT_PROJECT) -> None:
        """Pull an image, with the project's credential or `docker login` unless `anonymous`. Raises like `ensure`."""
        credential = None if anonymous else await self._credentials(image, project)
        try:
            async with asyncio.timeout(self._pull_timeout_s):
                await pull_image(self._engine, image, credential=credential, anonymous=anonymous)
        except TimeoutError:
            raise self._pull_error(image, f"timed out after {self._pull_timeout_s:.0f} s") from None
        except ProviderUnavailable:
            raise
        except (ProviderError, NotFound) as e:
            if _CONNECTION_LOST.search(e.message):
                raise self._interrupted_error(image, e.message) from e
            raise self._pull_error(image, e.message) from e
        # A lost connection to the engine can look like the regular end of the stream.
        if not await self._engine.has_image(image):
            raise self._interrupted_error(image, "the engine's response ended early")

    def _interrupted_error(self, image: str, reason: str) -> ProviderError:
        return ProviderError(
            f"Pulling image {image} was interrupted: {reason}",
            where=self._engine.connection.url,
            hint="Check the network connections to the engine and from there to the registry, then retry.",
        )

    def _pull_error(self, image: str, reason: str) -> ImageUnavailable:
        text = reason.lower()
        hint = next(
            (h for fragment, h in _HINTS if fragment in text),
            "Check that `docker pull` works for this image on the engine's host.",
        )
        if is_access_denied(reason):
            login = f"iarnet admin registries set {parse_registry(image)} --username NAME"
            hint = f"Check the image name. A private image requires a credential: `{login}`."
        return ImageUnavailable(
            f"Pulling image {image} failed: {reason}", where=self._engine.connection.url, hint=hint
        )
