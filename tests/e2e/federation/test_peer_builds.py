"""A node without an engine deploys from source by building on a peer."""

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.providers.kubernetes.names import OWNER_LABEL
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE, sweeping_client
from tests.support.providers.kubernetes_cluster import KubernetesCluster

DOCKERFILE = f"""FROM {IMAGE}
COPY version /version
RUN echo "step saw $(cat /version)"
CMD ["sh", "-c", "trap exit TERM; sleep 1000 & wait"]
"""


@dataclass(frozen=True)
class Nodes:
    """Starts the nodes of one test, and removes what they leave on the engine."""

    stack: ExitStack
    directory: Path
    docker_url: str

    def start_pair(self, borrower: dict[str, str], owner: dict[str, str]) -> tuple[NodeProcess, NodeProcess]:
        first = self._start("borrower", "none", borrower)
        token = first.ok("--json", "network", "create").json["token"]
        shared = {"IARNET_NETWORK__JOIN_TOKEN": token, "IARNET_SHARING__IMAGES": IMAGE}
        second = self._start("owner", self.docker_url, shared | owner)
        until(lambda: find_state(first, second).get("status") == "active", "the owner's provider is active")
        return first, second

    def list_tags(self, app: str) -> list[str]:
        """Return the tags of an application's images. Their borrower's other tags are removed after the test."""
        engine = self.stack.enter_context(docker.APIClient(self.docker_url, version="auto", timeout=120))
        tags = [tag for each in engine.images(filters={"label": f"iarnet.app={app}"}) for tag in each["RepoTags"]]
        for name in {tag.partition(":")[0] for tag in tags}:
            self.stack.callback(remove_repository, engine, name)
        return tags

    def _start(self, name: str, host: str, extra: dict[str, str]) -> NodeProcess:
        addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
        extra = extra | {each: find_free_address() for each in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
        (self.directory / name).mkdir()
        node = NodeProcess(self.directory / name, host, extra=extra)
        self.stack.enter_context(sweeping_client(self.docker_url, node.name))
        self.stack.callback(node.cleanup)
        node.up()
        return node


@pytest.fixture
def nodes(tmp_path: Path, docker_url: str) -> Iterator[Nodes]:
    with ExitStack() as stack:
        yield Nodes(stack, tmp_path, docker_url)


def remove_repository(engine: docker.APIClient, name: str) -> None:
    for tag in [tag for each in engine.images(name) for tag in each["RepoTags"] if tag.startswith(f"{name}:")]:
        engine.remove_image(tag, force=True)


def find_state(borrower: NodeProcess, owner: NodeProcess) -> dict[str, Any]:
    states = borrower.api("GET", "/api/v1/providers").json()["providers"]
    return next((state for state in states if state["info"]["id"] == owner.name), {})


def test_builds_and_runs_on_a_peer_that_opts_in_and_is_trusted(nodes: Nodes, tmp_path: Path) -> None:
    borrower, owner = nodes.start_pair({}, {})
    app = f"built-afar-{borrower.name}"
    borrower.ok(
        "apps", "import", repository(tmp_path / "source", Dockerfile=DOCKERFILE, version=app).url, "--name", app
    )
    borrower.ok("network", "trust", "add", owner.name)
    assert "sharing.builds" in borrower.cli("plan", app).err

    borrower.ok("network", "trust", "rm", owner.name)
    owner.kill()
    owner.extra["IARNET_SHARING__BUILDS"] = "true"
    owner.up()

    def offers_builds() -> bool:
        state = find_state(borrower, owner)
        return bool(state and state["status"] == "active" and state["info"]["capabilities"]["builds"])

    until(offers_builds, "the owner advertises builds")
    assert "iarnet network trust" in borrower.cli("plan", app).err

    borrower.ok("network", "trust", "add", owner.name)
    borrower.ok("deploy", app)
    assert borrower.ok("exec", "-a", app, "web", "cat", "/version").out == app
    log = borrower.ok("logs", app, "-c", "web", "--build").out
    assert (f"Building on provider {owner.name}" in log, f"step saw {app}" in log) == (True, True), log
    assert [tag.partition("/")[0] for tag in nodes.list_tags(app)] == ["borrowed.iarnet.invalid"]
    borrower.ok("apps", "rm", app, "--yes")
    assert nodes.list_tags(app) == []


def test_image_from_a_peer_reaches_a_cluster(nodes: Nodes, tmp_path: Path, kube: KubernetesCluster) -> None:
    cluster = {
        "IARNET_KUBERNETES__KUBECONFIG": str(kube.kubeconfig),
        "IARNET_KUBERNETES__NAMESPACE_PER_APP": "true",
        "IARNET_BUILDS__REGISTRY": kube.registry,
    }
    builder = {"IARNET_SHARING__BUILDS": "true", "IARNET_BUILDS__ALLOWED_HOSTS": kube.registry}
    borrower, owner = nodes.start_pair(cluster, builder)
    app, owned = f"pushed-afar-{borrower.name}", f"--selector={OWNER_LABEL}={borrower.owner}"
    kube.delete_later("namespace", owned)
    borrower.ok("network", "trust", "add", owner.name)
    source = repository(tmp_path / "source", Dockerfile=DOCKERFILE, version=app)
    borrower.ok("deploy", source.url, "--name", app, "--set", f"web.placement.provider={LOCAL_CLUSTER_ID}")
    [pod] = kube.get("pods", "--all-namespaces", owned)["items"]
    assert pod["spec"]["containers"][0]["image"].startswith(f"{kube.registry}/iarnet-{app}@sha256:")
    assert borrower.ok("exec", "-a", app, "web", "cat", "/version").out == app
    assert len(nodes.list_tags(app)) == 1
    borrower.ok("apps", "rm", app, "--yes")
    assert nodes.list_tags(app) == []
