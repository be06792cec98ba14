"""A node without an engine runs whole applications on a peer."""

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from iarnet.models.resources import GIB, MIB
from tests.support.node.busybox import application, server, worker
from tests.support.node.engine import find_container, list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE, sweeping_client

GREETER = "sh -c 'until wget -qO- http://web:8080; do sleep 0.2; done; exec sleep 1000000'"


@dataclass(frozen=True)
class Pair:
    controller: NodeProcess
    lender: NodeProcess
    engine: docker.APIClient
    docker_url: str

    def get_state(self) -> dict[str, Any]:
        """Return the controller's state of the lender's provider, or an empty dictionary."""
        states = self.controller.api("GET", "/api/v1/providers").json()["providers"]
        return next((state for state in states if state["info"]["id"] == self.lender.name), {})

    def wait_for_status(self, status: str) -> None:
        until(lambda: self.get_state().get("status") == status, f"the lender's provider is {status}")

    def wait_until_healed(self, instance: str) -> None:
        """Kill an instance's container, and wait until it runs again."""
        container = find_container(self.engine, instance)
        before = self.engine.inspect_container(container)["State"]["StartedAt"]
        self.engine.kill(container)

        def has_restarted() -> bool:
            state = self.engine.inspect_container(container)["State"]
            return bool(state["Running"] and state["StartedAt"] != before)

        until(has_restarted, f"{instance} is restarted")


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Pair]:
    with ExitStack() as stack:

        def start(host: str, **extra: str) -> NodeProcess:
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {name: find_free_address() for name in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            node = NodeProcess(tmp_path_factory.mktemp("node"), host, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        controller = start("none")
        token = controller.ok("--json", "network", "create").json["token"]
        lender = start(docker_url, IARNET_NETWORK__JOIN_TOKEN=token, IARNET_SHARING__IMAGES=IMAGE)
        made = Pair(controller, lender, stack.enter_context(sweeping_client(docker_url, lender.name)), docker_url)
        made.wait_for_status("active")
        yield made


def test_application_runs_on_a_peer(pair: Pair, repositories: Path) -> None:
    controller, app = pair.controller, f"afar-{pair.controller.name}"
    assert pair.get_state()["is_advertised"]
    assert any(line.split()[:2] == [pair.lender.name, "peer"] for line in controller.ok("providers").out.splitlines())
    assert "is a peer's provider" in controller.cli("providers", "rm", pair.lender.name, "--yes").err

    source = application(repositories / "afar", server(), worker("greeter", GREETER, needs="[web]"))
    controller.ok("deploy", source.url, "--name", app)
    instances = controller.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
    assert [(each["provider_id"], each["state"]) for each in instances] == [(pair.lender.name, "running")] * 2
    assert pair.lender.name in controller.ok("status", app).out
    assert pair.lender.api("GET", "/api/v1/apps").json()["apps"] == []
    assert httpx.get(controller.address(app)).text == "ok\n"
    until(lambda: "ok" in controller.ok("logs", app, "-c", "greeter").out, "the components reach each other by name")
    assert controller.ok("exec", "-a", app, "web", "--", "cat", "/tmp/pages/index.html").out == "ok\n"
    assert controller.cli("exec", "-a", app, "web", "--", "sh", "-c", "exit 7").code == 7

    before = controller.instances(app)
    controller.ok("deploy", app)
    assert controller.instances(app) == before, "both nodes compute the same spec hashes"

    pair.wait_until_healed(f"iarnet-{app}-web-r1-0")
    controller.kill()
    controller.up()
    pair.wait_until_healed(f"iarnet-{app}-greeter-r1-0")
    assert controller.instances(app) == before

    until(lambda: controller.cli("apps", "rm", app, "--yes").code == 0, "it is deleted after the healing")
    assert list_engine_objects(pair.docker_url, app) == []
    until(lambda: pair.get_state()["is_advertised"], "the provider loses its monitor")
    describe = ("workflow", "describe", "--workflow-id", f"provider.{pair.lender.name}", "--output", "json")
    until(lambda: "STATUS_COMPLETED" in controller.temporal(*describe).out, "the provider's watch has ended")


def test_a_peer_grants_headroom_and_reports_kills_for_memory(pair: Pair, repositories: Path) -> None:
    controller, app = pair.controller, f"hungry-{pair.controller.name}"
    workers = (worker(name, resources="{}") for name in ("one", "two", "three"))
    controller.ok("deploy", application(repositories / "hungry", *workers, server()).url, "--name", app)
    containers = (find_container(pair.engine, name) for name in controller.instances(app) if "-web-" not in name)
    limits = [pair.engine.inspect_container(each)["HostConfig"]["Memory"] for each in containers]
    assert min(limits) > 256 * MIB
    assert sum(limits) <= 4 * GIB, "the default of sharing.memory"

    killed = controller.cli("exec", "-a", app, "web", "dd", "if=/dev/zero", "of=/dev/null", "bs=700M", "count=1")
    assert "ran out of memory and was killed" in killed.err
    assert "web.memory=1024Mi" in controller.ok("status", app).out
    controller.ok("apps", "rm", app, "--yes")


def test_secrets_go_only_to_a_trusted_peer(pair: Pair, repositories: Path) -> None:
    controller, app = pair.controller, f"secret-{pair.controller.name}"
    source = application(repositories / "secret", worker("one"))
    controller.api("PUT", "/api/v1/secrets/shop/token", {"value": "only-for-friends"}).raise_for_status()
    deploy = ("deploy", source.url, "--name", app, "--secret", "one.env.TOKEN=shop/token")
    refused = controller.cli(*deploy)
    assert (refused.code != 0, "trust" in refused.out + refused.err) == (True, True), refused
    assert find_container(pair.engine, f"iarnet-{app}-one-r1-0") == ""

    controller.ok("network", "trust", "add", pair.lender.name)
    controller.ok(*deploy)
    assert controller.ok("exec", "-a", app, "one", "--", "sh", "-c", "echo $TOKEN").out == "only-for-friends\n"
    assert "only-for-friends" not in controller.log.read_text() + pair.lender.log.read_text()
    controller.ok("apps", "rm", app, "--yes")


def test_provider_of_a_dead_peer_is_unreachable_until_it_returns(pair: Pair, repositories: Path) -> None:
    controller, app = pair.controller, f"lost-{pair.controller.name}"
    controller.ok("deploy", application(repositories / "lost", worker("one")).url, "--name", app)
    before = controller.instances(app)

    pair.lender.kill()
    # The monitor's own check would report a refused connection instead.
    until(lambda: "is dead" in pair.get_state()["health"]["problem"], "gossip has declared the peer dead")
    assert pair.get_state()["status"] == "unreachable"
    assert controller.cli("exec", "-a", app, "one", "--", "true").code != 0

    pair.lender.up()
    pair.wait_for_status("active")
    until(lambda: controller.cli("exec", "-a", app, "one", "--", "true").code == 0, "the instance is reachable again")
    assert controller.instances(app) == before
    until(lambda: controller.cli("apps", "rm", app, "--yes").code == 0, "it is deleted")
    assert list_engine_objects(pair.docker_url, app) == []
