"""Taking over from a lost controller, on three hosts with their own engines, one of them behind NAT."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.federation.test_across_machines import (
    STOP_AT_ONCE,
    Nodes,
    delete,
    fetch,
    list_components,
    list_objects,
    wait_for_status,
)
from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE

IMAGES = (IMAGE, HELPER_IMAGE, "redis:7")


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    """`node1` and `node2` are admin nodes, and only `node1` trusts the others with secrets."""
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        settings = {"IARNET_DOCKER__PUBLISH_PORTS": "20000-20999"}
        behind_nat = cluster.internet.add_host_behind_nat()
        created = Nodes(
            cluster.add_node_with_engine(None, IMAGES, **settings, IARNET_NETWORK__TRUST="node2,node3"),
            cluster.add_node_with_engine(None, IMAGES, **settings),
            cluster.add_node_with_engine(behind_nat, [IMAGE], **settings, IARNET_NETWORK__ADVERTISE_ADDR="none"),
        )
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
            (node.directory / "faults").mkdir(parents=True)
            node.extra["IARNET_FAULTS"] = str(node.directory / "faults")
        start_nodes(*created)
        created.node1.ok("network", "create")
        admin_token = created.node1.ok("--json", "network", "tokens", "create", "--admin").json["token"]
        created.node2.ok("network", "join", admin_token, "--timeout", "60s")
        created.node3.ok("network", "join", created.node1.create_token(), "--timeout", "60s")
        wait_for_convergence(*created)
        yield created


@pytest.fixture
def nodes(network: Nodes) -> Nodes:
    """Undo what a failed test left behind, so that it does not fail the next ones."""
    for node in network:
        node.host.accept_all_packets()
        if node.is_dead:
            node.restart_host()
    wait_for_convergence(*network)
    for node in network:
        until(lambda node=node: {each.name for each in network} - list_active(node) == {node.name}, "providers", 90)
    return network


def test_adoption_restores_healing_and_the_old_controller_yields(nodes: Nodes, tmp_path: Path) -> None:
    old, adopter, app = nodes.node1, nodes.node2, "orphan"
    source = application(
        tmp_path / app,
        server("web", placement="{provider: node2}", **STOP_AT_ONCE),
        server("back", placement="{provider: node3}", publish="false", **STOP_AT_ONCE),
        server("store", placement="{provider: local-docker}", volumes='["data:/data"]', **STOP_AT_ONCE),
    )
    old.api("PUT", "/api/v1/secrets/kept", {"value": "kept-value"}).raise_for_status()
    old.ok("deploy", source.url, "--name", app, "--secret=back.env.TOKEN=kept")
    old.ok("exec", "-a", app, "store", "--", "sh", "-c", "echo kept > /data/file")
    url, survivors = old.address(app, "web"), list_ids(app, nodes.node2, nodes.node3)
    until(lambda: list_adoptable(adopter) == {app: False}, "the owners have the record")
    assert "is running" in adopter.cli("apps", "adopt", app).err

    old.kill_host()

    until(lambda: list_adoptable(adopter) == {app: True}, "the controller is declared dead", 90)
    assert fetch(nodes.node3, url) == "ok\n"
    assert "not an admin node" in nodes.node3.cli("apps", "adopt", app).err
    assert adopter.ok("--json", "apps", "adopt", app).json["missing_secrets"] == []
    wait_for_status(adopter, app, "degraded")
    assert "store waits" in adopter.cli("status", app).out
    assert list_ids(app, nodes.node2, nodes.node3) == survivors
    assert fetch(nodes.node3, url) == "ok\n"

    for node in (nodes.node2, nodes.node3):
        node.engine.docker("rm", "--force", *list_ids(app, node))
        until(lambda node=node: len(list_ids(app, node)) == 1, f"the instance on {node.name} is recreated", 90)
        wait_for_status(adopter, app, "degraded")
    assert adopter.ok("exec", "-a", app, "back", "--", "sh", "-c", "echo $TOKEN").out == "kept-value\n"
    until(lambda: call(adopter, app, "web", "back") == "ok\n", "web reaches back")

    old.restart_host()

    until(lambda: "controller: node2" in old.cli("status", app).out, "the old controller yields", 90)
    assert "node2 controls it" in old.cli("deploy", source.url, "--name", app).err
    wait_for_status(adopter, app, "running")
    until(lambda: call(adopter, app, "back", "store") == "ok\n", "back reaches store", 60)
    old.ok("node", "reconcile", "--remove-volumes", "--yes")
    assert adopter.ok("exec", "-a", app, "store", "--", "cat", "/data/file").out == "kept\n"

    unchanged = list_ids(app, nodes.node1, nodes.node3)
    adopter.ok("deploy", app, "--set=web.env.RELEASE=2")
    assert adopter.ok("exec", "-a", app, "web", "--", "sh", "-c", "echo $RELEASE").out == "2\n"
    assert list_ids(app, nodes.node1, nodes.node3) == unchanged
    assert nodes.list_running(app) == [["store"], ["web"], ["back"]]
    delete(nodes, app, adopter)
    until(lambda: all(each.api("GET", "/api/v1/leases").json()["leases"] == [] for each in nodes), "no lease is left")
    until(lambda: "not found" in old.cli("status", app).err, "the name is free again")


def test_controller_that_was_cut_off_yields_after_changes_of_its_own(nodes: Nodes, tmp_path: Path) -> None:
    old, adopter, app = nodes.node1, nodes.node2, "rivals"
    only = worker("only", placement="{provider: node3}", singleton="true", **STOP_AT_ONCE)
    built = (only[0], only[1].replace(f"image: {IMAGE}", "build: ."))
    web = server(placement="{provider: local-docker}", **STOP_AT_ONCE)
    source = application(tmp_path / app, built, web, Dockerfile=f"FROM {IMAGE}\nCOPY iarnet.yaml /\n")
    old.ok("deploy", source.url, "--name", app)
    old.ok("deploy", app, "--set=only.placement.provider=any", "--set=web.placement.provider=any")
    singleton = list_ids(app, nodes.node3)
    until(lambda: list_revisions(adopter) == {app: 2}, "the owner has the second revision")

    old.host.drop_packets_from(nodes.node2.host, nodes.node3.host)
    for node in (nodes.node2, nodes.node3):
        node.host.drop_packets_from(old.host)
    until(lambda: list_adoptable(adopter) == {app: True}, "the controller is declared dead", 90)
    wait_for_status(old, app, "degraded")
    until(lambda: old.cli("deploy", app, "--set=web.env.SIDE=old").code == 0, "it deploys after its failover", 90)
    shutil.rmtree(tmp_path / app)
    adopter.cli("apps", "adopt", app)
    adopter.kill()
    start_nodes(adopter)
    adopter.ok("apps", "adopt", app)
    until(lambda: "web" in list_components(nodes.node2, app) + list_components(nodes.node3, app), "web moves", 90)

    for node in nodes:
        node.host.accept_all_packets()

    until(lambda: "controller: node2" in old.cli("status", app).out, "the old controller yields", 90)
    until(lambda: list_objects(old, app, "container") == [], "the surplus replica is removed", 90)
    wait_for_status(adopter, app, "running")
    assert sorted(name for names in nodes.list_running(app) for name in names) == ["only", "web"]
    assert singleton[0] in list_ids(app, nodes.node3)

    # The adopter has neither the image nor its source.
    nodes.node3.engine.docker("rm", "--force", *singleton)
    until(lambda: "only" in list_components(nodes.node3, app), "the singleton is recreated", 60)
    wait_for_status(adopter, app, "running")

    assert list_trusted(adopter) == {"node1", "node2", "node3"}
    adopter.ok("network", "trust", "rm", "node3")
    until(lambda: list_trusted(adopter) == {"node1", "node2"}, "the inherited trust ends")
    delete(nodes, app, adopter)


def test_control_moves_back_to_the_origin_without_recreating_instances(nodes: Nodes, tmp_path: Path) -> None:
    origin, other, app = nodes.node1, nodes.node2, "handover"
    source = application(
        tmp_path / app,
        server("web", placement="{provider: node3}", **STOP_AT_ONCE),
        server("store", placement="{provider: local-docker}", volumes='["data:/data"]', **STOP_AT_ONCE),
    )
    origin.ok("deploy", source.url, "--name", app)
    until(lambda: list_adoptable(other) == {app: False}, "the owner has the record")
    containers = list_ids(app, *nodes)

    for old, new in ((origin, other), (other, origin)):
        old.down()
        until(lambda new=new: list_adoptable(new) == {app: True}, f"{old.name} has left")
        new.ok("apps", "adopt", app)
        start_nodes(old)
        until(lambda old=old, new=new: f"controller: {new.name}" in old.cli("status", app).out, "it yields")
        until(lambda new=new: call(new, app, "web", "store") == "ok\n", "web reaches store")
        wait_for_status(new, app, "running")

    origin.engine.docker("kill", *list_ids(app, origin))
    until(lambda: list_ids(app, *nodes) == containers, "store is restarted in place")
    delete(nodes, app, origin)
    origin.ok("deploy", source.url, "--name", app)
    delete(nodes, app, origin)


def test_adopted_application_is_an_ordinary_one(nodes: Nodes, tmp_path: Path) -> None:
    old, adopter, app = nodes.node1, nodes.node2, "ordinary"
    tick = "{tick: {cron: '@yearly', command: 'cat /release'}}"
    name, text = worker(
        "api", replicas="2", placement="{provider: [local-docker, node3], spread: true}", schedules=tick
    )
    store = worker("store", placement="{provider: node3}", volumes='["data:/data"]', **STOP_AT_ONCE)
    api = (name, text.replace(f"image: {IMAGE}", "build: .") + "    stop_grace_period: 1s\n")
    source = application(tmp_path / app, api, store, Dockerfile=f"FROM {IMAGE}\nCOPY release /\n", release="one\n")
    manifest = (
        tmp_path / app / "iarnet.yaml"
    ).read_text() + "autoscalers:\n  api: {min_replicas: 2, cpu_percent: 90, "
    source.write("iarnet.yaml", manifest + "max_replicas: 3}\n").commit()
    old.ok("admin", "projects", "create", "red")
    old.api("PUT", "/api/v1/secrets/token?project=red", {"value": "red-value"}).raise_for_status()
    old.ok("--project", "red", "deploy", source.url, "--name", app, "--secret=api.env.TOKEN=token")
    old.ok("deploy", app, "--set=api.placement.provider=local-docker,node2,node3")
    assert nodes.list_running(app) == [["api"], [], ["api", "store"]]
    run = ("tasks", "jobs", "run", "-a", app)
    assert old.cli(*run, "store", "--", "sh", "-c", "echo kept > /data/file; exit 3").code == 3
    old.ok("backups", "schedules", "set", app)
    old.ok("tasks", "jobs", "pause", "-a", app, "tick")
    old.ok("backups", "create", app)
    until(lambda: "stay there" in adopter.ok("apps", "adoptable").out, "the record has the latest change")

    old.kill_host()
    (tmp_path / app).rename(tmp_path / "away")
    until(lambda: list_adoptable(adopter) == {app: True}, "the controller is declared dead", 90)
    assert "stay there" in adopter.ok("apps", "adopt", app).out

    assert adopter.api("GET", f"/api/v1/apps/{app}").json()["project"] == "red"
    assert app in adopter.ok("backups", "schedules", "ls").out
    assert "paused" in adopter.ok("tasks", "jobs", "ls", app).out
    assert adopter.ok("tasks", "jobs", "trigger", "-a", app, "tick").out == "one\n"
    assert adopter.ok(*run, "api", "--", "sh", "-c", "echo $TOKEN | wc -c").out == "10\n"
    # Only node3 has the image, and nobody has the source.
    until(lambda: list_components(adopter, app) == ["api"], "the lost replica is replaced", 90)
    wait_for_status(adopter, app, "running")

    backup = adopter.ok("--json", "backups", "create", app).json["id"]
    adopter.ok(*run, "store", "--", "rm", "/data/file")
    adopter.ok("backups", "restore", backup, "--yes")
    assert adopter.ok(*run, "store", "--", "cat", "/data/file").out == "kept\n"

    (tmp_path / "away").rename(tmp_path / app)
    source.write("release", "two\n").write("iarnet.yaml", manifest + "max_replicas: 4}\n").commit()
    deploy_when_idle(adopter, app)
    assert adopter.ok("tasks", "jobs", "trigger", "-a", app, "tick").out == "two\n"
    (autoscaler,) = adopter.api("GET", f"/api/v1/apps/{app}/autoscalers").json()["autoscalers"]
    assert autoscaler["policy"]["max_replicas"] == 4
    old.restart_host()
    until(lambda: list_objects(old, app, "container") == [], "the surplus replica is removed", 90)
    delete(nodes, app, adopter)


def test_local_upload_is_adopted_with_its_bound_resource(nodes: Nodes, tmp_path: Path) -> None:
    old, adopter, app = nodes.node1, nodes.node2, "uploaded"
    name, text = worker("client", **STOP_AT_ONCE)
    files = {"iarnet.yaml": render_manifest((name, text.replace(f"image: {IMAGE}", "build: .")))}
    (tmp_path / app).mkdir()
    for path, content in (files | {"Dockerfile": f"FROM {IMAGE}\nCOPY iarnet.yaml /\n"}).items():
        (tmp_path / app / path).write_text(content)
    old.ok("resources", "create", "redis", "cache", "--provider", "node2")
    old.ok("deploy", str(tmp_path / app), "--name", app, "--set=client.placement.provider=local-docker,node2")
    old.ok("resources", "bind", "-a", app, "cache")
    assert list_components(old, app) == ["client"]

    def ask(controller: ClusterNode, command: str) -> str:
        script = f'(printf "AUTH $REDIS_PASSWORD\\r\\n{command}\\r\\n"; sleep 1) | nc $REDIS_HOST $REDIS_PORT'
        return controller.cli("exec", "-a", app, "client", "--", "timeout", "5", "sh", "-c", script).out

    assert ask(old, "SET key kept").split() == ["+OK", "+OK"]

    old.kill_host()
    until(lambda: list_adoptable(adopter) == {app: True, "cache": True}, "the controller is declared dead", 90)
    assert adopter.ok("--json", "apps", "adopt", app).json["notes"] == []

    wait_for_status(adopter, app, "running")
    until(lambda: "kept" in ask(adopter, "GET key"), "the client reaches its resource", 60)
    assert "redis" in adopter.ok("resources", "ls").out
    old.restart_host()
    until(lambda: list_objects(old, app, "container") == [], "the surplus replica is removed", 90)
    assert "cache" not in old.ok("resources", "ls").out
    delete(nodes, app, adopter)
    adopter.ok("resources", "rm", "cache", "--yes", "--delete-data")


def deploy_when_idle(controller: ClusterNode, app: str) -> None:
    def try_deploy() -> bool:
        done = controller.cli("deploy", app)
        assert done.code == 0 or "[ChangeInProgress]" in done.err, done.err
        return done.code == 0

    until(try_deploy, "no automatic change holds the lock", 120)


def list_revisions(node: ClusterNode) -> dict[str, int]:
    return {each["app"]: each["revision"] for each in node.api("GET", "/api/v1/adoptions").json()["apps"]}


def list_active(node: ClusterNode) -> set[str]:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    return {state["info"]["id"] for state in states if state["status"] == "active"}


def list_trusted(node: ClusterNode) -> set[str]:
    """Return the names of the nodes that may get the secrets of adopted applications."""
    infos = [state["info"] for state in node.api("GET", "/api/v1/providers").json()["providers"]]
    return {
        info["id"].partition("-")[0] for info in infos if "@" in info["remote_id"] and info["trusted_with_secrets"]
    }


def list_ids(app: str, *nodes: ClusterNode) -> list[str]:
    """Return the IDs of an application's running containers."""
    label = f"--filter=label=iarnet.app={app}"
    return [id for node in nodes for id in node.engine.docker("ps", "--quiet", label).split()]


def list_adoptable(node: ClusterNode) -> dict[str, bool]:
    return {each["app"]: each["is_adoptable"] for each in node.api("GET", "/api/v1/adoptions").json()["apps"]}


def call(controller: ClusterNode, app: str, client: str, target: str) -> str:
    return controller.cli(
        "exec", "-a", app, client, "--", "timeout", "3", "wget", "-qO-", f"http://{target}:8080"
    ).out
