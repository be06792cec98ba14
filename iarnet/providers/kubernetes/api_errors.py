"""Translation of the API server's failures into IARNet errors that keep Kubernetes' own reason."""

import ssl

from iarnet.errors import (
    AlreadyExists,
    Conflict,
    IarnetError,
    InsufficientCapacity,
    NotFound,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.providers.kubernetes.kinds import Object


class PermissionMissing(ProviderRefused):
    """The cluster's RBAC rules do not allow the request."""

    @property
    def code(self) -> str:
        """The code of the base class, because clients know only the classes in `iarnet.errors`."""
        return ProviderRefused.__name__


class ResourceVersionExpired(ProviderError):
    """The API server cannot serve the requested resource version, so the client must list again."""


def translate_status(status: Object, *, action: str, provider_id: str) -> IarnetError:
    """Return the error for a `Status` object, whose `code` is the HTTP status.

    Rejected credentials yield `ProviderUnavailable`, because no request can succeed, and because `Unauthorized` would
    tell IARNet's own client that its token is wrong.

    Args:
        status: The body of the response, or the object of a watch's `ERROR` event.
        action: What was requested, such as "get Pod shop/web".
        provider_id: The provider of the cluster.
    """
    code, reason, message = int(status.get("code") or 500), status.get("reason") or "", status.get("message") or ""
    causes = {cause.get("reason") for cause in (status.get("details") or {}).get("causes") or ()}
    kind, hint = _classify(code, reason, message, causes)
    detail = message if message in ("", reason) or not reason else f"{message} ({reason})"
    return kind(
        f"Kubernetes could not {action}: {detail or reason or f'HTTP status {code}'}",
        where=f"provider {provider_id}",
        hint=hint.format(test=f"`iarnet providers test {provider_id}`"),
    )


def translate_connection_error(error: Exception, *, host: str, provider_id: str) -> ProviderUnavailable:
    """Return the error for a request that got no complete response."""
    hint = "Check that the API server is running and that this node can reach it. IARNet reconnects automatically."
    if isinstance(error, ssl.SSLError | ssl.CertificateError):
        hint = "Check the server URL, the CA certificate and the client certificate in the provider's registration."
    reason = "the request timed out" if isinstance(error, TimeoutError) else str(error) or type(error).__name__
    return ProviderUnavailable(
        f"The Kubernetes API server at {host} is unreachable: {reason}", where=f"provider {provider_id}", hint=hint
    )


def _classify(code: int, reason: str, message: str, causes: set[str]) -> tuple[type[IarnetError], str]:
    if code == 410 or "ResourceVersionTooLarge" in causes or "Too large resource version" in message:
        return ResourceVersionExpired, "Try again."
    if code == 403:
        return _classify_forbidden(message, causes)
    if reason == "AlreadyExists":
        return AlreadyExists, "Delete the existing object, or use another name."
    if code in _BY_STATUS:
        return _BY_STATUS[code]
    if code >= 500:
        return ProviderError, "Try again. If it keeps failing, check the logs of the API server."
    return ProviderRefused, "Correct the setting that the message names, and try again."


def _classify_forbidden(message: str, causes: set[str]) -> tuple[type[IarnetError], str]:
    """Tell RBAC from admission control. Both respond with 403, and mostly only the message differs."""
    if "NamespaceTerminating" in causes:
        return (
            Conflict,
            "Wait until the namespace is gone, then try again. `kubectl describe namespace` shows why not.",
        )
    if "exceeded quota" in message:
        return InsufficientCapacity, "Request less capacity, or raise the quota (`kubectl describe resourcequota`)."
    if " cannot " in message and "User " in message:
        return PermissionMissing, "Grant the permission to IARNet's account. {test} lists all that are missing."
    return ProviderRefused, "Change the component to comply with the cluster's policy, or ask its administrator."


_UNAVAILABLE = ProviderUnavailable, "Check the health of the API server. IARNet reconnects automatically."

_BY_STATUS: dict[int, tuple[type[IarnetError], str]] = {
    401: (
        ProviderUnavailable,
        "The token or client certificate is invalid or has expired. Renew the credentials, then run {test}.",
    ),
    404: (NotFound, "Check that the object and its namespace exist."),
    409: (Conflict, "The object was changed at the same time. Try again."),
    429: (ProviderError, "The API server is overloaded. Try again later."),
    502: _UNAVAILABLE,
    503: _UNAVAILABLE,
    504: _UNAVAILABLE,
}
