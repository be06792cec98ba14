"""Edits that the node holds are deployed, retried, healed and rolled back to like any other commit."""

import shutil
from pathlib import Path

import docker
import httpx

from tests.support.node.harness import run_node, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

DOCKERFILE = f'FROM {IMAGE}\nCOPY index.html /www/\nEXPOSE 8080\nCMD ["httpd", "-f", "-p", "8080", "-h", "/www"]\n'


def test_life_cycle_of_an_edit(tmp_path: Path, docker_url: str) -> None:
    upstream = repository(tmp_path / "edited", **{"Dockerfile": DOCKERFILE, "index.html": "upstream"})
    with run_node(tmp_path / "node", docker_url) as node:

        def save(path: str, text: str) -> str:
            (tmp_path / "text").write_text(text)
            saved = node.ok(
                "apps",
                "code",
                "save",
                "-a",
                "edited",
                f"{path}={tmp_path / 'text'}",
                "--message",
                f"Edit {path}",
                "--json",
            )
            return str(saved.json["commit"])

        def read_page() -> str:
            return httpx.get(node.address("edited"), trust_env=False).text

        node.ok("deploy", upstream.url)
        save("index.html", "edit")
        save("Dockerfile", f"{DOCKERFILE}RUN false\n")
        assert "BuildFailed" in node.cli("apps", "code", "deploy", "edited").err
        assert "BuildFailed" in node.cli("retry", "edited").err
        assert read_page() == "upstream"

        head = save("Dockerfile", DOCKERFILE)
        node.down()
        shutil.rmtree(node.data / "workspaces")
        node.up()
        assert "RefNotFound" in node.cli("deploy", "edited", "--ref", head).err
        assert "-upstream\n" in node.ok("apps", "code", "diff", "-a", "edited").out
        node.ok("apps", "code", "deploy", "edited")
        assert read_page() == "edit"
        node.ok("env", "set", "-a", "edited", "A=1")
        assert read_page() == "edit"

        (container,) = node.instances("edited").values()
        with docker.APIClient(base_url=docker_url, version="auto") as engine:
            engine.remove_container(container, force=True)
        until(lambda: set(node.instances("edited").values()) - {container, "", None}, "a new container")
        until(lambda: node.api("GET", "/api/v1/apps/edited").json()["status"] == "running", "the repair to end")
        until(lambda: read_page() == "edit", "the edit to be served again")

        upstream.write("index.html", "newer").commit()
        assert "replaces the edits" in node.ok("deploy", "edited").out
        assert read_page() == "newer"
        log = node.ok("apps", "code", "log", "edited")
        assert head in log.out
        assert "not on the latest import" in log.err
        assert "Subject: [PATCH] Edit index.html" in node.ok("apps", "code", "patch", "edited").out
        node.ok("apps", "code", "reset", "edited", "--yes")
        assert node.ok("apps", "code", "log", "edited").out == "No edits.\n"
        node.ok("rollback", "edited")
        assert read_page() == "edit"
        assert node.ok("apps", "code", "ls", "edited").out == "Dockerfile\nindex.html\n"
        assert node.ok("apps", "code", "show", "-a", "edited", "index.html").out == "edit"
