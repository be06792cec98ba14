"""Routes that give administrators access to Temporal's web UI and CLI.

They respond with 200, not 201, so they accept no idempotency key and their responses are never stored.
"""

from datetime import timedelta
from urllib.parse import quote, urlencode

from fastapi import Request
from pydantic import ConfigDict, Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.temporal.ui_proxy import SIGN_IN_PATH
from iarnet.config.sections import SocketAddress
from iarnet.errors import NotFound
from iarnet.models.base import Timestamp, Value

router = Router(prefix="/api/v1/temporal", tags=["runs"], responses=error_responses(NotFound))

_LINK_LIFETIME, _PROFILE_LIFETIME = timedelta(hours=8), timedelta(days=90)


class TemporalLinkRequest(Value):
    """The page to open: a run, without `run_id` the workflow's latest run, and without both the list of workflows."""

    model_config = ConfigDict(json_schema_extra={"examples": [{"workflow_id": "change.shop"}]})

    workflow_id: str = Field("", max_length=1000)
    run_id: str = Field("", max_length=100)


class TemporalLink(Value):
    """A link that signs a browser in to Temporal's web UI. It contains a key, so keep it secret."""

    url: str = Field(examples=[f"http://localhost:8233{SIGN_IN_PATH}#key=KEY"])
    expires_at: Timestamp


class TemporalProfile(Value):
    """The settings of a Temporal client. It must use TLS if the API does."""

    address: str = Field(examples=["localhost:7233"])
    namespace: str = Field(examples=["iarnet"])
    api_key: str = Field(examples=["iarnet_temporal_KEY"])
    expires_at: Timestamp


@router.post(
    "/link",
    operation_id="createTemporalLink",
    summary="Create a link to Temporal's web UI",
    dependencies=[require("temporal.access", "node")],
)
async def create_link(
    body: TemporalLinkRequest, request: Request, context: ContextDep, principal: PrincipalDep
) -> TemporalLink:
    """Return a link that is valid for eight hours, or until the caller's session or API token ends."""
    settings = context.temporal_settings
    if not settings.has_ui:
        hint = "Run Temporal's UI server, and set temporal.ui_upstream; see docs/how-to/existing-temporal.md."
        raise NotFound("The node's Temporal server has no web UI.", where="temporal.ui_upstream", hint=hint)
    scheme = "https" if context.has_tls else "http"
    origin = settings.ui_url or f"{scheme}://{_derive_address(request, context, settings.ui_port, 'ui_url')}"
    if not settings.ui_url and context.load_console_host and (host := await context.load_console_host()):
        origin = f"https://{host}:{settings.ui_port}"
    run = (body.workflow_id, body.run_id, "timeline") if body.workflow_id and body.run_id else (body.workflow_id,)
    path = "/".join(quote(part, safe="") for part in ("namespaces", context.namespace, "workflows", *run) if part)
    key, expires_at = await context.identity.verifier.issue_temporal_key(principal, context.token, _LINK_LIFETIME)
    # A browser does not send the fragment, so no proxy logs the key.
    fragment = urlencode({"path": path, "key": key}, safe="/")
    return TemporalLink(url=f"{origin.rstrip('/')}{SIGN_IN_PATH}#{fragment}", expires_at=expires_at)


@router.post(
    "/profile",
    operation_id="createTemporalProfile",
    summary="Create the settings for Temporal's CLI",
    dependencies=[require("temporal.access", "node")],
)
async def create_profile(request: Request, context: ContextDep, principal: PrincipalDep) -> TemporalProfile:
    """Return settings with a key that is valid for 90 days, or until the caller's session or API token ends."""
    settings = context.temporal_settings
    address = settings.advertise_addr or _derive_address(request, context, settings.port, "advertise_addr")
    key, expires_at = await context.identity.verifier.issue_temporal_key(principal, context.token, _PROFILE_LIFETIME)
    return TemporalProfile(address=address, namespace=context.namespace, api_key=key, expires_at=expires_at)


def _derive_address(request: Request, context: ContextDep, port: int, setting: str) -> str:
    """Return `port` on the host at which the caller reached the API, unless that would bypass a proxy's TLS."""
    if request.headers.get("x-forwarded-proto") == "https" and not context.has_tls:
        hint = f"Let the reverse proxy forward another address to port {port}, and set temporal.{setting} to it."
        raise NotFound("Temporal has no address on the node's reverse proxy.", where=f"temporal.{setting}", hint=hint)
    return str(SocketAddress(request.url.hostname or "localhost", port))
