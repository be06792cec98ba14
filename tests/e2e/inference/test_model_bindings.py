"""Applications, tasks and claims that call models through their node."""

import json
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from iarnet.models.model_binding import MODELS_PORT, derive_router_address
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.inference.workloads import ASK, attach_engine, is_router_open, wait_for_model
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import create_cluster, start_nodes
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import example
from tests.support.providers.docker_engine import IMAGE

pytestmark = pytest.mark.timeout(600)

MODEL, ANSWER = "org/Tiny:1", "hello 1 2 3"
CLIENT = worker("web", stop_grace_period="0s")


@pytest.fixture(scope="module")
def engine() -> Iterator[FakeEngine]:
    with run_fake_engine([MODEL, "second", "unbound"], label="hello") as made:
        yield made


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, engine: FakeEngine) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        attach_engine(made, engine, "engine", MODEL)
        yield made


def run_script(node: NodeProcess, app: str, script: str) -> str:
    return node.ok("exec", "-a", app, "web", "--", "sh", "-c", script).out.strip()


def request(node: NodeProcess, key: str, path: str = "/v1/completions", model: str = MODEL) -> httpx.Response:
    """Send a request to the listener behind the gateway, as a container would."""
    url = f"http://{derive_router_address(node.owner)}:{MODELS_PORT}{path}"
    return HTTP.post(url, json={"model": model, "prompt": "hi"}, headers={"Authorization": f"Bearer {key}"})


def test_example_answers_through_its_binding(node: NodeProcess, repositories: Path) -> None:
    node.ok("deploy", example("chat", repositories).url, "-a", "bound-chat")
    url = httpx.URL(node.address("bound-chat")).join("/ask")
    assert HTTP.post(url, content="hi").status_code == 503
    assert "OPENAI_BASE_URL" in node.ok("resources", "bind", "-a", "bound-chat", MODEL).out
    assert HTTP.post(url, content="hi", timeout=60).text == ANSWER
    assert f"model: {MODEL}" in node.ok("apps", "export", "bound-chat").out

    instances = node.instances("bound-chat")
    node.kill()
    node.up()
    wait_for_model(node, MODEL)
    assert HTTP.post(url, content="hi", timeout=60).text == ANSWER
    assert node.instances("bound-chat") == instances
    node.ok("apps", "rm", "bound-chat", "--yes")
    until(lambda: not is_router_open(node), "the listener closes with its last client")


def test_keys_call_only_their_models_and_end_with_their_holders(
    node: NodeProcess, engine: FakeEngine, repositories: Path
) -> None:
    source = application(repositories / "keyed", CLIENT)
    manifest = (source.path / "iarnet.yaml").read_text()
    source.write("iarnet.yaml", manifest + "bindings: [{model: second, prefix: OTHER_}]\n").commit()
    node.ok("deploy", source.url)
    node.ok("services", "firewall", "deny-egress", "keyed")
    for name, reason in (("org/Missing", "models ls"), ("missing", "models ls"), ("engine", "several models")):
        assert reason in node.cli("resources", "bind", "-a", "keyed", name).err
    node.ok("resources", "bind", "-a", "keyed", MODEL)
    assert ANSWER in run_script(node, "keyed", ASK)
    listed = node.ok("--json", "resources", "bindings", "keyed").json["bindings"]
    assert {each["model"]: each["state"] for each in listed} == {MODEL: "active", "second": "active"}
    assert "iarnet-models" not in node.ok("--json", "apps", "ls").out

    key, other = run_script(node, "keyed", "echo $OPENAI_API_KEY $OTHER_OPENAI_API_KEY").split()
    assert [request(node, key, model=each).status_code for each in (MODEL, "second", "unbound")] == [200, 200, 403]
    assert request(node, key + "x").status_code == request(node, node.token).status_code == 401
    assert request(node, node.token, "/api/v1/tasks").status_code == 404
    assert node.api("GET", "/api/v1/apps", headers={"Authorization": f"Bearer {key}"}).status_code == 401
    assert key.rpartition(".")[2] not in node.log.read_text()

    # The generation cannot end by itself within the test, so its first token has passed without buffering.
    endless = json.dumps({"model": MODEL, "prompt": "hi", "stream": True, "max_tokens": 10**9})
    post = f"wget -qO- --header \"Authorization: Bearer $OPENAI_API_KEY\" --post-data '{endless}'"
    script = f"{post} $OPENAI_BASE_URL/completions 2>&1 | head -n 1"
    assert "hello" in run_script(node, "keyed", script)
    until(lambda: engine.read_counts()["cancelled"], "the generation is cancelled")

    claim = node.ok("--json", "claims", "create", "--cpu=0.1", "--model=unbound", IMAGE).json["id"]
    script = f"{ASK} && echo && echo $OPENAI_API_KEY"
    answer, claim_key = node.ok("claims", "exec", claim, "--", "sh", "-c", script).out.splitlines()
    assert ANSWER in answer
    assert [request(node, claim_key, model=each).status_code for each in ("unbound", MODEL)] == [200, 403]
    node.ok("claims", "stop", claim)
    assert request(node, claim_key, model="unbound").status_code == 401
    output = node.ok("run", "--cpu=0.1", f"--model={MODEL}", IMAGE, "sh", "-c", script).out
    assert (ANSWER in output, output.rstrip().endswith(".***")) == (True, True), output
    assert "models ls" in node.cli("run", "--model=missing", IMAGE, "true").err

    node.ok("resources", "unbind", "-a", "keyed", MODEL)
    assert (request(node, key).status_code, request(node, other).status_code) == (401, 403)
    assert run_script(node, "keyed", "echo ${OPENAI_API_KEY-none}") == "none"
    # A task keeps the listener open.
    task = node.ok("run", "--detach", "--cpu=0.1", "--model=second", IMAGE, "sleep", "600").out.strip()
    node.ok("apps", "rm", "keyed", "--yes")
    until(lambda: is_router_open(node), "the listener is open")
    assert request(node, other, model="second").status_code == 401
    node.ok("tasks", "stop", task)


@pytest.mark.parametrize("behind_nat", ["controller", "peer"])
def test_node_without_an_engine_serves_a_peers_model_across_nat(behind_nat: str, tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        public, private = cluster.internet.add_host(), cluster.internet.add_host_behind_nat()
        own, other = (private, public) if behind_nat == "controller" else (public, private)
        node = cluster.add_node(own, IARNET_GATEWAY__ENABLED="true")
        peer = cluster.add_node_with_engine(other, IARNET_SHARING__IMAGES=json.dumps([IMAGE]))
        start_nodes(node, peer)
        first, second = (peer, node) if behind_nat == "controller" else (node, peer)
        first.ok("network", "create")
        second.ok("network", "join", first.create_token(), "--timeout", "60s")
        with peer.host.enter(), run_fake_engine([MODEL], label="hello") as engine:
            attach_engine(peer, engine, "engine", MODEL)
            until(lambda: MODEL in node.ok("--json", "models", "ls").out, "the model is advertised")
            until(lambda: node.api("GET", f"/api/v1/providers/{peer.name}").is_success, "the provider is listed")
            node.ok("deploy", application(tmp_path / "far-chat", CLIENT).url)
            assert "network trust add" in node.cli("resources", "bind", "-a", "far-chat", MODEL).err
            node.ok("network", "trust", "add", peer.name)
            wait_for_model(node, MODEL)
            node.ok("resources", "bind", "-a", "far-chat", MODEL)
            assert ANSWER in run_script(node, "far-chat", ASK)

            node.kill()
            node.up()
            command = ("exec", "-a", "far-chat", "web", "--", "sh", "-c", ASK)
            until(lambda: ANSWER in node.cli(*command).out, "the path works after a restart")
            node.ok("resources", "unbind", "-a", "far-chat", MODEL)
            until(lambda: "iarnet-models" not in peer.ok("network", "leases", "ls").out, "the lease has ended")
