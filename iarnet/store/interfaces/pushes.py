"""The interface of the storage of push triggers and deliveries."""

from typing import Protocol

from iarnet.models.webhook import Delivery, PushTrigger


class PushRepository(Protocol):
    """The triggers and deliveries of applications. Both are deleted with their application."""

    async def save_trigger(self, trigger: PushTrigger) -> None:
        """Create or replace an application's trigger. Raises `NotFound`."""
        ...

    async def find_trigger(self, app: str) -> PushTrigger | None:
        """Return an application's trigger, or None."""
        ...

    async def list_triggers(self) -> list[PushTrigger]:
        """Return all triggers, ordered by application."""
        ...

    async def delete_trigger(self, app: str) -> None:
        """Delete an application's trigger, if it has one, and mark its pending deliveries as ignored."""
        ...

    async def add_delivery(self, delivery: Delivery) -> Delivery:
        """Store a delivery, or count it as a duplicate of the one with its ID. Return the stored one.

        A rejected delivery replaces the one with its ID. Finished deliveries beyond `MAX_DELIVERIES` are deleted.

        Raises:
            NotFound: The application does not exist.
        """
        ...

    async def update_delivery(self, delivery: Delivery) -> bool:
        """Replace a delivery, but keep its count of duplicates. Return False if it has finished or is gone."""
        ...

    async def list_deliveries(self, app: str, limit: int = 50) -> list[Delivery]:
        """Return an application's deliveries, newest first."""
        ...

    async def list_open_deliveries(self, app: str | None = None) -> list[Delivery]:
        """Return the deliveries that are pending or deploying, oldest first."""
        ...

    async def find_last_check(self, app: str) -> Delivery | None:
        """Return the delivery with the latest `checked_at`, or None."""
        ...
