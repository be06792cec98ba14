"""Tokens are metered on the caller's node and on the owner, and limited by keys, quotas and sharing settings."""

import csv
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

import httpx
import openai
import pytest

from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until

MODEL, OTHER_MODEL = "org/small", "org/large"
CHAT: dict[str, Any] = {"model": MODEL, "messages": [{"role": "user", "content": "one two three"}]}
COUNTS = ("requests", "prompt_tokens", "completion_tokens")
MEMBER_TOKENS_PER_MINUTE = 1000


@dataclass(frozen=True)
class Network:
    caller: ClusterNode
    owner: ClusterNode
    engine: FakeEngine
    key: str

    def connect(self) -> openai.OpenAI:
        return openai.OpenAI(base_url=f"{self.caller.url}/v1", api_key=self.key, max_retries=0, timeout=60)

    def request(self, method: str, path: str, token: str) -> httpx.Response:
        headers = {"Authorization": f"Bearer {token}"}
        return httpx.request(method, f"{self.caller.url}{path}", headers=headers, timeout=60, trust_env=False)

    def wait_for_model(self) -> None:
        with self.connect() as client:
            until(lambda: [each.id for each in client.models.list()] == [MODEL], "the key's model is listed")

    def read_engine_counts(self) -> Counter[str]:
        with self.owner.host.enter():
            return self.engine.read_counts()


@pytest.fixture
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster, ExitStack() as stack:
        caller = cluster.add_node()
        owner = cluster.add_node(IARNET_SHARING__TOKENS_PER_MINUTE=str(MEMBER_TOKENS_PER_MINUTE))
        caller.name, owner.name = "caller", "owner"
        start_network(caller, owner)
        with owner.host.enter():
            engine = stack.enter_context(run_fake_engine([MODEL, OTHER_MODEL]))
        owner.ok("models", "attach", engine.url)
        caller.ok("network", "trust", "add", "owner")
        caller.ok("admin", "projects", "create", "lab")
        key = caller.ok("admin", "tokens", "create", "notebook", "--model", MODEL, "--project", "lab").out.strip()
        stack.enter_context(caller.host.enter())
        yield Network(caller, owner, engine, key)


def test_tokens_are_metered_and_limited(network: Network) -> None:
    network.wait_for_model()
    check_key(network)
    check_counts(network)
    check_limits(network)


def check_key(network: Network) -> None:
    with network.connect() as client, pytest.raises(openai.PermissionDeniedError, match="may not call"):
        client.chat.completions.create(**CHAT | {"model": OTHER_MODEL})
    routes = ("GET /api/v1/models", "GET /api/auth/me", "POST /api/v1/tokens", "POST /graphql", "GET /metrics")
    for method, path in map(str.split, routes):
        assert network.request(method, path, network.key).status_code == 403, path


def check_counts(network: Network) -> None:
    caller, owner, checks = network.caller, network.owner, network.read_engine_counts()
    with network.connect() as client:
        client.chat.completions.create(**CHAT, max_tokens=5)
        list(client.chat.completions.create(**CHAT, max_tokens=7, stream=True))
        client.post("/completions", body={"model": MODEL, "prompt": "one two", "max_tokens": 11}, cast_to=object)
        client.embeddings.create(model=MODEL, input="one")
    answered = network.read_engine_counts() - checks
    counts = {name: answered[name] for name in COUNTS}
    assert [*counts.values()] == [4, 9, 23]
    expected = {"model": MODEL, "owner": "owner", "estimated_requests": 0, **counts}
    own, lent = expected | {"project": "lab", "member": None}, expected | {"project": None, "member": "caller"}
    assert network.request("GET", "/api/v1/costs?by=model", caller.token).json()["models"] == [own]
    assert network.request("GET", "/api/v1/costs?by=model&project=default", caller.token).json()["models"] == []
    metrics = network.request("GET", "/metrics", caller.token).text
    labels = f'kind="completion",member="",model="{MODEL}",owner="owner",project="lab"'
    assert f"iarnet_model_tokens_total{{{labels}}} 23.0" in metrics

    for node in (caller, owner):
        node.down()
    start_nodes(caller, owner)
    network.wait_for_model()
    for node, usage in ((caller, own), (owner, lent)):
        assert node.ok("admin", "costs", "ls", "--by", "model", "--json").json["models"] == [usage]
    assert owner.ok("models", "show", MODEL, "--json").json["usage"] == [lent]
    assert "lab" in caller.ok("models", "show", MODEL).out
    assert "lab" in caller.ok("admin", "costs", "ls", "--by", "model").out
    (row,) = csv.DictReader(owner.ok("admin", "costs", "export", "--by", "model").out.splitlines())
    assert (row["member"], row["completion_tokens"]) == ("caller", "23")


def check_limits(network: Network) -> None:
    with network.connect() as client:

        def read_retry_after_s(message: str) -> int:
            with pytest.raises(openai.RateLimitError, match=message) as raised:
                client.chat.completions.create(**CHAT)
            return int(raised.value.response.headers["Retry-After"])

        quota = network.caller.ok("admin", "quotas", "set", "lab", "--tokens-per-minute", "10")
        assert "10 tokens per minute" in quota.out
        client.chat.completions.create(**CHAT, max_tokens=97)
        assert 60 < read_retry_after_s("Project lab has reached its limit of 10 tokens per minute") <= 546
        network.caller.ok("admin", "quotas", "rm", "lab")
        client.chat.completions.create(**CHAT, max_tokens=10 * MEMBER_TOKENS_PER_MINUTE)
        assert 60 < read_retry_after_s("owner limits each member to 1000 tokens per minute") <= 547
