"""The choice of the credential that a cluster gets for an image. It is never one that can push (decision 0313)."""

import json
from base64 import b64decode
from collections.abc import Awaitable, Callable
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import partial

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import IarnetError, PrerequisiteMissing
from iarnet.models.registry import RegistryCredential, normalize_registry, parse_image_reference
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.pod_data import PULL_SECRET_KEY
from iarnet.providers.registries.client import RegistryClient

# A refusal is not remembered, so that a retry sees the operator's correction.
_ANSWER_TTL_S, _FAILURE_TTL_S = 600.0, 30.0

CoversRegistry = Callable[[str], Awaitable[bool]]
"""Returns whether the operator's own pull secrets have a login for a registry."""


class PullCredentials:
    """Selects pull credentials for the cluster `provider_id`. `clock` returns monotonic seconds."""

    def __init__(
        self,
        provider_id: str,
        registries: RegistryClient,
        covers_registry: CoversRegistry | None,
        clock: Callable[[], float],
    ) -> None:
        self._provider_id = provider_id
        self._registries = registries
        self._covers_registry = covers_registry
        self._clock = clock
        self._accepted_until: dict[tuple[str, RegistryCredential | None], float] = {}

    async def select(self, image: str, project: str, *, trusted: bool) -> RegistryCredential | None:
        """Return a project's pull-only credential for an image, or None if the cluster needs none from this node.

        A registry that this node cannot reach causes no refusal, because the cluster may reach it. See
        `RegistryClient.describe_image` for `trusted`.

        Raises:
            PrerequisiteMissing: The image needs a login and none is pull-only, or the pull-only one can push.
        """
        reference, stored = parse_image_reference(image), self._registries.credentials
        command = f"`iarnet admin registries set {reference.registry} --pull-only --username NAME`"
        if credential := await stored.find_pull_only(reference.registry, project):
            can_push = partial(self._registries.can_push, reference.name, credential, trusted=trusted)
            if await self._is_refused((reference.name, credential), can_push):
                raise PrerequisiteMissing(
                    f"The pull-only credential of {credential.username} can push to {reference.name}, so it is not "
                    f"given to cluster {self._provider_id}.",
                    where=reference.registry,
                    hint=f"Remove its permission to push, or store another one: {command}.",
                )
            return credential
        if await stored.find(image, project) is None:
            return None
        if self._covers_registry and await self._covers_registry(reference.registry):
            return None
        requires_login = partial(self._registries.requires_login, image, trusted=trusted)
        if await self._is_refused((reference.name, None), requires_login):
            raise PrerequisiteMissing(
                f"Cluster {self._provider_id} needs a login to pull {reference.name}, and project {project} has no "
                "pull-only credential for it.",
                where=reference.registry,
                hint=f"Store one that cannot push: {command}. Or name a Secret in the provider's `pull_secrets`.",
            )
        return None

    async def _is_refused(
        self, key: tuple[str, RegistryCredential | None], ask: Callable[[], Awaitable[bool]]
    ) -> bool:
        now = self._clock()
        self._accepted_until = {each: until for each, until in self._accepted_until.items() if until > now}
        if key in self._accepted_until:
            return False
        ttl_s = _FAILURE_TTL_S
        with suppress(IarnetError):
            if await ask():
                return True
            ttl_s = _ANSWER_TTL_S
        self._accepted_until[key] = self._clock() + ttl_s
        return False


async def has_pull_secret(client: KubernetesClient, options: KubernetesOptions, registry: str) -> bool:
    """Return whether one of the provider's `pull_secrets` names a registry, possibly by a pattern or with a path."""
    for name in options.pull_secrets:
        for entry in list_secret_registries(await client.get(kinds.SECRET, options.namespace, name) or {}):
            if fnmatchcase(registry, normalize_registry(entry.rpartition("://")[2].partition("/")[0])):
                return True
    return False


def list_secret_registries(secret: Object) -> list[str]:
    """Return the keys of `auths` in a pull secret, or none for any other Secret."""
    try:
        return list(json.loads(b64decode(secret["data"][PULL_SECRET_KEY]))["auths"])
    except (KeyError, TypeError, ValueError):
        return []
