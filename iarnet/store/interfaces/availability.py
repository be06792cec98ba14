"""The interface of the storage of availability."""

from collections.abc import Mapping
from datetime import datetime
from typing import Protocol

from iarnet.models.availability import AvailabilityTotals, ObservedState, RequestCounts


class AvailabilityRepository(Protocol):
    """Totals per application and step of time. They expire, and are deleted with their application."""

    async def record_states(self, states: Mapping[str, ObservedState], begin: datetime, end: datetime) -> None:
        """Add the interval from `begin` to `end` to each application's state. Unknown applications are ignored.

        Time that is already recorded, as by another node with the same store, is not counted again.
        """
        ...

    async def record_requests(self, counts: Mapping[str, RequestCounts], time: datetime) -> None:
        """Add requests to the steps that contain `time`. Unknown applications are ignored."""
        ...

    async def list_steps(self, app: str, step_s: int, since_s: int) -> dict[int, AvailabilityTotals]:
        """Return the totals of the steps that begin at or after `since_s`, by their start in Unix time."""
        ...

    async def sum_steps(self, step_s: int, since_s: int, until_s: int) -> dict[str, AvailabilityTotals]:
        """Return the sum of the steps that begin from `since_s` to `until_s`, by application."""
        ...
