"""An operator upgrades three servers under load, with a deployment open. A broken build is rolled back."""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from iarnet import __version__
from iarnet.store.schema_upgrade import HEAD_REVISION
from tests.support.node.harness import until
from tests.support.node.load import generate_load
from tests.support.node.next_builds import BROKEN_API, NEXT_VERSION, build_next_wheel, read_installation
from tests.support.node.servers import Lab, Server, create_lab

pytestmark = pytest.mark.timeout(1800)

DOCKERFILE = """FROM busybox:stable
COPY visit /www/cgi-bin/
EXPOSE 8000
STOPSIGNAL KILL
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
"""
# Each request passes through all three servers, and stores a record. A failure prints no header, and so is an error.
PROGRAMS = {
    "web": "id=$(wget -qO- http://api:8000/cgi-bin/visit)",
    "api": "id=$(wget -qO- http://ledger:8000/cgi-bin/visit)",
    "ledger": "id=$(cat /proc/sys/kernel/random/uuid); echo $id >>/data/records",
}
COMPOSE = """services:
  web: {build: web, ports: ["8000"], depends_on: [api]}
  api:
    build: api
    depends_on: [ledger]
    environment: {IS_WARM: "%s"}
    healthcheck: {test: 'test "$$IS_WARM" = yes -o -e /tmp/warm', interval: 2s, start_period: 30m}
  ledger: {build: ledger, volumes: ["records:/data"]}
volumes: {records: {}}
"""
PLACEMENT = {"web": "local-docker", "api": "two", "ledger": "three"}


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with create_lab(tmp_path) as lab:
        yield lab


def test_upgrade(lab: Lab) -> None:
    one = lab.install_server("one")
    servers = one, two, three = one, lab.install_server("two", "--join"), lab.install_server("three", "--join")
    project = write_project(lab.home / "guestbook")
    placement = [f"--set={name}.placement.provider={provider}" for name, provider in PLACEMENT.items()]
    (url,) = re.findall(r"web  (http\S+)", lab.iarnet("deploy", *placement, cwd=project))
    broken, fixed = build_next_wheel(lab, "broken", BROKEN_API), build_next_wheel(lab, "fixed")

    with ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor())
        with lab.host.enter():
            port = urlsplit(url).port or 0
            load = stack.enter_context(generate_load(port, per_s=5, path="/cgi-bin/visit", host=one.host.ip))

        # The new instance of `api` takes long to warm up, so this deployment stays open.
        (project / "compose.yaml").write_text(COMPOSE % "no")
        serving = list_containers(two)
        deployment = pool.submit(lab.iarnet, "deploy", cwd=project)
        stack.callback(warm_up, two)
        until(lambda: list_containers(two) - serving or deployment.done(), "the new instance runs", 120)
        containers = [list_containers(each) for each in servers]

        # The first node finds out that the build does not start, and the others never get it.
        failed = lab.iarnet("node", "upgrade", f"--package={broken}", "--yes", fails=True)
        assert f"three was rolled back. It runs {__version__}-" in failed
        assert "this build is broken" in failed
        assert [read_installation(each) for each in servers] == [(__version__, HEAD_REVISION, False)] * 3

        upgraded = lab.iarnet("node", "upgrade", f"--package={fixed}", on={"Continue?": "y"})
        assert re.findall(r"==> (\w+): Stop the node", upgraded) == ["three", "two", "one"]
        migrated = str(int(HEAD_REVISION[:4]) + 1)
        assert [read_installation(each) for each in servers] == [(NEXT_VERSION, migrated, False)] * 3
        peers = json.loads(lab.iarnet("network", "peers", "ls", "--json"))["peers"]
        assert [(peer["status"], peer["info"]["version"]) for peer in peers] == [("alive", NEXT_VERSION)] * 2

        # Nothing was moved or restarted, and the command that follows the deployment sees it succeed.
        assert [list_containers(each) for each in servers] == containers
        assert not deployment.done(), deployment.result()
        warm_up(two)
        assert "Connection lost" in deployment.result(180)
        assert list_containers(two) == containers[1] - serving

        (project / "compose.yaml").write_text(COMPOSE % "yes")
        lab.iarnet("deploy", cwd=project)

    assert load.failures == []
    assert load.count > 100
    records = three.run("sh", "-c", "cat /var/lib/docker/volumes/*/_data/records").split()
    assert sorted(records) == sorted(re.findall(r"[\w-]{36}", " ".join(load.answers)))
    assert len(records) == load.count
    assert lab.iarnet("node", "upgrade", f"--package={fixed}").count("already has") == 3


def list_containers(server: Server) -> set[str]:
    return {*server.run("docker", "ps", "--quiet", "--filter=label=iarnet.component").split()}


def warm_up(server: Server) -> None:
    for container in list_containers(server):
        server.run("docker", "exec", container, "touch", "/tmp/warm")


def write_project(project: Path) -> Path:
    for name, program in PROGRAMS.items():
        (project / name).mkdir(parents=True)
        (project / name / "Dockerfile").write_text(DOCKERFILE)
        script = f'#!/bin/sh -e\n{program}\necho Content-Type: text/plain\necho\necho "$id"\n'
        (project / name / "visit").write_text(script)
        (project / name / "visit").chmod(0o755)
    (project / "compose.yaml").write_text(COMPOSE % "yes")
    return project
