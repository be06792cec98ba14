"""Alerts, silences, receivers and the notifications that wait for them (decisions 0217 and 0218).

A null `project` stands for the node. A silence or a receiver of the node also covers every project.
"""

from typing import Annotated, Literal, NamedTuple

from pydantic import Field, StringConstraints

from iarnet.models.alert_rule import SEVERITIES, Note, ReceiverName, RuleName, Severity
from iarnet.models.base import AppName, ComponentName, Timestamp, Value

AlertId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{12}$"), Field(examples=["3f9c1a7be204"])]
AlertState = Literal["pending", "firing", "resolved"]


class AlertTarget(Value):
    """The subject of an alert. A rule has at most one open alert per target.

    Attributes:
        subject: A scheduled job, a domain, a receiver, a file system, a peer, a provider or a backup target.
        node: The node that measures it, if only one can.
    """

    project: str | None = None
    app: str = ""
    component: str = ""
    subject: str = ""
    node: str = ""

    def __str__(self) -> str:
        path = "/".join(filter(None, (self.app, self.component)))
        return " ".join(filter(None, (path or self.node, self.subject))) or self.project or "node"


class Alert(Value):
    """One period in which a rule's condition holds for a target.

    Attributes:
        state: A `pending` alert waits for the rule's `for_s`. Nobody is notified of it.
        summary: What was measured when it fired, or the message of the latest event.
        resolution: Why it was resolved.
    """

    id: AlertId
    rule: RuleName
    severity: Severity
    target: AlertTarget
    state: AlertState
    summary: str = Field(examples=["1 of 2 replicas down"])
    description: str = ""
    started_at: Timestamp
    resolved_at: Timestamp | None = None
    resolution: str = ""


class AlertRecord(Value):
    """An alert with the state of its evaluation.

    Attributes:
        source: The rule's `source` when the alert began.
        seen_at: The time of the latest event. For a metric, roughly when it was last evaluated.
        clear_since: Since when the condition of a firing alert has not held.
        notified: The IDs of the receivers for which a notification has been queued.
        is_unannounced: It began to fire in the current evaluation. A stored record never has this set.
    """

    alert: Alert
    source: str
    seen_at: Timestamp
    clear_since: Timestamp | None = None
    notified: tuple[str, ...] = ()
    is_unannounced: bool = False


class SilenceMatchers(Value):
    """The alerts that a silence covers. A null field matches all."""

    rule: RuleName | None = None
    app: AppName | None = None
    component: ComponentName | None = None
    comment: Note = ""


class Silence(SilenceMatchers):
    """A period in which nobody is notified of matching alerts."""

    id: AlertId
    project: str | None
    actor: str
    ends_at: Timestamp

    def matches(self, alert: Alert) -> bool:
        """Return whether it covers an alert, regardless of the time."""
        target = alert.target
        own = (self.project, self.rule, self.app, self.component)
        found = (target.project, alert.rule, target.app, target.component)
        return all(wanted in (None, value) for wanted, value in zip(own, found, strict=True))


class DeliveryStatus(Value):
    """The outcome of the latest attempts to reach a receiver.

    Attributes:
        failures: The number of failed attempts since the last successful one.
        error: Why the last attempt failed. It contains no part of the URL.
        refreshed_at: When an Alertmanager last got all firing alerts.
    """

    failures: int = 0
    error: str = ""
    attempted_at: Timestamp | None = None
    delivered_at: Timestamp | None = None
    refreshed_at: Timestamp | None = None


class Receiver(Value):
    """A destination of notifications.

    Attributes:
        id: Stays the same when the receiver is changed.
        secret: The name of the secret that holds the URL. Each URL gets a new name.
        allows_private: Whoever set the URL may have private addresses contacted.
    """

    id: str
    project: str | None
    name: ReceiverName
    scheme: str
    min_severity: Severity = "warning"
    secret: str
    allows_private: bool = False

    def accepts(self, alert: Alert) -> bool:
        """Return whether it is notified of an alert."""
        is_severe = SEVERITIES.index(alert.severity) >= SEVERITIES.index(self.min_severity)
        return is_severe and self.project in (None, alert.target.project)


class ReceiverRecord(NamedTuple):
    """A receiver with its status, the number of queued notifications, and the ID of the newest one, or 0."""

    receiver: Receiver
    status: DeliveryStatus
    queued: int
    newest_id: int
    tried_id: int
    """The value of `newest_id` at the last attempt."""


class Notification(Value):
    """A firing or resolved alert that waits for delivery to one receiver. `id` increases, and the store sets it."""

    id: int = 0
    receiver_id: str
    queued_at: Timestamp
    alert: Alert


class EvaluationState(NamedTuple):
    """The open alerts after the event `event_id`. `version` increases whenever they are stored."""

    version: int
    event_id: int
    records: list[AlertRecord]


def receiver_secret_prefix(project: str | None) -> str:
    """Return the name prefix of the URLs of a project's receivers. No request can name a secret with an `@`."""
    return f"@alerts/{project or '@node'}"
