"""The requests that a relying party sends to an OpenID Connect provider (Core 1.0 and Discovery 1.0)."""

import asyncio
import hmac
import re
import ssl
import time
from typing import TYPE_CHECKING, Any
from urllib.parse import quote_plus, urlencode

from pydantic import BaseModel, ValidationError

from iarnet.config.auth import OidcSettings, is_secure_url
from iarnet.errors import IdentityProviderError, InvalidUrl, Unauthorized
from iarnet.runtime.ssrf_guard import require_allowed_tls_host

if TYPE_CHECKING:
    import httpx

# Asymmetric only: with HMAC, the client secret or a public key would be enough to forge a token.
_ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
_CLOCK_SKEW_S = 60
_TIMEOUT_S = 10.0
_METADATA_LIFETIME_S = 300.0
_ERROR_CODE = re.compile(r"[a-z_]{1,64}")


class _Metadata(BaseModel):
    issuer: str
    authorization_endpoint: str
    token_endpoint: str
    jwks_uri: str
    userinfo_endpoint: str | None = None
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)


class OidcClient:
    """A client of one provider. Its methods raise `IdentityProviderError` if the provider fails."""

    def __init__(self, settings: OidcSettings) -> None:
        self._settings = settings
        self._metadata: tuple[_Metadata, float] | None = None
        self._tls: ssl.SSLContext | None = None

    async def build_authorization_url(self, **parameters: str) -> str:
        """Return the URL of an authorization request for a code, with additional query parameters."""
        endpoint = (await self._discover()).authorization_endpoint
        scope = " ".join(dict.fromkeys(("openid", *self._settings.scopes)))
        query = {"response_type": "code", "client_id": self._settings.client_id, "scope": scope, **parameters}
        return f"{endpoint}{'&' if '?' in endpoint else '?'}{urlencode(query)}"

    async def redeem_code(self, code: str, *, verifier: str, redirect_uri: str, nonce: str) -> dict[str, Any]:
        """Exchange an authorization code, and return the user's verified claims.

        Raises:
            Unauthorized: The provider refuses the code, or its ID token is invalid.
        """
        metadata, settings = await self._discover(), self._settings
        form = {"code": code, "code_verifier": verifier, "redirect_uri": redirect_uri}
        tokens = await self._request_tokens(metadata, form)
        # The keys are fetched for each sign-in, so that the provider's rotations and revocations apply at once.
        keys = await self._fetch(metadata.jwks_uri)
        claims = verify_id_token(str(tokens.get("id_token")), keys, settings, nonce)
        if metadata.userinfo_endpoint and not {settings.username_claim, settings.groups_claim} <= claims.keys():
            details = await self._fetch(metadata.userinfo_endpoint, f"Bearer {tokens.get('access_token')}")
            if details.get("sub") != claims["sub"]:
                raise _invalid_token_error("the UserInfo response is for another subject")
            return details | claims
        return claims

    async def _discover(self) -> _Metadata:
        if self._metadata and time.monotonic() < self._metadata[1]:
            return self._metadata[0]
        url = f"{self._settings.issuer.rstrip('/')}/.well-known/openid-configuration"
        try:
            metadata = _Metadata.model_validate(await self._fetch(url))
        except ValidationError as error:
            raise _provider_error(f"its metadata has no valid {error.errors()[0]['loc'][0]}") from None
        if metadata.issuer != self._settings.issuer:
            raise _provider_error(f"its issuer is {metadata.issuer[:200]!r}, not {self._settings.issuer!r}")
        urls = (metadata.authorization_endpoint, metadata.token_endpoint, metadata.jwks_uri)
        if not all(map(is_secure_url, (*urls, metadata.userinfo_endpoint or url))):
            raise _provider_error("one of its URLs does not use HTTPS")
        self._metadata = metadata, time.monotonic() + _METADATA_LIFETIME_S
        return metadata

    async def _request_tokens(self, metadata: _Metadata, form: dict[str, str]) -> dict[str, Any]:
        client_id, secret = self._settings.client_id, self._settings.client_secret
        data, auth = {"grant_type": "authorization_code", **form}, None
        if secret and "client_secret_basic" in metadata.token_endpoint_auth_methods_supported:
            auth = quote_plus(client_id), quote_plus(secret.get_secret_value())  # RFC 6749, section 2.3.1
        else:
            data |= {"client_id": client_id} | ({"client_secret": secret.get_secret_value()} if secret else {})
        response = await self._send("POST", metadata.token_endpoint, data=data, auth=auth)
        if response.status_code == 400 and _parse_object(response).get("error") == "invalid_grant":
            raise Unauthorized("The code is invalid, expired or already used.", where="code", hint="Sign in again.")
        return _read_success(response)

    async def _fetch(self, url: str, authorization: str = "") -> dict[str, Any]:
        headers = {"Authorization": authorization} if authorization else {}
        return _read_success(await self._send("GET", url, headers=headers))

    async def _send(self, method: str, url: str, **options: Any) -> "httpx.Response":
        import httpx

        if self._tls is None:
            self._tls = await asyncio.to_thread(self._create_tls_context)
        # Plain HTTP is allowed only on loopback, so it must not go through a proxy.
        trust_env = url.startswith("https:")
        if not trust_env and self._settings.issuer.startswith("https:"):
            raise _provider_error("one of its URLs does not use HTTPS")
        try:
            await asyncio.to_thread(require_allowed_tls_host, httpx.URL(url).host)
            async with httpx.AsyncClient(timeout=_TIMEOUT_S, verify=self._tls, trust_env=trust_env) as client:
                return await client.request(method, url, **options)
        except InvalidUrl as error:
            raise _provider_error(f"the address of {error.where} is not allowed") from error
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            raise _provider_error(f"the request to {url} ended with {type(error).__name__}") from error

    def _create_tls_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context()
        try:
            if self._settings.ca_file:
                context.load_verify_locations(self._settings.ca_file)
        except OSError as error:
            raise _provider_error("auth.oidc.ca_file is unreadable or holds no certificate") from error
        return context


def verify_id_token(token: str, key_set: dict[str, Any], settings: OidcSettings, nonce: str) -> dict[str, Any]:
    """Return the claims of an ID token after the checks of OpenID Connect Core 1.0, section 3.1.3.7.

    Raises:
        Unauthorized: The token fails a check.
    """
    import jwt

    try:
        header = jwt.get_unverified_header(token)
        if header.get("alg") not in _ALGORITHMS:
            raise _invalid_token_error("its algorithm is not allowed")
        keys = [key for key in jwt.PyJWKSet.from_dict(key_set).keys if key.public_key_use in (None, "sig")]
        matching = [key for key in keys if header.get("kid") in (None, key.key_id)]
        if len(matching) != 1:
            raise _invalid_token_error("it names none of the provider's keys")
        claims = jwt.decode(
            token,
            matching[0].key,
            algorithms=_ALGORITHMS,
            audience=settings.client_id,
            issuer=settings.issuer,
            leeway=_CLOCK_SKEW_S,
            options={"require": ["exp", "iat", "sub", "nonce"]},
        )
    except (jwt.PyJWTError, TypeError, ValueError) as error:
        raise _invalid_token_error(type(error).__name__) from error
    if not hmac.compare_digest(str(claims["nonce"]).encode("utf-8", "replace"), nonce.encode()):
        raise _invalid_token_error("it belongs to another sign-in")
    has_other_audiences = claims["aud"] not in (settings.client_id, [settings.client_id])
    if claims.get("azp", None if has_other_audiences else settings.client_id) != settings.client_id:
        raise _invalid_token_error("it was issued to another client")
    if not (0 < len(claims["sub"]) <= 255 and claims["sub"].isprintable()):
        raise _invalid_token_error("its subject is malformed")
    return claims


def format_error_code(code: object) -> str:
    """Return an OAuth error code for a message, or `unknown` if it is not one."""
    return code if isinstance(code, str) and _ERROR_CODE.fullmatch(code) else "unknown"


def _read_success(response: "httpx.Response") -> dict[str, Any]:
    document = _parse_object(response)
    if response.status_code != 200 or not document:
        code = f" ({format_error_code(document['error'])})" if "error" in document else ""
        content = "" if document else " and no JSON object"
        raise _provider_error(f"{response.url} responded with status {response.status_code}{code}{content}")
    return document


def _parse_object(response: "httpx.Response") -> dict[str, Any]:
    try:
        document = response.json()
    except ValueError:
        return {}
    return document if isinstance(document, dict) else {}


def _provider_error(reason: str) -> IdentityProviderError:
    hint = "Try again. If it still fails, an administrator must check the settings in `auth.oidc`."
    return IdentityProviderError(f"Cannot use the identity provider: {reason}.", where="auth.oidc", hint=hint)


def _invalid_token_error(reason: str) -> Unauthorized:
    hint = "Sign in again. If it still fails, an administrator must check `auth.oidc` and the node's clock."
    return Unauthorized(f"The provider's ID token is invalid: {reason}.", where="auth.oidc", hint=hint)
