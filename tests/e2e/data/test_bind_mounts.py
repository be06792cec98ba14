"""Writable bind mounts keep what the program wrote, and still deliver what the repository changes."""

import json
import os
import pty
import subprocess
from pathlib import Path

import docker

from tests.support.node.busybox import application, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

COMPOSE = f"""\
services:
  web:
    image: {IMAGE}
    command: [sh, -c, "test ! -e /srv/site/broken && exec httpd -f -p 8080 -h /srv/site"]
    expose: [8080]
    volumes: ["./site:/srv/site", "./server.conf:/srv/server.conf", "./notes.json:/srv/notes.json"]
  store:
    image: {IMAGE}
    command: [sleep, "1000000"]
    volumes: ["./data:/srv/data", "./shop.db:/srv/shop.db"]
"""
COMMITTED = ("site/page", "site/both", "site/old/gone", "server.conf", "notes.json", "data/seed", "shop.db")


def test_program_and_repository_both_change_mounted_files(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"mounted-{running.name}"
    source = repository(repositories / "mounted", **{"compose.yaml": COMPOSE}, **dict.fromkeys(COMMITTED, "one\n"))

    def run(component: str, script: str) -> str:
        return running.ok("exec", "-a", app, component, "--", "sh", "-c", f"cd /srv && {script}").out

    def read_files() -> dict[str, str]:
        lines = "".join(run(name, "grep -r . *") for name in ("web", "store")).split()
        return dict(line.split(":") for line in lines)

    running.ok("deploy", source.url, "--name", app)
    run("web", "for f in site/both site/upload notes.json; do echo mine > $f; done")
    run("store", "for f in data/table shop.db; do echo mine > $f; done")
    mine = dict.fromkeys(("site/both", "site/upload", "notes.json", "data/table", "shop.db"), "mine")

    (source.path / "site/old/gone").unlink()
    for name in ("site/page", "site/both", "site/new/added", "server.conf", "data/seed", "shop.db"):
        source.write(name, "two\n")
    source.commit()
    stopping_first = [note for note in running.ok("--json", "plan", app).json["notes"] if "stops before" in note]
    assert [note.partition(":")[0] for note in stopping_first] == ["store"]
    notes = " ".join(running.ok("deploy", app).out.split())
    assert "repository changed /srv/site/both." in notes
    assert "repository changed /srv/shop.db." in notes
    second = mine | dict.fromkeys(("site/page", "site/new/added", "server.conf", "data/seed"), "two")
    assert read_files() == second
    assert run("web", "ls -A site").split() == ["both", "new", "page", "upload"]

    before = running.instances(app)
    source.write("site/broken", "yes\n").write("site/page", "three\n").commit()
    assert running.cli("deploy", app, "--component", "web").code != 0
    assert running.instances(app) == before
    assert read_files() == second

    running.ok("rollback", app)
    first = dict.fromkeys(COMMITTED, "one") | mine
    assert read_files() == first

    lost = set(running.instances(app).values())
    with docker.APIClient(base_url=docker_url, version="auto") as client:
        for id in lost:
            client.remove_container(id, force=True, v=True)
    until(lambda: len(set(running.instances(app).values()) - lost - {""}) == 2, "the instances are recreated", 180)
    until(lambda: running.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running", "healing has ended")
    assert read_files() == first

    (source.path / "site/broken").unlink()
    source.replace("compose.yaml", ', "./shop.db:/srv/shop.db"', "").commit()
    assert json.loads(running.cli("--json", "deploy", app).err)["error"]["code"] == "ConfirmationRequired"
    assert running.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running"
    assert "left behind" in " ".join(running.ok("retry", app, "--no-fetch", "--orphan-volumes").out.split())
    assert run("web", "cat site/page") == "three\n"

    until(lambda: running.cli("apps", "rm", app, "--yes", "--delete-data").code == 0, "no healing is in the way")
    assert list_engine_objects(docker_url, app) == []


def test_program_replaces_mounted_directories(running: NodeProcess, repositories: Path) -> None:
    app = f"linked-{running.name}"
    compose = f'services:\n  web: {{image: {IMAGE}, command: [sleep, "1000000"], volumes: ["./site:/site"]}}\n'
    pages = [f"site/{name}/deep/page" for name in ("dangling", "linked", "file", "plain")]
    source = repository(repositories / "linked", **{"compose.yaml": compose}, **dict.fromkeys(pages, "one\n"))
    running.ok("deploy", source.url, "--name", app)
    script = "mv linked mine && ln -s mine linked && rm -r dangling file && ln -s /nowhere dangling && touch file"
    running.ok("exec", "-a", app, "web", "--", "sh", "-c", f"cd /site && {script}")

    for page in pages:
        source.write(page, "two\n")
    source.commit()
    notes = " ".join(running.ok("deploy", app).out.split())
    assert f"repository changed {', '.join(f'/{page}' for page in sorted(pages[:3]))}." in notes
    read = running.ok("exec", "-a", app, "web", "--", "cat", "/site/mine/deep/page", "/site/plain/deep/page")
    assert read.out.split() == ["one", "two"]
    running.ok("apps", "rm", app, "--yes", "--delete-data")


def test_terminal_is_asked_before_data_is_left_behind(running: NodeProcess, repositories: Path) -> None:
    app = f"asked-{running.name}"
    source = application(repositories / "asked", worker("db", volumes="{data: /data}"))
    running.ok("deploy", source.url, "--name", app)
    source.replace("iarnet.yaml", "data: /data", "other: /other").commit()

    def answer(text: bytes) -> dict[str, str]:
        """Deploy with a terminal as stderr, and return the state of each volume."""
        master, slave = pty.openpty()
        try:
            command = [str(PROGRAMS / "iarnet"), "deploy", app]
            environment = running.environment | {"TERM": "dumb"}
            subprocess.run(command, env=environment, input=text, stderr=slave, timeout=120, check=False)
            assert b"Continue without this data?" in os.read(master, 65_536)
        finally:
            os.close(master)
            os.close(slave)
        return {
            v["name"].rpartition("/")[2]: v["state"]
            for v in running.ok("--json", "volumes", "ls", app).json["volumes"]
        }

    assert answer(b"n\n") == {"data": "in-use"}
    assert answer(b"y\n") == {"data": "orphaned", "other": "in-use"}


def test_program_that_is_not_root_writes_to_its_mounts(running: NodeProcess, repositories: Path) -> None:
    app = f"owned-{running.name}"
    compose = f"""\
services:
  numeric:
    image: {IMAGE}
    user: "1000:2000"
    command: [sleep, "1000000"]
    volumes: ["./data:/srv/data", "./shop.db:/srv/shop.db", "./uploads:/srv/uploads"]
  named:
    build: named
    volumes: ["./site:/srv/site", "./notes.json:/srv/notes.json"]
"""
    dockerfile = f'FROM {IMAGE}\nCMD ["sleep", "1000000"]\n'
    files = dict.fromkeys(("data/sub/seed", "shop.db", "uploads/.gitkeep", "site/sub/page", "notes.json"), "one\n")
    source = repository(repositories / "owned", **{"compose.yaml": compose, "named/Dockerfile": dockerfile}, **files)

    def write(component: str, paths: str) -> set[str]:
        """Append to the files, and return their owners."""
        script = f"set -e; cd /srv; for f in {paths}; do echo mine >> $f; stat -c %u:%g $f; done"
        return set(running.ok("exec", "-a", app, component, "--", "sh", "-c", script).out.split())

    running.ok("deploy", source.url, "--name", app)
    assert write("numeric", "data/new data/sub/new data/sub/seed shop.db uploads/new") == {"1000:2000"}

    source.write("named/Dockerfile", f"{dockerfile}USER nobody\n").write("data/added/seed", "two\n").commit()
    running.ok("deploy", app)
    assert write("numeric", "data/added/new data/added/seed") == {"1000:2000"}
    assert write("named", "site/new site/sub/new site/sub/page notes.json") == {"65534:65534"}
    running.ok("apps", "rm", app, "--yes", "--delete-data")
