"""An OpenAI-compatible server for tests of routing, in a process of its own, with only the standard library.

A word is a token. It answers with its label, followed by `max_tokens - 1` numbers (default 3), and waits
`metadata.delay_s` of the request before each token. Like a real engine, it streams `usage` only on request, and stops
when the client disconnects. With `metadata.break_after`, it closes the connection after that many tokens.

| path | response |
|---|---|
| `/v1/models`, `/v1/chat/completions`, `/v1/completions`, `/v1/embeddings` | as OpenAI's, with the key, if any |
| `/set/status/N` | none; requests below `/v1/` then get the status N |
| `/counts` | `requests`, `open`, `cancelled`, `prompt_tokens` and `completion_tokens` |
"""

import json
import select
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.request import ProxyHandler, build_opener


@dataclass(frozen=True)
class FakeEngine:
    process: subprocess.Popen[bytes]
    port: int

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/v1"

    def read_counts(self) -> Counter[str]:
        return Counter(self._get("/counts"))

    def set_status(self, status: int) -> None:
        self._get(f"/set/status/{status}")

    def _get(self, path: str) -> Any:
        with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{self.port}{path}", timeout=60) as response:
            return json.load(response)


@contextmanager
def run_fake_engine(models: Sequence[str], *, label: str = "fake", key: str = "") -> Iterator[FakeEngine]:
    """Run a server on the loopback interface of the calling thread's network namespace."""
    command = [sys.executable, "-I", "-S", __file__, label, key, *models]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        yield FakeEngine(process, int(process.stdout.readline()))


class _Server(ThreadingHTTPServer):
    request_queue_size = 512

    def __init__(self, label: str, key: str, *models: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.label, self.key, self.models, self.status = label, key, models, 200
        self.counts: Counter[str] = Counter()
        self.lock = threading.Lock()

    def count(self, **changes: int) -> None:
        with self.lock:
            self.counts.update(changes)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def do_GET(self) -> None:
        if self.path.startswith("/set/status/"):
            self.server.status = int(self.path.rpartition("/")[2])
        if not self.path.startswith("/v1/"):
            self._respond(200, self.server.counts)
        elif self._admit():
            self._respond(200, {"object": "list", "data": [{"id": m, "object": "model"} for m in self.server.models]})

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if not self._admit():
            return
        if request["model"] not in self.server.models:
            self._respond(404, {"error": {"message": "unknown model", "code": "model_not_found"}})
            return
        self.server.count(requests=1, open=1)
        try:
            self._answer(request)
        except ConnectionError:
            self.server.count(cancelled=1)
            self.close_connection = True
        finally:
            self.server.count(open=-1)

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def _admit(self) -> bool:
        is_known = not self.server.key or self.headers["Authorization"] == f"Bearer {self.server.key}"
        if (status := self.server.status if is_known else 401) != 200:
            self._respond(status, {"error": {"message": f"status {status}"}})
        return status == 200

    def _answer(self, request: dict[str, Any]) -> None:
        texts = [each["content"] for each in request.get("messages", ())]
        prompt = len(" ".join([*texts, request.get("prompt", ""), str(request.get("input", ""))]).split())
        self.server.count(prompt_tokens=prompt)
        if self.path == "/v1/embeddings":
            data = [{"object": "embedding", "index": 0, "embedding": [0.5, float(prompt)]}]
            usage = {"prompt_tokens": prompt, "total_tokens": prompt}
            self._respond(200, {"object": "list", "model": request["model"], "data": data, "usage": usage})
            return
        length, is_chat = request.get("max_tokens", 4), "messages" in request
        usage = {"prompt_tokens": prompt, "completion_tokens": length, "total_tokens": prompt + length}
        head = {"id": "1", "created": 0, "model": request["model"]}
        tokens = self._generate(length, request.get("metadata", request))

        def choose(key: str, text: str, reason: str | None) -> list[dict[str, Any]]:
            content = {key: {"role": "assistant", "content": text}} if is_chat else {"text": text}
            return [{"index": 0, **content, "finish_reason": reason}]

        if not request.get("stream"):
            self._respond(200, {**head, "choices": choose("message", "".join(tokens), "length"), "usage": usage})
            return
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for token in tokens:
            self._send_event(json.dumps({**head, "choices": choose("delta", token, None)}))
        self._send_event(json.dumps({**head, "choices": choose("delta", "", "length")}))
        if request.get("stream_options", {}).get("include_usage"):
            self._send_event(json.dumps({**head, "choices": [], "usage": usage}))
        self._send_event("[DONE]")
        self.wfile.write(b"0\r\n\r\n")

    def _generate(self, length: int, options: dict[str, Any]) -> Iterator[str]:
        closing = select.poll()
        closing.register(self.connection, select.POLLRDHUP)
        for number in range(length):
            if closing.poll(1000 * float(options.get("delay_s", 0))) or number == int(options.get("break_after", -1)):
                raise ConnectionError
            self.server.count(completion_tokens=1)
            yield f" {number}" if number else self.server.label

    def _send_event(self, data: str) -> None:
        event = f"data: {data}\n\n".encode()
        self.wfile.write(b"%x\r\n%s\r\n" % (len(event), event))

    def _respond(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    server = _Server(*sys.argv[1:])
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.server_port, flush=True)
    sys.stdin.read()
