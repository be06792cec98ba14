"""A TCP proxy that breaks every connection in the middle of its response."""

import select
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from urllib.parse import urlsplit


@dataclass
class CuttingProxy:
    url: str = ""
    cuts: int = 0


@contextmanager
def run_cutting_proxy(target_url: str, limit_bytes: int) -> Iterator[CuttingProxy]:
    """Forward connections to a server, and close each one after `limit_bytes` of responses."""
    target, proxy = urlsplit(target_url), CuttingProxy()

    def forward(client: socket.socket, *_: object) -> None:
        remaining = limit_bytes
        with suppress(ConnectionError), socket.create_connection((target.hostname, target.port or 80)) as server:
            while remaining:
                source = select.select([client, server], [], [])[0][0]
                if not (data := source.recv(remaining if source is server else 65536)):
                    return
                (client if source is server else server).sendall(data)
                remaining -= len(data) if source is server else 0
            proxy.cuts += 1

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), forward) as listener:
        listener.daemon_threads = True
        proxy.url = f"http://127.0.0.1:{listener.server_address[1]}"
        threading.Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield proxy
        finally:
            listener.shutdown()
