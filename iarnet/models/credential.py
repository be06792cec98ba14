"""Credentials: secrets that only the node uses, for one purpose and at known destinations (decision 0266)."""

import re
from collections.abc import Iterable
from typing import Annotated, Literal, NamedTuple
from urllib.parse import unquote

from pydantic import AfterValidator, Field

from iarnet.models.base import Value

CredentialPurpose = Literal["unassigned", "git", "backup", "backup-key", "node"]
"""`backup` is for the keys of a bucket, and `backup-key` for a repository's password.

`node` covers providers, registries, receivers, webhooks and certificates, whose own records name the destination.
"""

_DEFAULT_PORTS = {"https": 443, "http": 80, "ssh": 22}
_USER, _HOST = r"[\w.+-]+", r"[\w.-]+|\[[0-9A-Fa-f:.]+\]"
_URL = re.compile(rf"(https?|ssh)://(?:({_USER})@)?({_HOST})(?::(\d{{1,5}}))?(/[^\s?#]*)?", re.ASCII)
_SCP_URL = re.compile(rf"({_USER}@(?:{_HOST})):/?(.*)", re.ASCII)
# Some server or proxy reads each of these as a step to another path. Git reads `@[` as the start of a host.
_AMBIGUOUS_SEGMENT = re.compile(r"^[. ]*$|[/\\;%?#\[\x00-\x1f\x7f]")


class _Location(NamedTuple):
    server: tuple[str, str | None, str, int]
    segments: list[str]


def validate_destination(url: str) -> str:
    """Return a URL prefix unchanged. Raises `ValueError`, without repeating it, if it can match nothing."""
    if _parse_location(url) is None or "*" in url:
        raise ValueError("use https://HOST[/PATH] or git@HOST:[PATH], without a password, a wildcard or `..`")
    return url


Destinations = Annotated[
    tuple[Annotated[str, Field(max_length=2048), AfterValidator(validate_destination)], ...],
    Field(max_length=100, examples=[["https://github.com/acme"]]),
]
"""The URLs of repositories, of groups of repositories, or of hosts."""


class CredentialScope(Value):
    """The purpose and the destinations of a credential.

    Attributes:
        urls: The URL prefixes that it may be sent to.
        chosen_by: Who chose `urls`, if that user may not manage credentials. A new value does not inherit them.
    """

    purpose: CredentialPurpose
    urls: tuple[str, ...] = Field(default=(), examples=[["https://github.com/acme"]])
    chosen_by: str = ""

    def allows(self, purpose: CredentialPurpose, url: str) -> bool:
        """Return whether the credential may be sent to a URL for a purpose."""
        return purpose == self.purpose and matches_destination(url, self.urls)


def matches_destination(url: str, destinations: Iterable[str]) -> bool:
    """Return whether a URL is at or below a destination.

    The scheme, user, host and port must be equal. Paths are compared by whole segments, and a final `.git` is
    optional. A path that servers could interpret in different ways matches nothing.
    """
    location, prefixes = _parse_location(url), filter(None, map(_parse_location, destinations))
    return location is not None and any(_is_below(location, prefix) for prefix in prefixes)


def get_server_url(url: str) -> str:
    """Return a URL without its path, which as a destination matches the whole server."""
    return f"{scp[1]}:" if (scp := _SCP_URL.fullmatch(url)) else "/".join(url.split("/")[:3])


def _parse_location(url: str) -> _Location | None:
    if "://" not in url and (scp := _SCP_URL.fullmatch(url)):
        url = f"ssh://{scp[1]}/{scp[2]}"
    if not (found := _URL.fullmatch(url)):
        return None
    scheme, user, host, port, path = found.groups()
    segments = [unquote(each) for each in (path or "").rstrip("/").split("/")[1:]]
    if (user and scheme != "ssh") or any(map(_AMBIGUOUS_SEGMENT.search, segments)):
        return None
    return _Location((scheme, user, host.lower(), int(port or _DEFAULT_PORTS[scheme])), segments)


def _is_below(location: _Location, prefix: _Location) -> bool:
    path, base = "/".join(("", *location.segments)), "/".join(("", *prefix.segments))
    is_inside = f"{path}/".startswith((f"{base}/", f"{base}.git/")) or f"{path}.git" == base
    return location.server == prefix.server and is_inside
