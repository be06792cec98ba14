"""Sign-in through an OpenID Connect provider, with the authorization code flow and PKCE; see decision 0166.

Nothing is stored until a sign-in succeeds. The client keeps the PKCE verifier, and the rest is in `state`, a JWT.
"""

import base64
import hmac
import re
from datetime import timedelta
from hashlib import sha256
from typing import Any
from urllib.parse import urlencode

from iarnet.access.identity.key_ring import KeyRing
from iarnet.access.identity.oidc_client import OidcClient, format_error_code
from iarnet.access.identity.opaque_tokens import generate_secret
from iarnet.access.identity.sessions import Attempt, SessionService, SessionTokens
from iarnet.config.auth import OidcSettings
from iarnet.errors import Unauthorized
from iarnet.models.user import MAX_GROUPS, OIDC_NAME_PREFIX
from iarnet.store.base import Clock
from iarnet.store.interfaces.users import UserRepository

CONSOLE_CALLBACK_PATH = "/ui/sign-in/callback"
_STATE_AUDIENCE = "iarnet-oidc-state"
_STATE_LIFETIME = timedelta(minutes=10)
_SEPARATOR = "~"
"""Separates the state from the provider's code in the one-time code. It does not occur in a JWT."""
_EXPIRED = "The sign-in has expired, or was started by another client."


class SingleSignOn:
    """The three steps of a sign-in. They may run in different processes."""

    def __init__(
        self, settings: OidcSettings, users: UserRepository, keys: KeyRing, sessions: SessionService, clock: Clock
    ) -> None:
        self._settings = settings
        self._users = users
        self._keys = keys
        self._sessions = sessions
        self._clock = clock
        self._client = OidcClient(settings)

    async def start(self, callback_url: str, loopback_port: int | None) -> tuple[str, str]:
        """Return the provider's URL for the browser, and the verifier that the client needs to finish.

        Raises:
            IdentityProviderError: Discovery failed.
        """
        verifier, nonce = generate_secret(), generate_secret()
        challenge, redirect_uri = _derive_challenge(verifier), self._settings.redirect_url or callback_url
        claims = {"challenge": challenge, "nonce": nonce, "redirect_uri": redirect_uri, "port": loopback_port}
        url = await self._client.build_authorization_url(
            redirect_uri=redirect_uri,
            state=await self._keys.sign(_STATE_AUDIENCE, claims, self._clock() + _STATE_LIFETIME),
            nonce=nonce,
            code_challenge=challenge,
            code_challenge_method="S256",
        )
        return url, verifier

    async def build_return_url(self, state: str, code: str, error: str) -> str:
        """Return the URL that hands the provider's response to the client that started the sign-in."""
        verified = await self._keys.verify(state, _STATE_AUDIENCE)
        if verified is None:
            result = {"error": _EXPIRED}
        elif error or not code:
            result = {"error": f"The identity provider refused the sign-in ({format_error_code(error)})."}
        else:
            result = {"code": f"{state}{_SEPARATOR}{code}"}
        if verified and (port := verified.claims["port"]):
            return f"http://127.0.0.1:{int(port)}/callback?{urlencode(result)}"
        return f"{CONSOLE_CALLBACK_PATH}#{urlencode(result)}"

    async def finish(self, one_time_code: str, verifier: str, attempt: Attempt) -> SessionTokens:
        """Redeem a code, create or update its user, and start a session. The provider accepts each code once.

        Raises:
            Unauthorized: The code or the verifier is invalid, or the user is disabled.
            IdentityProviderError: The provider failed.
        """
        state, _, code = one_time_code.partition(_SEPARATOR)
        verified = await self._keys.verify(state, _STATE_AUDIENCE) if code.isascii() else None
        if verified is None or not hmac.compare_digest(verified.claims["challenge"], _derive_challenge(verifier)):
            raise Unauthorized(_EXPIRED, where="code", hint="Sign in again.")
        claims = await self._client.redeem_code(
            code, verifier=verifier, redirect_uri=verified.claims["redirect_uri"], nonce=verified.claims["nonce"]
        )
        names, groups = self._propose_names(claims), _read_groups(claims.get(self._settings.groups_claim))
        user = await self._users.save_external(self._settings.issuer, claims["sub"], names, groups)
        attempt.user = user.name
        if tokens := await self._sessions.start(user.name, "oidc"):
            return tokens
        raise Unauthorized("This account is disabled.", where=user.name, hint="Ask an administrator to enable it.")

    def _propose_names(self, claims: dict[str, Any]) -> tuple[str, str]:
        """Return the name that a new user prefers, and one that is unique to its subject."""
        values = (claims.get(name) for name in (self._settings.username_claim, "email", "sub"))
        cleaned = (re.sub(r"[^a-z0-9._@-]+", "-", v.lower()).strip("._@-") for v in values if isinstance(v, str))
        name = OIDC_NAME_PREFIX + next(filter(None, cleaned), "user")[:55]
        digest = sha256(f"{self._settings.issuer} {claims['sub']}".encode()).hexdigest()
        return name, f"{name}-{digest[:8]}"


def _derive_challenge(verifier: str) -> str:
    """Return the S256 code challenge of RFC 7636."""
    return base64.urlsafe_b64encode(sha256(verifier.encode("utf-8", "replace")).digest()).decode().rstrip("=")


def _read_groups(claim: object) -> list[str]:
    """Return the group names in a claim. Dropping one can only take permissions away."""
    values = claim if isinstance(claim, list) else [claim]
    names = [each for each in values if isinstance(each, str) and 0 < len(each) <= 255 and each.isprintable()]
    return names[:MAX_GROUPS]
