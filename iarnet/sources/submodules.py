"""Parsing of `.gitmodules` and resolution of submodule URLs. Does no I/O."""

import posixpath
import re
from collections.abc import Callable
from contextlib import suppress
from urllib.parse import urlsplit, urlunsplit

from iarnet.errors import InvalidUrl
from iarnet.sources.url import RepositoryUrl, parse_repository_url

_SECTION = re.compile(r'^\s*\[\s*submodule\s+"(?P<name>(?:[^"\\]|\\.)*)"\s*\]\s*$', re.IGNORECASE)
_KEY = re.compile(r"[A-Za-z][A-Za-z0-9-]*")


def parse_gitmodules(text: str) -> dict[str, str]:
    """Map submodule paths to their URLs as written, skipping submodules with `update = none`."""
    found: dict[str, dict[str, str]] = {}
    current: dict[str, str] = {}
    for line in text.splitlines():
        if match := _SECTION.match(line):
            current = found.setdefault(match["name"], {})
            continue
        key, assigned, value = line.partition("=")
        if assigned and _KEY.fullmatch(key.strip()):
            current[key.strip().lower()] = value.strip().strip('"')
    enabled = (s for s in found.values() if s.get("update") != "none" and "path" in s and "url" in s)
    return {s["path"].strip("/"): s["url"] for s in enabled}


def resolve_submodule_url(parent: RepositoryUrl, url: str) -> str:
    """Resolve a submodule URL against the URL of its parent repository.

    An SSH URL on the parent's HTTPS host is converted to HTTPS, so that the parent's credential works for both.
    Raises `InvalidUrl`.
    """
    if url.startswith(("./", "../")):
        return _join_relative(parent, url)
    same_host = re.match(rf"^(?:ssh://)?[^@/:]+@{re.escape(parent.host)}[:/](?!\d+/)(?P<path>.+)$", url)
    if parent.scheme == "https" and parent.port == 443 and same_host:
        return f"https://{parent.host}/{same_host['path'].lstrip('/')}"
    return url


def list_submodule_urls(read: Callable[[str], bytes | None], url: str) -> list[str]:
    """Return the URLs of a repository's submodules at all levels. `read` returns a file of its fetched tree."""
    found, pending = {"": url}, [""]
    while pending:
        prefix = pending.pop()
        text = (read(f"{prefix}.gitmodules") or b"").decode("utf-8", "replace")
        for path, declared in parse_gitmodules(text).items():
            if (inner := f"{prefix}{path}/") not in found:
                with suppress(InvalidUrl):
                    found[inner] = resolve_submodule_url(
                        parse_repository_url(found[prefix], allow_http=True), declared
                    )
                    pending.append(inner)
    return [each for prefix, each in found.items() if prefix]


def _join_relative(parent: RepositoryUrl, url: str) -> str:
    path = posixpath.normpath(posixpath.join(parent.path.rstrip("/"), url))
    if path.startswith("..") or path == "/":
        raise InvalidUrl("The relative submodule URL points above the server's root.", where=url)
    if "://" not in parent.text:
        return f"{parent.text[: len(parent.text) - len(parent.path)]}{path}"
    parts = urlsplit(parent.text)
    return urlunsplit((parts.scheme, parts.netloc, path, "", ""))
