"""Real models on real engines: Ollama and llama.cpp, in substitute images."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.data.test_named_volumes import run_network
from tests.support.inference.fake_hub import FakeHub, run_fake_hub
from tests.support.inference.smol import OLLAMA_IMAGE, QUESTION, SMOL, convert_to_gguf, download_model
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import run_cluster_node
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(900)

SMALL = ("--set", "context_length=512", "--set", "parallel=1")
GGUF_FILE = "smol-F16.gguf"


@pytest.fixture(scope="module")
def mirror(docker_url: str) -> Iterator[FakeHub]:
    """A hub with a GGUF file, which the public one may not offer to the test machine."""
    with run_fake_hub({"org/Smol-GGUF": {GGUF_FILE: convert_to_gguf(docker_url).read_bytes()}}) as hub:
        yield hub


@pytest.fixture(scope="module")
def mirrored(tmp_path_factory: pytest.TempPathFactory, docker_url: str, mirror: FakeHub) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, HF_ENDPOINT=mirror.url) as node:
        yield node


def serve(node: NodeProcess, *words: str) -> Any:
    return json.loads(node.ok("--json", "models", "serve", *words, timeout_s=600).out)


def require_paris(node: NodeProcess, model: str) -> None:
    response = node.api("POST", "/v1/chat/completions", {"model": model, "max_tokens": 12, **QUESTION})
    assert response.status_code == 200, response.text
    assert "Paris" in response.json()["choices"][0]["message"]["content"]


def read_error(node: NodeProcess, *words: str) -> str:
    done = node.cli(*words, timeout_s=600)
    assert done.code, done.out
    return " ".join(done.err.split())


def list_servers(node: NodeProcess) -> list[str]:
    return [each["id"] for each in node.api("GET", "/api/v1/resources").json()["resources"]]


def test_ollama_serves_a_model_from_the_hub(running: NodeProcess) -> None:
    assert "fits on no provider" in read_error(running, "models", "serve", SMOL, "--set", "memory=1Pi")
    assert "needs a model" in read_error(running, "resources", "create", "ollama", "empty")
    assert list_servers(running) == []

    done = running.ok("models", "serve", SMOL, *SMALL, timeout_s=600)
    assert ("with ollama" in done.err, "downloading the weights: " in done.err) == (True, True), done.err
    require_paris(running, SMOL)
    limited = running.api("POST", "/v1/chat/completions", {"model": SMOL, "max_completion_tokens": 3, **QUESTION})
    assert limited.json()["usage"]["completion_tokens"] == 3
    assert "already has a server" in read_error(running, "models", "serve", SMOL)

    (server,) = list_servers(running)
    running.ok("resources", "set", server, "--set", "context_length=256")
    until(lambda: running.api("GET", f"/api/v1/models/{SMOL}").json()["status"] == "ready", "it is ready again")
    require_paris(running, SMOL)
    running.ok("models", "rm", SMOL, "--yes")
    running.ok("volumes", "rm", f"{server}/server/data", "--yes")
    assert list_servers(running) == []


def test_llama_cpp_resumes_its_download_and_reuses_the_weights(mirrored: NodeProcess, mirror: FakeHub) -> None:
    mirror.token = "hf_open"
    assert "is gated" in read_error(mirrored, "models", "serve", "org/Smol-GGUF")
    mirrored.api("PUT", "/api/v1/secrets/hub-token", {"value": mirror.token}).raise_for_status()
    words = ("org/Smol-GGUF:F16", "--name", "smol", "--token-secret", "hub-token", *SMALL)
    started = serve(mirrored, *words, "--detach")
    mirror.cut_after = 100 << 20
    until(lambda: mirrored.api("GET", "/api/v1/models/smol").json().get("status") == "ready", "it is ready", 300)
    assert started["type"] == "llama-cpp"
    assert 0 < mirror.downloads[-1][1] <= 100 << 20
    require_paris(mirrored, "smol")

    mirrored.ok("models", "rm", "smol", "--yes")
    mirror.downloads.clear()
    assert serve(mirrored, *words)["id"] == started["id"]
    assert mirror.downloads == [(GGUF_FILE, 0)], "only the header is read again"
    require_paris(mirrored, "smol")
    mirrored.ok("models", "rm", "smol", "--yes", "--delete-data")
    assert mirrored.api("GET", "/api/v1/volumes").json()["volumes"] == []


def test_embedding_model_is_served_from_a_directory_of_links(running: NodeProcess, tmp_path: Path) -> None:
    source, linked = download_model("sentence-transformers/all-MiniLM-L6-v2"), tmp_path / "mini"
    shutil.copytree(source, linked, copy_function=lambda original, link: Path(link).symlink_to(original))
    (linked / "modeling.py").write_text("raise SystemExit")
    server = serve(running, str(linked))
    response = running.api("POST", "/v1/embeddings", {"model": "mini", "input": "Paris"})
    assert len(response.json()["data"][0]["embedding"]) == 384
    listed = running.api("GET", f"/api/v1/volumes/{server['id']}/server/data/files?path=weights").json()["files"]
    assert {each["name"] for each in listed} == {each.name for each in source.iterdir()}
    running.ok("models", "rm", "mini", "--yes", "--delete-data")


def test_model_that_does_not_load_leaves_no_server(running: NodeProcess, docker_url: str, tmp_path: Path) -> None:
    with convert_to_gguf(docker_url).open("rb") as file:
        (tmp_path / "cut.gguf").write_bytes(file.read(4 << 20))
    error = read_error(running, "models", "serve", str(tmp_path / "cut.gguf"))
    assert ("not within the file bounds" in error, "The server was removed" in error) == (True, True), error
    assert list_servers(running) == []


def test_cancelled_upload_leaves_no_server(running: NodeProcess) -> None:
    files = [{"path": "m.gguf", "size_bytes": 1, "checksum": "0" * 64}]
    body = {"source": "abandoned", "upload": {"files": files}, "config": {"context_length": 16}}
    started = running.api("POST", "/api/v1/models", body).json()
    path = f"/api/v1/resources/{started['id']}"
    until(lambda: running.api("GET", path).json()["preparation"]["step"] == "uploading", "it waits for its files")
    running.ok("deployments", "cancel", started["id"])
    until(lambda: list_servers(running) == [], "the server is removed")
    assert running.api("GET", f"/api/v1/apps/{started['id']}").status_code == 404


def test_second_server_is_a_replica_on_a_trusted_peer(docker_url: str, tmp_path: Path) -> None:
    words = (str(convert_to_gguf(docker_url)), "--name", "smol", *SMALL)
    with run_network(tmp_path) as (node, peer):
        first = serve(node, *words, "--engine", "ollama")
        assert first["provider_id"] == "local-docker"
        assert "network trust add" in read_error(node, "models", "serve", *words)
        node.ok("network", "trust", "add", peer.name)
        serve(node, *words)
        replicas = node.api("GET", "/api/v1/models/smol").json()["replicas"]
        assert [each["status"] for each in replicas] == ["ready", "ready"]
        assert len({each["provider"] for each in replicas}) == 2
        node.ok("models", "rm", first["id"], "--yes", "--delete-data")
        require_paris(node, "smol")
        node.ok("models", "rm", "smol", "--yes", "--delete-data")


def test_ollama_serves_a_directory_on_kubernetes(kube: KubernetesCluster, tmp_path: Path) -> None:
    for image in (OLLAMA_IMAGE, HELPER_IMAGE):
        kube.push_image(image)
    with run_cluster_node(tmp_path / "node", kube) as node:
        server = serve(node, str(download_model()), "--name", "smol", *SMALL)
        assert server["status"] == "ready"
        require_paris(node, "smol")
        node.ok("models", "rm", "smol", "--yes", "--delete-data")
