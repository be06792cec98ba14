"""Signs and verifies the node's own JWTs (RFC 7519), following RFC 8725; see decision 0164."""

import asyncio
import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, NamedTuple

from iarnet.access.identity.opaque_tokens import ID_PATTERN, generate_id, generate_secret
from iarnet.config.auth import MAX_SESSION_LIFETIME_S
from iarnet.errors import NotFound
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.store.interfaces.users import CredentialRepository

ALGORITHM = "HS256"
ISSUER = "iarnet"
API_AUDIENCE = "iarnet-api"
# No request can name a secret that starts with `@`.
_SECRET_PREFIX = "@signing-keys"
_KEY_ID = re.compile(ID_PATTERN)
_COMPACT_JWT = re.compile(r"[A-Za-z0-9_-]{1,256}\.[A-Za-z0-9_-]{1,4096}\.[A-Za-z0-9_-]{43}")


class VerifiedToken(NamedTuple):
    """The claims of a JWT, and the ID of the key that signed it."""

    claims: dict[str, Any]
    key_id: str


class KeyRing:
    """The signing keys that all processes of a control plane share. The first key is created when it is needed."""

    def __init__(self, credentials: CredentialRepository, secrets: SecretStore, clock: Clock) -> None:
        self._credentials = credentials
        self._secrets = secrets
        self._clock = clock
        self._values: dict[str, str] = {}
        self._creation_lock = asyncio.Lock()

    async def sign(self, audience: str, claims: Mapping[str, Any], expires_at: datetime, *, pepper: str = "") -> str:
        """Return a JWT that is signed with the current key. Verifying it takes the same `pepper`."""
        import jwt

        async with self._creation_lock:
            key_id = await self._credentials.find_signing_key() or await self.rotate(revoke=False)
        times = {"iat": int(self._clock().timestamp()), "exp": int(expires_at.timestamp())}
        payload = {**claims, "iss": ISSUER, "aud": audience, **times}
        return jwt.encode(payload, await self._load_value(key_id) + pepper, ALGORITHM, headers={"kid": key_id})

    async def verify(self, token: str, audience: str, *, pepper: str = "") -> VerifiedToken | None:
        """Check a JWT's algorithm, signature, issuer, audience and expiry, and return None if any is wrong.

        The caller checks that the key has not been revoked since this process first used it.
        """
        if not _COMPACT_JWT.fullmatch(token):
            return None
        import jwt

        try:
            key_id = jwt.get_unverified_header(token).get("kid", "")
            if not await self._is_known(key_id):
                return None
            claims = jwt.decode(
                token,
                await self._load_value(key_id) + pepper,
                algorithms=[ALGORITHM],
                audience=audience,
                issuer=ISSUER,
                # The expiry is compared with the node's clock below, like that of sessions.
                options={"require": ["exp"], "verify_exp": False, "verify_iat": False, "strict_aud": True},
            )
        except (jwt.InvalidTokenError, NotFound):
            return None
        is_current = isinstance(claims["exp"], int) and self._clock().timestamp() < claims["exp"]
        return VerifiedToken(claims, key_id) if is_current else None

    async def rotate(self, *, revoke: bool) -> str:
        """Create a key that signs from now on, and return its ID. With `revoke`, delete all earlier keys."""
        key_id = generate_id()
        await self._secrets.put(_name_secret(key_id), generate_secret())
        # A stream stays open while the key of its token exists, so a retired key is kept as long as any session.
        limit = None if revoke else self._clock() - timedelta(seconds=MAX_SESSION_LIFETIME_S)
        for deleted in await self._credentials.add_signing_key(key_id, delete_before=limit):
            await self._secrets.delete(_name_secret(deleted))
        return key_id

    async def _is_known(self, key_id: str) -> bool:
        if key_id in self._values:
            return True
        return bool(_KEY_ID.fullmatch(key_id)) and await self._credentials.has_signing_key(key_id)

    async def _load_value(self, key_id: str) -> str:
        if key_id not in self._values:
            self._values[key_id] = await self._secrets.get(_name_secret(key_id))
        return self._values[key_id]


def _name_secret(key_id: str) -> str:
    return f"{_SECRET_PREFIX}/{key_id}"
