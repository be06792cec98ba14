"""The interface between the dispatcher of a member's calls and the node that owns the provider."""

from collections.abc import Mapping
from typing import Protocol

from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.network import Member
from iarnet.providers.base import Provider


class ProviderScope(Protocol):
    """The part of one provider that one borrower may see and change.

    The dispatcher checks only the size and the types of arguments. The scope decides whether they are allowed.
    """

    @property
    def owner(self) -> str:
        """The owner label of the borrower's instances. It replaces every owner that the borrower names."""

    @property
    def provider(self) -> Provider:
        """The provider, restricted to the borrower's objects. Its `deploy` is called only by the scope."""

    async def deploy(self, spec: InstanceSpec, secrets: Mapping[str, str]) -> Instance:
        """Deploy as `Provider.deploy` does.

        `secrets` has the values of exactly the secrets that the spec refers to, by the borrower's names. No other
        call carries any, so the scope keeps those that a health check needs. The spec's hash must not change.
        """
        ...


class ProviderScopes(Protocol):
    """Lookup of the scopes that this node grants to members."""

    async def get_scope(self, member: Member, provider_id: str) -> ProviderScope:
        """Return the scope of an authenticated member on one of this node's providers. Called for every request.

        Raises:
            NotFound: This node does not offer the provider.
            Forbidden: The member may not use it.
        """
        ...
