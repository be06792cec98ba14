"""Placement on a peer, and failover when its node is killed. Both nodes use one engine, as different owners."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from tests.e2e.federation.test_peer_provider import Pair
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import NodeProcess, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE, sweeping_client


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Pair]:
    with ExitStack() as stack:

        def start(**extra: str) -> NodeProcess:
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {name: find_free_address() for name in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            node = NodeProcess(tmp_path_factory.mktemp("node"), docker_url, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        controller = start()
        lender = start(
            IARNET_NETWORK__JOIN_TOKEN=controller.ok("--json", "network", "create").json["token"],
            IARNET_SHARING__IMAGES=IMAGE,
            IARNET_AGENT__REGION="far",
            IARNET_DOCKER__LABELS='{"disk": "ssd"}',
        )
        made = Pair(controller, lender, stack.enter_context(sweeping_client(docker_url, lender.name)), docker_url)
        made.wait_for_status("active")
        yield made


def list_providers(node: NodeProcess, app: str) -> list[str]:
    return sorted(
        each["provider_id"] for each in node.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
    )


def get_status(node: NodeProcess, app: str) -> str:
    return str(node.api("GET", f"/api/v1/apps/{app}").json()["status"])


def deploy_on_lender(pair: Pair, source: str, app: str, component: str) -> None:
    """Deploy with constraints that only the lender satisfies, then lift them."""
    region, labels = f"{component}.placement.region", f"{component}.placement.labels"
    pair.controller.ok("deploy", source, "--name", app, "--set", f"{region}=far", "--set", f"{labels}=disk=ssd")
    assert f"{component} requires region far, provider has default" in pair.controller.ok("plan", app).out
    pair.controller.ok("deploy", app, "--set", f"{region}=", "--set", f"{labels}=")
    assert list_providers(pair.controller, app) == [pair.lender.name]


def test_stateless_component_moves_and_singleton_waits(pair: Pair, repositories: Path) -> None:
    controller, lender = pair.controller, pair.lender
    moving, waiting = f"moving-{controller.name}", f"waiting-{controller.name}"
    deploy_on_lender(pair, application(repositories / "moving", server()).url, moving, "web")
    deploy_on_lender(
        pair, application(repositories / "waiting", worker("cron", singleton="true")).url, waiting, "cron"
    )

    lender.kill()
    until(
        lambda: (
            LOCAL_PROVIDER_ID in list_providers(controller, moving) and get_status(controller, moving) == "running"
        ),
        "web moves",
    )
    assert httpx.get(controller.address(moving)).text == "ok\n"
    shown = " ".join(controller.ok("status", moving).out.split())
    assert all(text in shown for text in ("running 1/1", f"{lender.name} (lost)", "[provider-lost]")), shown
    assert len(controller.ok("--json", "status", moving).json["components"][0]["addresses"]) == 1
    until(lambda: get_status(controller, waiting) == "degraded", "cron waits")
    assert f"cron waits for unreachable provider {lender.name}" in controller.ok("status", waiting).out
    until(lambda: "StopUnconfirmed" in controller.cli("apps", "restart", waiting).err, "a restart is refused")
    assert list_providers(controller, waiting) == [lender.name]
    assert "cron may run twice" in controller.ok("deploy", waiting, "--no-fetch", "--force").out

    lender.up()
    for app in (moving, waiting):
        until(
            lambda app=app: list_providers(controller, app) == [LOCAL_PROVIDER_ID], "the surplus instance is removed"
        )
        until(lambda app=app: controller.cli("apps", "rm", app, "--yes").code == 0, "it is deleted after the healing")


def test_evicted_application_moves(pair: Pair, repositories: Path) -> None:
    controller, app = pair.controller, f"evicted-{pair.controller.name}"
    pair.wait_for_status("active")
    deploy_on_lender(pair, application(repositories / "evicted", server()).url, app, "web")
    [lease] = [
        each for each in pair.lender.ok("--json", "network", "leases", "ls").json["leases"] if each["app"] == app
    ]
    pair.lender.ok("network", "leases", "evict", lease["id"], "--yes")
    until(
        lambda: list_providers(controller, app) == [LOCAL_PROVIDER_ID] and get_status(controller, app) == "running",
        "web moves",
    )
    assert httpx.get(controller.address(app)).text == "ok\n"
    events = controller.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
    assert [each["message"] for each in events if each["kind"] == "change.failed"] == []
