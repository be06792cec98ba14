"""The interfaces of the storage of alerts. A `project` of None stands for the node."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Protocol

from iarnet.models.alert import (
    AlertRecord,
    DeliveryStatus,
    EvaluationState,
    Notification,
    Receiver,
    ReceiverRecord,
    Silence,
)
from iarnet.models.alert_rule import AlertRule
from iarnet.models.project import ProjectFilter


class AlertRepository(Protocol):
    """Rules, silences and alerts. A rule or a silence is deleted with its project and with its application."""

    async def save_rule(self, rule: AlertRule) -> None:
        """Create or replace a rule.

        Raises:
            NotFound: The project does not exist, or does not have the application.
            Conflict: The project has too many rules.
        """

    async def list_rules(self) -> list[AlertRule]:
        """Return the stored rules, ordered by name and project."""

    async def delete_rule(self, project: str | None, name: str) -> None:
        """Delete a stored rule. Raises `NotFound`."""

    async def add_silence(self, silence: Silence) -> None:
        """Store a silence, and delete those that have ended. Raises like `save_rule`."""

    async def list_silences(self) -> list[Silence]:
        """Return the silences that have not ended, ordered by their end."""

    async def delete_silence(self, project: str | None, id: str) -> None:
        """Delete a silence. Raises `NotFound`."""

    async def list_alerts(
        self,
        projects: ProjectFilter = None,
        *,
        is_open: bool = True,
        app: str | None = None,
        limit: int | None = None,
    ) -> list[AlertRecord]:
        """Return the open or the resolved alerts, newest first. In `projects`, an empty name selects the node's."""

    async def load_state(self) -> EvaluationState:
        """Return the open alerts. The first call starts at the end of the event log."""

    async def save_state(
        self,
        before: EvaluationState,
        event_id: int,
        records: Sequence[AlertRecord],
        notifications: Sequence[Notification],
    ) -> bool:
        """Replace the open alerts with `records` and queue the notifications, in one transaction.

        It also deletes the resolved alerts that are old, or whose application or project is gone.

        Returns:
            False, without a change, if the state has been saved since `before` was loaded.
        """


class ReceiverRepository(Protocol):
    """Receivers, and their queues of notifications."""

    async def save(self, receiver: Receiver) -> Receiver:
        """Create a receiver, or replace the one of that name, which keeps its ID and its queue.

        It clears the failures, deletes the secret of the previous URL, and returns what was stored.

        Raises:
            NotFound: The project does not exist.
            Conflict: The project has too many receivers.
        """

    async def get(self, project: str | None, name: str) -> ReceiverRecord:
        """Return a receiver. Raises `NotFound`."""

    async def list_receivers(self) -> list[ReceiverRecord]:
        """Return all receivers, ordered by name and project."""

    async def delete(self, project: str | None, name: str) -> None:
        """Delete a receiver with its queue and its secret. Raises `NotFound`."""

    async def list_notifications(self, receiver_id: str, limit: int) -> list[Notification]:
        """Return the oldest queued notifications of a receiver, in order."""

    async def claim(self, record: ReceiverRecord, node: str, until: datetime) -> bool:
        """Reserve a receiver for one attempt by a node.

        Returns:
            False if another node has reserved it, or if it or its status has changed since `record` was read.
        """

    async def finish(self, record: ReceiverRecord, status: DeliveryStatus, delivered: Collection[int] = ()) -> None:
        """End an attempt: store its status, delete the delivered notifications, and release the receiver.

        The status is dropped if the receiver has got another URL since `record` was read.
        """

    async def resume(self, receiver_id: str) -> None:
        """Record a successful test of a receiver, so that its queue is delivered at once."""
