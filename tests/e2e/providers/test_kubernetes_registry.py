"""A node without an engine builds on a provider, and a real cluster pulls from a registry that requires a login."""

import base64
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.providers.kubernetes.names import OWNER_LABEL
from tests.support.node.harness import NodeProcess, run_node
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.private_registry import (
    PASSWORD,
    READER,
    READER_PASSWORD,
    USERNAME,
    PrivateRegistry,
    run_private_registry,
)

APP = "pushed"
DOCKERFILE = f"""FROM {IMAGE}
RUN echo first > /version
CMD ["sh", "-c", "trap exit TERM; sleep 1000 & wait"]
"""


@pytest.fixture
def first_node(kube: KubernetesCluster) -> dict[str, str]:
    """The selector of the cluster node that can reach this machine."""
    nodes = kube.get("nodes")["items"]
    [node] = [n for n in nodes if any(each["address"] == kube.node_address for each in n["status"]["addresses"])]
    return {"kubernetes.io/hostname": node["metadata"]["name"]}


@pytest.fixture
def registry(tmp_path: Path, kube: KubernetesCluster, first_node: dict[str, str]) -> Iterator[PrivateRegistry]:
    """A registry at the same loopback address on this machine and on the first node, so it needs no TLS."""
    with run_private_registry(tmp_path / "registry", data=tmp_path / "images", with_reader=True) as local:
        port, namespace = local.address.partition(":")[2], kube.create_namespace()
        relay = ["nc", "-ll", "-p", port, "-e", "nc", kube.machine_address, port]
        spec = {
            "hostNetwork": True,
            "nodeSelector": first_node,
            "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "relay", "image": kube.push_image(IMAGE), "command": relay}],
        }
        metadata = {"name": "relay", "namespace": namespace}
        kube.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        with run_private_registry(
            tmp_path / "for-nodes", f"{kube.machine_address}:{port}", tmp_path / "images", with_reader=True
        ):
            kube.kubectl("wait", "--for=condition=Ready", "pod/relay", f"--namespace={namespace}", "--timeout=200s")
            yield local


def read_version(node: NodeProcess) -> str:
    return node.ok("exec", "-a", APP, "web", "cat", "/version").out.strip()


def test_deploys_from_source_and_rolls_back_without_the_builder(
    tmp_path: Path, kube: KubernetesCluster, registry: PrivateRegistry, first_node: dict[str, str], docker_url: str
) -> None:
    source = repository(tmp_path / APP, Dockerfile=DOCKERFILE)
    settings = {
        "IARNET_DOCKER__HOST": "none",
        "IARNET_KUBERNETES__KUBECONFIG": str(kube.kubeconfig),
        "IARNET_KUBERNETES__NAMESPACE_PER_APP": "true",
        "IARNET_BUILDS__REGISTRY": kube.registry,
        "IARNET_KUBERNETES__REGISTRY": f"{registry.address}/team",
        "IARNET_KUBERNETES__NODE_SELECTOR": json.dumps(first_node),
    }
    with run_node(tmp_path / "node", docker_url, **settings) as node:
        owned = f"--selector={OWNER_LABEL}={node.owner}"
        kube.delete_later("namespace", owned)
        node.ok("apps", "import", source.url, "--name", APP)
        assert f"iarnet admin registries set {registry.address}" in node.cli("plan", APP).err
        login = {"username": USERNAME, "password": PASSWORD}
        path = f"/api/v1/registries/{registry.address}"
        assert node.api("PUT", path, login | {"password": "wrong password"}).status_code == 400
        node.api("PUT", path, login).raise_for_status()
        assert f"iarnet admin registries set {registry.address} --pull-only" in node.cli("plan", APP).err
        assert f"can push to {registry.address}/team/" in node.api("PUT", path, login | {"pull_only": True}).text
        node.api("PUT", path, {"username": READER, "password": READER_PASSWORD, "pull_only": True}).raise_for_status()
        assert node.api("GET", "/api/v1/secrets").json()["names"] == []
        assert "this node has no Docker engine" in node.cli("plan", APP).err

        node.ok("providers", "create", "builder", docker_url, "--config-value", "gateway=false")
        node.ok("deploy", APP, "--set", f"web.placement.provider={LOCAL_CLUSTER_ID}")
        [pod] = kube.get("pods", "--all-namespaces", owned)["items"]
        assert pod["spec"]["containers"][0]["image"].startswith(f"{registry.address}/team/iarnet-{APP}@sha256:")
        assert read_version(node) == "first"
        [name] = (each["name"] for each in pod["spec"]["imagePullSecrets"])
        secret = kube.get("secret", name, f"--namespace={pod['metadata']['namespace']}")
        auth = json.loads(base64.b64decode(secret["data"][".dockerconfigjson"]))["auths"][registry.address]["auth"]
        username, _, password = base64.b64decode(auth).decode().partition(":")
        assert registry.request("GET", f"team/iarnet-{APP}/tags/list", (username, password)).status_code == 200
        assert registry.request("POST", f"team/iarnet-{APP}/blobs/uploads/", (username, password)).status_code == 401

        source.replace("Dockerfile", "first", "second").commit()
        node.ok("deploy", APP)
        assert read_version(node) == "second"
        node.ok("providers", "rm", "builder", "--yes")
        node.ok("rollback", APP)
        assert read_version(node) == "first"

        node.ok("providers", "create", "builder", docker_url, "--config-value", "gateway=false")
        node.ok("apps", "rm", APP, "--yes")
        forms = (PASSWORD.encode(), base64.b64encode(f"{USERNAME}:{PASSWORD}".encode()))
        files = [node.log, *(file for file in node.data.rglob("*") if file.is_file())]
        assert [file for file in files if any(form in file.read_bytes() for form in forms)] == []
