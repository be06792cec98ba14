"""The interface of the storage of environments and previews."""

from datetime import datetime
from typing import Protocol

from iarnet.models.environment import Environment, PreviewPolicy, PreviewSource


class EnvironmentRepository(Protocol):
    """The links between applications and their base applications, and the policies for previews.

    `AppRepository.set_overrides` passes overrides on to the environments that inherit them. When a base application
    is deleted, its permanent environments become independent and its previews expire.
    """

    async def create(
        self,
        base: str,
        name: str,
        *,
        ref: str | None,
        inherit_secrets: tuple[str, ...],
        inherit_variables: tuple[str, ...] = (),
    ) -> Environment:
        """Create a permanent environment, as an application in the project of `base`. `ref` defaults to the base's.

        Raises:
            NotFound: The base application does not exist.
            InvalidInput: The name is reserved or too long.
            Conflict: `base` is an environment or a resource, or is being deleted.
            AlreadyExists: An application, a resource, or the kept data of one has the resulting name.
        """
        ...

    async def find(self, app: str) -> Environment | None:
        """Return the link of an application, or None if it is not an environment."""
        ...

    async def list_environments(self, base: str | None = None) -> list[Environment]:
        """Return the environments, including previews, of one base application or of all, ordered by application."""
        ...

    async def get_policy(self, base: str) -> PreviewPolicy:
        """Return the policy for previews, which by default creates none automatically."""
        ...

    async def set_policy(self, base: str, policy: PreviewPolicy) -> None:
        """Replace the policy. Changed lists of variables also apply to the existing previews of the same parent.

        Raises as `create`, or `InvalidInput` if it inherits from an unrelated application.
        """
        ...

    async def get_polled_heads(self, base: str) -> dict[str, str] | None:
        """Return the commits of the policy's branches at the last poll, or None if its patterns are newer."""
        ...

    async def set_polled_heads(self, base: str, heads: dict[str, str]) -> None:
        """Record the commits of the policy's branches. Without a stored policy, this does nothing."""
        ...

    async def save_preview(
        self,
        base: str,
        source: PreviewSource,
        head: str,
        *,
        ttl_s: int | None = None,
        request_deployment: bool = False,
    ) -> tuple[Environment, bool]:
        """Create a preview or renew its TTL, and return it and whether it is new. A renewal never shortens the TTL.

        `head` is the commit of its branch. `request_deployment` has an effect only if that has changed.

        Raises:
            Conflict: The limit of the policy is reached, or the preview is being deleted.
            IarnetError: As `create`.
        """
        ...

    async def set_expiry(self, base: str, app: str, expires_at: datetime) -> Environment:
        """Change when a preview expires. Raises `NotFound`, or `Conflict` if it is being deleted."""
        ...

    async def mark_started(self, app: str, requested: int) -> None:
        """Record that a deployment has started after the request with this number. A missing preview is ignored."""
        ...

    async def mark_deleting(self, app: str, *, if_expired: bool) -> bool:
        """Mark a preview for deletion, which is final, and return whether this call did that."""
        ...
