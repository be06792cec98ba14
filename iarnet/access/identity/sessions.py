"""Starts, renews and ends the sessions of users; see decision 0164."""

import re
from datetime import timedelta
from typing import Literal, NamedTuple, Protocol

from iarnet.access.identity.key_ring import API_AUDIENCE, KeyRing
from iarnet.access.identity.opaque_tokens import RefreshToken, generate_id, generate_secret, parse_refresh_token
from iarnet.access.identity.passwords import PasswordHasher
from iarnet.config.auth import AuthSettings
from iarnet.errors import Forbidden, Unauthorized
from iarnet.models.user import LOCAL_NAME_PATTERN, Credential
from iarnet.store.base import Clock, Store


class Attempt(Protocol):
    """Receives the name of the user as soon as it is known, so that a refusal can be recorded with it."""

    user: str


class SessionTokens(NamedTuple):
    """The tokens of a session. `expires_in` is the access token's lifetime in seconds."""

    username: str
    access_token: str
    expires_in: int
    refresh_token: str


class SessionService:
    """Issues tokens. A refusal does not depend on whether the user or the session exists."""

    def __init__(
        self, store: Store, keys: KeyRing, passwords: PasswordHasher, clock: Clock, settings: AuthSettings
    ) -> None:
        self._store = store
        self._keys = keys
        self._passwords = passwords
        self._clock = clock
        self._settings = settings

    async def sign_in(self, username: str, password: str, attempt: Attempt) -> SessionTokens:
        """Start a session with a password. Raises `Unauthorized`."""
        name = username.strip().lower()
        stored = await self._store.users.find_password_hash(name) if re.fullmatch(LOCAL_NAME_PATTERN, name) else None
        attempt.user = name if stored else ""
        if await self._passwords.verify(password, stored) and (tokens := await self.start(name, "password", stored)):
            return tokens
        hint = "Try again, or ask an administrator to reset the password or to enable the account."
        raise Unauthorized("Incorrect username or password.", where="password", hint=hint)

    async def start(
        self, user: str, method: Literal["password", "oidc"], password_hash: str | None = None
    ) -> SessionTokens | None:
        """Start a session for a user whose identity was proven.

        Returns:
            None if the user is disabled or gone, or no longer has `password_hash`.
        """
        lifetime_s = (self._settings.oidc if method == "oidc" else self._settings).session_lifetime_s
        now, refresh = self._clock(), RefreshToken(generate_id(), generate_secret(), generate_secret())
        session = Credential(
            id=refresh.id, user=user, kind=method, created_at=now, expires_at=now + timedelta(seconds=lifetime_s)
        )
        is_stored = await self._store.credentials.add_session(session, refresh.hash(), password_hash=password_hash)
        return await self._issue(session, refresh) if is_stored else None

    async def refresh(self, refresh_token: str, attempt: Attempt) -> SessionTokens:
        """Exchange a refresh token for new tokens. One that was already used ends its session (RFC 9700, 4.14.2).

        Raises:
            Unauthorized: The token is invalid or was already used.
        """
        if presented := parse_refresh_token(refresh_token):
            renewed = presented._replace(secret=generate_secret())
            if found := await self._store.credentials.rotate(presented.id, presented.hash(), renewed.hash().current):
                session, continues = found
                attempt.user = session.user
                if continues:
                    return await self._issue(session, renewed)
        raise Unauthorized("The session has ended.", where="refresh_token", hint="Sign in again.")

    async def sign_out(self, refresh_token: str, attempt: Attempt) -> None:
        """End the session of any of its refresh tokens. An invalid token is ignored, as in RFC 7009."""
        presented = parse_refresh_token(refresh_token)
        if presented and (found := await self._store.credentials.rotate(presented.id, presented.hash(), None)):
            attempt.user = found[0].user

    async def change_password(self, session: Credential, current: str, new: str) -> None:
        """Change the password of a session's user, and end its other sessions.

        Raises:
            Forbidden: `current` is wrong. It is not `Unauthorized`, because the session stays valid.
        """
        stored = await self._store.users.find_password_hash(session.user)
        if not await self._passwords.verify(current, stored):
            hint = "Try again, or ask an administrator to reset it."
            raise Forbidden("The current password is incorrect.", where="current_password", hint=hint)
        new_hash = await self._passwords.hash(new)
        await self._store.users.set_password(session.user, new_hash, replaces=stored, keep_session=session.id)

    async def _issue(self, session: Credential, refresh: RefreshToken) -> SessionTokens:
        now = self._clock()
        expires_at = min(now + timedelta(seconds=self._settings.access_token_lifetime_s), session.expires_at)
        access_token = await self._keys.sign(API_AUDIENCE, {"sub": session.user, "sid": session.id}, expires_at)
        return SessionTokens(session.user, access_token, int((expires_at - now).total_seconds()), refresh.format())
