"""The CPU architectures for which an image exists, according to an engine and the image's registry."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, timedelta

from iarnet.errors import IarnetError
from iarnet.models.image import is_image_name
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.providers.docker_engine.client import DockerEngineClient, EngineAddress, connect_docker_engine
from iarnet.providers.docker_engine.image_ownership import list_registry_digests
from iarnet.providers.docker_engine.registries import CredentialLookup, inspect_distribution, require_allowed_registry
from iarnet.runtime.ssrf_guard import HostAllowlist

# A failover waits for the lookup, and registries limit the rate of requests.
_TIMEOUT_S = 3.0
_ANSWER_TTL = timedelta(minutes=10)
_FAILURE_TTL = timedelta(seconds=30)


class ImageArchitectures:
    """Looks up architectures through an engine, and caches the answers of registries."""

    def __init__(
        self,
        address: EngineAddress,
        allowlist: HostAllowlist,
        credentials: CredentialLookup,
        clock: Callable[[], datetime],
    ) -> None:
        self._address = address
        self._allowlist = allowlist
        self._credentials = credentials
        self._clock = clock
        self._answers: dict[str, tuple[datetime, set[str]]] = {}

    async def look_up(self, image: str) -> tuple[str, ...]:
        """Return the architectures that are known within 3 s, sorted. Never raises."""
        found: set[str] = set()
        if not is_image_name(image):
            return ()
        with suppress(IarnetError, TimeoutError):
            async with asyncio.timeout(_TIMEOUT_S), connect_docker_engine(self._address) as engine:
                local = await engine.inspect_image(image)
                if local:
                    found.add(local["Architecture"])
                # A registry's image with the name of one that was built here is another image.
                if not local or list_registry_digests(local):
                    found |= await self._ask_registry(engine, image)
        return tuple(sorted(found - {""}))

    async def _ask_registry(self, engine: DockerEngineClient, image: str) -> set[str]:
        now = self._clock()
        self._answers = {name: answer for name, answer in self._answers.items() if answer[0] > now}
        if image in self._answers:
            return self._answers[image][1]
        expiry, found = now + _FAILURE_TTL, set[str]()
        try:
            await require_allowed_registry(image, self._allowlist)
            manifest = await inspect_distribution(engine, image, await self._credentials(image, DEFAULT_PROJECT))
            found = {each["architecture"] for each in manifest.get("Platforms") or () if each["os"] == "linux"}
            expiry = now + _ANSWER_TTL
        finally:
            self._answers[image] = (expiry, found)
        return found
