"""A server is lost with its disk. Its owner has a bucket and a key, and gets the application back on a new one."""

import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from itertools import count
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.data.backups import require_restic
from tests.support.data.s3_server import ACCESS_KEY, SECRET_KEY, run_s3_server
from tests.support.node.cluster import Cluster, ClusterNode, create_cluster, start_nodes
from tests.support.node.harness import HTTP, until
from tests.support.node.repository import repository
from tests.support.node.testbed import IMAGES

DECLARATION = """
components:
  web:
    build: {dockerfile: web.Dockerfile}
    root: .
    ports: [8000]
    volumes: {state: /state, uploads: /uploads}
  orders:
    kind: api
    build: {dockerfile: orders.Dockerfile}
    root: .
    ports: [8001]
    health: {type: tcp, port: 8001}
"""
WEB_DOCKERFILE = f'FROM {HELPER_IMAGE}\nCOPY web.py /\nCMD ["python3", "/web.py"]\n'
WEB = """
import json, os, sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.request import urlopen

visits = sqlite3.connect("/state/visits.db", isolation_level=None)
visits.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS visits (n)")

def query(sql):
    return urlopen("http://orders:8001/cgi-bin/sql", f"CREATE TABLE IF NOT EXISTS orders (n int); {sql}".encode())

class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        n = int(self.path[1:])
        query(f"INSERT INTO orders VALUES ({n})")
        visits.execute("INSERT INTO visits VALUES (?)", [n])
        Path(f"/uploads/{n}").write_text(f"receipt {n}")
        self.respond(n)

    def do_GET(self):
        self.respond(self.path == "/records" and {
            "orders": [int(n) for n in query("SELECT n FROM orders").read().split()],
            "visits": [n for (n,) in visits.execute("SELECT n FROM visits")],
            "uploads": [int(f.name) for f in Path("/uploads").iterdir() if f.read_text() == f"receipt {f.name}"],
            "integrity": visits.execute("PRAGMA integrity_check").fetchone()[0],
            "key": os.environ["PAYMENT_KEY"],
        })

    def respond(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

HTTPServer(("", 8000), Handler).serve_forever()
"""
# The hosts reach no package index, so psql takes the place of a driver.
ORDERS_DOCKERFILE = """
FROM busybox:stable AS tools
FROM postgres:15
COPY --from=tools /bin/busybox /busybox
COPY sql.sh /www/cgi-bin/sql
RUN chmod +x /www/cgi-bin/sql
ENTRYPOINT ["/busybox", "httpd", "-f", "-p", "8001", "-h", "/www"]
"""
SQL = """#!/bin/sh
rows=$(psql "$DATABASE_URL" -qAt -c "$(head -c "$CONTENT_LENGTH")") || printf 'Status: 503 Failed\\r\\n'
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$rows"
"""
PAYMENT_KEY = "sk-live-4c1d7e"
DOMAIN = {"Host": "shop.example.org"}


@pytest.mark.timeout(900)  # the default would end it before the deadlines of its own steps
def test_server_is_gone(tmp_path: Path) -> None:
    require_restic()
    with create_cluster(tmp_path) as cluster, run_s3_server(tmp_path / "s3", cluster.internet.add_host()) as s3:
        # The only copy of the source is on the server, too.
        old = start_server(cluster)
        source = repository(
            old.directory / "shop",
            iarnet_DOT_yaml=DECLARATION,
            web_DOT_Dockerfile=WEB_DOCKERFILE,
            web_DOT_py=WEB,
            orders_DOT_Dockerfile=ORDERS_DOCKERFILE,
            sql_DOT_sh=SQL,
        )
        old.ok("resources", "create", "postgres", "main", "--set", "version=15")
        old.ok("apps", "import", source.url)
        old.ok("env", "set", "-a", "shop", "--sensitive", "--component", "web", f"PAYMENT_KEY={PAYMENT_KEY}")
        old.ok("analyze", "shop")
        old.ok("resources", "bind", "-a", "shop", "main", "--component", "orders")
        old.ok("deploy", "shop")
        old.ok("domains", "create", "-a", "shop", DOMAIN["Host"], "web", "--http-only")
        add_target(old, s3)

        # The schedule makes a backup while customers write.
        with write_records(old) as acknowledged:
            until(lambda: len(acknowledged) >= 10, "the shop takes orders")
            due = datetime.now(UTC) + timedelta(seconds=75)
            old.ok("backups", "schedules", "set", "shop", "--at", f"{due:%H:%M}", "--target", "offsite")

            # A schedule is due at a full minute. Meanwhile, the owner saves the key, and an empty server starts.
            key = old.ok("backups", "targets", "key", "offsite").out.strip()
            new = start_server(cluster, IARNET_NODE_NAME=old.name)

            # After the backup, the old server is destroyed.
            (backup,) = until(lambda: [b for b in list_backups(old) if b["finished_at"]], "the backup ends", 400)
            assert (backup["cause"], backup["status"]) == ("schedule", "succeeded"), backup
            old.kill_host()
        shutil.rmtree(old.directory)
        shutil.rmtree(old.engine.directory / "data")
        promised = {n for n, time in acknowledged.items() if time < datetime.fromisoformat(backup["created_at"])}
        assert 10 <= len(promised) < len(acknowledged)

        # The new server gets only the bucket and the key.
        new.api("PUT", "/api/v1/secrets/offsite/key", {"value": key}).raise_for_status()
        add_target(new, s3, "--key", "offsite/key")
        (found,) = new.ok("--json", "backups", "ls", "shop").json["backups"]
        restored = new.ok("backups", "restore", found["id"])

        with new.host.enter():
            records = HTTP.get(f"http://{new.host.ip}/records", headers=DOMAIN).raise_for_status().json()
        for kind in ("orders", "visits", "uploads"):
            assert promised <= set(records[kind]), kind
        assert (records["integrity"], records["key"]) == ("ok", PAYMENT_KEY)

        # The schedule waits for the command that the restore has printed.
        assert "`iarnet backups schedules set shop`" in " ".join(restored.err.split())
        assert not any(each["enabled"] for each in new.ok("--json", "backups", "schedules", "ls").json["schedules"])
        resumed = new.ok("--json", "backups", "schedules", "set", "shop").json
        assert (resumed["enabled"], resumed["target"], resumed["at"]) == (True, "offsite", f"{due:%H:%M}")


def start_server(cluster: Cluster, **settings: str) -> ClusterNode:
    node = cluster.add_node_with_engine(None, IMAGES, **settings)
    start_nodes(node)
    return node


def add_target(node: ClusterNode, s3: str, *options: str) -> None:
    for name, value in (("s3/access-key", ACCESS_KEY), ("s3/secret-key", SECRET_KEY)):
        node.api("PUT", f"/api/v1/secrets/{name}", {"value": value}).raise_for_status()
    credentials = ("--access-key", "s3/access-key", "--secret-key", "s3/secret-key")
    node.ok("backups", "targets", "create", "offsite", f"{s3}/backups/shop", *credentials, *options)


def list_backups(node: ClusterNode) -> list[Any]:
    return list(node.api("GET", "/api/v1/backups?app=shop").json()["backups"])


@contextmanager
def write_records(node: ClusterNode) -> Iterator[dict[int, datetime]]:
    """Write during the block. Yield the time at which each record was acknowledged."""
    acknowledged: dict[int, datetime] = {}
    done = threading.Event()

    def write() -> None:
        numbers = count()
        with node.host.enter(), httpx.Client(headers=DOMAIN, trust_env=False) as client:
            while not done.wait(0.2):
                with suppress(httpx.HTTPError):
                    number = client.post(f"http://{node.host.ip}/{next(numbers)}").raise_for_status().json()
                    acknowledged[number] = datetime.now(UTC)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield acknowledged
    finally:
        done.set()
        writer.join()
