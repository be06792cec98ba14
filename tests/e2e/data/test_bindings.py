"""Bindings on one engine, with a real PostgreSQL and its own client."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node, until

WITHIN_S = 240
FAST = {"stop_grace_period": "0s"}
DATABASE = (
    "db",
    "  db: {image: 'postgres:15', kind: database, ports: [5432/tcp], volumes: {data: /var/lib/postgresql/data},\n"
    "    env: {POSTGRES_USER: app, POSTGRES_DB: app, POSTGRES_PASSWORD: first},\n"
    "    health: {command: [pg_isready, -h, 127.0.0.1]}}\n",
)
# It prints each row that the database has acknowledged into a shared directory.
WRITER = """>-
      sh -c 'until psql "$DB_URL" -c "CREATE TABLE IF NOT EXISTS entries (id serial)"; do sleep 1; done;
      while sleep 0.5; do psql "$DB_URL" -Atqc "INSERT INTO entries DEFAULT VALUES RETURNING id"
      >> /mnt/journal/ids; done'"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    with run_node(directory, docker_url, IARNET_FAULTS=str(directory)) as made:
        yield made


def run_script(node: NodeProcess, app: str, script: str, *arguments: str) -> str | None:
    """Return the output of a script in the component `web`, or None if it fails."""
    done = node.cli("exec", "-a", app, "web", "--", "sh", "-ec", script, "sh", *arguments)
    return done.out.strip() if done.code == 0 else None


def survive_crash(node: NodeProcess, point: str, *command: str) -> None:
    """Start a workflow, have the node killed at a fault point, and wait for the workflow's success."""
    (node.directory / point).touch()
    run = node.ok(*command, "--detach", "--json").json
    until(lambda: node.is_dead, f"the node is killed at {point}", WITHIN_S)
    node.up()
    until(lambda: node.api("GET", run["follow"]).json()["status"] != "running", "the workflow ends", WITHIN_S)
    progress = node.api("GET", run["follow"]).json()
    assert progress["status"] == "succeeded", progress


@pytest.mark.timeout(600)
def test_database_is_replaced_and_rotated_without_losing_a_row(node: NodeProcess, repositories: Path) -> None:
    require_restic()
    keys = {"image": "postgres:15", "resources": "{memory: 64Mi}", "env": "{DB_URL: 'postgres://app:first@db/app'}"}
    source = application(repositories / "tally", DATABASE, worker("web", WRITER, needs="[db]", **keys, **FAST))
    node.ok("resources", "create", "files", "journal")
    node.ok("resources", "create", "postgres", "tally-data")
    node.ok("apps", "import", source.url, "--name", "tally")
    node.ok("analyze", "tally")
    node.ok("resources", "bind", "-a", "tally", "journal")
    node.ok("deploy", "tally")

    def assert_writes_continue() -> None:
        def list_acknowledged() -> list[str]:
            return (run_script(node, "tally", "cat /mnt/journal/ids") or "").split()

        before = len(list_acknowledged())
        acknowledged = until(lambda: (ids := list_acknowledged())[before + 1 :] and ids, "more rows are written")
        stored = run_script(node, "tally", 'psql "$DB_URL" -Atc "SELECT id FROM entries"') or ""
        assert len({*acknowledged}) == len(acknowledged), "an ID was issued twice, so its first row was lost"
        assert {*acknowledged} <= {*stored.split()}

    assert_writes_continue()
    bind = ("resources", "bind", "-a", "tally", "tally-data", "--replace", "db")
    assert "db has data" in node.cli(*bind).err
    survive_crash(node, "binding.copied", *bind, "--copy-data")
    assert [*node.containers("tally")] == ["web"]
    assert_writes_continue()
    assert "db/data" in node.ok("volumes", "ls", "tally", "--json").out
    assert "is bound to tally" in node.cli("resources", "rm", "tally-data", "--yes").err

    old_url = run_script(node, "tally", 'echo "$DB_URL"') or ""
    assert run_script(node, "tally", 'psql "$1" -Atc "SELECT 1"', old_url) == "1"
    survive_crash(node, "binding.password_set", "resources", "rotate", "tally-data", "--yes")
    assert_writes_continue()
    assert run_script(node, "tally", 'psql "$1" -Atc "SELECT 1"', old_url) is None
    password = run_script(node, "tally", 'echo "$PGPASSWORD"') or ""
    assert len(password) == 32
    assert password not in node.log.read_text() + node.api("GET", "/api/v1/apps/tally/revisions").text

    assert "--restore-replaced" in node.cli("resources", "unbind", "-a", "tally", "tally-data").err
    node.ok("resources", "unbind", "-a", "tally", "tally-data", "--restore-replaced")
    assert run_script(node, "tally", 'psql "$DB_URL" -Atc "SELECT min(id) FROM entries"') == "1"
    assert node.ok("services", "firewall", "ls", "tally-data", "--json").json["rules"] == []


def test_files_are_shared_and_a_failed_binding_is_taken_back(node: NodeProcess, repositories: Path) -> None:
    picky = "sh -c 'test -z \"$BAD_FILES_PATH\" && touch /tmp/up && exec sleep 1000000'"
    web = worker("web", picky, user="'1000'", health="{command: [test, -e, /tmp/up], interval: 1s}", **FAST)
    source = application(repositories / "sharer", web)
    node.ok("resources", "create", "files", "uploads")
    for app in ("uploader", "gallery"):
        node.ok("deploy", source.url, "--name", app)
    node.ok("resources", "bind", "-a", "uploader", "uploads")
    assert run_script(node, "uploader", 'echo photo > "$FILES_PATH/one"') == ""

    assert (
        "uploads is not bound to gallery"
        in node.cli("resources", "bind", "-a", "gallery", "uploads", "--prefix=BAD_").err
    )
    assert node.ok("resources", "bindings", "gallery", "--json").json == {"bindings": []}
    node.ok("resources", "bind", "-a", "gallery", "uploads", "--path=/srv/photos", "--read-only")
    assert run_script(node, "gallery", "cat /srv/photos/one") == "photo"
    assert run_script(node, "gallery", "touch /srv/photos/two") is None
    listed = node.api("GET", "/api/v1/resources/uploads/bindings").json()["bindings"]
    assert [(each["app"], each["state"]) for each in listed] == [("gallery", "active"), ("uploader", "active")]

    node.ok("apps", "rm", "uploader", "--yes", "--delete-data")
    assert run_script(node, "gallery", "cat /srv/photos/one") == "photo"
    node.ok("resources", "unbind", "-a", "gallery", "uploads")
    node.ok("resources", "rm", "uploads", "--yes", "--delete-data")
