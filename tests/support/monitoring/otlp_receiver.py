"""An OTLP/HTTP receiver on loopback, which decodes spans with OpenTelemetry's own messages."""

import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span


@dataclass
class Collector:
    """The received spans, and the headers of the last export."""

    url: str = ""
    spans: list[Span] = field(default_factory=list)
    headers: dict[str, str] = field(default_factory=dict)

    def take(self, body: bytes) -> None:
        sent = ExportTraceServiceRequest.FromString(body)
        self.spans += [span for r in sent.resource_spans for scope in r.scope_spans for span in scope.spans]

    def trace(self, id: str) -> list[Span]:
        return [span for span in self.spans if span.trace_id.hex() == id]

    def has(self, trace: str, *names: str) -> bool:
        return {span.name for span in self.trace(trace)} >= set(names)


@contextmanager
def run_collector(tls: ssl.SSLContext | None = None, host: str = "127.0.0.1") -> Iterator[Collector]:
    made = Collector()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.read_body()
            found = self.path == "/v1/traces"
            if found:
                made.headers = {name.lower(): value for name, value in self.headers.items()}
                made.take(body)
            self.send_response(200 if found else 404)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def read_body(self) -> bytes:
            if self.headers["Content-Length"]:
                return self.rfile.read(int(self.headers["Content-Length"]))
            body, size = b"", -1
            while size:  # Envoy sends chunks
                size = int(self.rfile.readline(), 16)
                body += self.rfile.read(size + 2)[:size]
            return body

        def log_message(self, format: str, *args: Any) -> None:
            return

    with ThreadingHTTPServer((host, 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        made.url = f"{'https' if tls else 'http'}://{host}:{server.server_port}"
        try:
            yield made
        finally:
            server.shutdown()
            thread.join(10)


def read_attributes(span: Span) -> dict[str, str]:
    return {each.key: each.value.string_value for each in span.attributes}
