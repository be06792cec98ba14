"""Firewall rules and bandwidth limits with real containers, on hosts in network namespaces of their own.

`hub` is the controller with a local engine, `hidden` a peer behind NAT, and `box` a remote engine. Rules admit the
host `office` and not `stranger`.
"""

import json
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import httpx
import psutil
import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.e2e.providers.test_remote_provider import list_providers
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, wait_for_statuses
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.providers.docker_engine import IMAGE
from tools.cluster.engines import Engine, create_engine, ensure_template
from tools.cluster.hosts import ClusterError, run_program

HTTP_PORT, SERVICE_PORT = 8088, 9099
BLOCKED_TIMEOUT_S = 1
LIMIT_BYTES_PER_S = 1_000_000
ECHO = (
    "perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort, 5353, Proto, q(udp)); "
    "$s->send($m) while $s->recv($m, 99)'"
)
BLOB = "sh -c 'mkdir /tmp/p; head -c 300000 /dev/zero > /tmp/p/index.html; exec httpd -f -p 8080 -h /tmp/p'"


@dataclass(frozen=True)
class Sites:
    hub: ClusterNode
    hidden: ClusterNode
    box: Engine
    office: Host
    stranger: Host

    def get_engine(self, provider: str) -> Engine:
        return {"local-docker": self.hub.engine, "hidden": self.hidden.engine, "box": self.box}[provider]


class OkHandler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(bytes(300_000) if self.path == "/blob" else b"ok\n")

    def log_message(self, *_: Any) -> None:
        pass


@contextmanager
def serve_http(host: Host) -> Iterator[None]:
    """Listen on all addresses of a host, as its SSH server would."""
    with host.enter():
        listener = ThreadingHTTPServer(("0.0.0.0", SERVICE_PORT), OkHandler)
    with listener:
        Thread(target=listener.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            listener.shutdown()


@pytest.fixture(scope="module")
def sites(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Sites]:
    images = (IMAGE, DEFAULT_BASE_IMAGE)
    with (
        create_cluster(tmp_path_factory.mktemp("nodes")) as cluster,
        create_engine(box := cluster.internet.add_host(), ensure_template(docker_url, images)) as engine,
        serve_http(office := cluster.internet.add_host()),
    ):
        engine.options = [f"--host=tcp://{box.ip}:2375", "--tls=false"]
        engine.start()
        hub = cluster.add_node_with_engine(None, images, IARNET_GATEWAY__HTTP_PORT=str(HTTP_PORT))
        behind_nat = cluster.internet.add_host_behind_nat()
        hidden = cluster.add_node_with_engine(behind_nat, images, IARNET_SHARING__IMAGES="*")
        hub.name, hidden.name = "hub", "hidden"
        start_network(hub, hidden)
        engine.wait_until_up()
        hub.ok("providers", "create", "box", f"tcp://{box.ip}:2375", "--config-value", "insecure=true")
        yield Sites(hub, hidden, engine, office, cluster.internet.add_host())


@pytest.fixture(autouse=True)
def _wait_for_providers(sites: Sites) -> None:
    """Wait until the peer has dialed the hub, which the previous test may have restarted."""

    def list_active() -> set[str]:
        return {id for id, state in list_providers(sites.hub).items() if state["status"] == "active"}

    wait_for_statuses(sites.hub, {"hidden": "alive"})
    until(lambda: list_active() == {"local-docker", "hidden", "box"}, "all providers are active")


def place(provider: str) -> dict[str, str]:
    return {"placement": f"{{provider: {provider}}}", "stop_grace_period": "0s"}


def build_echo(provider: str) -> tuple[str, str]:
    keys = {"image": DEFAULT_BASE_IMAGE, "ports": "[5353/udp]", "publish": "true"}
    return worker("echo", json.dumps(ECHO), **keys, **place(provider))


def find_addresses(hub: ClusterNode, app: str) -> dict[str, tuple[str, int]]:
    components = hub.api("GET", f"/api/v1/apps/{app}").json()["components"]
    found = {each["name"]: each["addresses"][0].rpartition("/")[2] for each in components if each["addresses"]}
    hosts = {name: address.partition(":") for name, address in found.items()}
    return {name: (host.replace("localhost", hub.host.ip), int(port)) for name, (host, _, port) in hosts.items()}


def fetch_status(client: Host, address: tuple[str, int], domain: str = "any") -> int:
    """Return the HTTP status, or 0 without a response."""
    with client.enter(), suppress(httpx.TransportError):
        url = f"http://{address[0]}:{address[1]}"
        return httpx.get(url, headers={"host": domain}, trust_env=False, timeout=10).status_code
    return 0


def is_echoed(client: Host, address: tuple[str, int]) -> bool:
    with client.enter(), socket.socket(type=socket.SOCK_DGRAM) as datagrams, suppress(TimeoutError):
        datagrams.settimeout(BLOCKED_TIMEOUT_S)
        datagrams.sendto(b"hello", address)
        return datagrams.recv(99) == b"hello"
    return False


def find_container(engine: Engine, app: str, component: str) -> str:
    labels = (f"--filter=label=iarnet.app={app}", f"--filter=label=iarnet.component={component}")
    return engine.docker("ps", "--quiet", *labels).strip()


def can_fetch(engine: Engine, app: str, component: str, address: str) -> bool:
    """Return whether an instance gets the response `ok` from an address."""
    script = f'timeout {BLOCKED_TIMEOUT_S} wget -qO- "$0" 2>&1; true'
    container = until(lambda: find_container(engine, app, component), f"{component} runs")
    return engine.docker("exec", container, "sh", "-c", script, f"http://{address}").strip() == "ok"


def list_states(hub: ClusterNode, app: str) -> list[str]:
    return [rule["state"] for rule in hub.ok("services", "firewall", "ls", app, "--json").json["rules"]]


def restart_node(hub: ClusterNode) -> None:
    """Kill the node and its Envoy, and start them again. The containers keep running."""
    hub.kill()
    for process in map(psutil.Process, hub.host.list_processes()):
        with suppress(psutil.NoSuchProcess):
            if process.name() == "envoy":
                process.kill()
    hub.up()


@pytest.mark.parametrize("provider", ["local-docker", "hidden", "box"])
def test_restriction_covers_every_protocol_and_domain(sites: Sites, tmp_path: Path, provider: str) -> None:
    """`hidden` is published through the hub, which is its entry provider."""
    hub, app = sites.hub, f"guarded-{provider}"
    components = server(**place(provider)), server("raw", ports="[8080/tcp]", **place(provider)), build_echo(provider)
    hub.ok("deploy", application(tmp_path / app, *components).url, "--name", app)
    hub.ok("domains", "create", "-a", app, domain := f"{app}.example.org", "web", "--http-only")
    addresses = find_addresses(hub, app)
    ingress = (addresses["web"][0], HTTP_PORT)

    def probe(client: Host) -> tuple[int, int, int, bool]:
        statuses = fetch_status(client, addresses["web"]), fetch_status(client, addresses["raw"])
        return *statuses, fetch_status(client, ingress, domain), is_echoed(client, addresses["echo"])

    def assert_restricted() -> None:
        until(lambda: probe(sites.office) == (200, 200, 200, True), "the office is admitted")
        assert probe(sites.stranger) == (0, 0, 403, False)

    until(lambda: probe(sites.stranger) == (200, 200, 200, True), "everyone is admitted")
    assert "(enforced)" in hub.ok("services", "firewall", "restrict", app, "--source", sites.office.ip).out
    assert_restricted()
    if provider == "hidden":  # the owner's own listener, which only its side of the NAT reaches
        first, last = sites.hidden.environment["IARNET_DOCKER__PUBLISH_PORTS"].split("-")
        listing = sites.hidden.host.run("ss", "-Hltn", f"src 0.0.0.0 and sport ge {first} and sport le {last}")
        ports = {int(line.split()[3].rpartition(":")[2]) for line in listing.splitlines()}
        assert [fetch_status(sites.hidden.host, ("127.0.0.1", port)) for port in ports] == [0, 0]
    if provider == "local-docker":
        hub.ok("deploy", app, "--set=web.env.VERSION=2")
        restart_node(hub)
        assert_restricted()
    hub.ok("services", "firewall", "rm", "-a", app, "restrict-sources", "--yes")
    until(lambda: probe(sites.stranger) == (200, 200, 200, True), "everyone is admitted again")
    hub.ok("apps", "rm", app, "--yes")


@pytest.mark.parametrize("provider", ["local-docker", "hidden", "box"])
def test_denied_egress_leaves_components_and_published_ports(sites: Sites, tmp_path: Path, provider: str) -> None:
    hub, engine, app = sites.hub, sites.get_engine(provider), f"sealed-{provider}"
    components = server(**place(provider)), worker("client", **place(provider)), build_echo(provider)
    hub.ok("deploy", application(tmp_path / app, *components).url, "--name", app)
    outside = [
        f"{host}:{SERVICE_PORT}" for host in (sites.office.ip, engine.host.ip, "gateway.iarnet.internal", "web")
    ]

    def list_reachable() -> list[str]:
        return [address for address in outside if can_fetch(engine, app, "client", address)]

    def assert_sealed() -> None:
        until(lambda: len(find_addresses(hub, app)) == 2, "both ports are published")
        addresses = find_addresses(hub, app)
        until(lambda: can_fetch(engine, app, "client", "web:8080"), "the component is reached")
        until(lambda: fetch_status(sites.stranger, addresses["web"]) == 200, "the published port answers")
        until(lambda: is_echoed(sites.stranger, addresses["echo"]), "the published UDP port answers")
        with serve_http(engine.host):
            assert list_reachable() == []

    with serve_http(engine.host):
        until(lambda: list_reachable() == outside, "everything is reached")
    assert "(enforced)" in hub.ok("services", "firewall", "deny-egress", app).out
    assert_sealed()
    if provider == "local-docker":
        hub.ok("apps", "stop", app)
        assert list_states(hub, app) == ["inactive"]
        hub.ok("deploy", app)
        assert_sealed()
        bridge = "br-" + engine.docker("network", "ls", "--quiet", f"--filter=label=iarnet.app={app}").strip()
        hub.kill_host()
        hub.host.run("tc", "qdisc", "del", "dev", bridge, "ingress")  # a real restart loses it with the bridge
        hub.restart_host()
        assert_sealed()
    hub.ok("services", "firewall", "rm", "-a", app, "deny-egress", "--yes")
    until(lambda: can_fetch(engine, app, "client", outside[0]), "the outside is reached again")
    hub.ok("apps", "rm", app, "--yes")


@pytest.mark.parametrize("provider", ["local-docker", "hidden", "box"])
def test_only_the_allowed_application_reaches_a_port(sites: Sites, tmp_path: Path, provider: str) -> None:
    hub, engine = sites.hub, sites.get_engine(provider)
    target, source, other = (f"{name}-{provider}" for name in ("target", "source", "other"))
    client = application(tmp_path / "client", worker("client", **place(provider)))
    private = server(publish="false", **place(provider))
    hub.ok("deploy", application(tmp_path / target, private).url, "--name", target)
    for app in (source, other):
        hub.ok("deploy", client.url, "--name", app)
    hub.ok("services", "firewall", "deny-egress", source)
    printed = hub.ok("services", "firewall", "allow", "-a", target, "web", "--from", source).out
    address = printed.split()[-1].removesuffix(".")
    port = address.partition(":")[2]

    def assert_connected() -> None:
        until(lambda: can_fetch(engine, source, "client", address), "the source reaches the target")
        template = "--format={{range .NetworkSettings.Networks}}{{.Gateway}}{{end}}"
        bridge_address = engine.docker("inspect", template, find_container(engine, source, "client")).strip()
        assert not any(can_fetch(engine, other, "client", each) for each in (address, f"{bridge_address}:{port}"))

    assert "(enforced)" in printed
    assert_connected()
    if provider == "local-docker":
        hub.ok("apps", "stop", source)
        hub.ok("deploy", target, "--set=web.env.VERSION=2")
        hub.ok("deploy", source)
        restart_node(hub)
        assert_connected()
        hub.ok("services", "firewall", "rm", "-a", target, f"allow-app.{source}.web.8080", "--yes")
        until(lambda: not can_fetch(engine, source, "client", address), "the listener is closed")
        assert address in hub.ok("services", "firewall", "allow", "-a", target, "web", "--from", source).out
    hub.ok("apps", "rm", source, "--yes")
    assert list_states(hub, target) == []
    hub.ok("deploy", client.url, "--name", source)
    assert not can_fetch(engine, source, "client", address)
    if provider == "local-docker":
        hub.ok("deploy", other, "--set=client.placement.provider=box")
        hub.cli("services", "firewall", "allow", "-a", target, "web", "--from", other)  # it may still be pending
        (rule,) = hub.ok("services", "firewall", "ls", target, "--json").json["rules"]
        until(lambda: can_fetch(sites.box, other, "client", rule["address"]), "the tunnel leads to the target")
        until(lambda: hub.api("GET", f"/api/v1/apps/{target}").json()["status"] == "running", "its change has ended")
    for app in (target, source, other):
        hub.ok("apps", "rm", app, "--yes")


def read_token_buckets(engine: Engine, container: str) -> list[Any]:
    """Return the token buckets in a container and on its host, with their counters."""
    show = ("tc", "-statistics", "-json", "qdisc", "show")
    # The engine has its own PID namespace, so the process ID that it reports means nothing here.
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, ClusterError):  # the process has exited
            if container in (process / "cgroup").read_text():
                listings = run_program("nsenter", f"--net={process}/ns/net", *show), engine.host.run(*show)
                return [qdisc for listing in listings for qdisc in json.loads(listing) if qdisc["kind"] == "tbf"]
    return []


def is_limited(engine: Engine, container: str) -> bool:
    return [each["options"]["rate"] for each in read_token_buckets(engine, container)] == [LIMIT_BYTES_PER_S] * 2


@pytest.mark.parametrize("provider", ["local-docker", "hidden", "box"])
def test_bandwidth_is_limited_in_both_directions(sites: Sites, tmp_path: Path, provider: str) -> None:
    hub, engine, app = sites.hub, sites.get_engine(provider), f"narrow-{provider}"
    web = server("web", BLOB, resources="{memory: 32Mi, bandwidth: 8Mbit}", **place(provider))
    hub.ok("deploy", application(tmp_path / app, web).url, "--name", app)
    container = find_container(engine, app, "web")
    assert is_limited(engine, container)
    assert fetch_status(sites.office, find_addresses(hub, app)["web"]) == 200
    engine.docker("exec", container, "wget", "-qO", "/tmp/blob", f"http://{sites.office.ip}:{SERVICE_PORT}/blob")
    for bucket in read_token_buckets(engine, container):
        assert (bucket["bytes"] > 300_000, bucket["overlimits"] > 0) == (True, True), bucket

    engine.docker("restart", "--time=0", container)
    until(lambda: find_container(engine, app, "web") and is_limited(engine, container), "a restart is throttled")
    if provider == "local-docker":
        hub.kill()
        engine.docker("restart", "--time=0", container)
        assert not is_limited(engine, container)
        hub.up()
        until(lambda: is_limited(engine, container), "a restart without the node is throttled")
    hub.ok("apps", "rm", app, "--yes")


def test_task_is_throttled(sites: Sites) -> None:
    hub, options = sites.hub, ("--bandwidth=8Mbit", "--provider=local-docker", "--stop-grace-period=0")
    hub.ok("run", *options, IMAGE, "true")  # it ends before it can be throttled
    (task,) = hub.ok("run", "--detach", "--json", *options, IMAGE, "sleep", "1000").json["tasks"]
    container = until(lambda: find_container(hub.engine, "iarnet-tasks", task["id"]), "the task runs")
    until(lambda: is_limited(hub.engine, container), "the task is throttled")
    hub.ok("tasks", "stop", task["id"])
