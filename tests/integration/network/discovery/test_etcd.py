"""Discovery against real etcd servers."""

import shutil
from base64 import b64decode, b64encode
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from iarnet.config.discovery import EtcdDiscoverySettings
from iarnet.models.network import NodeInfo
from iarnet.network.addresses import MAX_ADDRESSES
from iarnet.network.discovery import registry_client
from iarnet.network.discovery.base import MAX_CANDIDATES
from iarnet.network.discovery.etcd import EtcdRegistration, EtcdSource
from tests.integration.network.discovery.harness import (
    HTTP,
    Logs,
    Server,
    eventually,
    isolated,
    list_events,
    run_node,
    write_tls_files,
)

pytestmark = pytest.mark.needs("root", "third-party")

A, B = "10.0.0.1:50051", "[fd00::2]:50052"


def create_etcd(
    program: Path, directory: Path, *flags: str, member: int = 1, members: int = 1, url: str = ""
) -> Server:
    """Return a member of a cluster. Member N listens on 127.0.0.N."""
    directory = directory / f"etcd{member}"
    directory.mkdir()
    client, peer = url or f"http://127.0.0.{member}:2379", f"http://127.0.0.{member}:2380"
    argv = [
        *(program, f"--name=m{member}", f"--data-dir={directory}/data", "--heartbeat-interval=50"),
        *("--election-timeout=500", f"--listen-client-urls={client}", f"--advertise-client-urls={client}"),
        *(f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", *flags),
        "--initial-cluster=" + ",".join(f"m{n}=http://127.0.0.{n}:2380" for n in range(1, members + 1)),
    ]
    return Server(argv, directory, lambda: HTTP.post(f"{client}/v3/maintenance/status", json={}).is_success)


def call(path: str, url: str = "http://127.0.0.1:2379", **body: Any) -> Any:
    return HTTP.post(f"{url}/v3/{path}", json=body).raise_for_status().json()


def encode(data: bytes) -> str:
    return b64encode(data).decode()


def put(entries: dict[str, bytes]) -> None:
    puts = [{"request_put": {"key": encode(key.encode()), "value": encode(value)}} for key, value in entries.items()]
    for start in range(0, len(puts), 100):
        call("kv/txn", success=puts[start : start + 100])


def read_keys() -> dict[str, Any]:
    entries = call("kv/range", key=encode(b"/"), range_end=encode(b"0")).get("kvs", [])
    return {b64decode(entry["key"]).decode(): entry for entry in entries}


@isolated
async def test_nodes_register_follow_changes_and_deregister(etcd: Path, tmp_path: Path, logs: Logs) -> None:
    with create_etcd(etcd, tmp_path).run():
        put({"/iarnet/nodes-of-others/x": b"10.9.9.9:1"})
        async with run_node("a", A, method="etcd") as a:
            async with run_node("b", B, method="etcd") as b:
                await a.wait_for(A, B)
                await b.wait_for(A, B)
                b.update(address="b.test:1")
                await a.wait_for(A, "b.test:1")
            assert "/iarnet/nodes/id-b" not in read_keys()
            await a.wait_for(A)
    assert list_events(logs, "warning") == []


@isolated
async def test_lease_expires_unless_it_is_kept_alive(etcd: Path, tmp_path: Path) -> None:
    with create_etcd(etcd, tmp_path).run():
        async with run_node("a", A, method="etcd", interval_s=0.6) as a:
            await a.wait_for(A)
            before = read_keys()["/iarnet/nodes/id-a"]
            killed = EtcdRegistration(EtcdDiscoverySettings(), interval_s=1)
            await killed.renew(NodeInfo(id="b", name="b", address=B))
            await a.wait_for(A, B)
            await a.wait_for(A)
            assert read_keys() == {"/iarnet/nodes/id-a": before}, "a shorter lease was kept alive without a write"
            await killed.renew(NodeInfo(id="b", name="b", address=B))
            await a.wait_for(A, B)


@isolated
async def test_registration_and_watch_survive_the_loss_of_all_data(etcd: Path, tmp_path: Path, logs: Logs) -> None:
    with create_etcd(etcd, tmp_path).run() as server:
        async with run_node("a", A, method="etcd") as a:
            await a.wait_for(A)
            server.kill()
            await eventually(lambda: len(list_events(logs, "debug", "failed")) >= 3)
            assert [w["source"] for w in list_events(logs, "warning")] == ["discovery.etcd"] * 2
            shutil.rmtree(tmp_path / "etcd1" / "data")
            server.start()
            put({"/iarnet/nodes/b": B.encode()})
            await a.wait_for(A, B)


@isolated
async def test_idle_watch_is_renewed_without_an_error(
    etcd: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(registry_client, "WATCH_S", 0.2)
    with create_etcd(etcd, tmp_path).run():
        put({"/iarnet/nodes/b": B.encode()})
        updates = EtcdSource(EtcdDiscoverySettings()).watch_addresses()
        assert [await anext(updates) for _ in range(3)] == [[B]] * 3
        await updates.aclose()


@isolated
async def test_invalid_values_are_dropped_and_the_rest_is_capped(etcd: Path, tmp_path: Path, logs: Logs) -> None:
    garbage = [b"", b"\xff\x00", b"unix:1", b"169.254.169.254:80", b"x" * 500_000, b"a" * 250 + b":12345678"]
    with create_etcd(etcd, tmp_path).run():
        put({f"/iarnet/nodes/bad-{n}": value for n, value in enumerate(garbage)} | {"/iarnet/nodes/b": B.encode()})
        async with run_node("a", method="etcd") as a:
            await a.wait_for(B)
            put({f"/iarnet/nodes/many-{port}": b"10.0.0.3:%d" % port for port in range(1, 2 * MAX_CANDIDATES)})
            await eventually(lambda: len(a.seen) > 2 * MAX_ADDRESSES)
            assert max(map(len, a.reports)) == MAX_ADDRESSES
        updates = EtcdSource(EtcdDiscoverySettings()).watch_addresses()
        assert len(await anext(updates)) == MAX_CANDIDATES
        put({"/iarnet/nodes/one-more": A.encode()})
        assert len(await anext(updates)) == MAX_CANDIDATES
        await updates.aclose()
    assert list_events(logs, "warning") == []


@isolated
async def test_next_endpoint_is_used_when_a_member_fails(etcd: Path, tmp_path: Path) -> None:
    settings = {"endpoints": [f"127.0.0.{n}:2379" for n in (1, 2, 3)]}
    with ExitStack() as stack:
        servers = [create_etcd(etcd, tmp_path, member=n, members=3) for n in (1, 2, 3)]
        for server in [stack.enter_context(server.run(wait=False)) for server in servers]:
            server.wait_until_ready()
        async with run_node("a", A, method="etcd", etcd=settings) as a:
            await a.wait_for(A)
            servers[0].kill()
            async with run_node("b", B, method="etcd", etcd=settings) as b:
                await a.wait_for(A, B)
                await b.wait_for(A, B)


@isolated
async def test_user_logs_in_over_tls_and_again_after_a_restart(etcd: Path, tmp_path: Path, logs: Logs) -> None:
    tls, url = write_tls_files(tmp_path), "https://localhost:2379"
    flags = (f"--cert-file={tls['cert_file']}", f"--key-file={tls['key_file']}", "--bcrypt-cost=4")
    with create_etcd(etcd, tmp_path, *flags, url=url).run() as server:
        for name in ("root", "nodes"):
            call("auth/user/add", url, name=name, password=f"{name}-password")
            call("auth/role/add", url, name=name)
            call("auth/user/grant", url, user=name, role=name)
        prefix = {"key": encode(b"/iarnet/nodes/"), "range_end": encode(b"/iarnet/nodes0")}
        call("auth/role/grant", url, name="nodes", perm={"permType": "READWRITE"} | prefix)
        call("auth/enable", url)
        settings = {"endpoints": [url], "tls": {"ca_file": tls["ca_file"]}, "username": "nodes"}
        async with run_node("c", method="etcd", etcd=settings | {"password": "wrong-password"}):
            await eventually(lambda: "authentication failed" in str(list_events(logs, "warning")))
        settings["password"] = "nodes-password"
        async with run_node("a", A, method="etcd", etcd=settings) as a:
            await a.wait_for(A)
            server.kill()
            server.start()
            async with run_node("b", B, method="etcd", etcd=settings):
                await a.wait_for(A, B)
            a.update(address="a.test:1")
            await a.wait_for("a.test:1")
    assert "-password" not in str(logs)
