"""The URLs and addresses that a receiver may have (decision 0218).

Apprise has services that run programs or use the desktop, and parameters that read local files, so both are allowed
by name. The errors here never repeat a part of a URL, which is a secret.
"""

import re
from contextlib import suppress
from urllib.parse import unquote, urlsplit

from iarnet.errors import InvalidUrl
from iarnet.runtime.ssrf_guard import FORBIDDEN_HINT, classify_address, describe_forbidden, parse_ip

ALERTMANAGER_SCHEMES = {"alertmanager": "http", "alertmanagers": "https"}
APPRISE_SCHEMES = frozenset(
    {
        *("apprise", "apprises", "dingtalk", "discord", "feishu", "form", "forms", "gchat", "gotify", "gotifys"),
        *("json", "jsons", "lark", "mailto", "mailtos", "mmost", "mmosts", "ntfy", "ntfys", "opsgenie"),
        *("pagerduty", "pover", "rocket", "rockets", "slack", "tgram", "wecombot", "workflows", "zulip"),
    }
)
PARAMETERS = frozenset(
    {
        *("api-version", "auth", "bcc", "botname", "cc", "channel", "channels", "format", "from", "image"),
        *("method", "mode", "name", "pass", "priority", "region", "reply", "secret", "silent", "smtp", "sound"),
        *("tags", "thread", "to", "token", "topic", "user", "verify"),
    }
)
# Apprise passes such a parameter on as an HTTP header (`+`), a query parameter (`-`) or a field of the body (`:`).
_PASSED_ON = ("+", "-", ":")
_URL = re.compile(r"(?P<scheme>[a-z]{1,20})://[!-~]+")
_PRIVATE_HINT = "Ask an administrator of the node to set this receiver; it needs the permission node.notify_private."


def check_receiver_url(url: str, *, allows_private: bool) -> str:
    """Return the scheme of a receiver's URL. No name is resolved; `check_address` applies to each connection.

    Raises:
        InvalidUrl: The scheme, a parameter or a literal address is not allowed.
    """
    found = _URL.fullmatch(url)
    if not found or (scheme := found["scheme"]) not in APPRISE_SCHEMES | ALERTMANAGER_SCHEMES.keys():
        schemes = ", ".join(sorted(APPRISE_SCHEMES | ALERTMANAGER_SCHEMES.keys()))
        hint = f"Use a URL without spaces, such as jsons://example.com/hook. The schemes are {schemes}."
        raise InvalidUrl("The receiver's URL has no supported scheme.", where="url", hint=hint)
    if scheme in ALERTMANAGER_SCHEMES:
        _check_alertmanager_url(url)
    # Apprise separates parameters with `&` or `;`. What follows a second `?` is checked too.
    for pair in filter(None, re.split(r"[?&;]", url.partition("?")[2])):
        name = unquote(pair.partition("=")[0])
        if name.lower() not in PARAMETERS and not name.startswith(_PASSED_ON):
            hint = f"The parameters are {', '.join(sorted(PARAMETERS))}, and those that start with +, - or :."
            raise InvalidUrl("The receiver's URL has a parameter that is not supported.", where="url", hint=hint)
    with suppress(ValueError):  # many URLs have a token in place of a host
        host = urlsplit(url).hostname or ""
        check_address("127.0.0.1" if host == "localhost" else host, allows_private=allows_private)
    return scheme


def check_address(address: str, *, allows_private: bool) -> None:
    """Check an IP address that a notification is about to be sent to.

    Raises:
        InvalidUrl: The address is not allowed.
        ValueError: It is no IP address.
    """
    ip = parse_ip(address)
    if kind := describe_forbidden(ip):
        raise InvalidUrl(f"The receiver has {kind}.", where="url", hint=FORBIDDEN_HINT)
    if not allows_private and classify_address(ip) != "public":
        message = "The receiver is in a private network or on the node's machine."
        raise InvalidUrl(message, where="url", hint=_PRIVATE_HINT)


def _check_alertmanager_url(url: str) -> None:
    with suppress(ValueError):
        parts = urlsplit(url)
        if parts.hostname and parts.port != 0 and not set(url) & {"?", "#"}:
            return
    hint = "Use alertmanager://[USER:PASSWORD@]HOST:PORT[/PATH], or alertmanagers:// for HTTPS."
    raise InvalidUrl("The receiver's URL is not the address of an Alertmanager.", where="url", hint=hint)
