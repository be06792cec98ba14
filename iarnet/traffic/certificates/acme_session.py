"""A blocking session with an ACME server (RFC 8555), built on Certbot's `acme` library."""

from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NoReturn, TypeVar
from urllib.parse import urlsplit

import requests
from acme import challenges, errors, messages
from acme.client import ClientNetwork, ClientV2
from josepy.errors import Error as JoseError
from josepy.jwa import ES256
from josepy.jwk import JWKEC
from requests.adapters import HTTPAdapter

from iarnet.errors import (
    AuthorityError,
    AuthorityRefused,
    AuthorityUnavailable,
    InvalidConfig,
    InvalidUrl,
    RateLimited,
)
from iarnet.runtime.ssrf_guard import require_allowed_tls_host

_NONCE_RETRIES = 3
_POLL_DURATION = timedelta(seconds=1.2)
_DEFAULT_RETRY_AFTER_S = 3600.0
_MAX_RETRY_AFTER_S = 7 * 86_400.0

T = TypeVar("T")
AcmeOrder = messages.OrderResource


class _NonceRetryingNetwork(ClientNetwork):
    """A client that retries `badNonce` errors, which is safe because the request was not processed (RFC 8555, 6.5).

    The library retries only once, which is not enough when several orders run concurrently.
    """

    def post(self, *args: Any, **kwargs: Any) -> requests.Response:
        for _ in range(_NONCE_RETRIES):
            try:
                return super().post(*args, **kwargs)
            except messages.Error as error:
                if error.code != "badNonce":
                    raise
        return super().post(*args, **kwargs)


class _CheckingAdapter(HTTPAdapter):
    """Applies the address policy to every URL that the server names, also in a redirect."""

    def send(self, request: requests.PreparedRequest, *args: Any, **kwargs: Any) -> requests.Response:
        url = urlsplit(request.url or "")
        if url.scheme != "https":  # RFC 8555, 6.1
            raise requests.RequestException("it names a URL without HTTPS")
        try:
            require_allowed_tls_host(url.hostname or "")
        except InvalidUrl as error:
            raise requests.RequestException(f"the address of {error.where} is not allowed") from error
        return super().send(request, *args, **kwargs)


class AcmeSession:
    """A session with an ACME server under the account `key`.

    Server errors are raised as `AuthorityError`, with the server's own message.
    """

    def __init__(self, directory: str, key: JWKEC, ca_bundle: Path | None, request_timeout_s: int) -> None:
        self._directory = directory
        self._key = key
        verify: Any = str(ca_bundle) if ca_bundle else True  # `acme` declares bool, but `requests` accepts a path
        self._net = _NonceRetryingNetwork(key, None, ES256, verify, "iarnet", request_timeout_s)
        for prefix in ("http://", "https://"):
            self._net.session.mount(prefix, _CheckingAdapter())
        self._net.session.hooks["response"].append(self._record_retry_after)
        self._retry_after_s = _DEFAULT_RETRY_AFTER_S
        self._client: ClientV2 | None = None

    def register(self, agree: bool, email: str) -> None:
        """Fetch the directory and look up the key's account, registering one if needed. Call this first."""
        directory = self._call(lambda: ClientV2.get_directory(self._directory, self._net))
        _check_terms(directory, self._directory, agree)
        self._client = client = ClientV2(directory, self._net)
        account = messages.NewRegistration.from_data(email=email or None, terms_of_service_agreed=True)
        self._call(lambda: _ensure_account(client, account))

    def create_order(self, csr: bytes) -> AcmeOrder:
        """Create an order for a certificate signing request in PEM format."""
        return self._call(lambda: self._registered_client.new_order(csr))

    def pending_challenges(self, order: AcmeOrder) -> list[tuple[messages.ChallengeBody, str, str]]:
        """Return (challenge, token, key authorization) for each pending HTTP-01 challenge.

        The list is empty if the server reuses an earlier authorization.
        """
        return [
            self._http01_challenge(each) for each in order.authorizations if each.body.status != messages.STATUS_VALID
        ]

    def answer_challenge(self, challenge: messages.ChallengeBody) -> None:
        """Notify the server that the challenge response is published and can be validated."""
        self._call(lambda: self._registered_client.answer_challenge(challenge, challenge.chall.response(self._key)))

    def poll_authorizations(self, order: AcmeOrder) -> AcmeOrder | None:
        """Poll for about a second, and return the updated order once all its authorizations are valid, else None."""
        return self._call(lambda: _poll_briefly(self._registered_client.poll_authorizations, order))

    def finalize_order(self, order: AcmeOrder) -> AcmeOrder:
        """Request that the server sign the order's certificate."""
        return self._call(lambda: _begin_finalization(self._registered_client, order))

    def poll_certificate(self, order: AcmeOrder) -> str | None:
        """Poll for a second or two, and return the PEM certificate chain once it is signed, else None."""
        signed = self._call(lambda: _poll_briefly(self._registered_client.poll_finalization, order))
        return str(signed.fullchain_pem) if signed else None

    @property
    def _registered_client(self) -> ClientV2:
        assert self._client, "register() must be called first"
        return self._client

    def _http01_challenge(
        self, authorization: messages.AuthorizationResource
    ) -> tuple[messages.ChallengeBody, str, str]:
        for challenge in authorization.body.challenges:
            if isinstance(challenge.chall, challenges.HTTP01):
                return challenge, challenge.chall.encode("token"), challenge.chall.validation(self._key)
        raise AuthorityRefused(
            f"{self._directory} does not offer an HTTP-01 challenge for {authorization.body.identifier.value}.",
            hint="Upload your own certificate with --cert and --key.",
        )

    def _record_retry_after(self, response: requests.Response, **_: object) -> None:
        retry_after = response.headers.get("Retry-After", "")
        self._retry_after_s = (
            min(float(retry_after), _MAX_RETRY_AFTER_S) if retry_after.isdigit() else _DEFAULT_RETRY_AFTER_S
        )

    def _call(self, call: Callable[[], T]) -> T:
        try:
            return call()
        except errors.ValidationError as error:
            self._raise_problems(*_challenge_errors(error))
        except errors.IssuanceError as error:
            self._raise_problems(error.error)
        except messages.Error as error:
            self._raise_problems(error)
        except (requests.RequestException, errors.Error, JoseError) as error:
            raise AuthorityUnavailable(
                f"{self._directory} did not return a valid ACME response: {_describe_error(error)}.",
                where="gateway.acme.directory",
                hint="Check the URL, and that this machine can reach and trust the server (gateway.acme.ca_bundle).",
            ) from None

    def _raise_problems(self, *problems: messages.Error) -> NoReturn:
        details = "; ".join(_describe_problem(problem) for problem in problems) or "no reason given"
        code = next((problem.code for problem in problems if problem.code), "")
        raise self._to_error(code, f"{self._directory} returned an error: {details}") from None

    def _to_error(self, code: str, message: str) -> AuthorityError:
        if code == "rateLimited":
            limited = RateLimited(message)
            limited.retry_after_s = self._retry_after_s
            return limited
        if code in ("serverInternal", "badNonce"):
            return AuthorityUnavailable(message)
        return AuthorityRefused(message, hint=_HINTS.get(code, ""))


_REACHABILITY_HINT = (
    "The domain must resolve to this machine, and gateway.http_port must be publicly reachable as port 80."
)
_HINTS = {
    "connection": _REACHABILITY_HINT,
    "unauthorized": _REACHABILITY_HINT,
    "dns": "Add a DNS A or AAAA record for the domain.",
    "caa": "The domain's DNS CAA records must allow this certificate authority.",
    "rejectedIdentifier": "Use the node's internal CA for this domain (certificate: internal).",
    "invalidContact": "Check gateway.acme.email.",
    "unsupportedContact": "Check gateway.acme.email.",
}


def _poll_briefly(poll: Callable[[AcmeOrder, datetime], AcmeOrder], order: AcmeOrder) -> AcmeOrder | None:
    """Poll briefly. The library would block for 90 s by default, and node shutdown waits for its threads."""
    try:
        return poll(order, datetime.now() + _POLL_DURATION)
    except errors.TimeoutError:
        return None


def _check_terms(directory: messages.Directory, address: str, agree: bool) -> None:
    meta = directory.meta
    if meta.external_account_required:
        raise AuthorityRefused(
            f"{address} requires external account binding, which is not supported.",
            where="gateway.acme.directory",
            hint="Use another ACME server, or upload your own certificates with --cert and --key.",
        )
    if not agree:
        raise InvalidConfig(
            f"{address} requires you to accept its terms of service: {meta.terms_of_service or 'see its website'}",
            where="gateway.acme.agree",
            hint="To accept them, set gateway.acme.agree: true.",
        )


def _ensure_account(client: ClientV2, account: messages.NewRegistration) -> None:
    try:
        client.new_account(account)
    except errors.ConflictError as existing:
        client.net.account = messages.RegistrationResource(uri=existing.location, body=messages.Registration())


def _begin_finalization(client: ClientV2, order: AcmeOrder) -> AcmeOrder:
    try:
        return client.begin_finalization(order)
    except messages.Error as error:
        if error.code != "orderNotReady":
            raise
        return order  # polling retries the finalization


def _challenge_errors(error: errors.ValidationError) -> list[messages.Error]:
    return [each.error for a in error.failed_authzrs for each in a.body.challenges if each.error is not None]


def _describe_problem(problem: messages.Error) -> str:
    parts = [
        problem.detail or problem.description or problem.typ,
        *(_describe_problem(each) for each in problem.subproblems or ()),
    ]
    return "; ".join(parts)


def _describe_error(error: Exception) -> str:
    cause = error.args[0] if error.args else ""
    if isinstance(cause, requests.Response):
        return f"status {cause.status_code}"
    return str(getattr(cause, "reason", "") or error) or type(error).__name__
