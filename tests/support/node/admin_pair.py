"""Two admin nodes: a controller without an engine, and a node that runs its applications."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.support.node.harness import NodeProcess, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE, sweeping_client


@contextmanager
def run_admin_pair(directory: Path, docker_url: str) -> Iterator[tuple[NodeProcess, NodeProcess]]:
    """Yield the controller and the other node, once the controller can deploy."""
    with ExitStack() as stack:

        def start(name: str, host: str, **extra: str) -> NodeProcess:
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {key: find_free_address() for key in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            (directory / name).mkdir()
            node = NodeProcess(directory / name, host, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        def list_active_providers() -> list[str]:
            states = controller.api("GET", "/api/v1/providers").json()["providers"]
            return [state["info"]["id"] for state in states if state["status"] == "active"]

        controller = start("controller", "none")
        controller.ok("network", "create")
        token = controller.ok("--json", "network", "tokens", "create", "--admin").json["token"]
        other = start("other", docker_url, IARNET_NETWORK__JOIN_TOKEN=token, IARNET_SHARING__IMAGES=IMAGE)
        until(lambda: other.name in list_active_providers(), "the controller sees the other node's provider")
        yield controller, other
