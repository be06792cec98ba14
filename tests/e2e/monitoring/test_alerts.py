"""Alerts of a real node arrive at real receivers: an HTTP server through Apprise, and Alertmanager."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.monitoring.alert_receivers import Webhook, run_alertmanager, run_webhook
from tests.support.node.busybox import application, server
from tests.support.node.engine import find_container
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.providers.docker_engine import sweeping_client


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = {"IARNET_ALERTS__INTERVAL": "1s", "IARNET_ALERTS__GROUP_WAIT": "0s"}
    faults = str(tmp_path_factory.mktemp("faults"))
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_FAULTS=faults, **settings) as made:
        yield made


@pytest.fixture
def webhook(node: NodeProcess) -> Iterator[Webhook]:
    with run_webhook() as made:
        set_receiver(node, "hook", made.url)
        yield made
        node.ok("alerts", "receivers", "rm", "hook", "--yes")


def set_receiver(node: NodeProcess, name: str, url: str) -> None:
    response = node.api("PUT", f"/api/v1/alert-receivers/{name}", {"url": url})
    assert response.status_code == 200, response.text


def get_receiver(node: NodeProcess, name: str) -> Any:
    return next(r for r in node.api("GET", "/api/v1/alert-receivers").json()["receivers"] if r["name"] == name)


def list_alerts(node: NodeProcess, app: str, *options: str) -> list[Any]:
    return list(json.loads(node.ok("--json", "alerts", "ls", "--app", app, *options).out)["alerts"])


def deploy(node: NodeProcess, directory: Path, app: str) -> None:
    node.ok("deploy", application(directory / app, server()).url, "--name", app)


def crash_at(node: NodeProcess, point: str) -> None:
    (Path(node.extra["IARNET_FAULTS"]) / point).touch()


def test_killed_component_produces_one_alert_and_one_resolution(
    node: NodeProcess, webhook: Webhook, tmp_path: Path, docker_url: str
) -> None:
    with run_webhook() as behind, run_alertmanager(tmp_path, behind) as port:
        set_receiver(node, "manager", f"alertmanager://127.0.0.1:{port}")
        deploy(node, tmp_path, "alarmed")
        node.ok("apps", "restart", "alarmed")
        assert list_alerts(node, "alarmed") == [], "deployments are no outages"

        with sweeping_client(docker_url, "nobody") as engine:
            engine.kill(find_container(engine, next(iter(node.instances("alarmed")))))
        until(lambda: webhook.bodies and behind.bodies, "both receivers have the alert")
        until(lambda: not any(get_receiver(node, name)["queued"] for name in ("hook", "manager")), "it is recorded")
        (alert,) = list_alerts(node, "alarmed")
        assert (alert["rule"], alert["state"]) == ("component-down", "firing")
        assert "alarmed/web" in webhook.bodies[0]["message"]

        node.kill()
        node.up()
        until(lambda: len(webhook.bodies) > 1 and len(behind.bodies) > 1, "both have the resolution", 150)
        until(lambda: not any(get_receiver(node, name)["queued"] for name in ("hook", "manager")), "nothing waits")
        assert webhook.list_titles() == ["[FIRING] alarmed: component-down", "[RESOLVED] alarmed: component-down"]
        assert [body["status"] for body in behind.bodies] == ["firing", "resolved"]
        labels = {"alertname": "component-down", "app": "alarmed", "component": "web", "severity": "critical"}
        assert all(labels.items() <= body["commonLabels"].items() for body in behind.bodies)
        assert [each["id"] for each in list_alerts(node, "alarmed", "--resolved")] == [alert["id"]]
        assert list_alerts(node, "alarmed") == []
        node.ok("alerts", "receivers", "rm", "manager", "--yes")
    assert "s3cret" not in node.log.read_text() + node.ok("--json", "alerts", "receivers", "ls").out


def test_notifications_outlast_a_failing_receiver_and_crashes(
    node: NodeProcess, webhook: Webhook, tmp_path: Path
) -> None:
    deploy(node, tmp_path, "backlog")
    webhook.status = 503
    crash_at(node, "alert.queued")
    node.ok("alerts", "rules", "set", "in-use", "--app", "backlog", "--metric", "memory_bytes", "--above", "1")
    until(lambda: node.is_dead, "the alert is queued", 90)
    node.up()
    until(lambda: get_receiver(node, "hook")["state"] == "failing", "the failure is visible")
    assert "HTTP status 503" in node.ok("alerts", "ls").err
    assert "DeliveryFailed" in (failed := node.cli("--json", "alerts", "receivers", "test", "hook")).out + failed.err

    node.ok("alerts", "rules", "rm", "in-use")
    until(lambda: list_alerts(node, "backlog", "--resolved"), "the alert is resolved")
    crash_at(node, "alert.sent")
    webhook.status = 200
    set_receiver(node, "hook", webhook.url)
    until(lambda: node.is_dead, "the alert is sent")
    node.up()
    until(lambda: not get_receiver(node, "hook")["queued"], "the queue is delivered")
    # Only a crash between sending and recording repeats a message.
    assert webhook.list_titles("backlog") == ["[FIRING] backlog: in-use"] * 2 + ["[RESOLVED] backlog: in-use"]


def test_silenced_event_is_announced_when_the_silence_ends(
    node: NodeProcess, webhook: Webhook, tmp_path: Path
) -> None:
    refused = node.cli("alerts", "rules", "set", "changed", "--event", "change.*", "--for", "5m")
    assert "--for has no effect" in refused.err
    node.ok("alerts", "rules", "set", "changed", "--event", "change.succ*", "--description", "Read the notes.")
    assert "change.succ*" in node.ok("alerts", "rules", "ls").out
    silence = json.loads(node.ok("--json", "alerts", "silences", "create", "--ttl", "1h", "--rule", "changed").out)
    assert silence["id"] in node.ok("alerts", "silences", "ls").out
    deploy(node, tmp_path, "muted")
    assert until(lambda: list_alerts(node, "muted"), "the alert fires")[0]["is_silenced"]
    assert (get_receiver(node, "hook")["queued"], webhook.list_titles("muted")) == (0, [])

    node.ok("alerts", "silences", "rm", silence["id"])
    until(lambda: webhook.list_titles("muted"), "the alert arrives")
    assert "muted" in node.ok("alerts", "ls").out
    node.ok("apps", "rm", "muted", "--yes")
    until(lambda: len(webhook.list_titles("muted")) > 1, "the deletion resolves it")
    assert webhook.list_titles("muted") == ["[FIRING] muted: changed", "[RESOLVED] muted: changed"]
    node.ok("alerts", "rules", "disable", "changed")
