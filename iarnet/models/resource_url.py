"""URLs of databases and stores that run outside IARNet."""

import posixpath
import re
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

MAX_URL_LENGTH = 2048


class Scheme(NamedTuple):
    """The meaning of a URL scheme. `type` is shown as the resource's type, and selects its health check."""

    type: str
    port: int
    has_tls: bool = False


SCHEMES = {
    "postgresql": Scheme("postgres", 5432),
    "postgres": Scheme("postgres", 5432),
    "mysql": Scheme("mysql", 3306),
    "mariadb": Scheme("mysql", 3306),
    "redis": Scheme("redis", 6379),
    "rediss": Scheme("redis", 6379, has_tls=True),
    "mongodb": Scheme("mongodb", 27017),
    "amqp": Scheme("rabbitmq", 5672),
    "amqps": Scheme("rabbitmq", 5671, has_tls=True),
    "bolt": Scheme("neo4j", 7687),
    "bolt+s": Scheme("neo4j", 7687, has_tls=True),
    "neo4j": Scheme("neo4j", 7687),
    "neo4j+s": Scheme("neo4j", 7687, has_tls=True),
    "s3": Scheme("s3", 9000),
    "http": Scheme("http", 80),
    "https": Scheme("http", 443, has_tls=True),
    "tcp": Scheme("tcp", 0),
}
FILE_TYPE = "file"

_HOST = re.compile(r"[a-z0-9_][a-z0-9._-]{0,252}|[0-9a-f:.]*:[0-9a-f:.]*")
_CREDENTIAL_KEY = re.compile(r"passw|pwd|secret|token|api[-_]?key|credential|signature", re.IGNORECASE)


@dataclass(frozen=True)
class ResourceUrl:
    """A validated URL, or an absolute path.

    Attributes:
        text: The URL without its password.
        host: Without brackets. It is empty for a path.
        password: Not percent-encoded.
    """

    text: str
    type: str
    host: str = ""
    port: int = 0
    has_tls: bool = False
    path: str = ""
    password: str | None = field(default=None, repr=False)


def parse_resource_url(text: str) -> ResourceUrl:
    """Parse a URL with one of `SCHEMES`, or an absolute path.

    Raises:
        ValueError: It is invalid. The message continues a sentence about the URL, and never repeats it.
    """
    if len(text) > MAX_URL_LENGTH or not text.isprintable():
        raise ValueError(f"must have at most {MAX_URL_LENGTH} printable characters")
    if (path := text.removeprefix("file://")).startswith("/"):
        return ResourceUrl(posixpath.normpath(path), FILE_TYPE, path=posixpath.normpath(path))
    if not text.isascii() or " " in text or "\\" in text:
        raise ValueError("must have spaces, backslashes and non-ASCII characters percent-encoded")
    try:
        parts = urlsplit(text)
        host, port = parts.hostname or "", parts.port
    except ValueError:
        raise ValueError("must have one host and a valid port, and a percent-encoded password") from None
    if (scheme := SCHEMES.get(parts.scheme)) is None:
        raise ValueError(f"must be an absolute path, or have one of the schemes {', '.join(SCHEMES)}")
    if "@" in parts.path + parts.query or parts.fragment:
        raise ValueError("must have the characters @, /, ? and # percent-encoded in its password")
    if not _HOST.fullmatch(host) or not (port := scheme.port if port is None else port):
        raise ValueError("must have a valid host and port")
    if any(_CREDENTIAL_KEY.search(key) for key, _ in parse_qsl(parts.query)):
        raise ValueError("must have its credentials before the @, not in the query")
    user = f"{parts.username}@" if parts.username else ""
    public = parts._replace(netloc=user + parts.netloc.rpartition("@")[2]).geturl()
    password = unquote(parts.password) if parts.password else None
    if password and not password.isprintable():
        raise ValueError("must have a password of printable characters")
    return ResourceUrl(public, scheme.type, host, port, scheme.has_tls, parts.path, password)
