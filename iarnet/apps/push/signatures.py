"""Authentication of webhook requests. Pure. Header names are in lowercase."""

import base64
import hmac
from collections.abc import Mapping

from iarnet.errors import Unauthorized
from iarnet.models.webhook import GitHost

# Gitea comes first, because it also sends the headers of GitHub.
EVENT_HEADERS: Mapping[GitHost, str] = {
    "gitea": "x-gitea-event",
    "gitlab": "x-gitlab-event",
    "github": "x-github-event",
    "bitbucket": "x-event-key",
}
_SIGNATURE_HEADERS: Mapping[GitHost, tuple[str, str]] = {
    "gitea": ("x-gitea-signature", ""),
    "github": ("x-hub-signature-256", "sha256="),
    "bitbucket": ("x-hub-signature", "sha256="),
}
_SECRET_PREFIX = "whsec_"
SECRET_KEY_BYTES = 32


def format_webhook_secret(key: bytes) -> str:
    """Return the secret for a random key, in the form that GitLab requires of a signing token."""
    return _SECRET_PREFIX + base64.b64encode(key).decode()


def detect_host(headers: Mapping[str, str]) -> GitHost | None:
    """Return the kind of host that claims to have sent a request, or None."""
    return next((host for host, name in EVENT_HEADERS.items() if name in headers), None)


def may_be_authentic(host: GitHost, headers: Mapping[str, str], secret: str) -> bool:
    """Return whether a request's body is worth reading: it is signed, or comes with the secret itself."""
    if host != "gitlab":
        return bool(headers.get(_SIGNATURE_HEADERS[host][0]))
    return "webhook-signature" in headers or _is_equal(headers.get("x-gitlab-token", ""), secret)


def is_authentic(host: GitHost, headers: Mapping[str, str], body: bytes, secret: str) -> bool:
    """Return whether a request proves that its sender knows the secret.

    GitHub, Gitea and Bitbucket send the hexadecimal HMAC-SHA256 of the body. GitLab signs as in the Standard Webhooks
    specification if the secret is its signing token, and otherwise sends the secret itself.
    """
    if host != "gitlab":
        name, prefix = _SIGNATURE_HEADERS[host]
        return _is_equal(headers.get(name, ""), prefix + hmac.digest(secret.encode(), body, "sha256").hex())
    if "webhook-signature" not in headers:
        return _is_equal(headers.get("x-gitlab-token", ""), secret)
    key = base64.b64decode(secret.removeprefix(_SECRET_PREFIX))
    signed = f"{headers.get('webhook-id', '')}.{headers.get('webhook-timestamp', '')}.".encode() + body
    expected = "v1," + base64.b64encode(hmac.digest(key, signed, "sha256")).decode()
    return any(_is_equal(each, expected) for each in headers["webhook-signature"].split())


def create_signature_error() -> Unauthorized:
    """Return the error for a request that is not authentic. It does not reveal whether the application exists."""
    return Unauthorized(
        "The webhook's signature is missing or invalid, or the application has no webhook.",
        where="signature",
        hint="Give the Git host the URL and the secret from `iarnet deployments on-push set APP --rotate-secret`.",
    )


def _is_equal(presented: str, expected: str) -> bool:
    return hmac.compare_digest(presented.encode(), expected.encode())
