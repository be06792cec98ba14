"""A pull that loses its connection to the registry is retried."""

import json
import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.support.node.busybox import application, worker
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import run_node


@contextmanager
def run_flaky_registry(broken_pulls: int) -> Iterator[str]:
    """Run a registry that resets the connections of the first pulls and then has no image; yield its address."""
    pulls = 0

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            nonlocal pulls
            pulls += self.path == "/v2/"
            if self.path != "/v2/" and pulls <= broken_pulls:
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.connection.close()
                return
            self.send_response(200 if self.path == "/v2/" else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            errors = [{"code": "MANIFEST_UNKNOWN", "message": "answered at last"}]
            self.wfile.write(json.dumps({"errors": errors}).encode())

        do_HEAD = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_pull_is_repeated_until_the_registry_answers(tmp_path: Path, docker_url: str, repositories: Path) -> None:
    with (
        run_flaky_registry(broken_pulls=3) as registry,
        run_node(tmp_path / "node", docker_url, IARNET_BUILDS__ALLOWED_HOSTS=registry) as running,
    ):
        source = application(repositories / "flaky", worker("idle", image=f"{registry}/idle:1"))
        error = expect_cli_error(running, "deploy", source.url, "--name", "flaky", code="ImageUnavailable", status=1)
    assert "answered at last" in error["message"]
