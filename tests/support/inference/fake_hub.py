"""A Hugging Face Hub on the loopback interface, whose downloads can be cut off or corrupted."""

import hashlib
import json
import re
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

COMMIT = "c" * 40
_ROUTE = re.compile(
    r"(?:/api/models)?/(?P<repository>[^/]+/[^/]+)/(?P<kind>revision|tree|resolve)/(?P<ref>[^/?]+)/?(.*)"
)


@dataclass
class FakeHub:
    """Repositories by name, each with its files by path.

    Attributes:
        token: If set, all repositories are gated, and this token opens them.
        cut_after: The next download of weights ends after this many bytes.
        is_corrupt: Weights are sent with a wrong last byte.
        downloads: The path and the offset of each download.
    """

    repositories: Mapping[str, Mapping[str, bytes]]
    url: str = ""
    token: str = ""
    cut_after: int | None = None
    is_corrupt: bool = False
    ignores_ranges: bool = False
    downloads: list[tuple[str, int]] = field(default_factory=list)


@contextmanager
def run_fake_hub(repositories: Mapping[str, Mapping[str, bytes]]) -> Iterator[FakeHub]:
    hub = FakeHub(repositories)
    with ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (_Handler,), {"hub": hub})) as server:
        hub.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield hub
        finally:
            server.shutdown()


class _Handler(BaseHTTPRequestHandler):
    hub: FakeHub

    def do_GET(self) -> None:
        route = _ROUTE.fullmatch(self.path)
        assert route, self.path
        if (files := self.hub.repositories.get(route["repository"])) is None:
            self._send(401, b"", {"X-Error-Code": "RepoNotFound"})
        elif route["ref"] not in ("main", COMMIT):
            self._send(404, b"", {"X-Error-Code": "RevisionNotFound"})
        elif route["kind"] == "revision":
            self._send(200, json.dumps({"sha": COMMIT}).encode())
        elif route["kind"] == "tree":
            self._send_page([_describe(path, content) for path, content in files.items()])
        elif self.hub.token and self.headers["Authorization"] != f"Bearer {self.hub.token}":
            self._send(401, b"", {"X-Error-Code": "GatedRepo"})
        else:
            self._send_file(route[4], files[route[4]])

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def _send_page(self, entries: list[dict[str, Any]]) -> None:
        link = {"Link": f'<https://elsewhere.invalid{self.path}&cursor=1>; rel="next"'}
        is_first = "cursor" not in self.path
        self._send(200, json.dumps(entries[:1] if is_first else entries[1:]).encode(), link if is_first else {})

    def _send_file(self, path: str, content: bytes) -> None:
        hub, offset, cut = self.hub, int(self.headers.get("Range", "bytes=0-")[6:-1]), None
        hub.downloads.append((path, offset))
        if _is_large(path):
            cut, hub.cut_after = hub.cut_after, None
            content = content[:-1] + bytes([content[-1] ^ 1]) if hub.is_corrupt else content
        offset = 0 if hub.ignores_ranges else offset
        self._send(206 if offset else 200, content[offset:], cut=cut)

    def _send(self, status: int, body: bytes, headers: Mapping[str, str] = {}, cut: int | None = None) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        with suppress(OSError):
            self.wfile.write(body[:cut])


def _is_large(path: str) -> bool:
    return path.endswith((".safetensors", ".gguf", ".bin"))


def _describe(path: str, content: bytes) -> dict[str, Any]:
    entry: dict[str, Any] = {"type": "file", "path": path, "size": len(content)}
    if _is_large(path):
        return entry | {"oid": "0" * 40, "lfs": {"oid": hashlib.sha256(content).hexdigest()}}
    return entry | {"oid": hashlib.sha1(b"blob %d\0" % len(content) + content, usedforsecurity=False).hexdigest()}
