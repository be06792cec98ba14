"""The store's interface for providers."""

from datetime import datetime
from typing import Protocol

from iarnet.models.provider import ProviderRegistration, ProviderState


class ProviderRepository(Protocol):
    """Storage of provider registrations and last observed provider states."""

    async def register(self, registration: ProviderRegistration) -> None:
        """Store a registration, or raise `AlreadyExists` if a different one has the same ID."""
        ...

    async def update(self, registration: ProviderRegistration) -> None:
        """Replace the registration with the same ID. Raises `NotFound`."""
        ...

    async def list_creation_times(self) -> dict[str, datetime]:
        """Return when each provider's state was first stored, by ID."""

    async def list_registrations(self) -> list[ProviderRegistration]:
        """Return all registrations, sorted by ID."""

    async def unregister(self, provider_id: str) -> None:
        """Delete a provider's registration and state. Unknown IDs are ignored."""
        ...

    async def retire(self, provider_id: str, retired: ProviderState) -> bool:
        """Give the records of a provider's instances and volumes to `retired`, which may have another ID.

        Its reservations, ports, services and endpoints are deleted. Returns False and changes nothing while one of
        its applications is being changed, backed up or restored, because such a run may still use the old ID.
        """

    async def set_cordoned(self, provider_id: str, *, is_cordoned: bool) -> None:
        """Add or remove a provider's cordon. It outlives the provider's state, but not its registration."""

    async def save_state(self, state: ProviderState) -> None:
        """Store a provider's state, unless a more recent one is stored."""
        ...

    async def list_states(self) -> list[ProviderState]:
        """Return the last observed state of every provider, sorted by ID. `reserved` is the ledger's current sum."""
