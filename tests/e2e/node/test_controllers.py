"""No error ends a node's background work, and a lasting one is reported."""

import asyncio
import time
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.config.settings import Settings
from iarnet.runtime import controllers
from iarnet.runtime.controllers import Controller, ControllerRunner
from tests.support.conditions import wait_until
from tests.support.node.busybox import application, server
from tests.support.node.harness import run_node, until
from tests.support.node.load import generate_load
from tests.support.postgres import execute_sql, temporary_cluster
from tests.support.users import bearer
from workers import node as node_module


@pytest.mark.main_path
async def test_every_controller_survives_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def add_fault(controller: Controller) -> Controller:
        async def reconcile() -> Any:
            attempts[name] += 1
            if attempts[name] == 1 or name in broken:
                raise RuntimeError("injected")
            result = await controller.reconcile()
            succeeded.add(name)
            return result

        attempts[name := controller.name] = 0
        return replace(
            controller, reconcile=reconcile, starts_at_once=True, interval_s=min(controller.interval_s, 0.5)
        )

    def list_alerts() -> list[str]:
        alerts = http.get("/api/v1/alerts").json()["alerts"]
        return [each["target"]["subject"] for each in alerts if each["rule"] == "controller-failing"]

    def check_reports() -> None:
        health = http.get("/api/health").raise_for_status().json()
        assert (health["status"], health["failing_controllers"]) == ("degraded", ["autoscaling"])
        assert 'iarnet_controller_failing{controller="autoscaling"} 1.0' in http.get("/metrics").text
        until(lambda: list_alerts() == ["autoscaling"], "the alert fires")
        broken.clear()
        until(lambda: http.get("/api/health").json()["status"] == "ok", "the node has recovered")

    attempts, succeeded, broken, run = Counter[str](), set[str](), {"autoscaling"}, ControllerRunner.run
    monkeypatch.setattr(ControllerRunner, "run", lambda self, *given: run(self, *map(add_fault, given)))
    # The node would take over the logging of the test process.
    monkeypatch.setattr("iarnet.monitoring.node_log.logging.configure_logging", lambda *_: None)
    ports = {"listen_addr": "127.0.0.1:0", "peer_listen_addr": "none", "temporal": {"port": 0, "ui_port": 0}}
    settings = Settings(data_dir=tmp_path, node_name="faulty", mode="standalone", docker={"host": "none"}, **ports)
    async with node_module.run_node(settings) as node:
        assert len(attempts) >= 30
        await wait_until(lambda: succeeded == attempts.keys() - broken)
        monkeypatch.setattr(controllers, "FAILING_AFTER_S", 0)
        with httpx.Client(base_url=node.url, headers=bearer(node.token), timeout=60) as http:
            await asyncio.to_thread(check_reports)


@pytest.mark.timeout(600)
def test_autoscaling_works_after_a_read_only_database(tmp_path: Path, docker_url: str) -> None:
    def set_read_only(value: str) -> None:
        execute_sql(database, f"ALTER SYSTEM SET default_transaction_read_only = {value}")
        execute_sql(database, "SELECT pg_reload_conf()")

    def list_failing() -> list[str]:
        return node.api("GET", "/api/health").json()["failing_controllers"]

    with (
        temporary_cluster() as database,
        run_node(tmp_path / "node", docker_url, IARNET_DATABASE_URL=f"{database}/postgres") as node,
    ):
        node.ok("deploy", application(tmp_path / "outage", server()).url)
        node.ok("apps", "autoscale", "set", "-a", "outage", "web", "--min", "1", "--max", "3", "--requests", "3")
        set_read_only("on")
        writable_at = time.monotonic() + 40
        until(lambda: {"host-history", "traffic-history"} <= {*list_failing()}, "health names the controllers", 180)
        (check,) = (each for each in node.cli("--json", "doctor").json["checks"] if each["name"] == "controllers")
        assert (check["state"], "traffic-history" in check["message"]) == ("fail", True)
        until(lambda: time.monotonic() > writable_at, "the outage has lasted 40 s")
        set_read_only("off")
        with generate_load(httpx.URL(node.address("outage")).port or 0, per_s=10):
            until(lambda: len(node.instances("outage")) == 3, "three replicas run", 240)
        assert list_failing() == []
