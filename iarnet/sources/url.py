"""Validation of repository URLs and ref names. Does no I/O; `ssrf_guard` checks the host's addresses."""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Literal
from urllib.parse import urlsplit

from iarnet.errors import InvalidInput, InvalidUrl

GitUrlScheme = Literal["https", "http", "ssh", "file"]

_DEFAULT_PORTS = {"https": 443, "http": 80, "ssh": 22, "file": 0}
_HOST = re.compile(r"(?:[A-Za-z0-9_](?:[A-Za-z0-9._-]*[A-Za-z0-9_])?\.?|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)")
_USER = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._+-]*")
_SCP = re.compile(r"(?P<user>[^@/:]+)@(?P<host>\[[^\]]*\]|[^@/:]*):(?P<path>[^:].*)", re.DOTALL)
_UNSAFE = re.compile(r"[\x00-\x20\x7f-\x9f\\]")
_COMMIT = re.compile(r"[0-9a-fA-F]{40}")
_INVALID_REF = re.compile(r"[\x00-\x20\x7f~^:?*\[\\]|\.\.|@\{|//|/\.|^[-./]|[./]$|\.lock(/|$)")


@dataclass(frozen=True)
class RepositoryUrl:
    """A validated repository URL.

    `text` is passed to Git. `host` has no IPv6 brackets. For `file` URLs, `host` is empty and `port` is 0.
    """

    text: str
    scheme: GitUrlScheme
    host: str
    port: int
    path: str
    user: str = ""

    @property
    def origin(self) -> str:
        """The scheme, host and port."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}"


def parse_repository_url(text: str, *, allow_file: bool = False, allow_http: bool = False) -> RepositoryUrl:
    """Parse and validate a repository URL. Error messages never repeat it, because it may contain a password.

    Raises:
        InvalidUrl: The URL is not HTTPS, SSH (`ssh://...` or `git@host:path`) or an explicitly allowed form.
    """
    if not text or text.startswith("-"):
        raise InvalidUrl("The repository URL must not be empty or start with a dash.", hint=_URL_FORMS_HINT)
    if "::" in text.split("://")[0].split("@")[0]:
        raise InvalidUrl("Remote helper URLs (`name::…`) are not allowed.", hint=_URL_FORMS_HINT)
    if text.startswith("/") or text.startswith("file://"):
        return _parse_file_url(text.removeprefix("file://"), allow_file=allow_file)
    if _UNSAFE.search(text):
        raise InvalidUrl("The URL contains a space, a backslash or a control character.", hint=_URL_FORMS_HINT)
    return _parse_network_url(text, allow_http=allow_http) if "://" in text else _parse_scp_url(text)


def is_full_sha(ref: str) -> bool:
    """Return whether `ref` is a full 40-digit SHA-1."""
    return bool(_COMMIT.fullmatch(ref))


def validate_ref(ref: str) -> str:
    """Return `ref` if it is a valid ref name (git-check-ref-format). Raises `InvalidInput` otherwise."""
    if ref and (_INVALID_REF.search(ref) or ref == "@"):
        raise InvalidInput(f"{ref!r} is not a valid branch or tag name.", hint="Specify a branch, tag or commit.")
    return ref


_URL_FORMS_HINT = "Use https://host/path, ssh://user@host/path or git@host:path."


def _parse_file_url(path: str, *, allow_file: bool) -> RepositoryUrl:
    if not allow_file:
        raise InvalidUrl(
            "Local repositories are not allowed.",
            hint="Set git.allow_file to allow them, or push the repository to a server.",
        )
    if not path.startswith("/") or re.search(r"[\x00-\x1f\x7f]", path):
        raise InvalidUrl(
            "A file URL must have an absolute path without control characters.", hint="Use file:///path."
        )
    return RepositoryUrl(text=f"file://{path}", scheme="file", host="", port=0, path=str(Path(path)))


def _parse_network_url(text: str, *, allow_http: bool) -> RepositoryUrl:
    try:
        parts = urlsplit(text)
        host, port = parts.hostname or "", parts.port
    except ValueError:
        raise InvalidUrl("The URL is malformed.", hint=_URL_FORMS_HINT) from None
    scheme: GitUrlScheme
    if parts.scheme == "https":
        scheme = "https"
    elif parts.scheme == "ssh":
        scheme = "ssh"
    elif parts.scheme == "http":
        if not allow_http:
            raise InvalidUrl("Plain HTTP is not allowed: the code could be modified in transit.", hint="Use https.")
        scheme = "http"
    else:
        raise InvalidUrl(f"The URL scheme {parts.scheme[:20]!r} is not allowed.", hint=_URL_FORMS_HINT)
    _reject_embedded_credentials(scheme, parts.username, parts.password)
    if parts.query or parts.fragment:
        raise InvalidUrl("The URL must not have a query or a fragment.", hint="Specify the branch as the ref.")
    return _validate(
        RepositoryUrl(text, scheme, host, port or _DEFAULT_PORTS[scheme], parts.path, parts.username or "")
    )


def _reject_embedded_credentials(scheme: GitUrlScheme, user: str | None, password: str | None) -> None:
    if password is not None or (user is not None and scheme != "ssh"):
        raise InvalidUrl(
            "The URL contains a user name, password or token.",
            hint="Remove the part before the @, store the token as a credential and pass the credential's name.",
        )


def _parse_scp_url(text: str) -> RepositoryUrl:
    match = _SCP.fullmatch(text)
    if match is None:
        raise InvalidUrl("The value is not a repository URL.", hint=_URL_FORMS_HINT)
    host = match["host"].strip("[]")
    return _validate(RepositoryUrl(text, "ssh", host, _DEFAULT_PORTS["ssh"], match["path"], match["user"]))


def _validate(url: RepositoryUrl) -> RepositoryUrl:
    if not _HOST.fullmatch(url.host):
        raise InvalidUrl("The URL has an invalid hostname.", hint="Write internationalized domain names in Punycode.")
    if url.user and not _USER.fullmatch(url.user):
        raise InvalidUrl("The URL has an invalid user name.", hint=_URL_FORMS_HINT)
    if not url.path.strip("/") or url.path.lstrip("/").startswith("-"):
        raise InvalidUrl("The URL has an invalid repository path.", where=url.host, hint=_URL_FORMS_HINT)
    return url
