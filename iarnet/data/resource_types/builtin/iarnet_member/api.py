"""The HTTP server of a supervisor. Every route but `/health` requires the members' shared secret."""

import hmac
import json
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from socketserver import TCPServer, ThreadingMixIn
from typing import Any

from .settings import SUPERVISOR_PORT, MemberError, Settings
from .transport import build_authorization

Route = Callable[[dict[str, Any]], object]
"""Takes the body of a request, and returns that of the response or raises `MemberError`."""


def serve_routes(settings: Settings, routes: Mapping[str, Route]) -> None:
    """Serve routes by their paths, in background threads."""
    authorization = build_authorization(settings).encode()

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def handle(self) -> None:
            with suppress(ConnectionError):  # the client has given up
                super().handle()

        def do_GET(self) -> None:
            status, content = self._dispatch()
            body = json.dumps(content).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, format: str, *args: Any) -> None:
            pass

        def _dispatch(self) -> tuple[int, object]:
            if self.path == "/health":
                return 200, {}
            if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), authorization):
                return 401, {"error": "The cluster password is wrong."}
            if self.path not in routes:
                return 404, {"error": "There is no such route."}
            request = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            try:
                return 200, routes[self.path](request)
            except MemberError as error:
                return 409, {"error": str(error)}

    threading.Thread(target=_Server(("", SUPERVISOR_PORT), Handler).serve_forever, args=(60,), daemon=True).start()


class _Server(ThreadingMixIn, HTTPServer):
    daemon_threads = True
    request_queue_size = 64

    def server_bind(self) -> None:
        # `HTTPServer` would look up its own name, which blocks where DNS is filtered.
        TCPServer.server_bind(self)
