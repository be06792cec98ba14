"""A database or an upload outside volumes survives the replacement of its instance, with no setting."""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode
from tests.support.node.harness import NodeProcess, run_node
from tests.support.node.other_provider import run_with_provider
from tests.support.node.repository import repository

# The database stays open, so its records are only in the write-ahead log. Its name has no extension.
SERVER = """\
import json, os, signal, sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from version import VERSION

database = sqlite3.connect("notes", isolation_level=None)
database.executescript("PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS notes (text)")
Path("server.log").write_text(VERSION)
Path("theme.css").write_text(Path("theme.css").read_text().replace("$", ""))  # as an entrypoint fills in a template
pictures = Path("public") / "uploads"


def add(text):
    database.execute("INSERT INTO notes VALUES (?)", (text,))
    pictures.mkdir(parents=True, exist_ok=True)
    (pictures / text).write_text(text)


def stop(*_):
    if VERSION == "1" and not (pictures / "last").exists():
        add("last")
    os._exit(0)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        add(self.path[1:])
        self.do_GET()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        state = {
            "code": [VERSION, Path("theme.css").read_text(), Path("old.txt").exists()],
            "notes": [text for (text,) in database.execute("SELECT text FROM notes")],
            "uploads": sorted(each.read_text() for each in pictures.glob("*")),
        }
        self.wfile.write(json.dumps(state).encode())


signal.signal(signal.SIGTERM, stop)
HTTPServer(("", 8000), Handler).serve_forever()
"""
FILES = {
    "Dockerfile": f'FROM {HELPER_IMAGE}\nWORKDIR /app\nCOPY . .\nEXPOSE 8000\nCMD ["python", "server.py"]\n',
    "server.py": SERVER,
    "version.py": 'VERSION = "1"\n',
    "theme.css": "$red",
    "old.txt": "x",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


@pytest.fixture(scope="module")
def hub(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterNode]:
    """A node with a Docker engine, and a Kubernetes cluster named `other`."""
    request.getfixturevalue("kubernetes_cluster").push_image(HELPER_IMAGE)
    with run_with_provider(request, "kubernetes", tmp_path_factory.mktemp("hub") / "nodes", HELPER_IMAGE) as made:
        yield made


def post_inside(hub: ClusterNode, app: str, text: str) -> Any:
    """Like `post`, from within the instance."""
    script = "import sys, urllib.request as r; print(r.urlopen(sys.argv[1], b'').read().decode())"
    url = f"http://127.0.0.1:8000/{text}"
    state = json.loads(hub.ok("exec", "-a", app, "api", "--", "python", "-c", script, url).out)
    assert state["uploads"] == sorted(state["notes"])
    return state["code"], state["notes"]


def post(node: NodeProcess, app: str, text: str) -> Any:
    """Add a record with an upload, and return the code's version and the records."""
    state = httpx.post(f"{node.address(app).rstrip('/')}/{text}", trust_env=False, timeout=30).json()
    assert state["uploads"] == sorted(state["notes"])
    return state["code"], state["notes"]


def test_data_next_to_the_code_survives_commits_and_a_rollback(node: NodeProcess, repositories: Path) -> None:
    app, source = f"notes-{node.name}", repository(repositories / "notes", **FILES)
    node.ok("deploy", source.url, "--name", app)
    post(node, app, "a")
    source.write("version.py", 'VERSION = "two"\n').write("theme.css", "$blue").commit()
    note = "keeps its data in /app/notes, /app/public/uploads, which moves into a volume at /app"
    assert note in node.ok("plan", app).out
    assert note in node.ok("deploy", app).out
    assert post(node, app, "b") == (["two", "blue", True], ["a", "last", "b"])

    (source.path / "old.txt").unlink()
    source.write("version.py", 'VERSION = "three"\n').write("theme.css", "$green").commit()
    assert "replaces the program's changes to /app/theme.css" in node.ok("deploy", app).out
    assert post(node, app, "c") == (["three", "green", False], ["a", "last", "b", "c"])
    node.ok("rollback", app, "--revision", "r1")
    assert post(node, app, "d") == (["1", "red", True], ["a", "last", "b", "c", "d"])


def test_failed_deployment_returns_to_the_old_code_with_the_data(node: NodeProcess, repositories: Path) -> None:
    app, source = f"failed-{node.name}", repository(repositories / "failed", **FILES)
    node.ok("deploy", source.url, "--name", app)
    post(node, app, "a")
    source.write("version.py", "raise SystemExit(3)\n").commit()
    node.cli("deploy", app)
    assert node.api("GET", f"/api/v1/deployments/{app}.2").json()["status"] == "rolled-back"
    assert post(node, app, "b") == (["1", "red", True], ["a", "last", "b"])
    (saved,) = (each for each in node.ok("--json", "volumes", "files", "ls", app).json["saved_files"])
    node.ok("volumes", "files", "rm", "-a", app, saved["id"], "--yes")  # as when they expire
    node.ok("apps", "restart", app)
    assert post(node, app, "c") == (["1", "red", True], ["a", "last", "b", "c"])


def test_restore_warns_that_it_brings_older_code_back(node: NodeProcess, repositories: Path) -> None:
    require_restic()
    app, source = f"older-{node.name}", repository(repositories / "older", **FILES)
    node.ok("deploy", source.url, "--name", app, "--set", "api.volumes.app=/app")
    backup = node.ok("--json", "backups", "create", app).json["id"]
    post(node, app, "a")
    source.write("version.py", 'VERSION = "two"\n').commit()
    node.ok("deploy", app)
    [note] = node.ok("--json", "backups", "restore", backup, "--yes").json["notes"]
    assert post(node, app, "b")[0][0] == "1"
    for command in map(shlex.split, re.findall(r"`iarnet ([^`]*)`", note)):
        node.ok(*command, *(["--yes"] if "restore" in command else []))
    code, notes = post(node, app, "c")
    assert (code[0], notes) == ("two", ["last", "c"])


def test_restart_and_stop_keep_the_data_of_a_single_replica(node: NodeProcess, repositories: Path) -> None:
    app = f"single-{node.name}"
    components = worker("main"), worker("pair", replicas="2"), worker("declined")
    source = application(repositories / "single", *components)
    node.ok("deploy", source.url, "--name", app, "--set", "declined.auto_volumes=false")

    def run(component: str, script: str) -> list[str]:
        return node.ok("exec", "-a", app, component, "--", "sh", "-c", script).out.split()

    for name, _ in components:
        run(name, "mkdir -p /srv/media; echo a > /srv/media/a")
    result = node.ok("apps", "restart", app).out
    assert [name for name, _ in components if f"{name} wrote files outside" in result] == ["pair", "declined"]
    assert run("main", "cat /srv/media/a; mkdir /store; echo b > /store/b.db") == ["a"]
    assert "/store/b.db is saved until" in node.ok("apps", "stop", app).out
    node.ok("apps", "start", app)
    assert run("main", "cat /srv/media/a /store/b.db") == ["a", "b"]


def test_data_in_a_pod_survives_commits_and_a_rollback(hub: ClusterNode, tmp_path: Path) -> None:
    source = repository(tmp_path / "pod", **FILES)
    hub.ok("deploy", source.url, "--name", "pod", "--set", "api.placement.provider=other")
    post_inside(hub, "pod", "a")
    source.write("version.py", 'VERSION = "two"\n').commit()
    note = "keeps its data in /app/notes, /app/public/uploads, which moves into a volume at /app"
    assert note in hub.ok("plan", "pod").out
    assert note in hub.ok("deploy", "pod").out
    # What a program writes while it shuts down ends with the pod.
    assert post_inside(hub, "pod", "b") == (["two", "red", True], ["a", "b"])

    (source.path / "old.txt").unlink()
    source.write("version.py", 'VERSION = "three"\n').write("theme.css", "$green").commit()
    assert "replaces the program's changes to /app/theme.css" in hub.ok("deploy", "pod").out
    assert post_inside(hub, "pod", "c") == (["three", "green", False], ["a", "b", "c"])
    hub.ok("rollback", "pod", "--revision", "r1")
    assert post_inside(hub, "pod", "d") == (["1", "red", True], ["a", "b", "c", "d"])


def test_component_with_carried_data_moves_to_kubernetes(hub: ClusterNode, tmp_path: Path) -> None:
    source = repository(tmp_path / "relocated-notes", **FILES)
    hub.ok("deploy", source.url, "--name", "relocated-notes", "--set", "api.placement.provider=local-docker")
    post_inside(hub, "relocated-notes", "a")
    source.write("version.py", 'VERSION = "two"\n').commit()
    hub.ok("deploy", "relocated-notes", "--set", "api.placement.provider=")
    hub.ok("apps", "move", "-a", "relocated-notes", "api", "--to", "other")
    source.write("version.py", 'VERSION = "three"\n').commit()
    hub.ok("deploy", "relocated-notes")
    assert post_inside(hub, "relocated-notes", "b") == (["three", "red", True], ["a", "last", "b"])
    assert "other" in hub.ok("status", "relocated-notes").out


def test_printed_command_keeps_the_other_files_of_a_pod(hub: ClusterNode, tmp_path: Path) -> None:
    def run(script: str) -> list[str]:
        return hub.ok("exec", "-a", "printouts", "main", "--", "sh", "-c", script).out.split()

    source = application(
        tmp_path / "printouts", worker("main", placement="{provider: other}", stop_grace_period="0s")
    )
    hub.ok("deploy", source.url, "--name", "printouts")
    run("mkdir -p /srv/reports; echo a > /srv/reports/a")
    result = hub.ok("apps", "restart", "printouts").out
    run("mkdir -p /srv/reports; echo b > /srv/reports/b")
    hub.ok(*shlex.split(re.findall(r"`iarnet (volumes create [^`]*)`", result)[0]))
    assert run("cat /srv/reports/a /srv/reports/b") == ["a", "b"]
