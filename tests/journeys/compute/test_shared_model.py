"""Two nodes serve one model. OpenAI's client calls it on a third, until one host dies and the other opts out."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import openai
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.inference.smol import OLLAMA_IMAGE, QUESTION, SMOL, download_model
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until

pytestmark = pytest.mark.timeout(1200)

WITHIN_S = 300
REQUEST: dict[str, Any] = {**QUESTION, "max_tokens": 8}


def test_model_is_shared_until_its_owners_are_gone(tmp_path: Path) -> None:
    weights, images = download_model(), (OLLAMA_IMAGE, HELPER_IMAGE)
    with create_cluster(tmp_path) as cluster:
        laptop = cluster.add_node()
        server = cluster.add_node_with_engine(None, images)
        behind_nat = cluster.internet.add_host_behind_nat()
        desktop = cluster.add_node_with_engine(behind_nat, images, IARNET_NETWORK__ADVERTISE_ADDR="none")
        start_network(laptop, server, desktop)
        for owner in (server, desktop):  # these hosts do not reach the hub
            owner.ok("models", "serve", str(weights), "--name", SMOL, timeout_s=WITHIN_S)
        prompt_tokens, completion_tokens = count_on_engine(desktop)
        laptop.ok("network", "trust", "add", server.name, desktop.name)
        key = laptop.ok("admin", "tokens", "create", "notebook", "--model", SMOL).out.strip()

        with connect(laptop, f"{laptop.url}/v1", key) as client:
            owners = ",".join(sorted((server.name, desktop.name)))
            until(lambda: list_models(client) == {SMOL: owners}, "both replicas are listed", WITHIN_S)
            answers = [ask(client)]
            while len(read_usage(laptop)) < 2 and len(answers) < 30:  # idle replicas are chosen at random
                answers.append(ask(client))
            assert read_usage(laptop).keys() == {server.name, desktop.name}

            server.kill_host()
            answers += [ask(client) for _ in range(4)]

            desktop.ok("network", "remote-access", "off")
            with pytest.raises(openai.APIStatusError, match="Remote access is off"):
                ask(client)
            until(lambda: list_models(client) == {}, "the model is no longer listed", WITHIN_S)

        assert all("Paris" in answer for answer in answers), answers
        metered, lent = read_usage(laptop), read_usage(desktop)
        assert metered[server.name] + metered[desktop.name] == Counter(
            requests=len(answers),
            prompt_tokens=len(answers) * prompt_tokens,
            completion_tokens=len(answers) * completion_tokens,
        )
        assert lent == {desktop.name: metered[desktop.name]}


@contextmanager
def connect(node: ClusterNode, url: str, key: str) -> Iterator[openai.OpenAI]:
    """Yield a client on a node's host. It does not retry, so that every failure shows."""
    with node.host.enter(), openai.OpenAI(base_url=url, api_key=key, max_retries=0, timeout=WITHIN_S) as client:
        yield client


def list_models(client: openai.OpenAI) -> dict[str, str]:
    return {model.id: model.owned_by.replace(" ", "") for model in client.models.list()}


def ask(client: openai.OpenAI) -> str:
    stream = client.chat.completions.create(model=SMOL, stream=True, **REQUEST)
    return "".join(chunk.choices[0].delta.content or "" for chunk in stream)


def count_on_engine(owner: ClusterNode) -> tuple[int, int]:
    """Send the request straight to Ollama, and return the prompt and completion tokens that it counts."""
    container = owner.engine.docker("ps", "--quiet", f"--filter=ancestor={OLLAMA_IMAGE}").strip()
    template = "--format={{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}"
    address = owner.engine.docker("inspect", template, container).split()[0]
    with connect(owner, f"http://{address}:11434/v1", "unused") as client:
        model = next(each.id for each in client.models.list() if each.id != "weights:latest")
        usage = client.chat.completions.create(model=model, **REQUEST).usage
    assert usage
    return usage.prompt_tokens, usage.completion_tokens


def read_usage(node: ClusterNode) -> dict[str, Counter[str]]:
    """Return the counts in the node's cost report by the model's owner."""
    rows = node.ok("--json", "admin", "costs", "ls", "--by", "model").json["models"]
    keys = ("requests", "estimated_requests", "prompt_tokens", "completion_tokens")
    return {row["owner"]: +Counter({key: row[key] for key in keys}) for row in rows}
