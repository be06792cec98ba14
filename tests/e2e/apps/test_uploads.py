"""A node that reads no local repositories deploys a directory and an image."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.node.command_line import run_cli
from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.node.repository import repository

FILES = {
    "Dockerfile": "FROM busybox:stable\nCOPY . /www\nEXPOSE 80\nSTOPSIGNAL SIGKILL\nCMD httpd -f -h /www\n",
    "index.html": "first",
    ".env": "TOKEN=hunter2",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = {"IARNET_GIT__ALLOW_FILE": "false", "IARNET_GIT__MAX_UPLOAD_SIZE": "1Mi"}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made


def create_site(directory: Path) -> Path:
    directory.mkdir(parents=True)
    for name, text in FILES.items():
        (directory / name).write_text(text)
    return directory


def run(node: NodeProcess, directory: Path, line: str, *, fails: bool = False) -> str:
    done = run_cli(line.split(), node.environment, directory, 240)
    assert bool(done.code) == fails, done.err
    return " ".join((done.err + done.out).split())


@pytest.mark.main_path
def test_directory_becomes_revisions(node: NodeProcess, tmp_path: Path) -> None:
    site = create_site(tmp_path / "My Site")
    (site / "users").symlink_to("/etc/passwd")
    assert "Ignored: .env" in run(node, site, "deploy")
    address = node.address("my-site")
    assert HTTP.get(address).text == "first"
    assert [HTTP.get(f"{address}/{name}").status_code for name in (".env", "users")] == [404, 404]

    (site / "index.html").write_text("second")
    assert "Sending 1 file " in run(node, site, "plan")
    assert "keeps its last upload" in run(node, tmp_path, "deploy my-site")
    assert HTTP.get(address).text == "first"
    assert "already has every file" in run(node, site, "deploy")
    assert HTTP.get(address).text == "second"

    shutil.rmtree(next(node.data.glob("workspaces/**/my-site.git")))
    run(node, site, "rollback")
    assert HTTP.get(address).text == "first"
    assert "first" in run(node, site, "apps code show index.html")


@pytest.mark.main_path
def test_oversized_directory_is_refused_before_it_is_sent(node: NodeProcess, tmp_path: Path) -> None:
    site = create_site(tmp_path / "heavy")
    (site / "videos").mkdir()
    (site / "videos" / "intro").write_bytes(bytes(2 << 20))
    refusal = run(node, site, "deploy", fails=True)
    assert "largest parts are videos/ (2" in refusal
    assert "Sending" not in refusal


def test_source_is_replaced_only_by_name(running: NodeProcess, tmp_path: Path) -> None:
    mine, theirs = create_site(tmp_path / "ann" / "wiki"), create_site(tmp_path / "bob" / "wiki")
    (theirs / "index.html").write_text("theirs")
    run(running, mine, "deploy .")
    assert "-a wiki" in run(running, theirs, "deploy", fails=True)
    run(running, mine, "environments create staging")
    run(running, theirs, "deploy . -a wiki-staging")
    assert HTTP.get(running.address("wiki")).text == "first"
    running.ok("environments", "promote", "wiki-staging", "--to", "wiki")
    assert HTTP.get(running.address("wiki")).text == "theirs"
    assert "no branches" in run(running, mine, "environments previews create next", fails=True)

    source = repository(tmp_path / "pushed", **FILES | {"index.html": "pushed"})
    running.ok("deploy", source.url, "-a", "wiki")
    assert HTTP.get(running.address("wiki")).text == "pushed"
    assert "is deployed from" in run(running, mine, "deploy . -a wiki", fails=True)
    running.ok("rollback", "wiki")
    assert HTTP.get(running.address("wiki")).text == "theirs"
    for app in ("wiki-staging", "wiki"):
        running.ok("apps", "rm", app, "--yes")


def test_image_is_published_updated_and_rolled_back(node: NodeProcess) -> None:
    def is_nginx(app: str = "nginx") -> bool:
        return HTTP.get(node.address(app)).headers.get("server", "").startswith("nginx")

    node.ok("deploy", "nginx:stable")
    assert is_nginx()
    node.ok("deploy", "--image=busybox:stable", "-a", "nginx", "--set=app.command=httpd -f")
    assert not is_nginx()
    node.ok("rollback", "nginx")
    assert is_nginx()
    node.ok("deploy", "--image=nginx:stable", "--name=stated", "--set=app.port=80", "--set=app.publish=true")
    assert is_nginx("stated")


@pytest.mark.main_path
def test_edits_of_an_upload_survive_a_change_of_settings(node: NodeProcess, tmp_path: Path) -> None:
    node.ok("deploy", "--image=nginx:stable", "--name=edited")
    (file,) = re.findall(r"\S+\.yaml", node.ok("apps", "code", "ls", "edited").out)
    (tmp_path / file).write_text(node.ok("apps", "code", "show", "-a", "edited", file).out + "\n# edited\n")
    node.ok("apps", "code", "save", "-a", "edited", "--message=edit", f"{file}={tmp_path / file}")
    node.ok("apps", "code", "deploy", "edited")
    node.ok("deploy", "edited", "--env=X=1")
    assert "# edited" in node.ok("apps", "code", "show", "-a", "edited", file).out
