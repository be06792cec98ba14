"""Real receivers of alerts on loopback: an HTTP server that records what is posted, and Alertmanager."""

import json
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import httpx

from tests.conftest import skip_missing
from tests.support.node.harness import HTTP, until
from tests.support.tiers import require


@dataclass
class Webhook:
    """An HTTP server. It records a JSON body only if it responds with 200."""

    port: int = 0
    status: int = 200
    location: str = ""
    requests: int = 0
    bodies: list[Any] = field(default_factory=list)

    @property
    def url(self) -> str:
        return f"json://127.0.0.1:{self.port}/hook/s3cret-token"

    def list_titles(self, about: str = "") -> list[str]:
        return [body["title"] for body in self.bodies if about in body["title"]]


@contextmanager
def run_webhook() -> Iterator[Webhook]:
    webhook = Webhook()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body, status = self.rfile.read(int(self.headers["Content-Length"])), webhook.status
            webhook.requests += 1
            if status == 200:
                webhook.bodies.append(json.loads(body))
            self.send_response(status)
            self.send_header("Location", webhook.location)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        webhook.port = server.server_port
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield webhook
        finally:
            server.shutdown()


@contextmanager
def run_alertmanager(directory: Path, webhook: Webhook) -> Iterator[int]:
    """Run an Alertmanager that passes alerts and resolutions on to a webhook, and yield its port."""
    require("third-party")
    if not (program := shutil.which("prometheus-alertmanager")):
        skip_missing("Alertmanager (`python3 tools/setup/machine.py alertmanager`)")
    route = {"receiver": "hook", "group_by": ["alertname", "app"], "group_wait": "0s", "group_interval": "1s"}
    receiver = {"name": "hook", "webhook_configs": [{"url": f"http://127.0.0.1:{webhook.port}/"}]}
    (directory / "config.yml").write_text(json.dumps({"route": route, "receivers": [receiver]}))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    options = ("--config.file=config.yml", "--storage.path=data", "--cluster.listen-address=")

    def is_ready() -> bool:
        assert process.poll() is None, (directory / "log").read_text()
        with suppress(httpx.TransportError):
            return HTTP.get(f"http://127.0.0.1:{port}/-/ready").is_success
        return False

    argv = [str(program), *options, f"--web.listen-address=127.0.0.1:{port}"]
    with (directory / "log").open("w") as log, subprocess.Popen(argv, cwd=directory, stderr=log) as process:
        try:
            until(is_ready, "Alertmanager is ready")
            yield port
        finally:
            process.kill()
