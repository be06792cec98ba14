"""The daily work with a replicated database on three hosts: bindings, backups, restores, passwords and status."""

import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.support.data.replicated_postgres import start_postgres_hosts
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster
from tests.support.node.harness import until

# Three members, each with a node, an engine, etcd and Patroni, keep two cores busy.
pytestmark = [pytest.mark.timeout(2400), pytest.mark.alone]

APP, NAME, WITHIN_S = "till", "takings", 180
HELPER_IMAGE = "python:3.13-slim"
MEMBERS = ("member-1", "member-2", "member-3")
ROWS = "SELECT string_agg(item, ',' ORDER BY item) FROM sales"
DB = (
    "db",
    "  db: {image: 'postgres:15', kind: database, ports: [5432/tcp], volumes: {data: /var/lib/postgresql/data},\n"
    "    env: {POSTGRES_USER: app, POSTGRES_DB: app, POSTGRES_PASSWORD: old}, placement: {provider: local-docker},\n"
    "    health: {command: [pg_isready, -h, 127.0.0.1], interval: 1s}}\n",
)
CLIENT = worker(
    "web",
    image="'postgres:15'",
    needs="[db]",
    env="{DATABASE_URL: 'postgresql://app:old@db:5432/app', PGCONNECT_TIMEOUT: '5'}",
    resources="{memory: 64Mi}",
    placement="{provider: local-docker}",
    stop_grace_period="0s",
)


@dataclass
class Site:
    nodes: tuple[ClusterNode, ...]
    directory: Path

    def run(self, *words: str) -> str:
        done = self.nodes[0].ok(*words, timeout_s=600)
        return done.out + done.err

    def read(self, *words: str) -> Any:
        return self.nodes[0].ok("--json", *words, timeout_s=600).json

    def query(self, sql: str, variable: str = "DATABASE_URL") -> str:
        """Run a statement in the bound application, and return its output or its error."""
        script = f'timeout 20 psql -qAt "${variable}" -c "$0"'
        done = self.nodes[0].cli("exec", "-a", APP, "web", "--", "sh", "-c", script, sql)
        return (done.out + done.err).strip()

    def expect(self, sql: str, result: str, variable: str = "DATABASE_URL") -> None:
        try:
            until(lambda: self.query(sql, variable) == result, f"{variable} answers {result!r}", WITHIN_S)
        except AssertionError as error:
            raise AssertionError(f"{error}, not {self.query(sql, variable)!r}") from None

    def add_sale(self, item: str) -> None:
        self.expect(f"INSERT INTO sales VALUES ('{item}') ON CONFLICT DO NOTHING", "")

    def query_in(self, resource: str, component: str, sql: str = ROWS) -> str:
        return self.run("exec", "-a", resource, component, "--", "psql", "-U", "app", "-At", "-c", sql).strip()

    def assert_members_have(self, rows: str, resource: str = NAME) -> None:
        assert [self.query_in(resource, member) for member in MEMBERS] == [rows] * 3
        assert self.read("resources", "show", resource)["status"] == "ready"

    def wait_for_status(self, status: str) -> Any:
        def find() -> Any:
            found = self.nodes[0].api("GET", f"/api/v1/resources/{NAME}").json()
            return found if found["status"] == status and found["message"].startswith("It ") else None

        return until(find, f"{NAME} is {status}", WITHIN_S)

    def describe(self) -> str:
        """Return the ends of the logs of all nodes and database containers."""
        texts = [self.nodes[0].cli("status", NAME).out, self.nodes[0].cli("apps", "events", NAME).out[-4000:]]
        for node in self.nodes:
            texts.append(f"--- {node.name}\n{node.tail(15)}")
            for name in [] if node.is_dead else node.engine.docker("ps", "--all", "--format={{.Names}}").split():
                argv = ["docker", "--host", node.engine.url, "logs", "--tail=25", name]
                done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
                texts.append(f"--- {name}\n{done.stdout}{done.stderr}")
        return "\n".join(texts)


@pytest.fixture
def site(tmp_path: Path, docker_url: str) -> Iterator[Site]:
    with create_cluster(tmp_path / "nodes") as cluster:
        yield Site(start_postgres_hosts(cluster, HELPER_IMAGE), tmp_path)


def test_a_replicated_database_is_operated_like_a_single_one(site: Site) -> None:
    try:
        for step in (create, bind, restore_in_place, fail_to_restore, restore_as_copy, rotate, lose_majority):
            step(site)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{site.describe()}") from error


def create(site: Site) -> None:
    assert "ready" in site.run("resources", "create", "postgres", NAME, "--replicas=3")
    members = site.read("status", NAME)["replication"]["members"]
    assert sorted(each["role"] for each in members) == ["primary", "replica", "replica"]
    assert {each["provider_id"] for each in members} == {"local-docker", "n2", "n3"}
    assert site.query_in(NAME, "server", "SELECT pg_is_in_recovery()") == "f"
    assert "member-3" in site.run("logs", "-a", NAME, "--component=server")


def bind(site: Site) -> None:
    site.run("deploy", application(site.directory / APP, DB, CLIENT).url, "--name", APP)
    site.expect("CREATE TABLE IF NOT EXISTS sales (item text PRIMARY KEY)", "")
    site.add_sale("apple")
    site.run("resources", "bind", "-a", APP, NAME, "--replace=db", "--copy-data")
    site.add_sale("bread")
    site.expect(ROWS, "apple,bread", "DATABASE_READ_URL")
    site.expect("SELECT pg_is_in_recovery()", "t", "DATABASE_READ_URL")
    shown = site.read("resources", "show", NAME, "--reveal")["connection"]["apps"][APP]["variables"]
    assert site.run("exec", "-a", APP, "web", "printenv", "DATABASE_READ_URL").strip() == shown["DATABASE_READ_URL"]


def restore_in_place(site: Site) -> None:
    parent = site.read("backups", "create", APP)["id"]
    backup = next(each for each in site.read("backups", "ls")["backups"] if each["parent_id"] == parent)
    assert [(part["component"], part["volume"]) for part in backup["parts"]] == [("server", "")]
    site.add_sale("cheese")
    restore = site.read("backups", "restore", backup["id"], "--yes")
    site.assert_members_have("apple,bread")
    site.expect(ROWS, "apple,bread")

    # The safety backup has the members' files, which also fit a single server.
    site.run("resources", "create", "postgres", "lone", "--provider=local-docker")
    assert "seen as the primary" in site.run(
        "backups", "restore", restore["previous_backup_id"], "--as=lone", "--yes"
    )
    assert site.query_in("lone", "server", f"INSERT INTO sales VALUES ('dates'); {ROWS}").endswith("cheese,dates")


def fail_to_restore(site: Site) -> None:
    """Restore access rules with which a single server starts, but which lock the founder of a cluster out."""
    edit = ("exec", "-a", "lone", "server", "--", "sh", "-c", 'sed -i "$0" "$PGDATA/pg_hba.conf"')
    site.run(*edit, "1i local postgres app reject")
    backup = site.read("backups", "create", "lone")
    site.run(*edit, "1d")
    site.add_sale("butter")
    failed = site.nodes[0].cli("backups", "restore", backup["id"], f"--as={NAME}", "--yes", timeout_s=600)
    assert failed.code == 1
    assert "have not formed a cluster" in failed.err
    assert "The earlier data is back" in failed.err
    site.add_sale("carrots")
    site.run("exec", "-a", NAME, "member-1", "iarnet-member", "wait")
    site.assert_members_have("apple,bread,butter,carrots")
    site.run("resources", "rm", "lone", "--yes", "--delete-data")


def restore_as_copy(site: Site) -> None:
    site.run("backups", "restore", site.read("backups", "create", NAME)["id"], "--as=takings-copy")
    site.assert_members_have(site.query_in(NAME, "server"), "takings-copy")
    site.run("resources", "rm", "takings-copy", "--yes", "--delete-data")


def rotate(site: Site) -> None:
    before = site.run("exec", "-a", APP, "web", "printenv", "DATABASE_URL").strip()
    assert f"Restarted {APP}" in site.run("resources", "rotate", NAME, "--yes")
    site.add_sale("eggs")
    site.expect("SELECT count(*) FROM sales WHERE item = 'eggs'", "1", "DATABASE_READ_URL")
    refused = site.nodes[0].cli("exec", "-a", APP, "web", "--", "psql", before, "-c", "SELECT 1")
    assert "password authentication failed" in refused.out + refused.err
    assert site.read("resources", "show", NAME)["status"] == "ready"


def lose_majority(site: Site) -> None:
    """Lose two hosts for good, back up the surviving member, and continue with its data."""
    survivor, *others = site.nodes
    rows = site.query_in(NAME, "server")

    # The survivor may be the asynchronous replica, which receives a commit after it was acknowledged.
    until(lambda: all(site.query_in(NAME, member) == rows for member in MEMBERS), "all members have every row")
    for node in others:
        node.kill_host()
    assert not site.wait_for_status("unhealthy")["replication"]["accepts_writes"]
    until(lambda: "quorum" in site.run("status", NAME), "status says why writes are refused", WITHIN_S)
    until(lambda: site.run("status", NAME).count("(lost)") == 2, "both providers are known to be lost", WITHIN_S)

    # A backup needs no quorum, but a restore needs every member.
    def find_backup_with_warning() -> Any:
        done = survivor.cli("--json", "backups", "create", NAME)
        has_warning = done.code == 0 and any("may lack the latest writes" in note for note in done.json["notes"])
        return done.json if has_warning else None

    backup = until(find_backup_with_warning, "a backup works", WITHIN_S)
    site.run("backups", "verify", backup["id"])
    assert "which is unreachable" in survivor.cli("backups", "restore", backup["id"], "--yes").err

    # The survivor becomes a single server, which also serves the address for reads.
    output = site.run("resources", "set", NAME, "--replicas=1", "--force")
    assert "may lack the latest commits" in " ".join(output.split())
    site.expect("SELECT pg_is_in_recovery()", "f", "DATABASE_READ_URL")
    site.add_sale("grapes")
    site.expect(ROWS, f"{rows},grapes")
