"""Routes that configure deploy on push, list its deliveries and receive webhooks."""

from secrets import token_bytes
from typing import Annotated

from fastapi import Body, Query, Request
from pydantic import Field

from api.audit import get_request_audit
from api.context import ApiContext
from api.deps import ContextDep, WriteLockDep
from api.errors import error_responses
from api.permissions import PUBLIC, require
from api.router import Router
from api.validation.resource_apps import ORDINARY_APP
from iarnet.apps.push.payloads import parse_delivery
from iarnet.apps.push.signatures import (
    SECRET_KEY_BYTES,
    create_signature_error,
    detect_host,
    format_webhook_secret,
    is_authentic,
    may_be_authentic,
)
from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.app import App
from iarnet.models.base import AppName, StrictBoolean, Value
from iarnet.models.webhook import MAX_DELIVERIES, Delivery, DeliveryStatus, GitHost, PushSettings, PushTrigger
from iarnet.secrets.base import webhook_secret_name
from iarnet.sources.url import is_full_sha

router = Router(prefix="/api/v1", tags=["push"])

WEBHOOK_PATH = "/api/v1/webhooks"
BODY_LIMITS = {WEBHOOK_PATH: 5 * 1024 * 1024}
"""A push event lists the files of up to thousands of commits."""

# All rejected requests share one row, so that a stranger cannot displace the other deliveries.
_REJECTED_ID = "rejected"
_PAYLOAD_EXAMPLE = {"ref": "refs/heads/main", "after": "9fceb02d0ae598e95dc970b74767f19372d61af8"}
_PAYLOAD = {"content": {"application/json": {"schema": {"type": "object", "examples": [_PAYLOAD_EXAMPLE]}}}}


class PushBody(PushSettings):
    """The settings of deploy on push. `rotate_secret` replaces the webhook's secret."""

    rotate_secret: StrictBoolean = False


class PushView(Value):
    """An application's settings for deploy on push.

    `ref` is the branch or tag that it follows; empty means the default branch. `webhook_path` is null without a
    webhook, and `poll_interval_s` without polling. `secret` is returned only by the request that generates it.
    After a restore from a backup, the settings are there but not `enabled`.
    """

    app: AppName
    enabled: bool
    ref: str = Field(examples=["main"])
    webhook_path: str | None = Field(examples=[f"{WEBHOOK_PATH}?app=shop"])
    poll_interval_s: int | None = Field(examples=[60])
    secret: str | None = Field(default=None, repr=False)


class DeliveryList(Value):
    """Deliveries, newest first."""

    deliveries: list[Delivery]


class DeliveryReceipt(Value):
    """The response to a Git host. A duplicate has no effect."""

    id: str = Field(examples=["5d41402abc4b2a76b9719d911017c592"])
    status: DeliveryStatus
    is_duplicate: bool


@router.get(
    "/apps/{app}/push",
    operation_id="getPushSettings",
    summary="Get the settings of deploy on push",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_push_settings(app: AppName, context: ContextDep) -> PushView:
    """Return whether the application has a webhook, and whether its repository is polled."""
    return _describe(await context.store.apps.get(app), await context.store.pushes.find_trigger(app))


@router.put(
    "/apps/{app}/push",
    operation_id="enablePush",
    summary="Enable deploy on push",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def enable_push(
    app: AppName,
    body: Annotated[PushBody, Body(examples=[{"webhook": True}, {"webhook": False, "poll_interval_s": 60}])],
    context: ContextDep,
    _: WriteLockDep,
) -> PushView:
    """Replace the settings. A new webhook gets a secret, which only this response contains."""
    state = await context.store.apps.get(app)
    if state.git.is_upload:
        hint = f"Give it a Git repository with `iarnet deploy URL -a {app}`."
        raise Conflict(f"{app} was uploaded, so no push can change it.", where=app, hint=hint)
    if is_full_sha(state.git.ref):
        hint = f"Select a branch or tag with `iarnet deploy {app} --ref REF`."
        raise Conflict(f"{app} is pinned to a commit, which no push can change.", where=app, hint=hint)
    if body.rotate_secret and not body.webhook:
        raise InvalidInput("Only a webhook has a secret.", where="rotate_secret", hint="Enable the webhook.")
    previous, secret = await context.store.pushes.find_trigger(app), None
    if body.webhook and (body.rotate_secret or not (previous and previous.webhook)):
        secret = format_webhook_secret(token_bytes(SECRET_KEY_BYTES))
        await context.secrets.put(webhook_secret_name(app), secret)
    trigger = PushTrigger(app=app, webhook=body.webhook, poll_interval_s=body.poll_interval_s)
    await context.store.pushes.save_trigger(trigger)
    if not body.webhook:
        await context.secrets.delete(webhook_secret_name(app))
    return _describe(state, trigger).model_copy(update={"secret": secret})


@router.delete(
    "/apps/{app}/push",
    operation_id="disablePush",
    summary="Disable deploy on push",
    responses=error_responses(NotFound),
    dependencies=[require("app.deploy", "app")],
)
async def disable_push(app: AppName, context: ContextDep, _: WriteLockDep) -> PushView:
    """Stop polling, delete the webhook's secret and drop the pending deliveries. A running deployment continues."""
    state = await context.store.apps.get(app)
    await context.store.pushes.delete_trigger(app)
    await context.secrets.delete(webhook_secret_name(app))
    return _describe(state, None)


@router.get(
    "/apps/{app}/push/deliveries",
    operation_id="listDeliveries",
    summary="List deliveries",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_deliveries(
    app: AppName, context: ContextDep, limit: Annotated[int, Query(ge=1, le=MAX_DELIVERIES)] = 20
) -> DeliveryList:
    """Return the recent webhook requests, and the polls that found a new commit or an error."""
    await context.store.apps.get(app)
    return DeliveryList(deliveries=await context.store.pushes.list_deliveries(app, limit))


@router.post(
    WEBHOOK_PATH.removeprefix(router.prefix),
    operation_id="receiveWebhook",
    summary="Receive a webhook",
    status_code=202,
    responses=error_responses(NotFound),
    dependencies=[PUBLIC],
    openapi_extra={"requestBody": _PAYLOAD},
)
async def receive_webhook(app: AppName, request: Request, context: ContextDep) -> DeliveryReceipt:
    """Store a push or pull request event from GitHub, GitLab, Gitea or Bitbucket.

    The host's signature takes the place of a token. The node then asks the application's own repository for the
    newest commit.
    """
    host = detect_host(request.headers)
    trigger = await context.store.pushes.find_trigger(app)
    secret = await context.secrets.get(webhook_secret_name(app)) if trigger and trigger.webhook else None
    body = await _read_body(request) if host and secret and may_be_authentic(host, request.headers, secret) else None
    if body is None or not (host and secret and is_authentic(host, request.headers, body, secret)):
        context.rate_limiter.admit_failed_authentication(get_request_audit(request).source)
        if host and secret:
            await _record_rejection(context, app, host, "The signature is missing or invalid.")
        raise create_signature_error()
    try:
        delivery = parse_delivery(app, host, request.headers, body, context.clock())
    except InvalidInput as error:
        await _record_rejection(context, app, host, error.message)
        raise
    if trigger and trigger.is_paused:
        message = f"Deploy on push is paused after a restore. Resume it with `iarnet deployments on-push set {app}`."
        delivery = delivery.model_copy(update={"status": "ignored", "message": message})
    stored = await context.store.pushes.add_delivery(delivery)
    return DeliveryReceipt(id=stored.id, status=stored.status, is_duplicate=stored.duplicates > 0)


async def _read_body(request: Request) -> bytes:
    """Read into one buffer. `Request.body` keeps an object for each chunk, which may be a single byte."""
    body = bytearray()
    try:
        async for chunk in request.stream():
            body += chunk
        return bytes(body)
    finally:
        body.clear()  # a traceback may keep this frame until the next garbage collection


async def _record_rejection(context: ApiContext, app: str, host: GitHost, message: str) -> None:
    now = context.clock()
    rejected = Delivery(id=_REJECTED_ID, app=app, source=host, status="rejected", message=message, received_at=now)
    await context.store.pushes.add_delivery(rejected)


def _describe(app: App, trigger: PushTrigger | None) -> PushView:
    return PushView(
        app=app.name,
        enabled=trigger is not None and not trigger.is_paused,
        ref=app.git.ref,
        webhook_path=f"{WEBHOOK_PATH}?app={app.name}" if trigger and trigger.webhook else None,
        poll_interval_s=trigger.poll_interval_s if trigger else None,
    )
