"""Discovery against a real Consul agent."""

from pathlib import Path
from typing import Any

import pytest

from iarnet.config.discovery import ConsulDiscoverySettings
from iarnet.models.network import NodeInfo
from iarnet.network.addresses import MAX_ADDRESSES
from iarnet.network.discovery.consul import ConsulRegistration
from tests.integration.network.discovery.harness import (
    HTTP,
    Logs,
    create_consul,
    eventually,
    isolated,
    list_events,
    run_node,
    write_tls_files,
)

pytestmark = pytest.mark.needs("root", "third-party")

API = "http://127.0.0.1:8500/v1"
A, B = "10.0.0.1:50051", "[fd00::2]:50052"
ROOT = {"X-Consul-Token": "root-token"}


def register(service_id: str, address: str, port: int, name: str = "iarnet") -> None:
    service = {"ID": service_id, "Name": name, "Address": address, "Port": port}
    HTTP.put(f"{API}/agent/service/register", json=service).raise_for_status()


def list_services() -> dict[str, Any]:
    return dict(HTTP.get(f"{API}/agent/services").json())


def create_token(name: str, service_policy: str) -> str:
    rules = f'service "iarnet" {{ policy = "{service_policy}" }}\nnode_prefix "" {{ policy = "read" }}'
    HTTP.put(f"{API}/acl/policy", json={"Name": name, "Rules": rules}, headers=ROOT).raise_for_status()
    return str(HTTP.put(f"{API}/acl/token", json={"Policies": [{"Name": name}]}, headers=ROOT).json()["SecretID"])


@isolated
async def test_nodes_register_follow_changes_and_deregister(consul: Path, tmp_path: Path, logs: Logs) -> None:
    with create_consul(consul, tmp_path).run():
        register("unrelated", "10.9.9.9", 80, name="web")
        async with run_node("a", A, method="consul") as a, run_node("b", B, method="consul") as b:
            await a.wait_for(A, B)
            await b.wait_for(A, B)
            assert list_services()["iarnet-id-b"]["Meta"] == {"node_id": "id-b", "node_name": "b"}
            b.update(address="b.test:1")
            await a.wait_for(A, "b.test:1")
            b.update(address="")
            await eventually(lambda: "iarnet-id-b" not in list_services())
            await b.wait_for(A)
        assert list(list_services()) == ["unrelated"]
    assert list_events(logs, "warning") == []


@isolated
async def test_killed_node_fails_its_check_and_returns_after_a_restart(consul: Path, tmp_path: Path) -> None:
    info = NodeInfo(id="b", name="b", address=B)
    with create_consul(consul, tmp_path).run():
        async with run_node("a", A, method="consul") as a:
            await a.wait_for(A)
            await ConsulRegistration(ConsulDiscoverySettings(), interval_s=0.6).renew(info)
            await a.wait_for(A, B)
            await a.wait_for(A)
            await ConsulRegistration(ConsulDiscoverySettings(), interval_s=100).renew(info)
            await a.wait_for(A, B)


@isolated
async def test_outage_is_logged_once_and_registrations_are_restored(consul: Path, tmp_path: Path, logs: Logs) -> None:
    server = create_consul(consul, tmp_path)
    async with run_node("a", A, method="consul", servers=["10.1.1.1:1"]) as a:
        await eventually(lambda: len(list_events(logs, "debug", "failed")) >= 4)
        await a.wait_for("10.1.1.1:1")
        warnings = list_events(logs, "warning")
        assert {w["event"] for w in warnings} == {
            "peer discovery failed; retrying",
            "registration for discovery failed; retrying",
        }
        assert [w["problem"].startswith("http://127.0.0.1:8500 is unreachable") for w in warnings] == [True, True]
        with server.run():
            await a.wait_for(A)
            await eventually(lambda: len(list_events(logs, "info", "recovered")) >= 2)
            server.kill()
            await eventually(lambda: len(list_events(logs, "warning")) >= 4)
            await a.wait_for(A)
            server.start()
            register("b", "10.0.0.2", 2)
            await a.wait_for(A, "10.0.0.2:2")
            await eventually(lambda: len(list_events(logs, "info", "recovered")) >= 4)
    assert list_events(logs, "warning", "deregistration failed")


@isolated
async def test_loopback_registration_is_used_only_by_loopback_nodes(consul: Path, tmp_path: Path, logs: Logs) -> None:
    with create_consul(consul, tmp_path).run():
        async with run_node("local", "127.0.0.1:7", method="consul") as local:
            await local.wait_for("127.0.0.1:7")
            async with run_node("a", A, method="consul") as a:
                await a.wait_for(A)
                await local.wait_for("127.0.0.1:7", A)
    assert a.seen == {A}
    assert [w["event"] for w in list_events(logs, "warning")] == ["registered a loopback address for discovery"]


@isolated
async def test_invalid_instances_are_dropped_and_the_rest_is_capped(consul: Path, tmp_path: Path) -> None:
    with create_consul(consul, tmp_path).run():
        for number, host in enumerate(["169.254.169.254", "unix", "unix:/run/docker.sock", "2852039166", "a b"]):
            register(f"bad-{number}", host, 80)
        register("no-port", "10.0.0.9", 0)
        register("agent-address", "", 7)
        async with run_node("a", method="consul") as a:
            await a.wait_for("127.0.0.1:7")
            for port in range(1, 81):
                register(f"many-{port}", "10.0.0.3", port)
            await eventually(lambda: len(a.seen) == 81)
            assert max(map(len, a.reports)) == MAX_ADDRESSES


@isolated
async def test_acl_tokens_over_mutual_tls(consul: Path, tmp_path: Path, logs: Logs) -> None:
    tls = write_tls_files(tmp_path)
    acl = {"enabled": True, "default_policy": "deny", "tokens": {"master": "root-token", "agent": "root-token"}}
    server = create_consul(
        consul, tmp_path, acl=acl, primary_datacenter="dc1", ports={"https": 8501}, verify_incoming_https=True, **tls
    )
    with server.run():
        await eventually(lambda: HTTP.get(f"{API}/acl/policies", headers=ROOT).is_success)
        writer, reader = create_token("writer", "write"), create_token("reader", "read")
        secure = {"address": "https://localhost:8501", "tls": tls}
        async with run_node("a", A, method="consul", consul=secure | {"token": writer}) as a:
            await a.wait_for(A)
            assert list_events(logs, "warning") == []
            async with run_node("b", B, method="consul", consul=secure | {"token": reader}) as b:
                await b.wait_for(A)
                await eventually(lambda: list_events(logs, "warning"))
                assert "status 403" in list_events(logs, "warning", "registration")[0]["problem"]
            async with run_node("c", method="consul", consul={"address": secure["address"], "token": writer}) as c:
                await eventually(lambda: "CERTIFICATE_VERIFY_FAILED" in str(logs))
                assert c.reports == []
    assert writer not in str(logs)
    assert reader not in str(logs)
