"""The interface through which this domain starts changes."""

from typing import Protocol

from iarnet.models.base import Value
from iarnet.models.change_lock import Initiator
from iarnet.models.workflow_io import ChangeRequest


class Changes(Protocol):
    """The part of `activities.change_starter.ChangeStarter` that pushes and previews use."""

    async def is_locked(self, app: str) -> bool:
        """Return whether a workflow holds the application's lock."""

    async def may_change(self, app: str) -> bool:
        """Return whether the node may change the application by itself."""

    async def submit(self, request: ChangeRequest, *, initiator: Initiator, actor: str = ...) -> None:
        """Start a change. Raises `ChangeInProgress`, or another `Conflict` or a `ProviderError` if it is refused."""

    async def start(self, kind: str, request: Value, *, app: str, cause: str, initiator: Initiator) -> str:
        """Start a workflow of the type `kind` under the lock of `app`, and return its run ID. Raises as `submit`."""
