"""Routes for the receivers of alerts. Their URLs are write-only."""

from secrets import token_hex
from typing import Annotated, Literal

from fastapi import Body, Request
from pydantic import Field

from api.alert_scope import AlertScopeDep, VisibleScopesDep
from api.audit import get_request_audit
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from iarnet.errors import Conflict, DeliveryFailed, InvalidUrl, NotFound
from iarnet.models.alert import DeliveryStatus, Receiver, ReceiverRecord, receiver_secret_prefix
from iarnet.models.alert_rule import ReceiverName, Severity
from iarnet.models.base import Timestamp, Value
from iarnet.models.project import is_visible
from iarnet.monitoring.alerts.delivery import get_retry_time

router = Router(prefix="/api/v1/alert-receivers", tags=["alerts"])


class ReceiverSettings(Value):
    """A receiver's URL, and the lowest severity that it is notified of."""

    url: str = Field(max_length=4096, repr=False, description="An Apprise URL, or `alertmanager://HOST:PORT`.")
    min_severity: Severity = "warning"


class ReceiverView(DeliveryStatus):
    """A receiver and the state of its deliveries. With a null `project`, it gets the alerts of all projects.

    Attributes:
        state: A `failing` receiver is tried again at `retry_at`. A `suspended` one has used up its retries, and is
            tried again with the next notification.
        queued: The number of notifications that wait for it.
    """

    name: ReceiverName
    project: str | None
    scheme: str = Field(examples=["slack"])
    min_severity: Severity
    state: Literal["untested", "ok", "failing", "suspended"]
    queued: int
    retry_at: Timestamp | None


class ReceiverList(Value):
    """Receivers, ordered by name and project."""

    receivers: list[ReceiverView]


@router.get(
    "",
    operation_id="listAlertReceivers",
    summary="List alert receivers",
    responses=error_responses(NotFound),
    dependencies=[require("alert.read", "alert")],
)
async def list_receivers(context: ContextDep, scopes: VisibleScopesDep) -> ReceiverList:
    """Return the receivers, without their URLs."""
    records = await context.store.alert_receivers.list_receivers()
    return ReceiverList(receivers=[_to_view(r) for r in records if is_visible(r.receiver.project or "", scopes)])


@router.put(
    "/{name}",
    operation_id="setAlertReceiver",
    summary="Create or replace an alert receiver",
    responses=error_responses(NotFound, Conflict, InvalidUrl, DeliveryFailed),
    dependencies=[require("alert.manage", "alert")],
)
async def set_receiver(
    name: ReceiverName,
    body: Annotated[ReceiverSettings, Body(examples=[{"url": "jsons://hooks.example.com/alerts"}])],
    context: ContextDep,
    principal: PrincipalDep,
    project: AlertScopeDep,
    request: Request,
) -> ReceiverView:
    """Store a receiver without contacting it. One that is replaced keeps its queued notifications.

    A private or loopback address also needs the permission `node.notify_private`.
    """
    allows_private = principal.is_allowed("node.notify_private")
    receiver = Receiver(
        id=token_hex(6),
        project=project,
        name=name,
        scheme=await context.alert_sender.check_url(body.url, allows_private=allows_private),
        min_severity=body.min_severity,
        secret=f"{receiver_secret_prefix(project)}/{token_hex(6)}",
        allows_private=allows_private,
    )
    # Many services have their token in place of the host.
    get_request_audit(request).note_credential(name, f"{receiver.scheme}://")
    await context.secrets.put(receiver.secret, body.url)
    try:
        await context.store.alert_receivers.save(receiver)
    except (NotFound, Conflict):
        await context.secrets.delete(receiver.secret)
        raise
    return _to_view(await context.store.alert_receivers.get(project, name))


@router.post(
    "/{name}/test",
    operation_id="testAlertReceiver",
    summary="Send a test notification",
    responses=error_responses(NotFound, InvalidUrl, DeliveryFailed),
    dependencies=[require("alert.manage", "alert")],
)
async def send_test_notification(name: ReceiverName, context: ContextDep, project: AlertScopeDep) -> ReceiverView:
    """Send a test notification now. If it arrives, the receiver's queue is delivered without further delay."""
    receivers = context.store.alert_receivers
    receiver = (await receivers.get(project, name)).receiver
    await context.alert_sender.send_test(receiver, context.clock())
    await receivers.resume(receiver.id)
    return _to_view(await receivers.get(project, name))


@router.delete(
    "/{name}",
    operation_id="removeAlertReceiver",
    summary="Remove an alert receiver",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("alert.manage", "alert")],
)
async def remove_receiver(name: ReceiverName, context: ContextDep, project: AlertScopeDep) -> None:
    """Remove a receiver with its URL and its queued notifications."""
    await context.store.alert_receivers.delete(project, name)


def _to_view(record: ReceiverRecord) -> ReceiverView:
    status, retry_at = record.status, get_retry_time(record)
    failing: Literal["failing", "suspended"] = "failing" if retry_at else "suspended"
    return ReceiverView(
        **record.receiver.model_dump(include={"name", "project", "scheme", "min_severity"}),
        **dict(status),
        state=failing if status.failures else "ok" if status.delivered_at else "untested",
        queued=record.queued,
        retry_at=retry_at,
    )
