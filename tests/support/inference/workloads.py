"""Helpers for tests of applications and tasks that are bound to models."""

import socket

from iarnet.models.model_binding import MODELS_PORT, derive_router_address
from tests.support.inference.fake_engine import FakeEngine
from tests.support.node.harness import NodeProcess, until

ASK = r"""wget -qO- --header "Authorization: Bearer $OPENAI_API_KEY" --header "Content-Type: application/json" \
--post-data "{\"model\": \"$OPENAI_MODEL\", \"prompt\": \"hi\"}" "$OPENAI_BASE_URL/completions" """
"""A BusyBox script that prints the answer of the bound model."""


def attach_engine(node: NodeProcess, engine: FakeEngine, name: str, model: str) -> None:
    """Attach a server, and wait until one of its models can be called."""
    node.ok("models", "attach", engine.url, "--name", name)
    wait_for_model(node, model)


def wait_for_model(node: NodeProcess, model: str) -> None:
    """Wait until a node can call a model."""
    until(lambda: node.api("GET", f"/v1/models/{model}").is_success, f"{model} is ready")


def is_router_open(node: NodeProcess) -> bool:
    """Return whether a node on the calling thread's host listens for the requests of workloads."""
    with socket.socket() as probe:
        return probe.connect_ex((derive_router_address(node.owner), MODELS_PORT)) == 0
