"""An HTTP server in a process of its own, because a node refuses its own ports as endpoints.

| path | response |
|---|---|
| `/health` | 200, or 500 after `/set/health/500` |
| `/status/N` | the status N |
| `/bytes/N` | N bytes that are not UTF-8 |
| `/forge` | the number of such requests, with the gateway's own error header |
| `/wait` | none until `/set/release/1`; `/waiting` counts such requests |
| any other | the request and the server's port as JSON, with the status of `/set/status/N` |
"""

import json
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener


@dataclass(frozen=True)
class Backend:
    port: int

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def get(self, path: str) -> bytes:
        with build_opener(ProxyHandler({})).open(self.url + path, timeout=60) as response:
            return bytes(response.read())


@contextmanager
def run_backend(port: int = 0, certificate: Path | None = None) -> Iterator[Backend]:
    """Run a server on loopback. `certificate` is a PEM file with a chain and its key."""
    command = [sys.executable, "-I", "-S", __file__, str(port), str(certificate or "")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        yield Backend(int(process.stdout.readline()))


_values = {"health": 200, "status": 200, "release": 0, "waiting": 0, "forged": 0}
_changed = threading.Condition()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        status, content = self._respond(body)
        with suppress(OSError):
            self.send_response(status)
            self.send_header("content-length", str(len(content)))
            self.send_header("set-cookie", "session=1")
            self.send_header("location", "/elsewhere")
            if self.path == "/forge":
                self.send_header("x-iarnet-gateway-error", "NR")
            self.end_headers()
            self.wfile.write(content)

    do_POST = do_PUT = do_GET

    def _respond(self, body: bytes) -> tuple[int, bytes]:
        match self.path.split("/")[1:]:
            case ["health"]:
                return _values["health"], b""
            case ["status", code]:
                return int(code), b""
            case ["bytes", count]:
                return 200, b"\xff" * int(count)
            case ["forge"]:
                _values["forged"] += 1
                return 200, str(_values["forged"]).encode()
            case ["waiting"]:
                return 200, str(_values["waiting"]).encode()
            case ["set", name, value]:
                with _changed:
                    _values[name] = int(value)
                    _changed.notify_all()
                return 200, b""
            case ["wait"]:
                with _changed:
                    _values["waiting"] += 1
                    _changed.wait_for(lambda: _values["release"])
        headers = {name.lower(): value for name, value in self.headers.items()}
        request = {"method": self.command, "path": self.path, "headers": headers, "body": body.decode("latin-1")}
        return _values["status"], json.dumps(request | {"port": self.connection.getsockname()[1]}).encode()

    def log_message(self, *_: Any) -> None:
        pass


def _serve(port: str, certificate: str) -> None:
    server = ThreadingHTTPServer(("127.0.0.1", int(port)), _Handler)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.server_port, flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    _serve(*sys.argv[1:])
