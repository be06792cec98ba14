"""Retention and image pins on a node with a second engine, `rack`, and a private registry."""

import json
import secrets
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from io import BytesIO
from pathlib import Path
from typing import Any

import docker
import docker.errors
import pytest

from iarnet.providers.builds.buildkit import run_build
from iarnet.providers.docker.image_removal import ImageRemover
from iarnet.providers.docker_engine.client import connect_docker_engine
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.hosts import create_internet
from tests.support.node.repository import Repository, repository
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.private_registry import PASSWORD, USERNAME, PrivateRegistry, run_private_registry
from tools.cluster.engines import create_engine, ensure_template

KEPT_IMAGES, KEPT_COMMITS = 3, 5
SERVE = 'CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]\n'
# The node has no route to the containers on `rack`, so the health check is a command.
WEB = """components:
  web: {{kind: web, {origin}, ports: [8080], publish: true, stop_grace_period: 0s, drain_timeout: 0s,
        health: {{command: [test, -e, /www/version]}}, placement: {{provider: {provider}}}}}
"""


@pytest.fixture(scope="module")
def rack_url(docker_url: str) -> Iterator[str]:
    with (
        create_internet() as internet,
        create_engine(internet.add_host(), ensure_template(docker_url, [IMAGE])) as made,
    ):
        made.start()
        made.wait_until_up()
        yield made.url


@pytest.fixture(scope="module")
def rack(rack_url: str) -> Iterator[docker.DockerClient]:
    with closing(docker.DockerClient(base_url=rack_url, version="auto")) as client:
        yield client


@pytest.fixture(scope="module")
def local(docker_url: str) -> Iterator[docker.DockerClient]:
    with closing(docker.DockerClient(base_url=docker_url, version="auto")) as client:
        yield client


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateRegistry]:
    with run_private_registry(tmp_path_factory.mktemp("registry") / "data") as made:
        yield made


@pytest.fixture(scope="module")
def node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, rack_url: str, registry: PrivateRegistry
) -> Iterator[NodeProcess]:
    settings = {
        "IARNET_RETENTION__IMAGES": str(KEPT_IMAGES),
        "IARNET_RETENTION__COMMITS": str(KEPT_COMMITS),
        "IARNET_BUILDS__ALLOWED_HOSTS": registry.address,
        "IARNET_GATEWAY__ENABLED": "false",
    }
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        made.ok("providers", "create", "rack", rack_url)
        made.api(
            "PUT", f"/api/v1/registries/{registry.address}", {"username": USERNAME, "password": PASSWORD}
        ).raise_for_status()
        yield made


@pytest.fixture
def build_image(local: docker.DockerClient) -> Iterator[Callable[[str, int], str]]:
    """Build an image that serves its version, and return its ID. The images are removed afterwards."""
    ids: list[str] = []

    def build(tag: str, version: int) -> str:
        text = f"FROM {IMAGE}\nRUN mkdir /www && echo {version} > /www/version # {secrets.token_hex(4)}\n{SERVE}"
        ids.append(str(local.images.build(fileobj=BytesIO(text.encode()), tag=tag, rm=True)[0].id))
        return ids[-1]

    yield build
    for id in ids:
        with suppress(docker.errors.APIError):
            local.images.remove(id, force=True)


def create_source(directory: Path, origin: str, provider: str = "local-docker", **files: str) -> Repository:
    return repository(directory, iarnet_DOT_yaml=WEB.format(origin=origin, provider=provider), **files)


def read_file(node: NodeProcess, app: str, name: str = "version") -> str:
    return node.ok("exec", "-a", app, "web", "--", "sh", "-c", 'cat "$0"; sleep 0.1', f"/www/{name}").out.strip()


def list_tags(engine: docker.DockerClient, app: str) -> set[str]:
    return {tag for image in engine.api.images(f"iarnet/{app}") for tag in image["RepoTags"]}


def prune(node: NodeProcess, *options: str) -> list[dict[str, Any]]:
    (report,) = json.loads(node.ok("node", "prune", *options, "--json").out)["nodes"]
    return list(report["items"])


@pytest.mark.timeout(900)  # 32 builds
def test_disk_use_is_bounded_after_30_deployments(
    node: NodeProcess, local: docker.DockerClient, repositories: Path
) -> None:
    app = f"many-{node.name}"
    layer_bytes = 1_000_000 + secrets.randbelow(1_000_000)  # identifies this test's records in the shared cache
    dockerfile = f"FROM {IMAGE}\nCOPY version /www/\nRUN head -c {layer_bytes} /dev/urandom > /www/bundle\n{SERVE}"
    source = create_source(repositories / app, "dockerfile: Dockerfile", Dockerfile=dockerfile, version=f"{app} 1")
    node.ok("deploy", source.url, "--name", app)
    for number in range(2, 31):
        source.write("version", f"{app} {number}").write("blob", secrets.token_hex(100_000)).commit()
        node.ok("deploy", app)

    def count_cached_layers() -> int:
        with suppress(docker.errors.APIError):  # an engine measures for one client at a time
            return sum(record["Size"] == layer_bytes for record in local.df()["BuildCache"])
        return -1

    until(lambda: len(list_tags(local, app)) == KEPT_IMAGES, "old images are removed without a request", 120)
    workspace = node.data / "workspaces" / f"{app}.git"
    planned = [item for item in prune(node, "--dry-run") if item["app"] == app]
    assert [(item["kind"], item["count"]) for item in planned] == [("commit", 30 - KEPT_COMMITS)]
    assert len(list((workspace / "refs/iarnet").iterdir())) == 30
    assert [item for item in prune(node) if item["app"] == app] == planned
    assert sum(path.stat().st_size for path in workspace.rglob("*.pack")) < (KEPT_COMMITS + 1) * 120_000
    subprocess.run(["git", "--git-dir", workspace, "fsck", "--full"], check=True, capture_output=True)
    until(lambda: count_cached_layers() == KEPT_IMAGES, "the cache holds only the layers of the kept images", 10)

    kept = list_tags(local, app)
    node.ok("rollback", app)
    assert (HTTP.get(f"{node.address(app)}/version").text, list_tags(local, app)) == (f"{app} 29", kept)
    node.ok("rollback", app, "--revision", "2")
    assert HTTP.get(f"{node.address(app)}/version").text == f"{app} 2", "it is fetched and built again"
    node.ok("apps", "rm", app, "--yes")


def test_prunes_other_engines_and_spares_other_users(
    node: NodeProcess, local: docker.DockerClient, rack: docker.DockerClient, repositories: Path
) -> None:
    app, dockerfile = f"far-{node.name}", f"FROM {IMAGE}\nCOPY version /www/\n{SERVE}"
    source = create_source(repositories / app, "dockerfile: Dockerfile", "rack", Dockerfile=dockerfile, version="1")
    node.ok("deploy", source.url, "--name", app)
    (used,) = list_tags(rack, app)
    container = rack.containers.create(used, network_mode="none")
    foreign, labels = f"iarnet/{app}:{'0' * 16}", {"iarnet.app": app, "iarnet.builder": "another"}
    rack.images.build(fileobj=BytesIO(f"FROM {IMAGE}".encode()), tag=foreign, labels=labels)
    for number in range(2, KEPT_IMAGES + 3):
        source.write("version", str(number)).commit()
        node.ok("deploy", app)
    prune(node)
    assert len(list_tags(local, app)) == KEPT_IMAGES
    assert list_tags(rack, app) == list_tags(local, app) | {used, foreign}

    node.ok("apps", "rm", app, "--yes")
    container.remove()
    before = list_tags(rack, app)
    planned = {item["name"] for item in prune(node, "--dry-run") if item["provider_id"] == "rack"}
    assert list_tags(rack, app) == before
    assert planned <= before - {foreign}
    prune(node)
    assert list_tags(rack, app) == {foreign}


async def test_build_cache_limit(rack_url: str) -> None:
    context, dockerfile = (
        BytesIO(),
        f"FROM {IMAGE}\nRUN head -c 3000000 /dev/urandom > /a\nFROM {IMAGE}\nCOPY --from=0 /etc/passwd /b\n".encode(),
    )
    with tarfile.open(fileobj=context, mode="w") as archive:
        member = tarfile.TarInfo("Dockerfile")
        member.size = len(dockerfile)
        archive.addfile(member, BytesIO(dockerfile))
    context.seek(0)
    await run_build(rack_url, context, print, tag="staged", dockerfile="Dockerfile", network_mode="none")
    async with connect_docker_engine(rack_url) as engine:
        remover = ImageRemover(engine, "owner")
        assert await remover.prune_build_cache(None, dry_run=False) == 0
        assert await remover.prune_build_cache(10_000_000, dry_run=False) == 0
        assert await remover.prune_build_cache(1_000_000, dry_run=True) >= 2_000_000
        assert await remover.prune_build_cache(1_000_000, dry_run=False) >= 3_000_000


@pytest.mark.parametrize("provider", ["local-docker", "rack"])
def test_moved_tag_is_taken_only_by_a_pull(
    node: NodeProcess, build_image: Callable[[str, int], str], repositories: Path, provider: str
) -> None:
    app = f"{provider[:4]}-{node.name}"
    tag = f"notes-{app}:latest"
    first = build_image(tag, 1)
    node.ok("deploy", create_source(repositories / app, f'image: "{tag}"', provider).url, "--name", app)
    second = build_image(tag, 2)
    assert "stays on image" in node.ok("deploy", app, "--set", "web.env.RELEASE=2").out
    assert read_file(node, app) == "1"

    plan = node.api("POST", f"/api/v1/apps/{app}/plan", {"pull": True}).json()
    assert plan["image_pins"]["web"]["id"] == second
    assert f"web: image {tag} changes from {first[:19]} to {second[:19]}" in plan["notes"]
    node.ok("deploy", app, "--pull")
    assert read_file(node, app) == "2"
    node.ok("rollback", app)
    assert read_file(node, app) == "1"
    node.ok("apps", "rm", app, "--yes")


def test_pull_policy_follows_the_registry(
    node: NodeProcess,
    local: docker.DockerClient,
    registry: PrivateRegistry,
    build_image: Callable[[str, int], str],
    repositories: Path,
) -> None:
    app, tag = f"always-{node.name}", f"{registry.address}/notes:latest"

    def publish(version: int) -> None:
        staging = f"staging-{app}"
        id, current = build_image(staging, version), local.api.images(tag)
        local.api.tag(id, tag)
        assert '"error"' not in local.api.push(tag, auth_config={"username": USERNAME, "password": PASSWORD})
        local.images.remove(id, force=True)
        for image in current:  # as if another machine had pushed
            local.api.tag(image["Id"], tag)

    publish(1)
    compose = f"services: {{web: {{image: '{tag}', pull_policy: always, ports: ['8080'], stop_grace_period: 0s}}}}"
    source = repository(repositories / app, compose_DOT_yaml=compose)
    node.ok("deploy", source.url, "--name", app, "--set", "web.placement.provider=local-docker")
    instances = node.instances(app)
    node.ok("deploy", app)
    assert node.instances(app) == instances
    publish(2)
    node.ok("scale", "-a", app, "web=1")
    assert read_file(node, app) == "1"
    node.ok("deploy", app)
    assert read_file(node, app) == "2"

    registry.stop()
    refused = node.cli("deploy", app)
    assert refused.code
    assert "pull_policy=missing" in refused.err
    node.ok("rollback", app)
    assert read_file(node, app) == "1"
    node.ok("apps", "rm", app, "--yes")


def test_no_cache_rebuilds_and_force_recreate_replaces(node: NodeProcess, repositories: Path) -> None:
    app = f"fresh-{node.name}"
    dockerfile = f"FROM {IMAGE}\nRUN mkdir /www && cat /proc/sys/kernel/random/uuid > /www/version\n{SERVE}"
    node.ok(
        "deploy",
        create_source(repositories / app, "dockerfile: Dockerfile", Dockerfile=dockerfile).url,
        "--name",
        app,
    )
    first = read_file(node, app)
    node.ok("deploy", app, "--no-cache")
    second, instances = read_file(node, app), node.instances(app)
    assert second != first
    node.ok("deploy", app)
    assert node.instances(app) == instances, "the rebuilt image stays"
    node.ok("deploy", app, "--force-recreate")
    assert node.instances(app).keys().isdisjoint(instances)
    assert read_file(node, app) == second
    node.ok("rollback", app, "--revision", "1")
    assert read_file(node, app) == first
    node.ok("apps", "rm", app, "--yes")
