"""Applications across three hosts with their own engines, one of them behind NAT, as in `make cluster`."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path

import httpx
import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE

STOP_AT_ONCE = {"stop_grace_period": "1s"}


@dataclass(frozen=True)
class Nodes:
    """`node1` is the admin node, and `node3` is behind NAT."""

    node1: ClusterNode
    node2: ClusterNode
    node3: ClusterNode

    def __iter__(self) -> Iterator[ClusterNode]:
        return iter((self.node1, self.node2, self.node3))

    def list_running(self, app: str) -> list[list[str]]:
        """Return the components of each engine's running containers."""
        return [list_components(node, app) for node in self]

    def wait_for_providers(self) -> None:
        """Wait until all nodes see each other, and none has an unreachable provider."""
        wait_for_convergence(*self)
        for node in self:
            until(lambda node=node: _sees_all_providers(node), f"{node.name} sees all providers", 90)


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        images = [IMAGE]
        settings = {
            "IARNET_SHARING__IMAGES": "*,iarnet/*",
            "IARNET_NETWORK__TRUST": "node1,node2,node3",
            "IARNET_DOCKER__PUBLISH_PORTS": "20000-20999",
        }
        created = Nodes(
            cluster.add_node_with_engine(None, images, **settings),
            cluster.add_node_with_engine(None, images, **settings),
            cluster.add_node_with_engine(
                cluster.internet.add_host_behind_nat(), images, **settings, IARNET_NETWORK__ADVERTISE_ADDR="none"
            ),
        )
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
            (node.directory / "faults").mkdir(parents=True)
            node.extra["IARNET_FAULTS"] = str(node.directory / "faults")
        start_network(*created)
        yield created


@pytest.fixture
def nodes(network: Nodes) -> Nodes:
    """Undo what a failed test left behind, so that it does not fail the next ones."""
    for node in network:
        node.host.accept_all_packets()
        if node.is_dead:
            node.restart_host()
    network.wait_for_providers()
    return network


def test_node_behind_nat_deploys_to_the_others(nodes: Nodes, tmp_path: Path) -> None:
    controller = nodes.node3
    source = application(
        tmp_path / "outbound",
        server("web", placement="{provider: node1}", **STOP_AT_ONCE),
        server("back", placement="{provider: node2}", publish="false", **STOP_AT_ONCE),
        worker("client", placement="{provider: local-docker}", **STOP_AT_ONCE),
    )
    controller.ok("deploy", source.url, "--name", "outbound")

    assert nodes.list_running("outbound") == [["web"], ["back"], ["client"]]
    assert controller.get(controller.address("outbound", "web")).text == "ok\n"
    for client, target in (("client", "web"), ("client", "back"), ("web", "back"), ("back", "web")):
        assert (
            controller.ok("exec", "-a", "outbound", client, "--", "wget", "-qO-", f"http://{target}:8080").out
            == "ok\n"
        )
    delete(nodes, "outbound", controller)


def test_killed_host_moves_stateless_components_and_stateful_ones_wait(nodes: Nodes, tmp_path: Path) -> None:
    controller, victim = nodes.node1, nodes.node2
    source = application(
        tmp_path / "failover",
        server("web", placement="{provider: node2}", **STOP_AT_ONCE),
        worker("store", placement="{provider: node2}", volumes='["data:/data"]', **STOP_AT_ONCE),
    )
    controller.ok("deploy", source.url, "--name", "failover")
    controller.ok("deploy", "failover", "--set=web.placement.provider=any", "--set=store.placement.provider=any")
    assert nodes.list_running("failover") == [[], ["store", "web"], []]
    controller.ok("exec", "-a", "failover", "store", "--", "sh", "-c", "echo kept > /data/file")

    victim.kill_host()

    def list_survivors() -> list[str]:
        return list_components(nodes.node1, "failover") + list_components(nodes.node3, "failover")

    until(lambda: list_survivors() == ["web"], "web runs elsewhere", 90)
    wait_for_status(controller, "failover", "degraded")
    until(lambda: fetch(controller, controller.address("failover", "web")) == "ok\n", "web answers again")
    shown = controller.cli("status", "failover").out
    assert all(word in shown for word in ("store", "volume", "node2")), shown
    assert list_survivors() == ["web"]

    victim.restart_host()

    until(lambda: list_components(victim, "failover", stopped=True) == ["store"], "only store is left", 120)
    wait_for_status(controller, "failover", "running")
    assert controller.ok("exec", "-a", "failover", "store", "--", "cat", "/data/file").out == "kept\n"
    assert list_survivors() == ["web"]
    delete(nodes, "failover")


def test_application_serves_while_its_controller_is_dead(nodes: Nodes, tmp_path: Path) -> None:
    controller = nodes.node1
    source = application(
        tmp_path / "headless",
        server("web", placement="{provider: node2}", **STOP_AT_ONCE),
        server("back", placement="{provider: node3}", publish="false", **STOP_AT_ONCE),
    )
    controller.ok("deploy", source.url, "--name", "headless")
    url, before = controller.address("headless", "web"), controller.instances("headless")

    controller.kill_host()

    until(lambda: nodes.node2.list_statuses()["node1"] == "dead", "the controller is declared dead", 90)
    assert fetch(nodes.node3, url) == "ok\n"
    (web,) = nodes.node2.engine.docker("ps", "--quiet", "--filter=label=iarnet.app=headless").split()
    assert nodes.node2.engine.docker("exec", web, "wget", "-qO-", "http://back:8080") == "ok\n"

    controller.restart_host()

    nodes.wait_for_providers()
    wait_for_status(controller, "headless", "running")
    assert controller.instances("headless") == before
    delete(nodes, "headless")


@pytest.mark.parametrize("partition", ["two-way", "one-way", "flapping"])
def test_singleton_never_runs_twice_and_surplus_replicas_are_removed(
    nodes: Nodes, tmp_path: Path, partition: str
) -> None:
    controller, isolated, app = nodes.node1, nodes.node2, partition
    source = application(
        tmp_path / app,
        worker("only", placement="{provider: node2}", singleton="true", **STOP_AT_ONCE),
        worker("any", placement="{provider: node2}", **STOP_AT_ONCE),
    )

    def cut() -> None:
        isolated.host.drop_packets_from(nodes.node1.host, nodes.node3.host)
        if partition != "one-way":
            nodes.node1.host.drop_packets_from(isolated.host)
            nodes.node3.host.drop_packets_from(isolated.host)

    def heal() -> None:
        for node in nodes:
            node.host.accept_all_packets()

    def count(name: str) -> int:
        return sum(components.count(name) for components in nodes.list_running(app))

    with record_starts_and_exits(nodes, app, "only") as changes:
        controller.ok("deploy", source.url, "--name", app)
        controller.ok("deploy", app, "--set=only.placement.provider=any", "--set=any.placement.provider=any")
        assert nodes.list_running(app) == [[], ["any", "only"], []]
        for _ in range(2 if partition == "flapping" else 0):
            cut()
            until(lambda: controller.list_statuses()["node2"] != "alive", "node2 is suspected", 90)
            heal()
            until(lambda: controller.list_statuses()["node2"] == "alive", "node2 is back", 90)
        cut()
        until(lambda: "any" in list_components(nodes.node1, app) + list_components(nodes.node3, app), "failover", 90)
        wait_for_status(controller, app, "degraded")
        heal()
        until(lambda: (count("any"), count("only")) == (1, 1), "each component runs once", 120)
        wait_for_status(controller, app, "running")
        delete(nodes, app)

    assert max(accumulate(changes)) == 1


@pytest.mark.parametrize(
    ("side", "point"),
    [("controller", "instance.intended"), ("controller", "instance.recorded"), ("owner", "container.started")],
)
def test_killing_either_side_of_a_deployment_leaves_no_orphan_or_duplicate(
    nodes: Nodes, tmp_path: Path, side: str, point: str
) -> None:
    controller, owner, app = nodes.node1, nodes.node3, point.replace(".", "-")
    victim = controller if side == "controller" else owner
    source = application(tmp_path / app, server(placement="{provider: node3}", replicas="2", **STOP_AT_ONCE))
    controller.ok("apps", "import", source.url, "--name", app)
    (victim.directory / "faults" / point).touch()

    controller.cli("deploy", app, "--detach")
    until(lambda: victim.is_dead, f"{victim.name} crashes at {point}")
    start_nodes(victim)

    wait_for_status(controller, app, "running")
    assert owner.list_containers(app, stopped=True) == sorted(controller.instances(app))
    assert nodes.list_running(app) == [[], [], ["web", "web"]]
    # A deletion leaves the objects of an unreachable provider to the next reconciliation.
    nodes.wait_for_providers()
    delete(nodes, app)


def test_owner_cleans_up_after_a_borrower_that_never_returns(nodes: Nodes, tmp_path: Path) -> None:
    borrower, owner = nodes.node2, nodes.node3
    owner.down()
    owner.extra["IARNET_SHARING__ABANDON_AFTER_S"] = "20"
    start_nodes(owner)
    nodes.wait_for_providers()
    store = worker("store", placement="{provider: node3}", volumes='["data:/data"]', **STOP_AT_ONCE)
    borrower.ok("deploy", application(tmp_path / "forgotten", store).url, "--name", "forgotten")
    assert list_components(owner, "forgotten") == ["store"]

    borrower.kill_host()

    def is_abandoned() -> bool:
        leases = owner.api("GET", "/api/v1/leases").text
        return '"abandoned"' in leases and list_objects(owner, "forgotten", "container", "network") == []

    until(is_abandoned, "the owner has cleaned up", 90)
    assert len(list_objects(owner, "forgotten", "volume")) == 1


def list_components(node: ClusterNode, app: str, *, stopped: bool = False) -> list[str]:
    return sorted(name.split("-")[-3] for name in node.list_containers(app, stopped=stopped))


def list_objects(node: ClusterNode, app: str, *kinds: str) -> list[str]:
    """Return the IDs of an application's containers, networks or volumes on the node's engine."""
    options = {kind: ["--all"] if kind == "container" else [] for kind in kinds}
    listings = (node.engine.docker(k, "ls", "-q", f"--filter=label=iarnet.app={app}", *options[k]) for k in kinds)
    return [each for listing in listings for each in listing.split()]


def delete(nodes: Nodes, app: str, controller: ClusterNode | None = None) -> None:
    """Delete an application, and check that no engine has anything left of it."""

    def try_delete() -> bool:
        done = (controller or nodes.node1).cli("apps", "rm", app, "--yes", "--delete-data")
        # The loss and the return of a provider each start a change, which may follow the deployment that they hit.
        assert done.code == 0 or "[ChangeInProgress]" in done.err, done.err
        return done.code == 0

    until(try_delete, "no automatic change holds the lock", 120)
    assert [list_objects(node, app, "container", "network", "volume") for node in nodes] == [[], [], []]


def wait_for_status(controller: ClusterNode, app: str, status: str) -> None:
    try:
        until(lambda: controller.api("GET", f"/api/v1/apps/{app}").json()["status"] == status, status, 120)
    except AssertionError as error:
        reports = (controller.cli("apps", command, app).out for command in ("show", "events"))
        raise AssertionError("\n".join([str(error), *reports])) from None


def fetch(client: ClusterNode, url: str) -> str | None:
    try:
        return client.get(url).text
    except httpx.TransportError:
        return None


@contextmanager
def record_starts_and_exits(nodes: Nodes, app: str, component: str) -> Iterator[list[int]]:
    """Yield a list that, after the block, has 1 for each start and -1 for each exit on any engine, in order."""
    filters = [f"label=iarnet.app={app}", f"label=iarnet.component={component}", "event=start", "event=die"]
    words = ["events", "--since=1", "--format={{.TimeNano}} {{.Action}}", *(f"--filter={each}" for each in filters)]
    changes: list[int] = []
    with ExitStack() as stack:
        streams = []
        for node in nodes:
            argv = ["docker", "--host", node.engine.url, *words]
            streams.append(stack.enter_context(subprocess.Popen(argv, stdout=subprocess.PIPE, text=True)))
            stack.callback(streams[-1].kill)
        yield changes
        for stream in streams:
            stream.terminate()
        lines = sorted(line for stream in streams for line in stream.communicate(timeout=30)[0].splitlines())
        changes += [1 if line.endswith("start") else -1 for line in lines]


def _sees_all_providers(node: ClusterNode) -> bool:
    listing = node.api("GET", "/api/v1/providers").json()
    return len(listing["discovered"]) == 2 and all(state["status"] == "active" for state in listing["providers"])
