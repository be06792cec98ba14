"""Identifies the holders of access tokens and API tokens, and notices when they lose access; see decision 0165."""

import hmac
import time
from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from typing import NamedTuple

from pydantic import Field

from iarnet.access.identity.key_ring import API_AUDIENCE, KeyRing
from iarnet.access.identity.opaque_tokens import hash_secret, parse_api_token
from iarnet.config.auth import AuthSettings
from iarnet.models.access import ACTION_RULES, LOCAL_ADMINISTRATOR, TEMPORAL_KEY_PREFIX, Action, Principal
from iarnet.models.user import Credential, CredentialAccess
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store

CACHE_LIFETIME_S = 2.0
"""How long a change by another process can go unnoticed. A stream notices it within another `_RECHECK_INTERVAL_S`."""

SESSION_ONLY_ACTIONS: frozenset[Action] = frozenset({"account.manage", "user.manage"})
"""Actions that no API token may perform, because a new token or password would outlive it and escape its scope."""

_TEMPORAL_AUDIENCE = "iarnet-temporal"
_RECHECK_INTERVAL_S = 1.0
_MAX_CACHE_ENTRIES = 10_000
_API_TOKEN_ACTIONS = frozenset(ACTION_RULES) - SESSION_ONLY_ACTIONS


class UserPrincipal(Principal):
    """A user, as identified by one credential, or the holder of a token that belongs to a project.

    Attributes:
        key_id: The key that signed the access token; None for an API token.
        wait_for_revocation: Given this principal, returns once its credential is invalid or grants less than it does.
    """

    credential: Credential
    groups: tuple[str, ...]
    key_id: str | None
    wait_for_revocation: Callable[["UserPrincipal"], Awaitable[None]] = Field(exclude=True, repr=False)


class _CacheEntry(NamedTuple):
    principal: UserPrincipal
    access: CredentialAccess
    change_count: int
    loaded_at: float


class CredentialVerifier:
    """Verifies bearer tokens. All methods raise `StoreUnavailable` if the database does not respond."""

    def __init__(self, store: Store, secrets: SecretStore, clock: Clock, settings: AuthSettings) -> None:
        self.keys = KeyRing(store.credentials, secrets, clock)
        self._store = store
        self._clock = clock
        self._access_token_lifetime = timedelta(seconds=settings.access_token_lifetime_s)
        self._cache: dict[tuple[str, str | None], _CacheEntry] = {}

    async def authenticate(self, token: str) -> UserPrincipal | None:
        """Return the user that a token identifies, with its current permissions, or None if it is invalid."""
        if api_token := parse_api_token(token):
            entry = await self._load(api_token.id, None)
            is_valid = entry and hmac.compare_digest(entry.access.secret_hash, hash_secret(api_token.secret))
            return entry.principal if entry and is_valid else None
        verified = await self.keys.verify(token, API_AUDIENCE)
        if verified is None or not isinstance(session_id := verified.claims.get("sid"), str):
            return None
        entry = await self._load(session_id, verified.key_id)
        if entry is None or entry.access.key is None or entry.principal.name != verified.claims.get("sub"):
            return None
        # Whoever has stolen a retired key could choose any expiry.
        retired_at = entry.access.key.retired_at
        return None if retired_at and retired_at + self._access_token_lifetime <= self._clock() else entry.principal

    async def issue_temporal_key(
        self, caller: Principal, node_token: str, lifetime: timedelta
    ) -> tuple[str, datetime]:
        """Return a key that only the proxies for Temporal accept, and its expiry.

        It also ends with the caller's session or API token, and when the node's token changes.
        """
        claims, expires_at = {"sub": caller.name}, self._clock() + lifetime
        if isinstance(caller, UserPrincipal):
            claims["sid" if caller.key_id else "tid"] = caller.credential.id
            expires_at = min(expires_at, caller.credential.expires_at)
        signed = await self.keys.sign(_TEMPORAL_AUDIENCE, claims, expires_at, pepper=node_token)
        return TEMPORAL_KEY_PREFIX + signed, expires_at

    async def authenticate_temporal_key(self, key: str, node_token: str) -> Principal | None:
        """Return the holder of a Temporal key, with its current permissions, or None if the key is invalid."""
        found = await self.keys.verify(key.removeprefix(TEMPORAL_KEY_PREFIX), _TEMPORAL_AUDIENCE, pepper=node_token)
        if found is None or not await self._store.credentials.has_signing_key(found.key_id):
            return None
        if credential_id := found.claims.get("sid") or found.claims.get("tid"):
            entry = await self._load(credential_id, found.key_id if "sid" in found.claims else None)
            return entry.principal if entry else None
        return LOCAL_ADMINISTRATOR if found.claims["sub"] == LOCAL_ADMINISTRATOR.name else None

    async def _wait_for_revocation(self, principal: UserPrincipal) -> None:
        while True:
            count = self._store.access_changes.count
            entry = await self._load(principal.credential.id, principal.key_id)
            if entry is None or not _includes(entry.principal, principal):
                return
            await self._store.access_changes.wait(count, _RECHECK_INTERVAL_S)

    async def _load(self, credential_id: str, key_id: str | None) -> _CacheEntry | None:
        """Return a valid session with an existing key, or without `key_id` a valid API token."""
        # Both are read before the store, so that a change during the read makes the entry outdated.
        count, now = self._store.access_changes.count, time.monotonic()
        entry = self._cache.get((credential_id, key_id))
        if entry and entry.change_count == count and now - entry.loaded_at < CACHE_LIFETIME_S:
            return entry if self._clock() < entry.access.credential.expires_at else None
        access = await self._store.credentials.load_access(credential_id, key_id)
        if access is None or not (access.credential.kind == "api-token" if key_id is None else _is_session(access)):
            return None
        if len(self._cache) >= _MAX_CACHE_ENTRIES:
            self._cache.clear()
        entry = _CacheEntry(self._build_principal(access, key_id), access, count, now)
        self._cache[credential_id, key_id] = entry
        return entry

    def _build_principal(self, access: CredentialAccess, key_id: str | None) -> UserPrincipal:
        granted = access.principal
        own_account: set[Action] = {"account.read", "account.manage"}
        if scope := access.credential.scope:
            granted = scope.narrow(granted).restrict(_API_TOKEN_ACTIONS)
            own_account = set() if scope.models else {"account.read"}
        # Validation would check each action of each project again.
        return UserPrincipal.model_construct(
            name=granted.name,
            actions=granted.actions | own_account,
            projects=granted.projects,
            models=frozenset(scope.models) if scope and scope.models else None,
            credential=access.credential,
            groups=access.groups,
            key_id=key_id,
            wait_for_revocation=self._wait_for_revocation,
        )


def _is_session(access: CredentialAccess) -> bool:
    return access.credential.kind != "api-token" and access.key is not None


def _includes(current: Principal, earlier: Principal) -> bool:
    """Return whether `current` may do everything that `earlier` may."""
    return earlier.actions <= current.actions and all(
        actions - current.actions <= current.projects.get(project, frozenset())
        for project, actions in earlier.projects.items()
    )
