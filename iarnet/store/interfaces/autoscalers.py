"""The interface of the storage of autoscalers."""

from collections.abc import Sequence
from typing import Protocol

from iarnet.models.app import AppEvent
from iarnet.models.autoscaler import Autoscaler, AutoscalerState, ScalingPolicy


class AutoscalerRepository(Protocol):
    """Autoscalers, at most one per component. They are deleted with their application."""

    async def save_policy(self, app: str, component: str, policy: ScalingPolicy) -> Autoscaler:
        """Create an autoscaler or replace its policy. Raises `NotFound` for an unknown application.

        A new policy keeps only the attempt of the old state, whose result is still to be reported.
        """
        ...

    async def save_state(self, read: Autoscaler, state: AutoscalerState, events: Sequence[AppEvent] = ()) -> bool:
        """Store a state and add events if the autoscaler is still as it was `read`, and return whether it is."""
        ...

    async def list_autoscalers(self, app: str | None = None) -> list[Autoscaler]:
        """Return the autoscalers, ordered by application and component."""
        ...

    async def delete(self, app: str, component: str) -> None:
        """Delete an autoscaler. Raises `NotFound`."""
        ...
