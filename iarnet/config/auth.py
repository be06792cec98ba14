"""The `auth` section: the lifetimes of tokens and sessions, and single sign-on."""

import ipaddress
from typing import Annotated, Self
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, SecretStr, model_validator

from iarnet.config.quantities import Seconds
from iarnet.config.sections import FilePath
from iarnet.models.base import Value

MAX_SESSION_LIFETIME_S = 90 * 86400
OIDC_CALLBACK_PATH = "/api/auth/oidc/callback"


def is_secure_url(url: str) -> bool:
    """Return whether a URL uses HTTPS, or HTTP to a loopback address."""
    try:
        parts = urlsplit(url)
        host = parts.hostname or ""
        if parts.scheme == "http":
            return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
    return parts.scheme == "https" and bool(host)


def _validate_issuer(url: str) -> str:
    if url and not is_secure_url(url):
        raise ValueError("must be an https:// URL, or an http:// URL on loopback")
    return url


def _validate_redirect_url(url: str) -> str:
    if url and not (url.startswith(("http://", "https://")) and url.endswith(OIDC_CALLBACK_PATH)):
        raise ValueError(f"must be the node's URL followed by {OIDC_CALLBACK_PATH}")
    return url


class OidcSettings(Value):
    """The OpenID Connect provider."""

    issuer: Annotated[str, AfterValidator(_validate_issuer)] = Field(
        default="", description="issuer URL of the OpenID Connect provider; empty disables single sign-on"
    )
    client_id: str = Field(default="", description="client ID that the provider has assigned to this node")
    client_secret: Annotated[SecretStr | None, AfterValidator(lambda secret: secret or None)] = Field(
        default=None, description="client secret; a public client has none"
    )
    name: str = Field(default="", description="name on the sign-in button; defaults to the issuer's host")
    scopes: tuple[str, ...] = Field(default=("profile", "email"), description="scopes to request besides `openid`")
    username_claim: str = Field(
        default="preferred_username",
        description="ID token field that names a new user; without it, `email` or `sub` does",
    )
    groups_claim: str = Field(default="groups", description="ID token field that lists a user's teams")
    redirect_url: Annotated[str, AfterValidator(_validate_redirect_url)] = Field(
        default="", description="redirect URI at the provider; empty derives it from the address that the client uses"
    )
    ca_file: FilePath | None = Field(default=None, description="additional CA certificates for the provider")
    session_lifetime_s: Seconds = Field(
        default=43200.0,
        ge=60,
        le=MAX_SESSION_LIFETIME_S,
        alias="session_lifetime",
        description="time until a user must sign in at the provider again, which also updates the user's teams",
    )

    @model_validator(mode="after")
    def _require_issuer_and_client(self) -> Self:
        if bool(self.issuer) != bool(self.client_id):
            raise ValueError("needs both `issuer` and `client_id`")
        return self


class AuthSettings(Value):
    """Sessions of users. None of this affects the token in the data directory."""

    access_token_lifetime_s: Seconds = Field(
        default=900.0,
        ge=5,
        le=86400,
        alias="access_token_lifetime",
        description="time until a client must renew its access token",
    )
    session_lifetime_s: Seconds = Field(
        default=1209600.0,
        ge=60,
        le=MAX_SESSION_LIFETIME_S,
        alias="session_lifetime",
        description="time until a local user must enter the password again",
    )
    oidc: OidcSettings = OidcSettings()
