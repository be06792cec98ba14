"""An application that stores numbers in PostgreSQL and in SQLite, and a client that never stops writing to it."""

import itertools
import threading
from contextlib import suppress

import httpx

_MANIFEST = """
rollout: {strategy: canary, steps: [50], interval: 20m, max_error_increase: 100}
components:
  migrate: {root: ., kind: job, command: python migrate.py, volumes: {schema: /schema}}
  web: {root: ., ports: 8000, publish: true, health: /version, needs: [migrate], stop_grace_period: 0s}
  notes: {root: ., ports: 8000, publish: true, health: /version, volumes: {data: /data}, stop_grace_period: 0s}
"""
_DOCKERFILE = """
FROM python:3.12-slim
RUN pip install pg8000
WORKDIR /app
COPY . .
CMD ["python", "server.py"]
"""
_MIGRATE = """
import os

release = open("RELEASE").read()
assert all(int(applied) <= int(release) for applied in os.listdir("/schema")), "unknown migration"
open(f"/schema/{release}", "w").close()
"""
_SERVER = """
import json, os, sqlite3
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pg8000

def connect():
    if os.path.isdir("/data"):
        return sqlite3.connect("/data/records", timeout=60)
    return pg8000.connect(**{key: os.getenv("PG" + key.upper()) for key in ("user", "host", "port", "password")})

def execute(statement):
    with closing(connect()) as connection:
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE IF NOT EXISTS records (id integer)")
        cursor.execute(statement)
        rows = [row[0] for row in cursor.fetchall()] if cursor.description else []
        connection.commit()
        return rows

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        version = [int(open("RELEASE").read()), "".join(sorted(k[5:] for k in os.environ if k[:5] == "FLAG_"))]
        self.respond(version if self.path == "/version" else execute("SELECT id FROM records"))

    def do_POST(self):
        self.respond(execute(f"INSERT INTO records VALUES ({int(self.path[1:])})"))

    def respond(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
FILES = {"iarnet.yaml": _MANIFEST, "Dockerfile": _DOCKERFILE, "migrate.py": _MIGRATE, "server.py": _SERVER}
"""The repository, without the file `RELEASE`. `web` uses a bound PostgreSQL, and `notes` a volume."""


class RecordWriter(threading.Thread):
    """Posts increasing numbers to `url` until it is closed.

    Attributes:
        latest: The number whose request began last.
        acknowledged: The numbers that the server has confirmed, in order.
    """

    def __init__(self, url: str) -> None:
        super().__init__(daemon=True)
        self.url = url
        self.latest = 0
        self.acknowledged: list[int] = []
        self._closed = threading.Event()

    def run(self) -> None:
        with httpx.Client(trust_env=False, timeout=60) as client:
            for number in itertools.count(1):
                if self._closed.wait(0.2):
                    return
                self.latest = number
                with suppress(httpx.TransportError):
                    if client.post(f"{self.url}/{number}").is_success:
                        self.acknowledged.append(number)

    def close(self) -> None:
        self._closed.set()
        self.join()
