"""What workloads, builds, previews and the node itself can reach without any firewall rule.

Every address here is a stand-in on a host in a network namespace of the test, which has no link to the machine.
`hub` is the controller with a local engine, `peer` another member, and `box` a remote engine.
"""

import json
import shlex
import socket
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from iarnet.models.egress import EgressSettings
from iarnet.models.environment import PreviewSource
from iarnet.providers.builds.buildkit import run_build
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.docker.metadata_filter import BuildFilters
from tests.e2e.providers.test_remote_provider import list_providers
from tests.e2e.traffic.test_firewall import OkHandler, find_container, place
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import PEER_PORT, ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.guests import find_guest, needs_x86, reserve_emulator
from tests.support.providers.process_harness import require_sandbox
from tests.support.users import add_user_over_http, bearer
from tools.cluster.engines import Engine, create_engine, ensure_template

PORT = 9099
METADATA, ALLOWED, PUBLIC, PRIVATE, OPENED = (
    "169.254.169.254",
    "169.254.170.23",
    "11.0.0.1",
    "192.168.7.1",
    "192.168.8.1",
)
OWN_PUBLIC, METADATA_6, PRIVATE_6 = "11.0.0.2", "fd00:ec2::254", "fd00:7::1"
TARGETS = {
    "metadata": f"{METADATA}:{PORT}",
    "dns": f"{METADATA}:53",
    "allowed": f"{ALLOWED}:{PORT}",
    "public": f"{PUBLIC}:{PORT}",
    "private": f"{PRIVATE}:{PORT}",
    "opened": f"{OPENED}:{PORT}",
    "host": f"{OWN_PUBLIC}:{PORT}",
    "metadata6": f"[{METADATA_6}]:{PORT}",
    "dns6": f"[{METADATA_6}]:53",
    "private6": f"[{PRIVATE_6}]:{PORT}",
}
BY_DEFAULT = {"dns", "allowed", "public", "private", "opened", "host"}
WITH_IPV6 = BY_DEFAULT | {"dns6", "private6"}
FOR_PREVIEWS = {"dns", "public", "opened"}


class _Server(ThreadingHTTPServer):
    address_family = socket.AF_INET6
    request_queue_size = 64


@dataclass(frozen=True)
class Sites:
    hub: ClusterNode
    engines: dict[str, Engine]


def serve(stack: ExitStack, host: Host, *addresses: str) -> None:
    for address in addresses:
        host.run("ip", "address", "add", address, "dev", "lo")
    for port in (PORT, 53):
        with host.enter():
            listener = stack.enter_context(_Server(("::", port), OkHandler))
        Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(listener.shutdown)


@pytest.fixture(scope="module")
def sites(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Sites]:
    images = (IMAGE, DEFAULT_BASE_IMAGE)
    settings = {"IARNET_EGRESS__ALLOWED_METADATA": ALLOWED, "IARNET_EGRESS__PREVIEW_NETWORKS": OPENED}
    with (
        create_cluster(tmp_path_factory.mktemp("nodes")) as cluster,
        create_engine(box := cluster.internet.add_host(), ensure_template(docker_url, images)) as engine,
        ExitStack() as stack,
    ):
        engine.options = [f"--host=tcp://{box.ip}:2375", "--tls=false", "--ipv6", "--fixed-cidr-v6=fd00:b::/64"]
        engine.start()
        hub = cluster.add_node_with_engine(None, images, IARNET_TASKS__PROCESS__ENABLED="true", **settings)
        peer = cluster.add_node_with_engine(None, images, IARNET_SHARING__IMAGES="*", **settings)
        hub.name, peer.name = "hub", "peer"
        outside = (METADATA, ALLOWED, PUBLIC, PRIVATE, OPENED)
        serve(stack, cloud := cluster.internet.add_host(), *outside)
        for host in (hub.host, peer.host, box):
            serve(stack, host, OWN_PUBLIC, METADATA_6, PRIVATE_6)
            for address in outside:
                host.run("ip", "route", "add", address, "via", cloud.ip)
        for node in (hub, peer):
            node.extra["IARNET_NETWORK__ADVERTISE_ADDR"] = f"{node.host.ip}:{PEER_PORT}"
        start_network(hub, peer)
        engine.wait_until_up()
        hub.ok("providers", "create", "box", f"tcp://{box.ip}:2375", "--config-value", "insecure=true")
        engines = {"local-docker": hub.engine, "peer": peer.engine, "box": engine}

        def list_active() -> set[str]:
            return {id for id, state in list_providers(hub).items() if state["status"] == "active"}

        until(lambda: list_active() >= engines.keys(), "all providers are active")
        yield Sites(hub, engines)


def build_probe(timeout_s: int = 4, /, **more: str) -> str:
    """Return a script that tries all targets at once, and prints one line with the names of those that respond."""
    tries = (
        f"(busybox timeout {timeout_s} busybox wget -qO- 'http://{address}' 2>&1 | grep -qx ok && echo {name}) &"
        for name, address in (TARGETS | more).items()
    )
    return f"( {' '.join(tries)} wait ) 2>&- | xargs echo reached"


def parse_probes(output: str) -> list[set[str]]:
    return [set(line.split()[1:]) for line in output.splitlines() if line.startswith("reached")]


def build_prober(provider: str) -> tuple[str, str]:
    """Return a component whose first action is the probe."""
    return worker(
        "client", json.dumps(shlex.join(["sh", "-c", f"{build_probe()}; exec sleep 1000000"])), **place(provider)
    )


def read_probes(engine: Engine, app: str, count: int = 1) -> list[set[str]]:
    container = until(lambda: find_container(engine, app, "client"), "the client runs")
    until(lambda: len(parse_probes(engine.docker("logs", container))) >= count, "the probe has ended")
    return parse_probes(engine.docker("logs", container))


def deploy_with_preview(hub: ClusterNode, directory: Path, provider: str) -> tuple[str, str]:
    source = application(directory, server(**place(provider)), build_prober(provider))
    assert "may reach" not in hub.ok("deploy", source.url, "--name", directory.name).out
    source.create_branch("new")
    hub.ok("environments", "previews", "create", "-a", directory.name, "new")
    return directory.name, PreviewSource(branch="new").derive_names(directory.name)[1]


@pytest.mark.parametrize("provider", ["local-docker", "peer", "box"])
def test_workloads_and_previews_are_restricted_from_their_start(sites: Sites, tmp_path: Path, provider: str) -> None:
    hub, engine = sites.hub, sites.engines[provider]
    expected = BY_DEFAULT - {"allowed"} if provider == "peer" else BY_DEFAULT
    app, preview = deploy_with_preview(hub, tmp_path / f"open-{provider}", provider)
    assert read_probes(engine, app) == [expected]
    assert read_probes(engine, preview) == [FOR_PREVIEWS]
    task = hub.ok("run", "--provider", provider, IMAGE, "sh", "-c", build_probe())
    assert parse_probes(task.out) == [expected]

    hub.ok("resources", "import", f"lan-{provider}", f"http://{PRIVATE}:{PORT}")
    hub.ok("resources", "bind", "-a", preview, f"lan-{provider}")
    run = ("exec",) if provider == "peer" else ("tasks", "jobs", "run")  # a peer runs no jobs
    job = hub.ok(*run, "-a", preview, "client", "sh", "-c", build_probe(own="web:8080", bridge=f"web:{PORT}"))
    assert parse_probes(job.out) == [FOR_PREVIEWS | {"own", "private"}]
    for name in (preview, app):
        hub.ok("apps", "rm", name, "--yes")


def test_restrictions_hold_after_an_engines_host_restarts(sites: Sites, tmp_path: Path) -> None:
    hub, engine = sites.hub, sites.engines["box"]
    apps = deploy_with_preview(hub, tmp_path / "rebooted", "box")
    assert [read_probes(engine, app) for app in apps] == [[BY_DEFAULT], [FOR_PREVIEWS]]
    networks = engine.docker("network", "ls", "--quiet", "--filter=label=iarnet.app").split()
    engine.kill()
    for network in networks:
        engine.host.run("ip", "link", "delete", f"br-{network}")
    engine.start()
    engine.wait_until_up()
    assert [read_probes(engine, app, 2)[-1] for app in apps] == [BY_DEFAULT, FOR_PREVIEWS]
    for name in reversed(apps):
        hub.ok("apps", "rm", name, "--yes")


def test_build_cannot_reach_metadata(sites: Sites, tmp_path: Path) -> None:
    hub, manifest = (
        sites.hub,
        "components: {client: {build: {context: .}, kind: worker, placement: {provider: local-docker}}}",
    )
    dockerfile = f"FROM {IMAGE}\nRUN {build_probe()} > /probe\nCMD cat /probe; exec sleep 1000000\n"
    hub.ok(
        "deploy",
        repository(tmp_path / "built", Dockerfile=dockerfile, **{"iarnet.yaml": manifest}).url,
        "--name",
        "probed-build",
    )
    assert read_probes(hub.engine, "probed-build") == [BY_DEFAULT]
    assert hub.host.run("tc", "filter", "show", "dev", "docker0", "ingress") == ""


async def test_filter_of_a_build_covers_ipv6_and_spares_other_containers(sites: Sites, tmp_path: Path) -> None:
    engine, filters = (
        sites.engines["box"],
        BuildFilters(EgressSettings(allowed_metadata=(ALLOWED,)), DEFAULT_BASE_IMAGE),
    )
    other = engine.docker("run", "--detach", IMAGE, "sleep", "1000").strip()
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN sleep 2; {build_probe()} > /probe\n")
    with tarfile.open(tmp_path / "context.tar", "w", format=tarfile.USTAR_FORMAT) as archive:
        archive.add(tmp_path / "Dockerfile", "Dockerfile")
    async with filters.protect(engine.url, "owner", "first", pytest.fail):
        async with filters.protect(engine.url, "owner", "second", pytest.fail):
            assert parse_probes(engine.docker("exec", other, "sh", "-c", build_probe())) == [set(TARGETS)]
        with (tmp_path / "context.tar").open("rb") as context:
            await run_build(engine.url, context, print, tag="probe", dockerfile="Dockerfile")
    assert parse_probes(engine.docker("run", "--rm", "probe", "cat", "/probe")) == [WITH_IPV6]
    assert engine.host.run("tc", "filter", "show", "dev", "docker0", "ingress") == ""


def test_process_cannot_reach_metadata(sites: Sites) -> None:
    require_sandbox()
    assert parse_probes(sites.hub.host.run("sh", "-c", build_probe())) == [set(TARGETS)]
    assert parse_probes(sites.hub.ok("run", "--type", "process", "sh", "-c", build_probe()).out) == [WITH_IPV6]


@needs_x86
def test_virtual_machine_cannot_reach_metadata(tmp_path: Path) -> None:
    vm = {"ENABLED": "true", "NETWORK": "true", "ACCELERATOR": "tcg", "IMAGE_DIR": str(find_guest().parent)}
    with reserve_emulator(), create_cluster(tmp_path) as cluster, ExitStack() as stack:
        node = cluster.add_node(None, "none", **{f"IARNET_TASKS__VM__{key}": value for key, value in vm.items()})
        serve(stack, node.host, METADATA, PUBLIC)
        start_nodes(node)
        until(lambda: "local-vm" in list_providers(node), "local-vm is attached")
        task = node.ok("run", "--type", "vm", "--memory", "128Mi", "minimal", "sh", "-c", build_probe(10))
        assert parse_probes(task.out) == [{"dns", "public"}]


def test_operator_cannot_name_the_nodes_own_public_address(sites: Sites) -> None:
    hub = sites.hub
    with hub.host.enter():
        operator = bearer(add_user_over_http(hub.url, hub.token, "olga", "operator", "team"))
    for host in (OWN_PUBLIC, f"[::ffff:{OWN_PUBLIC}]", PUBLIC):
        url = f"http://{host}:{PORT}"
        responses = [
            hub.api("PUT", "/api/v1/alert-receivers/hook", {"url": f"json://{host}:{PORT}/x"}, operator),
            hub.api("POST", "/api/v1/resources", {"id": "store", "type": "external", "url": url}, operator),
            hub.api("POST", "/api/v1/services", {"name": "service", "endpoints": [url]}, operator),
        ]
        for response in responses:
            assert response.is_success if host == PUBLIC else "machine" in response.json()["detail"], response.text
    # Only the resolver reads this name as that address, so the connection itself must be refused.
    assert hub.api("PUT", "/api/v1/alert-receivers/hook", {"url": f"json://0xb000002:{PORT}/x"}, operator).is_success
    assert "on the node's machine" in hub.api("POST", "/api/v1/alert-receivers/hook/test", None, operator).text
