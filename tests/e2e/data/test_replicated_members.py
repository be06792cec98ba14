"""A database with data gains replicas, is drained, loses a machine and returns to one server, on four hosts."""

import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.support.data.replicated_postgres import (
    POSTGRES_HOST_IMAGES,
    POSTGRES_HOST_SETTINGS,
    start_postgres_hosts,
    tag_postgres_image,
)
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import Cluster, ClusterNode, create_cluster, start_nodes, wait_for_convergence
from tests.support.node.harness import until

# Three members, each with a node, an engine, etcd and Patroni, keep two cores busy.
pytestmark = [pytest.mark.timeout(3600), pytest.mark.alone]

APP, NAME, WITHIN_S = "diary", "entries", 240
HELPER_IMAGE = "python:3.13-slim"
CLIENT = worker(
    "web",
    image="'postgres:15'",
    env="{PGCONNECT_TIMEOUT: '5'}",
    resources="{memory: 64Mi}",
    placement="{provider: local-docker}",
    stop_grace_period="0s",
)


@dataclass
class Site:
    """The hosts by provider ID, and the rows that the bound application has written."""

    cluster: Cluster
    directory: Path
    hosts: dict[str, ClusterNode]
    rows: list[str] = field(default_factory=list)

    @property
    def controller(self) -> ClusterNode:
        return self.hosts["local-docker"]

    def run(self, *words: str) -> str:
        done = self.controller.ok(*words, timeout_s=900)
        return done.out + done.err

    def refuse(self, *words: str) -> str:
        done = self.controller.cli(*words, timeout_s=900)
        assert done.code, done.out
        return " ".join((done.out + done.err).split())

    def query(self, sql: str) -> str:
        script = 'timeout 20 psql -qAt "$DATABASE_URL" -c "$0"'
        done = self.controller.cli("exec", "-a", APP, "web", "--", "sh", "-c", script, sql)
        return (done.out + done.err).strip()

    def write_and_check(self, row: str) -> None:
        """Add a row through the binding, and check that no earlier one is missing."""
        self.rows.append(row)
        create = "CREATE TABLE IF NOT EXISTS days (name text PRIMARY KEY)"
        insert = (
            f"SET client_min_messages = error; {create}; INSERT INTO days VALUES ('{row}') ON CONFLICT DO NOTHING"
        )
        until(lambda: self.query(insert) == "", f"the row {row} is accepted", 90)
        assert sorted(self.query("SELECT name FROM days").split()) == sorted(self.rows)

    def locate(self) -> dict[str, str]:
        """Return the component that runs on each host that is up."""
        running = ((id, node.list_containers(NAME)) for id, node in self.hosts.items() if not node.is_dead)
        prefix = f"iarnet-{NAME}-"
        return {
            id: " ".join(n.removeprefix(prefix).rpartition("-r")[0].rstrip("-") for n in ns) for id, ns in running
        }

    def wait_until_settled(self, *statuses: str) -> None:
        def is_settled() -> bool:
            return self.controller.api("GET", f"/api/v1/apps/{NAME}").json()["status"] in statuses

        until(is_settled, f"{NAME} is {' or '.join(statuses)}", WITHIN_S)

    def describe(self) -> str:
        """Return the ends of the logs of all nodes and database containers."""
        texts = [self.controller.cli("status", NAME).out, self.controller.cli("apps", "events", NAME).out[-5000:]]
        for node in self.hosts.values():
            texts.append(f"--- {node.name}\n{node.tail(12)}")
            listing = ("ps", "--all", f"--filter=label=iarnet.app={NAME}", "--format={{.Names}}")
            for name in [] if node.is_dead else node.engine.docker(*listing).split():
                argv = ["docker", "--host", node.engine.url, "logs", "--tail=30", name]
                done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
                texts.append(f"--- {name}\n{done.stdout}{done.stderr}")
        return "\n".join(texts)


def test_database_keeps_its_rows_through_every_change_of_members(
    tmp_path: Path, docker_url: str, record_property: Callable[[str, object], None]
) -> None:
    with create_cluster(tmp_path / "nodes") as cluster:
        site = Site(
            cluster,
            tmp_path,
            dict(zip(("local-docker", "n2", "n3"), start_postgres_hosts(cluster, HELPER_IMAGE), strict=True)),
        )
        for step in (grow, drain, replace, shrink):
            began = time.monotonic()
            try:
                step(site)
                site.write_and_check(step.__name__)
            except (AssertionError, subprocess.TimeoutExpired) as error:
                raise AssertionError(f"{step.__name__}: {error}\n{site.describe()}") from error
            record_property(f"{step.__name__}_s", round(time.monotonic() - began))


def grow(site: Site) -> None:
    assert "needs 5 machines" in site.refuse("resources", "create", "postgres", NAME, "--replicas=5")
    assert "majority" in site.refuse("resources", "create", "postgres", NAME, "--replicas=2")
    site.run("resources", "create", "postgres", NAME, "--provider=n3")
    site.run("deploy", application(site.directory / APP, CLIENT).url, "--name", APP)
    site.run("resources", "bind", "-a", APP, NAME)
    site.write_and_check("single")

    assert "keeps its data only" not in site.run("resources", "set", NAME, "--replicas=3", "--set=replace_after=5s")
    assert sorted(site.locate().values()) == ["member-1", "member-2", "member-3"]
    assert site.locate()["n3"] == "member-1"
    until(lambda: "point of failure" not in site.run("status", NAME), "a standby could adopt it")


def drain(site: Site) -> None:
    assert "no spare machine" in " ".join(site.controller.cli("providers", "drain", "n3", "--dry-run").out.split())
    images = {*POSTGRES_HOST_IMAGES, HELPER_IMAGE}
    site.hosts["n4"] = n4 = site.cluster.add_node_with_engine(None, images, **POSTGRES_HOST_SETTINGS)
    n4.name = "n4"
    start_nodes(n4)
    tag_postgres_image(n4)
    n4.ok("network", "join", site.controller.create_token())
    wait_for_convergence(*site.hosts.values())
    site.run("network", "trust", "add", "n4")
    until(lambda: "n4" in site.controller.cli("providers", "drain", "n3", "--dry-run").out, "n4 is a target")

    site.run("providers", "drain", "n3", "--yes")
    assert (site.locate()["n3"], site.locate()["n4"]) == ("", "member-1")
    site.run("providers", "uncordon", "n3")


def replace(site: Site) -> None:
    site.hosts["n4"].kill_host()
    until(lambda: site.locate()["n3"] == "member-1", "the lost member is replaced", WITHIN_S)
    site.wait_until_settled("running")
    site.run("exec", "-a", NAME, "member-1", "--", "iarnet-member", "wait", "--timeout=90")

    site.hosts["n4"].restart_host()
    until(lambda: not site.hosts["n4"].list_containers(NAME, stopped=True), "the old instance is removed", WITHIN_S)
    site.wait_until_settled("running")


def shrink(site: Site) -> None:
    """Shrink to the replacement, which has only what it has copied."""
    site.run("exec", "-a", NAME, "member-1", "--", "iarnet-member", "promote")
    site.run("resources", "set", NAME, "--replicas=1")
    assert {id: name for id, name in site.locate().items() if name} == {"n3": "server"}
