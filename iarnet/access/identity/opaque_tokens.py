"""The formats of API tokens and refresh tokens: `iarnet_api_ID_SECRET` and `iarnet_refresh_ID_SECRET`.

Secrets are random and 256 bits long, so SHA-256 is enough to store them. A refresh token's secret has two such parts.
The first is the same throughout a session, so it proves that an outdated token is genuine without a list of them all.
"""

import re
import secrets
from hashlib import sha256
from typing import NamedTuple

from iarnet.store.interfaces.users import RefreshHashes

ID_PATTERN = r"[0-9a-f]{16}"
_SECRET_PATTERN = r"[A-Za-z0-9_-]{43}"
_API_TOKEN = re.compile(f"iarnet_api_({ID_PATTERN})_({_SECRET_PATTERN})")
_REFRESH_TOKEN = re.compile(f"iarnet_refresh_({ID_PATTERN})_({_SECRET_PATTERN})({_SECRET_PATTERN})")


class ApiToken(NamedTuple):
    """The parts of an API token."""

    id: str
    secret: str

    def format(self) -> str:
        """Return the token as its holder presents it."""
        return f"iarnet_api_{self.id}_{self.secret}"


class RefreshToken(NamedTuple):
    """The parts of a refresh token. `id` is the session's."""

    id: str
    family: str
    secret: str

    def format(self) -> str:
        """Return the token as its holder presents it."""
        return f"iarnet_refresh_{self.id}_{self.family}{self.secret}"

    def hash(self) -> RefreshHashes:
        """Return the hashes that the store keeps of the token."""
        return RefreshHashes(hash_secret(self.family), hash_secret(self.secret))


def generate_id() -> str:
    """Return a random ID for a credential or a signing key."""
    return secrets.token_hex(8)


def generate_secret() -> str:
    """Return 256 random bits in base64url."""
    return secrets.token_urlsafe(32)


def hash_secret(secret: str) -> str:
    """Return the SHA-256 of a generated secret, in hexadecimal."""
    return sha256(secret.encode()).hexdigest()


def parse_api_token(text: str) -> ApiToken | None:
    """Return the parts of an API token, or None if the text is not one."""
    match = _API_TOKEN.fullmatch(text)
    return ApiToken(*match.groups()) if match else None


def parse_refresh_token(text: str) -> RefreshToken | None:
    """Return the parts of a refresh token, or None if the text is not one."""
    match = _REFRESH_TOKEN.fullmatch(text)
    return RefreshToken(*match.groups()) if match else None
