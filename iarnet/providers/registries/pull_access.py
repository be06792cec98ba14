"""The check that a project could pull an image by itself, before it uses a copy that another one has pulled."""

import time
from collections.abc import Callable
from contextlib import suppress

from iarnet.errors import ImageUnavailable
from iarnet.models.registry import parse_image_reference
from iarnet.providers.registries.client import RegistryClient

_GRANT_TTL_S = 600.0


class PullAccess:
    """Asks a registry whenever another project has a credential for it. `clock` returns monotonic seconds.

    Engines and kubelets run any image that they already have, whoever pulled it. Kubernetes closes the same gap by
    authenticating again (KEP-2535).
    """

    def __init__(self, registries: RegistryClient, clock: Callable[[], float] = time.monotonic) -> None:
        self._registries = registries
        self._clock = clock
        self._granted_until: dict[tuple[str, str], float] = {}

    async def require(self, image: str, project: str) -> None:
        """Check a project's access to an image. A positive answer is reused for ten minutes.

        Raises:
            ImageUnavailable: The registry does not show the image to the project.
            ProviderError: The registry is unreachable. The error is retryable.
            InvalidUrl: The registry is on a private host that is not allowed.
        """
        registry, now = parse_image_reference(image).registry, self._clock()
        if await self._registries.credentials.list_projects(registry) <= {project}:
            return
        self._granted_until = {key: until for key, until in self._granted_until.items() if until > now}
        if (image, project) in self._granted_until:
            return
        with suppress(ImageUnavailable):
            if await self._registries.can_pull(image, project):
                self._granted_until[image, project] = now + _GRANT_TTL_S
                return
        raise ImageUnavailable(
            f"Image {image} does not exist, or project {project} may not pull it.",
            where=image,
            hint="Check the image name. A private image requires a credential: "
            f"`iarnet admin registries set {registry} --username NAME`.",
        )
