"""A repository declares its whole application. Later, what commands have configured moves to another node."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import httpx

from tests.support.data.backups import require_restic
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.ports import find_free_port

COMPOSE = 'services:\n  web:\n    build: .\n    init: true\n    ports: ["8000"]\n'
# The host reaches no package index, so psql takes the place of a driver.
DOCKERFILE = """
FROM postgres:15 AS client
RUN psql=/usr/lib/postgresql/15/bin/psql && mkdir /client && cp -L $psql $(ldd $psql | grep -o '/[^ ]*') /client
FROM busybox:stable
COPY --from=client /client /client
COPY order.sh /www/cgi-bin/order
RUN chmod +x /www/cgi-bin/order
ENTRYPOINT ["httpd", "-f", "-p", "8000", "-h", "/www"]
"""
ORDER = """#!/bin/sh
sql='CREATE TABLE IF NOT EXISTS orders (n int); INSERT INTO orders VALUES (1); SELECT count(*) FROM orders'
psql() { /client/ld-linux* --library-path /client /client/psql "$@"; }
count=$(psql "$DATABASE_URL" -qAt -c "$sql") || printf 'Status: 503 Failed\\r\\n'
printf 'Content-Type: text/plain\\r\\nReplica: %s\\r\\n\\r\\n%s' "$HOSTNAME" "$count"
"""
SETTINGS = """\
resources:
  main:
    type: postgres
    settings:
      version: 15
bindings:
  - resource: main
domains:
  - host: shop.example.org
    component: web
    certificate: none
autoscalers:
  web:
    min_replicas: 2
    max_replicas: 2
    cpu_percent: 70
backup_schedule:
  at: "{due:%H:%M}"
"""


def test_one_file(tmp_path: Path, docker_url: str) -> None:
    require_restic()
    source = repository(tmp_path / "shop", compose_DOT_yaml=COMPOSE, Dockerfile=DOCKERFILE, order_DOT_sh=ORDER)
    with start_node(tmp_path / "first", docker_url) as node:
        settings = SETTINGS.format(due=datetime.now(UTC) + timedelta(hours=6))
        source.write("iarnet.yaml", settings.replace("autoscalers", "autoscaler")).commit()
        refused = node.cli("deploy", source.url)
        assert "iarnet.yaml:12" in refused.err
        assert "Did you mean 'autoscalers'?" in refused.err

        source.write("iarnet.yaml", settings).commit()
        plan = node.ok("plan", "shop").out
        assert all(each in plan for each in ("resources.main", "shop.example.org", "autoscalers.web", "backup_sch"))
        assert node.ok("--json", "resources", "ls").json["resources"] == []

        # One deployment creates everything, and a second changes nothing.
        node.ok("deploy", "shop")
        assert place_order(node).text == "1"
        wait_for_two_replicas(node)
        assert node.temporal("schedule", "describe", "--schedule-id", "backup-schedule.shop").code == 0
        before = node.containers("shop"), node.containers("main"), list_settings(node)
        assert "No changes." in node.ok("plan", "shop").out
        node.ok("deploy", "shop")
        assert (node.containers("shop"), node.containers("main"), list_settings(node)) == before

        # A commit that crashes also drops every line. Its deployment takes nothing away.
        orders = int(place_order(node).text)
        source.write("iarnet.yaml", "").write("compose.yaml", f"{COMPOSE}    entrypoint: /bin/false\n").commit()
        assert node.cli("deploy", "shop").code == 1
        assert list_settings(node) == before[2]
        assert int(place_order(node).text) == orders + 1

        # Without the crash, the settings go. The data stays, and commands bring it back.
        node.ok("backups", "create", "shop")
        source.write("compose.yaml", COMPOSE).commit()
        node.ok("deploy", "shop")
        assert not any(list_settings(node).values())
        (backup,) = node.ok("--json", "backups", "ls", "shop").json["backups"]
        assert backup["status"] == "succeeded"
        node.ok("resources", "bind", "-a", "shop", "main")
        node.ok("domains", "create", "-a", "shop", "shop.example.org", "web", "--http-only")
        node.ok("backups", "schedules", "set", "shop", "--every", "6")
        node.ok("apps", "autoscale", "set", "-a", "shop", "web", "--min", "2", "--max", "3", "--cpu", "500")
        assert int(place_order(node).text) == orders + 2
        configured = list_settings(node)
        source.write("iarnet.yaml", node.ok("apps", "export", "shop").out).commit()

    with start_node(tmp_path / "second", docker_url) as node:
        node.ok("deploy", source.url)
        assert place_order(node).text == "1"
        wait_for_two_replicas(node)
        assert list_settings(node) == configured


@contextmanager
def start_node(directory: Path, docker_url: str) -> Iterator[NodeProcess]:
    http, https = str(find_free_port()), str(find_free_port())
    with run_node(directory, docker_url, IARNET_GATEWAY__HTTP_PORT=http, IARNET_GATEWAY__HTTPS_PORT=https) as node:
        yield node


def place_order(node: NodeProcess) -> httpx.Response:
    url = f"http://127.0.0.1:{node.extra['IARNET_GATEWAY__HTTP_PORT']}/cgi-bin/order"
    return HTTP.get(url, headers={"Host": "shop.example.org"}).raise_for_status()


def wait_for_two_replicas(node: NodeProcess) -> None:
    first = place_order(node).headers["Replica"]
    until(lambda: place_order(node).headers["Replica"] != first, "a second replica takes orders", 120)
    until(lambda: node.api("GET", "/api/v1/apps/shop").json()["deployment"]["status"] == "succeeded", "scaling ends")


def list_settings(node: NodeProcess) -> dict[str, list[Any]]:
    def get(path: str, key: str) -> list[Any]:
        return list(node.api("GET", f"/api/v1/{path}").raise_for_status().json()[key])

    schedules = get("backup-schedules?app=shop", "schedules")
    return {
        "bindings": [(each["resource"], each["variables"]) for each in get("apps/shop/bindings", "bindings")],
        "domains": [(each["host"], each["port"]) for each in get("communication/domains", "domains")],
        "autoscalers": [each["policy"] for each in get("apps/shop/autoscalers", "autoscalers")],
        "backups": [(each["every_hours"], each["at"], each["retention"]) for each in schedules if each["enabled"]],
    }
