"""Routes with which users sign in and out. The bodies are described in `api.schemas.auth`."""

import html
from typing import Annotated
from urllib.parse import urlsplit

from fastapi import Depends, Query, Request, Response
from fastapi.responses import HTMLResponse, RedirectResponse

from api.audit import LOGIN_ACTION, audit_sign_in
from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.middleware.auth import DEFAULT_PORTS
from api.permissions import PUBLIC, PrincipalDep, require
from api.router import Router
from api.schemas.auth import (
    Caller,
    LoginBody,
    OidcMethod,
    OidcStart,
    OidcStartBody,
    OidcTokenBody,
    PasswordChangeBody,
    RefreshTokenBody,
    SignInMethods,
    TokenPair,
)
from iarnet.access.identity.single_sign_on import CONSOLE_CALLBACK_PATH, SingleSignOn
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.config.auth import OIDC_CALLBACK_PATH
from iarnet.errors import Conflict, Forbidden, IdentityProviderError, NotFound

_PREFIX = "/api/auth"
_NO_STORE = {"Cache-Control": "no-store"}
_CONFIRMATION_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<title>IARNet</title>
<body style="font: 16px/1.5 system-ui, sans-serif; max-width: 32rem; margin: 20vh auto">
<h1>Sign in on the command line?</h1>
<p>A program on this computer will get full access to your IARNet account. Continue only if you have just run
<code>iarnet login --sso</code> yourself. If a message or a website led you here, close this page.</p>
<p><a href="{url}">Sign in on the command line</a></p>
"""
_CONFIRMATION_POLICY = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'"
_CallbackParameter = Annotated[str, Query(max_length=4096)]


async def forbid_caching(response: Response) -> None:
    """Keep a response that may hold a token out of every cache (RFC 6749, section 5.1)."""
    response.headers.update(_NO_STORE)


router = Router(prefix=_PREFIX, tags=["authentication"], dependencies=[Depends(forbid_caching)])


@router.get(
    "/methods",
    operation_id="listSignInMethods",
    summary="List the sign-in methods",
    responses=error_responses(),
    dependencies=[PUBLIC],
)
async def list_sign_in_methods(context: ContextDep) -> SignInMethods:
    """Return the methods that a sign-in page should offer. No token is required."""
    oidc = context.auth.oidc
    provider = OidcMethod(name=oidc.name or urlsplit(oidc.issuer).hostname or "") if oidc.issuer else None
    return SignInMethods(password=await context.store.users.has_passwords(), oidc=provider)


@router.post(
    "/login",
    operation_id="login",
    summary="Sign in with a password",
    responses=error_responses(),
    dependencies=[PUBLIC],
)
async def log_in(body: LoginBody, request: Request, context: ContextDep) -> TokenPair:
    """Start a session. A wrong password, an unknown user and a disabled user get the same response."""
    async with audit_sign_in(request, LOGIN_ACTION, account=body.username) as attempt:
        tokens = await context.identity.sessions.sign_in(body.username, body.password, attempt)
    return TokenPair(**tokens._asdict())


@router.post(
    "/refresh",
    operation_id="refreshSession",
    summary="Renew the tokens of a session",
    responses=error_responses(),
    dependencies=[PUBLIC],
)
async def refresh_session(body: RefreshTokenBody, request: Request, context: ContextDep) -> TokenPair:
    """Exchange a refresh token for a new pair. Presenting it a second time ends the session."""
    async with audit_sign_in(request, "auth.refresh") as attempt:
        tokens = await context.identity.sessions.refresh(body.refresh_token, attempt)
    return TokenPair(**tokens._asdict())


@router.post(
    "/logout",
    operation_id="logout",
    summary="Sign out",
    status_code=204,
    responses=error_responses(),
    dependencies=[PUBLIC],
)
async def log_out(body: RefreshTokenBody, request: Request, context: ContextDep) -> None:
    """End a session, with its access tokens and open streams. An invalid token gets the same response."""
    async with audit_sign_in(request, "auth.logout") as attempt:
        await context.identity.sessions.sign_out(body.refresh_token, attempt)


@router.post(
    "/oidc/start",
    operation_id="startSingleSignOn",
    summary="Start a single sign-on",
    responses=error_responses(NotFound, IdentityProviderError),
    dependencies=[PUBLIC],
)
async def start_single_sign_on(body: OidcStartBody, request: Request, context: ContextDep) -> OidcStart:
    """Return the identity provider's sign-in page. The sign-in must be finished within 10 minutes."""
    # Both headers have been checked. Behind a proxy that ends TLS, only `Origin` has the right scheme.
    parts = urlsplit(request.headers.get("origin") or str(request.base_url))
    callback_url = f"{parts.scheme}://{parts.netloc}{OIDC_CALLBACK_PATH}"
    provider, default_port = _require_provider(context), DEFAULT_PORTS[parts.scheme]
    own_port = request.scope["server"][1] or default_port
    is_own_port = parts.netloc.endswith(f":{own_port}") or (parts.netloc, default_port) == (
        parts.hostname,
        str(own_port),
    )
    # Providers accept any port of a loopback address (RFC 8252, section 7.3), including a deployed application's.
    is_loopback = (parts.hostname or "").rstrip(".") in ("localhost", "127.0.0.1", "::1")
    if is_loopback and not is_own_port and not context.auth.oidc.redirect_url:
        hint = "Use the node's own port, or ask an administrator to set `auth.oidc.redirect_url`."
        raise Forbidden("Single sign-on cannot return to another port of this machine.", where="Host", hint=hint)
    url, verifier = await provider.start(callback_url, body.loopback_port)
    return OidcStart(authorization_url=url, verifier=verifier)


@router.get(OIDC_CALLBACK_PATH.removeprefix(_PREFIX), include_in_schema=False, dependencies=[PUBLIC])
async def return_from_provider(
    context: ContextDep, state: _CallbackParameter = "", code: _CallbackParameter = "", error: _CallbackParameter = ""
) -> Response:
    """Send the browser on to the client that started the sign-in."""
    url = await _require_provider(context).build_return_url(state, code, error)
    if url.startswith(CONSOLE_CALLBACK_PATH) or error or not code:
        return RedirectResponse(url, 303, _NO_STORE)
    # Any local program can listen on loopback, so that sign-in must not complete unnoticed (RFC 8252, section 8.6).
    headers = _NO_STORE | {"Content-Security-Policy": _CONFIRMATION_POLICY}
    return HTMLResponse(_CONFIRMATION_PAGE.format(url=html.escape(url)), headers=headers)


@router.post(
    "/oidc/token",
    operation_id="finishSingleSignOn",
    summary="Finish a single sign-on",
    responses=error_responses(NotFound, Conflict, IdentityProviderError),
    dependencies=[PUBLIC],
)
async def finish_single_sign_on(body: OidcTokenBody, request: Request, context: ContextDep) -> TokenPair:
    """Start a session. A first sign-in creates the user, who has only the roles that are bound to its groups."""
    provider = _require_provider(context)
    async with audit_sign_in(request, LOGIN_ACTION) as attempt:
        tokens = await provider.finish(body.code, body.verifier, attempt)
    return TokenPair(**tokens._asdict())


@router.get(
    "/me",
    operation_id="getCaller",
    summary="Show the caller and its permissions",
    responses=error_responses(),
    dependencies=[require("account.read", "user")],
)
async def get_caller(principal: PrincipalDep) -> Caller:
    """Return the principal that the token identifies, with its current permissions. It needs no role."""
    user = principal if isinstance(principal, UserPrincipal) else None
    return Caller(
        name=principal.name,
        credential=user.credential.kind if user else "node",
        groups=user.groups if user else (),
        actions=tuple(sorted(principal.actions)),
        projects={name: tuple(sorted(actions)) for name, actions in sorted(principal.projects.items())},
        expires_at=user.credential.expires_at if user else None,
    )


@router.post(
    "/password",
    operation_id="changePassword",
    summary="Change the caller's password",
    status_code=204,
    responses=error_responses(Conflict),
    dependencies=[require("account.manage", "user")],
)
async def change_password(
    body: PasswordChangeBody, request: Request, principal: PrincipalDep, context: ContextDep
) -> None:
    """Change the password and end the caller's other sessions. API tokens stay valid."""
    if not (isinstance(principal, UserPrincipal) and principal.credential.kind == "password"):
        hint = "An administrator sets the password of a local user with `iarnet admin users passwd NAME`."
        raise Conflict(f"{principal.name} has no password on this node.", where=principal.name, hint=hint)
    async with audit_sign_in(request, "auth.change_password", account=principal.name) as attempt:
        attempt.user = principal.name
        sessions = context.identity.sessions
        await sessions.change_password(principal.credential, body.current_password, body.new_password)


def _require_provider(context: ApiContext) -> SingleSignOn:
    if context.identity.single_sign_on is None:
        hint = "Sign in with a password, or ask an administrator to set `auth.oidc.issuer`."
        raise NotFound("Single sign-on is not configured.", where="auth.oidc", hint=hint)
    return context.identity.single_sign_on
