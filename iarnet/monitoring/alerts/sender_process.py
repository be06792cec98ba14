"""The program that sends one notification (decision 0218).

It reads a JSON request from stdin and prints a JSON result: `{}`, or the `code`, `message` and `hint` of an error. An
audit hook (PEP 578) checks the IP address of every connection, whichever library opens it and however the name was
resolved.
"""

import json
import logging
import re
import resource
import signal
import sys
from typing import Any

from iarnet.errors import DeliveryFailed, IarnetError, InvalidUrl
from iarnet.monitoring.alerts.receiver_urls import ALERTMANAGER_SCHEMES, check_address, check_receiver_url

TIMEOUT_S = 60
_HTTP_TIMEOUT_S = 10.0
# A receiver can send an endless response.
_MAX_MEMORY_BYTES = 512 * 2**20
_HINT = "Check the receiver's URL and its server, then run `iarnet alerts receivers test NAME`."


class _ConnectionGuard:
    def __init__(self, *, allows_private: bool) -> None:
        self._allows_private = allows_private
        self.refusal: InvalidUrl | None = None
        self.has_connected = False

    def __call__(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event not in ("socket.connect", "socket.sendto", "socket.sendmsg") or arguments[1] is None:
            return
        try:
            # The address of a Unix socket is a path.
            host = arguments[1][0] if isinstance(arguments[1], tuple) else ""
            check_address(str(host), allows_private=self._allows_private)
        except (InvalidUrl, ValueError) as error:
            self.refusal = error if isinstance(error, InvalidUrl) else self.refusal
            raise PermissionError("The address is not allowed.") from None
        self.has_connected = True


class _StatusReader(logging.Handler):
    """Keeps the HTTP status from Apprise's warnings, whose other text may contain parts of the URL."""

    status = ""

    def emit(self, record: logging.LogRecord) -> None:
        if found := re.search(r"error=([1-5]\d\d)\b", record.getMessage()):
            self.status = found[1]


def main() -> None:
    """Handle the request `{url, allows_private, message}`. With a null `message`, only check the URL."""
    # The process also has to end if the node is killed.
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(TIMEOUT_S)
    hard_limit = resource.getrlimit(resource.RLIMIT_DATA)[1]
    if hard_limit == resource.RLIM_INFINITY or hard_limit > _MAX_MEMORY_BYTES:
        resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, hard_limit))
    request = json.load(sys.stdin)
    result = {}
    try:
        _send(request["url"], request["message"], allows_private=request["allows_private"])
    except IarnetError as error:
        result = {"code": type(error).__name__, "message": error.message, "hint": error.hint}
    json.dump(result, sys.stdout)


def _send(url: str, message: Any, *, allows_private: bool) -> None:
    guard = _ConnectionGuard(allows_private=allows_private)
    sys.addaudithook(guard)
    scheme = check_receiver_url(url, allows_private=allows_private)
    status = _post_to_alertmanager(url, message) if scheme in ALERTMANAGER_SCHEMES else _notify(url, message)
    if status is None:
        return
    if status:
        raise DeliveryFailed(f"The receiver responded with the HTTP status {status}.", hint=_HINT)
    if guard.refusal:
        raise guard.refusal
    if not guard.has_connected:
        message = "No connection was made: the receiver's host name is unknown, or its URL names no recipient."
        raise DeliveryFailed(message, hint=_HINT)
    raise DeliveryFailed("The connection to the receiver failed, or it rejected the message.", hint=_HINT)


def _notify(url: str, message: dict[str, str] | None) -> str | None:
    """Send a message with Apprise. Return None after a success, and otherwise the HTTP status or ""."""
    import apprise

    reader = _StatusReader(logging.WARNING)
    logging.getLogger("apprise").addHandler(reader)
    asset = apprise.AppriseAsset(app_id="IARNet", app_desc="IARNet alerts", async_mode=False, http_redirects=False)
    service = apprise.Apprise.instantiate(url, asset=asset)
    if service is None:
        hint = "Compare it with the service's URL format in the documentation of Apprise."
        raise InvalidUrl("The receiver's URL is incomplete or malformed for its service.", hint=hint)
    if message is None:
        return None
    # A service would reject a message that is too long for it at every attempt.
    service.overflow_mode = apprise.OverflowMode.SPLIT
    result = apprise.Apprise(service, asset=asset).notify(
        title=message["title"], body=message["body"], notify_type=message["type"], body_format="text"
    )
    return None if result else reader.status


def _post_to_alertmanager(url: str, alerts: list[Any]) -> str | None:
    """Post alerts to version 2 of Alertmanager's API. Return as `_notify` does."""
    import httpx

    scheme, _, rest = url.partition("://")
    endpoint = f"{ALERTMANAGER_SCHEMES[scheme]}://{rest.rstrip('/')}/api/v2/alerts"
    try:
        with httpx.stream("POST", endpoint, json=alerts, timeout=_HTTP_TIMEOUT_S, trust_env=False) as response:
            return None if response.is_success else str(response.status_code)
    except (httpx.HTTPError, httpx.InvalidURL):
        return ""


if __name__ == "__main__":
    main()
