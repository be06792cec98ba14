"""Two nodes with realistic applications and traffic, for screenshots. See README.md in this directory."""

import argparse
import itertools
import math
import shutil
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import ThreadingHTTPServer
from pathlib import Path

import httpx

from tests.integration.sources.test_git import GitHandler, GitHttpServer
from tests.support.console.browser import run_setup
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.node.repository import example
from tests.support.node.tasks import describe_script, submit
from tests.support.ports import find_free_address, find_free_port
from tests.support.providers.docker_engine import engine_url

MAIN_NODE, PEER_NODE = "lab-1", "lab-2"
_LIFETIME_S = 3600
_BUILD_TIMEOUT_S = 900
_BROKEN_SCRIPT = """echo "billing 2.4.1: loading the configuration"
echo "connected to the ledger"
printf '\\033[31mfatal\\033[0m: PAYMENT_GATEWAY_URL is not set\\n' >&2
exit 3
"""


class NamedNode(NodeProcess):
    """A node that has the name of its directory."""

    def __init__(self, directory: Path, docker_url: str, extra: dict[str, str]) -> None:
        super().__init__(directory, docker_url, name=directory.name, extra=extra)


@contextmanager
def serve_repositories(root: Path) -> Iterator[str]:
    """Serve the repositories below `root` on loopback and yield the base URL, so that no page shows a local path."""
    handler = type("Handler", (GitHandler,), {"git_server": GitHttpServer(root)})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as http_server:
        threading.Thread(target=http_server.serve_forever, daemon=True).start()
        yield f"http://localhost:{http_server.server_address[1]}"
        http_server.shutdown()


@contextmanager
def run_demo_node(directory: Path) -> Iterator[NodeProcess]:
    """Run a node that accepts peers and domains on free loopback ports."""
    settings = {key: find_free_address() for key in ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")}
    settings |= {f"IARNET_GATEWAY__{key}_PORT": str(find_free_port()) for key in ("HTTP", "HTTPS")}
    settings |= {"IARNET_GIT__ALLOW_HTTP": "true", "IARNET_GIT__ALLOW_PRIVATE_HOSTS": "true"}
    with run_node(directory, engine_url(), kind=NamedNode, **settings) as node:
        yield node


def run_command(node: NodeProcess, *words: str) -> None:
    """Run a CLI command that must succeed, and print it as progress."""
    print("iarnet", *words[:3], flush=True)
    node.ok(*words, timeout_s=_BUILD_TIMEOUT_S)


def deploy_shop(node: NodeProcess, repositories: Path, base_url: str) -> None:
    """Deploy two revisions of the example shop, with variables and domains, and leave an import unfinished."""
    shop = example("shop", repositories)
    run_command(node, "deploy", f"{base_url}/shop")
    run_command(node, "apps", "set", "shop", "--description", "Storefront, order API and fulfillment worker")
    shop.replace("api/main.py", 'title="Shop"', 'title="Shop", version="1.1.0"').commit("api: report the version")
    changes = ("--set", "web.replicas=2", "--set", "api.env.LOG_LEVEL=info", "--set", "web.env.CURRENCY=EUR")
    run_command(node, "deploy", "shop", *changes)
    run_command(node, "domains", "create", "-a", "shop", "shop.acme.internal", "web")
    run_command(node, "domains", "create", "-a", "shop", "api.acme.internal", "api")
    run_command(node, "apps", "import", f"{base_url}/shop", "--name", "shop-staging")


def deploy_small_applications(node: NodeProcess, repositories: Path, base_url: str) -> None:
    """Deploy a running, a stopped and a failed application."""
    application(repositories / "handbook", server(schedules='{reindex: {cron: "0 3 * * *", command: echo done}}'))
    application(repositories / "newsletter", worker("sender"))
    broken = server("api", "sh /api.sh", needs="[ledger]", publish="false")
    image = next(line for line in broken[1].splitlines() if "image:" in line).strip()
    application(
        repositories / "billing",
        worker("ledger"),
        (broken[0], broken[1].replace(image, "build: .")),
        server("web", needs="[api]"),
        **{"Dockerfile": f"FROM {image.removeprefix('image: ')}\nCOPY api.sh /\n", "api.sh": _BROKEN_SCRIPT},
    )
    for name, description in (("handbook", "The team's handbook"), ("newsletter", "Sends the weekly digest")):
        run_command(node, "deploy", f"{base_url}/{name}")
        run_command(node, "apps", "set", name, "--description", description)
    run_command(node, "env", "set", "-a", "handbook", "SEARCH_API_KEY=example-value", "--sensitive")
    run_command(node, "apps", "stop", "newsletter")
    assert node.cli("deploy", f"{base_url}/billing").code != 0
    run_command(node, "apps", "set", "billing", "--description", "Invoices and payment reminders")


def add_database_and_rollout(node: NodeProcess) -> None:
    """Bind a store to the handbook, back up all data, and leave a rollout of the handbook open."""
    run_command(node, "resources", "create", "redis", "sessions")
    run_command(node, "resources", "bind", "-a", "handbook", "sessions")
    run_command(node, "backups", "create", "sessions")
    run_command(node, "backups", "create", "shop")
    run_command(node, "deploy", "handbook", "--set", "web.rollout.strategy=blue-green", "--set", "web.env.THEME=dark")


def add_peer(node: NodeProcess, peer: NodeProcess, repositories: Path, base_url: str) -> None:
    """Create a network of both nodes, and deploy an application on the peer."""
    run_command(node, "network", "create")
    peer.ok("network", "join", node.api("POST", "/api/v1/network/tokens", {}).raise_for_status().json()["token"])
    application(repositories / "reports", worker("renderer", placement=f"{{provider: {peer.name}}}"))
    run_command(node, "deploy", f"{base_url}/reports")
    run_command(node, "apps", "set", "reports", "--description", "Renders the nightly sales reports")


def submit_tasks(node: NodeProcess) -> None:
    """Submit tasks that succeed, fail, keep running and wait, and a claim."""
    submit(
        node,
        describe_script("echo 12 tables copied", name="backup"),
        describe_script("echo 'orders.csv: no such file' >&2; exit 2", name="import-orders", retries=1),
        describe_script("echo rendering; sleep 3600", name="render", count=2, timeout_s=0),
        describe_script("echo published", name="publish", depends_on=["render"]),
    )
    claim = {"spec": {"container": describe_script("sleep 3600", name="notebook")}}
    node.api("POST", "/api/v1/claims", claim).raise_for_status()


def send_traffic(address: str, stopped: threading.Event) -> None:
    """Send a few requests per second to the shop, at a varying rate, until `stopped` is set."""
    for path in itertools.cycle(("/", "/api/products", "/api/orders", "/status")):
        with suppress(httpx.HTTPError):
            HTTP.get(address + path)
        if stopped.wait(0.6 + 0.3 * math.sin(time.monotonic() / 40)):
            return


def main() -> None:
    """Run the nodes until Ctrl-C or SIGTERM, for at most an hour, and then remove everything."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="a new directory for the nodes and repositories")
    directory = parser.parse_args().directory.resolve()
    repositories = directory / "git" / "acme"
    directory.mkdir()
    repositories.mkdir(parents=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    run_setup("build")
    stopped = threading.Event()
    try:
        with serve_repositories(repositories.parent) as host, run_demo_node(directory / MAIN_NODE) as node:
            deploy_shop(node, repositories, f"{host}/acme")
            threading.Thread(target=send_traffic, args=(node.address("shop", "web"), stopped), daemon=True).start()
            deploy_small_applications(node, repositories, f"{host}/acme")
            add_database_and_rollout(node)
            submit_tasks(node)
            with run_demo_node(directory / PEER_NODE) as peer:
                add_peer(node, peer, repositories, f"{host}/acme")
                print(f"Ready: {node.url}/ui/#token={node.token}", flush=True)
                stopped.wait(_LIFETIME_S)
    finally:
        stopped.set()
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    main()
