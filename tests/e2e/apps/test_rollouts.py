"""Rollouts under load: analysis, approval, switching back, other changes, and a node that is killed."""

import json
import shlex
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.load import generate_load
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE, engine_url

WITHIN_S = 120
KILLS = ("rollout.activated", "rollout.advanced")

# Responds with VERSION. With FAIL_EVERY, one of that many requests fails. With EXIT, it does not start.
_PAGE = r"""#!/bin/sh
[ "$FAIL_EVERY" ] && echo >> /tmp/count && [ $(($(wc -c < /tmp/count) % FAIL_EVERY)) = 0 ] &&
  printf 'Status: 500 E\r\n'
printf 'Connection: close\r\nContent-Length: %s\r\n\r\n%s' ${#VERSION} $VERSION
"""
_SERVER = (
    '[ -z "$EXIT" ] && mkdir -p /tmp/pages/cgi-bin && cd /tmp/pages && touch health && '
    'printf %s "$0" > cgi-bin/index.cgi && chmod +x cgi-bin/index.cgi && exec httpd -f -p 8080'
)
_WEB = {
    "kind": "web",
    "image": IMAGE,
    "command": shlex.join(["sh", "-c", _SERVER, _PAGE]),
    "ports": [8080],
    "publish": True,
    "env": {"VERSION": "one"},
    "health": {"type": "http", "path": "/health"},
    "resources": {"memory": "128Mi"},
}
# The machine may be busy, so latency must not decide.
_ANALYSIS = {"interval": "1s", "min_requests": 100, "max_latency_ratio": 1000}


@dataclass
class Shop:
    node: NodeProcess
    name: str
    host: str = "127.0.0.1"

    @property
    def port(self) -> int:
        return int(self.node.address(self.name).rpartition(":")[2])

    @property
    def rollout(self) -> dict[str, Any]:
        return dict(self.node.api("GET", f"/api/v1/rollouts?app={self.name}").json()["rollouts"][0])

    def deploy(self, version: str, *options: str) -> None:
        self.node.ok("deploy", self.name, "--no-fetch", "--set", f"web.env.VERSION={version}", *options)

    def get(self, **headers: str) -> set[str]:
        """Return the versions that respond to ten requests."""
        return {HTTP.get(f"http://{self.host}:{port}", headers=headers).text for port in [self.port] * 10}

    def wait_for(self, status: str) -> dict[str, Any]:
        until(lambda: self.rollout["status"] == status or not self.rollout["is_open"], status, WITHIN_S)
        assert self.rollout["status"] == status, self.rollout
        return self.rollout

    def require_only(self, revision: int) -> None:
        def is_settled() -> bool:
            app = self.node.api("GET", f"/api/v1/apps/{self.name}").json()
            return (app["status"], app["revision"], app["deployment"]["status"]) == ("running", revision, "succeeded")

        until(is_settled, f"r{revision} runs", WITHIN_S)
        assert [*self.node.instances(self.name)] == [f"iarnet-{self.name}-web-r{revision}-0"]

    def deploy_with_kills(self, version: str, *options: str) -> None:
        faults = Path(self.node.extra["IARNET_FAULTS"])
        for number, point in enumerate(KILLS):
            (faults / point).touch()
            self.node.start() if number else self.deploy(version, "--detach", *options)
            until(lambda: self.node.is_dead, f"the node is killed at {point}", WITHIN_S)
            assert not (faults / point).exists(), self.node.tail()
        self.node.up(WITHIN_S)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    faults = tmp_path_factory.mktemp("faults")
    with run_node(tmp_path_factory.mktemp("node"), engine_url(), IARNET_FAULTS=str(faults)) as running:
        yield running


def create_shop(node: NodeProcess, directory: Path, name: str, **rollout: Any) -> Shop:
    manifest = {"rollout": _ANALYSIS | rollout, "components": {"web": _WEB}}
    node.ok("deploy", repository(directory / name, iarnet_DOT_yaml=json.dumps(manifest)).url, "--name", name)
    return Shop(node, name)


def test_bad_canary_is_rolled_back_and_good_one_promoted_although_the_node_is_killed(
    node: NodeProcess, tmp_path: Path
) -> None:
    assert {*KILLS} == {point for point in FAULT_POINTS if point.startswith("rollout.")}
    shop = create_shop(node, tmp_path, "canary", strategy="canary", steps=[30, 60])
    stable = node.instances(shop.name)
    with generate_load(shop.port) as load:
        shop.deploy_with_kills("bad", "--set", "web.env.FAIL_EVERY=20")
        assert "error rate" in shop.wait_for("rolled-back")["reason"]
        shop.require_only(1)
    assert {*load.failures} == {"500 bad"}
    assert node.instances(shop.name) == stable
    assert node.cli("deployments", "rollouts", "show", "-a", shop.name, "--wait").code != 0

    with generate_load(shop.port) as load:
        shop.deploy_with_kills("good", "--set", "web.env.FAIL_EVERY=")
        assert "promoted" in node.ok("deployments", "rollouts", "show", "-a", shop.name, "--wait").out
        shop.require_only(3)
    assert (load.failures, {*load.answers}) == ([], {"one", "good"})
    assert shop.get() == {"good"}
    events = node.api("GET", f"/api/v1/apps/{shop.name}/events").json()["events"]
    assert [e["kind"].removeprefix("rollout.") for e in events if e["kind"].startswith("rollout.")] == [
        *("started", "rolled-back", "started", "advanced", "promoted")
    ]


def test_blue_green_switches_in_both_directions_without_a_failed_request(node: NodeProcess, tmp_path: Path) -> None:
    shop = create_shop(node, tmp_path, "colors", strategy="blue-green")
    with generate_load(shop.port) as load:
        shop.deploy("two")
        web = shop.wait_for("awaiting-approval")["components"][0]
        assert web["preview_url"] == f"http://{web['preview_host']}:{shop.port}"
        assert (shop.get(Host=web["preview_host"]), shop.get(), {*load.answers}) == ({"two"}, {"one"}, {"one"})
        both = node.instances(shop.name)
        node.ok("deployments", "rollouts", "promote", "-a", shop.name)
        until(lambda: "two" in load.answers, "the new revision serves")
        assert (shop.get(), shop.rollout["status"], node.instances(shop.name)) == ({"two"}, "switched", both)
        node.ok("deployments", "rollouts", "abort", "-a", shop.name)
        shop.wait_for("rolled-back")
        shop.require_only(1)
        assert shop.get() == {"one"}

        shop.deploy("three", "--set", "*.rollout.keep=1s")
        node.ok("deployments", "rollouts", "promote", "-a", shop.name)
        shop.wait_for("promoted")
        shop.require_only(3)
    assert (load.failures, shop.get()) == ([], {"three"})


def test_other_changes_never_promote_the_new_revision(node: NodeProcess, tmp_path: Path) -> None:
    shop = create_shop(node, tmp_path, "split", strategy="ab", header="X-Beta=yes", cookie="beta=yes")
    beta = {"X-Beta": "yes"}
    with generate_load(shop.port, per_s=20) as load:
        shop.deploy("two")
        assert (shop.get(), shop.get(**beta), shop.get(Cookie="a=b; beta=yes")) == ({"one"}, {"two"}, {"two"})
        assert node.ok("--json", "node", "reconcile", "--dry-run").out.count("duplicate") == 0
        both = node.instances(shop.name)
        node.ok("apps", "start", shop.name)  # planned like a repair
        assert (shop.rollout["status"], node.instances(shop.name)) == ("awaiting-approval", both)
        for command in (("apps", "restart", shop.name), ("scale", "-a", shop.name, "web=0")):
            assert "RolloutRefused" in node.cli(*command).err
        assert "--skip-rollout" in node.cli("deploy", shop.name, "--set", "web.health.path=/other").err

        shop.deploy("three")
        assert "superseded" in node.ok("deployments", "rollouts", "ls", shop.name).out
        assert (shop.get(), shop.get(**beta), len(node.instances(shop.name))) == ({"one"}, {"three"}, 2)

        assert node.cli("deploy", shop.name, "--set", "web.env.EXIT=1").code != 0
        shop.wait_for("rolled-back")
        assert (shop.get(**beta), [*node.instances(shop.name)]) == ({"one"}, ["iarnet-split-web-r1-0"])
    assert (load.failures, {*load.answers}) == ([], {"one"})

    shop.deploy("five", "--set", "web.env.EXIT=")
    node.ok("apps", "stop", shop.name)
    node.ok("apps", "start", shop.name)
    shop.require_only(1)
    assert shop.rollout["status"] == "rolled-back"

    shop.deploy("six")
    with closing(docker.DockerClient(node.docker_url)) as engine:
        engine.containers.get(node.instances(shop.name)["iarnet-split-web-r1-0"]).remove(force=True)
    assert "(heal)" in shop.wait_for("rolled-back")["reason"]
    shop.require_only(1)

    shop.deploy("seven")
    id = shop.rollout["id"]
    node.ok("apps", "rm", shop.name, "--yes")
    assert node.api("GET", f"/api/v1/rollouts/{shop.name}/{id}").status_code == 404
    describe = ("workflow", "describe", "--workflow-id", f"rollout.{id}", "-o", "json")
    until(lambda: "STATUS_COMPLETED" in node.temporal(*describe).out, "the workflow ends")


def test_canary_without_traffic_or_that_crashes_is_rolled_back(node: NodeProcess, tmp_path: Path) -> None:
    shop = create_shop(node, tmp_path, "lull", strategy="canary", timeout="1s")
    shop.deploy("two")
    assert "too little traffic" in shop.wait_for("rolled-back")["reason"]
    shop.require_only(1)

    shop.deploy("three", "--set", "web.rollout.timeout=1h")
    assert "--force" in node.cli("deployments", "rollouts", "promote", "-a", shop.name).err
    container = node.instances(shop.name)["iarnet-lull-web-r3-0"]
    with closing(docker.DockerClient(node.docker_url)) as engine:
        engine.containers.get(container).kill()
    assert "restarted" in shop.wait_for("rolled-back")["reason"]
    shop.require_only(1)


def test_scaling_applies_to_both_revisions_and_outlasts_the_rollout(node: NodeProcess, tmp_path: Path) -> None:
    def list_instances() -> list[str]:
        return sorted(name.removeprefix("iarnet-elastic-web-") for name in node.instances(shop.name))

    shop, beta = create_shop(node, tmp_path, "elastic", strategy="ab", header="X-Beta=yes"), {"X-Beta": "yes"}
    shop.deploy("two")
    with generate_load(shop.port, per_s=20) as load:
        node.ok("apps", "autoscale", "set", "-a", shop.name, "web", "--min", "3", "--max", "4", "--memory", "90")
        until(
            lambda: "scaled web from 1 to 3" in node.ok("apps", "events", shop.name).out,
            "the autoscaler acts",
            WITHIN_S,
        )
        assert list_instances() == ["r1-0", "r1-1", "r1-2", "r2-0", "r2-1", "r2-2"]
        node.ok("apps", "autoscale", "rm", "-a", shop.name, "web")
        node.ok("scale", "-a", shop.name, "web=2")
        node.ok("apps", "start", shop.name)  # planned like a repair
        assert list_instances() == ["r1-0", "r1-1", "r2-0", "r2-1"]
        assert (shop.rollout["status"], shop.get(), shop.get(**beta)) == ("awaiting-approval", {"one"}, {"two"})
        node.ok("deployments", "rollouts", "abort", "-a", shop.name)
        shop.wait_for("rolled-back")
    assert (load.failures, {*load.answers}, list_instances()) == ([], {"one"}, ["r1-0", "r1-1"])
    assert "no earlier successful revision" in node.cli("rollback", shop.name).err, "r2 is not a target"


def test_abort_ends_although_another_component_cannot_be_restored(node: NodeProcess, tmp_path: Path) -> None:
    # Like a database that refuses the files of a newer version.
    script = '[ "$VERSION" = two ] && touch /data/two || [ ! -e /data/two ] && exec httpd -f -p 8080'
    db = {"kind": "database", "command": shlex.join(["sh", "-c", script]), "volumes": {"data": "/data"}}
    db = _WEB | db | {"publish": False, "health": {"type": "tcp"}, "stop_grace_period": "0s"}
    manifest = {"rollout": {"strategy": "blue-green"}, "components": {"db": db, "web": _WEB | {"needs": ["db"]}}}
    node.ok("deploy", repository(tmp_path / "stuck", iarnet_DOT_yaml=json.dumps(manifest)).url, "--name", "stuck")
    shop = Shop(node, "stuck")
    shop.deploy("two", "--set", "db.env.VERSION=two")
    node.ok("deployments", "rollouts", "abort", "-a", shop.name)
    until(lambda: not shop.rollout["is_open"], "the rollout ends", 3 * WITHIN_S)
    assert (shop.rollout["status"], "r1 is incomplete" in shop.rollout["reason"]) == ("rolled-back", True)
    app = node.api("GET", f"/api/v1/apps/{shop.name}").json()
    assert (app["status"], app["revision"], shop.get()) == ("degraded", 1, {"one"})
    assert "iarnet-stuck-web-r2-0" not in node.instances(shop.name)
    node.ok("apps", "rm", shop.name, "--yes")
