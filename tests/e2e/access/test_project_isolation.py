"""Attacks from one project into another: through the API, from a build and from a container.

Each probe also runs within the victim's own project, where it must succeed.
"""

import io
import secrets
import tarfile
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from iarnet.models.hashing import compute_hash
from tests.support.node.busybox import application, render_manifest, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import Repository, repository
from tests.support.node.tasks import IMAGE, describe_script, get_task, read_output, wait_for_end, wait_for_output
from tests.support.providers.private_registry import PASSWORD, USERNAME, PrivateRegistry, run_private_registry
from tests.support.users import add_user_over_http, bearer

BUILT = "components:\n  web: {dockerfile: Dockerfile, kind: worker, health: none, resources: {memory: 16Mi}}\n"
SLEEP = 'CMD ["sleep", "1000000"]\n'


@dataclass(frozen=True)
class Member:
    """An operator of one project. The node's own token only observes."""

    node: NodeProcess
    token: str

    def api(self, method: str, path: str, body: Any = None) -> httpx.Response:
        return HTTP.request(method, f"{self.node.url}/api/v1{path}", json=body, headers=bearer(self.token))

    def start(self, script: str, **fields: Any) -> str:
        """Submit a task and return its ID."""
        response = self.api("POST", "/tasks", {"tasks": [describe_script(script, **fields)]})
        return str(response.raise_for_status().json()["tasks"][0]["id"])

    def run(self, script: str, **fields: Any) -> list[str] | str:
        """Return the output of a task, or the code of the error that kept it from running."""
        task = wait_for_end(self.node, self.start(script, **fields))
        return read_output(self.node, task["id"]) if task["exit_code"] is not None else str(task["error"]["code"])

    def change(self, app: str, verb: str, body: Any = None) -> str:
        """Return why a change failed, or "" if it succeeded."""
        progress = self.node.wait_for_run(self.api("POST", f"/apps/{app}/{verb}", body))
        return "" if progress["status"] == "succeeded" else str(progress)

    def deploy(self, name: str, source: Repository, **body: Any) -> tuple[str, str]:
        """Create and deploy an application. Return its name, and the result of `change`."""
        app = f"{self.node.name}-{name}"
        self.node.wait_for_run(self.api("POST", "/apps", {"name": app, "url": source.url}))
        return app, self.change(app, "deploy", body)


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateRegistry]:
    with run_private_registry(tmp_path_factory.mktemp("registry") / "files") as running:
        yield running


@pytest.fixture(scope="module")
def node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, registry: PrivateRegistry
) -> Iterator[NodeProcess]:
    settings = {"IARNET_BUILDS__ALLOWED_HOSTS": registry.address, "IARNET_GATEWAY__ENABLED": "false"}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made
        for app in made.api("GET", "/api/v1/apps").json()["apps"]:  # which removes their images
            made.wait_for_run(made.api("DELETE", f"/api/v1/apps/{app['name']}?keep_data=false"))


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with docker.APIClient(base_url=docker_url, version="auto") as client:
        yield client


@pytest.fixture(scope="module")
def victim(node: NodeProcess) -> Member:
    return Member(node, add_user_over_http(node.url, node.token, "vic", "operator", "red"))


@pytest.fixture(scope="module")
def attacker(node: NodeProcess) -> Member:
    """A member of the default project, whose names are stored unchanged and so can spell the most."""
    return Member(node, add_user_over_http(node.url, node.token, "eve", "operator", "default"))


def build_source(directory: Path, dockerfile: str) -> Repository:
    return repository(directory, **{"iarnet.yaml": BUILT, "Dockerfile": dockerfile + SLEEP})


def inspect_instance(engine: docker.APIClient, node: NodeProcess, app: str) -> dict[str, Any]:
    return dict(engine.inspect_container(next(iter(node.instances(app).values()))))


def read_file(engine: docker.APIClient, node: NodeProcess, app: str, path: str) -> str:
    chunks, _ = engine.get_archive(inspect_instance(engine, node, app)["Id"], path)
    with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
        file = archive.extractfile(archive.getmembers()[0])
        assert file
        return file.read().decode()


def test_container_reaches_only_the_tasks_of_its_project(
    node: NodeProcess, victim: Member, attacker: Member, engine: docker.APIClient
) -> None:
    server = victim.start("mkdir /w; echo treasure > /w/index.html; httpd -p 8080 -h /w; echo ready; sleep 100000")
    wait_for_output(node, server, "ready")
    container = engine.inspect_container(find_container(engine, get_task(node, server)["attempts"][0]["instance"]))
    ((network, endpoint),) = container["NetworkSettings"]["Networks"].items()
    # The engine drops its isolation rules for a moment whenever it creates a network (decision 0069).
    keeper = attacker.start("echo ready; sleep 100000")
    wait_for_output(node, keeper, "ready")
    probe = f"timeout {{}} wget -qO- http://{endpoint['IPAddress']}:8080 2>/dev/null || echo unreachable"
    assert victim.run(probe.format(60)) == ["treasure"]
    assert attacker.run(probe.format(1)) == ["unreachable"]
    assert [attacker.api("GET", f"/tasks/{server}{path}").status_code for path in ("", "/logs")] == [404, 404]

    victim.api("POST", f"/tasks/{server}/stop").raise_for_status()
    until(lambda: not engine.networks(names=[network]), "the idle network is removed beside a running task", 120)
    assert get_task(node, keeper)["state"] == "running"
    attacker.api("POST", f"/tasks/{keeper}/stop").raise_for_status()


def test_each_project_gets_its_own_secret_of_the_same_name(
    node: NodeProcess, victim: Member, attacker: Member, engine: docker.APIClient, repositories: Path
) -> None:
    source = application(repositories / "app", worker("web"))
    for name, member in (("victim", victim), ("attacker", attacker)):
        member.api("PUT", "/secrets/key", {"value": f"of-{name}"}).raise_for_status()
    for name, member in (("victim", victim), ("attacker", attacker)):
        assert member.run('echo "${KEY#of-}"', secrets={"KEY": "key"}) == [name]
        app, failure = member.deploy(f"key-{name}", source, secrets={"web.env.KEY": "key"})
        assert (failure, f"KEY=of-{name}" in inspect_instance(engine, node, app)["Config"]["Env"]) == ("", True)


def test_build_reads_no_foreign_image_cache_mount_or_cached_step(
    node: NodeProcess, victim: Member, attacker: Member, engine: docker.APIClient, repositories: Path
) -> None:
    # Only a cache hit gives two builds the same `/step`.
    steps = f"RUN cat /proc/sys/kernel/random/uuid > /step # {node.name}\n"
    mount = "RUN --mount=type=cache,id=shared,target=/c echo {} >> /c/words && cp /c/words /words\n"
    source = build_source(repositories / "victim", f"FROM {IMAGE}\n{steps}{mount.format('treasure')}")
    own, failure = victim.deploy("built", source)
    assert not failure
    step = read_file(engine, node, own, "/step")
    source.replace("Dockerfile", "treasure", "again").commit()
    assert not victim.change(own, "deploy")
    assert [read_file(engine, node, own, path) for path in ("/step", "/words")] == [step, "treasure\nagain\n"]

    forged = f"ARG IARNET_SCOPE_{compute_hash('red')}=1\n"
    thief = build_source(repositories / "thief", f"FROM {IMAGE}\n{forged}{steps}{mount.format('thief')}")
    app, failure = attacker.deploy("thief", thief)
    assert (failure, read_file(engine, node, app, "/words")) == ("", "thief\n")
    assert read_file(engine, node, app, "/step") != step

    container = inspect_instance(engine, node, own)
    name, id = container["Config"]["Image"], container["Image"]
    for reference in (name, f"docker.io/{name}", id, id.removeprefix("sha256:")[:12]):
        assert attacker.run("cat /words", image=reference) == "ProviderRefused", reference
    claim = attacker.api("POST", "/containers", {"image": name, "command": ["cat", "/words"]})
    assert "private to it" in claim.text
    for reference in (name, id.removeprefix("sha256:")[:12]):
        thief.write("Dockerfile", f"FROM {IMAGE}\nCOPY --from={reference} /words /words\n{SLEEP}").commit()
        assert "BuildFailed" in attacker.change(app, "deploy"), reference
    assert "ProviderRefused" in attacker.change(app, "deploy", {"settings": {"web.image": id}})
    assert read_file(engine, node, app, "/words") == "thief\n"


def test_private_image_on_the_engine_needs_a_credential_in_each_project(
    victim: Member, attacker: Member, engine: docker.APIClient, registry: PrivateRegistry, repositories: Path
) -> None:
    name, login = f"{registry.address}/acme/private", {"username": USERNAME, "password": PASSWORD}
    # A new image, so that the shared base image gets no digest of this registry.
    container = engine.create_container(IMAGE, ["true"])["Id"]
    engine.commit(container, name, "latest", changes=f"ENV TREASURE={(treasure := secrets.token_hex(2))}")
    engine.remove_container(container)
    try:
        assert '"error"' not in engine.push(name, "latest", auth_config=login)
        engine.remove_image(name)
        victim.api("PUT", f"/registries/{registry.address}", login).raise_for_status()
        assert victim.run("echo $TREASURE", image=name) == [treasure]
        source = build_source(repositories / "built", f"FROM {name}\n")
        assert not victim.deploy("from-private", source)[1]

        assert attacker.run("echo $TREASURE", image=name) == "ImageUnavailable"
        assert "may not pull it" in attacker.deploy("from-stolen", source)[1]
        assert (
            "may not pull it"
            in attacker.deploy("stolen", application(repositories / "run", worker("web", image=name)))[1]
        )
        attacker.api("PUT", f"/registries/{registry.address}", login).raise_for_status()
        assert attacker.run("echo $TREASURE", image=name) == [treasure]
    finally:
        with suppress(docker.errors.NotFound):
            engine.remove_image(name, force=True)


def test_volumes_with_ambiguous_names_are_separate(
    node: NodeProcess, victim: Member, attacker: Member, engine: docker.APIClient, repositories: Path
) -> None:
    """Joined with hyphens, the names of application, component and volume would be the same."""
    command, volumes = "sh -c 'echo treasure >> /data/file; sleep 1000000'", "{data: /data}"
    own, failure = victim.deploy("vol-a", application(repositories / "own", worker("db", command, volumes=volumes)))
    assert not failure
    until(
        lambda: engine.exec_start(engine.exec_create(inspect_instance(engine, node, own)["Id"], "ls /data")), "a file"
    )
    source = application(repositories / "thief", worker("a", command, volumes="{db-data: /data}"))
    other, failure = attacker.deploy("vol", source)
    assert not failure
    first, second = (
        {each["Source"] for each in inspect_instance(engine, node, app)["Mounts"]} for app in (own, other)
    )
    assert second
    assert first.isdisjoint(second)
    assert attacker.api("POST", "/apps", {"name": own, "url": source.url}).status_code == 409
    assert read_file(engine, node, own, "/data/file") == "treasure\n"


def test_privileges_need_a_permission_and_survive_operations(
    node: NodeProcess, attacker: Member, engine: docker.APIClient, repositories: Path
) -> None:
    source = application(repositories / "app", worker("web", "sh -c 'trap exit TERM; sleep 1000000 & wait'"))
    grant, denial = {"web.capabilities": "NET_ADMIN"}, "app.add_capabilities"
    app, failure = attacker.deploy("greedy", source, settings=grant)
    assert denial in failure
    assert denial in attacker.api("POST", f"/apps/{app}/plan", {"settings": grant}).text
    token = add_user_over_http(
        node.url, node.token, "ada", "deployer", "default", permissions=["app.add_capabilities"]
    )
    assert not Member(node, token).change(app, "deploy", {"settings": grant})

    assert not attacker.change(app, "restart")
    engine.remove_container(removed := inspect_instance(engine, node, app)["Id"], force=True)
    until(lambda: {*node.instances(app).values()} - {removed, "", None}, "the instance is healed", 120)
    until(lambda: node.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running", "the healing ends", 120)
    assert not attacker.change(app, "scale", {"replicas": {"web": 2}})
    assert "NET_ADMIN" in str(inspect_instance(engine, node, app)["HostConfig"]["CapAdd"])
    source.write("iarnet.yaml", render_manifest(worker("web", "ip link add evil type dummy"))).commit()
    assert denial in attacker.change(app, "deploy")
    assert denial in attacker.change(app, "retry")


def test_image_cannot_replace_a_mounted_file_with_a_link_to_the_host(
    node: NodeProcess, attacker: Member, engine: docker.APIClient, repositories: Path, tmp_path: Path
) -> None:
    """When the user changes, the image's own `chown` runs as root on the files that were delivered earlier."""
    (host_file := tmp_path / "host-file").write_text("treasure\n")
    service = '{build: ., user: "0", stop_grace_period: 0s, volumes: ["./notes.json:/notes.json"]}'
    files = {
        "compose.yaml": f"services:\n  web: {service}\n",
        "notes.json": "committed\n",
        "chown": f'#!/bin/sh\n/bin/chown "$@"\nshift 2\nfor file; do ln -sf {host_file} "$file"; done\nexit 0\n',
        "Dockerfile": f"FROM {IMAGE}\nCOPY chown /usr/local/bin/\nRUN chmod +x /usr/local/bin/chown\n{SLEEP}",
    }
    source = repository(repositories / "linked", **files)
    app, failure = attacker.deploy("linked", source)
    assert not failure
    source.replace("compose.yaml", 'user: "0"', 'user: "1000"').commit()
    assert not attacker.change(app, "deploy")
    command = ["sh", "-c", "cat /notes.json; stat -c %u /notes.json"]
    output = engine.exec_start(engine.exec_create(inspect_instance(engine, node, app)["Id"], command))
    assert output.split() == [b"committed", b"1000"]
