"""The official OpenAI client on a node without models, whose members serve one. `hidden` is behind NAT."""

from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any

import openai
import pytest

from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until

MODEL = "org/small"
PROMPT = "a-confidential-prompt"
ANSWER = "a-confidential-answer-of-"
CHAT: dict[str, Any] = {"model": MODEL, "messages": [{"role": "user", "content": PROMPT}]}


@dataclass(frozen=True)
class Network:
    nodes: dict[str, ClusterNode]
    engines: dict[str, FakeEngine]
    client: openai.OpenAI

    def ask(self) -> str:
        """Return the name of the node that answers."""
        answer = self.client.chat.completions.create(**CHAT, max_tokens=1)
        assert answer.model == MODEL
        return str(answer.choices[0].message.content).removeprefix(ANSWER)

    def open_stream(self, tokens: int, delay_s: float) -> Any:
        options = {"max_tokens": tokens, "metadata": {"delay_s": str(delay_s)}}
        return self.client.chat.completions.create(**CHAT | options, stream=True)

    def list_owners(self) -> list[str]:
        return [each.owned_by for each in self.client.models.list()]

    def count(self, name: str) -> int:
        total = 0
        for owner, engine in self.engines.items():
            with self.nodes[owner].host.enter():
                total += engine.read_counts()[name]
        return total


@pytest.fixture
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster, ExitStack() as stack:
        hidden_host = cluster.internet.add_host_behind_nat()
        nodes = {
            "caller": cluster.add_node(),
            "public": cluster.add_node(),
            "hidden": cluster.add_node(hidden_host, "none", IARNET_NETWORK__ADVERTISE_ADDR="none"),
        }
        for name, node in nodes.items():
            node.name, node.extra["IARNET_LOGGING__LEVEL"] = name, "debug"
        start_network(*nodes.values())
        engines = {}
        for name in ("public", "hidden"):
            with nodes[name].host.enter():
                engines[name] = stack.enter_context(run_fake_engine([MODEL], label=ANSWER + name))
            nodes[name].ok("models", "attach", engines[name].url)
        caller = nodes["caller"]
        stack.enter_context(caller.host.enter())
        client = openai.OpenAI(base_url=f"{caller.url}/v1", api_key=caller.token, max_retries=0, timeout=90)
        yield Network(nodes, engines, stack.enter_context(client))


def test_members_models_are_called_through_one_endpoint(network: Network) -> None:
    check_trust(network)
    check_balancing_and_cancellation(network)
    check_long_responses(network)
    check_failover(network)

    network.nodes["hidden"].ok("network", "remote-access", "off")
    with pytest.raises(openai.APIStatusError, match="Remote access is off on the node hidden"):
        network.ask()
    until(lambda: network.list_owners() in ([], ["public"]), "the model of hidden is not listed")

    for node in network.nodes.values():
        assert "request" in node.log.read_text()
        for path in (each for each in node.directory.rglob("*") if each.is_file()):
            with suppress(FileNotFoundError):
                assert b"a-confidential" not in path.read_bytes(), path


def check_trust(network: Network) -> None:
    def is_refused_for_both() -> bool:
        with pytest.raises((openai.NotFoundError, openai.PermissionDeniedError)) as raised:
            network.ask()
        return all(f"iarnet network trust add {name}" in raised.value.message for name in network.engines)

    requests = network.count("requests")
    until(is_refused_for_both, "both owners are known, and not trusted")
    assert (network.list_owners(), network.count("requests")) == ([], requests)
    network.nodes["caller"].ok("network", "trust", "add", "hidden")
    assert {network.ask() for _ in range(8)} == {"hidden"}
    network.nodes["caller"].ok("network", "trust", "add", "public")
    assert network.list_owners() == ["hidden, public"]


def check_balancing_and_cancellation(network: Network) -> None:
    with network.open_stream(10**6, 0.1) as stream:
        busy = next(stream).choices[0].delta.content.removeprefix(ANSWER)
        assert {network.ask() for _ in range(8)} == network.engines.keys() - {busy}
    until(lambda: network.count("cancelled") == 1, "the stream is cancelled")
    with pytest.raises(openai.APITimeoutError):
        network.client.chat.completions.create(**CHAT, metadata={"delay_s": "600"}, timeout=3)
    until(lambda: network.count("cancelled") == 2, "the request is cancelled")


def check_long_responses(network: Network) -> None:
    """One stream is active for longer than any timeout of 30 s, while another awaits its first token for as long."""
    with network.open_stream(35, 1) as active, network.open_stream(1, 33) as late:
        assert [len(list(each)) for each in (active, late)] == [36, 2]


def check_failover(network: Network) -> None:
    with ExitStack() as stack:
        streams: dict[str, list[Any]] = {"public": [], "hidden": []}
        for _ in range(4):
            stream = stack.enter_context(network.open_stream(10**6, 0.1))
            streams[next(stream).choices[0].delta.content.removeprefix(ANSWER)].append(stream)
        # With fewer open requests, the host that is off gets the next one.
        streams["public"].pop().close()
        until(lambda: network.count("open") == 3, "a stream is cancelled")
        network.nodes["public"].host.power_off()
        assert [network.ask() for _ in range(6)] == ["hidden"] * 6
        with pytest.raises(openai.APIError, match="connection to the node public was lost"):
            list(streams["public"][0])
