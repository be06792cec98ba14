"""Discovery against a real name server, CoreDNS."""

from pathlib import Path

import pytest

from iarnet.network.addresses import MAX_ADDRESSES
from tests.integration.network.discovery.harness import (
    HTTP,
    Logs,
    Server,
    eventually,
    isolated,
    list_events,
    run_node,
)

pytestmark = pytest.mark.needs("root", "third-party")

SERVERS = ["127.0.0.1:53"]


def write_zone(directory: Path, *records: str, serial: int = 1) -> None:
    header = f"$ORIGIN nodes.test.\n$TTL 1\n@ SOA ns admin {serial} 60 60 60 1\n"
    (directory / "zone.new").write_text(header + "\n".join(records) + "\n")
    (directory / "zone.new").replace(directory / "zone")


def create_coredns(program: Path, directory: Path, *records: str) -> Server:
    write_zone(directory, *records)
    corefile = directory / "Corefile"
    corefile.write_text(f"nodes.test {{\n ready :8181\n file {directory}/zone {{\n reload 100ms\n }}\n}}\n")
    # CoreDNS prints its version once the name server listens.
    return Server(
        [program, "-conf", corefile],
        directory,
        lambda: HTTP.get("http://127.0.0.1:8181/ready") and "CoreDNS-" in (directory / "server.log").read_text(),
    )


@isolated
async def test_address_records_are_found_and_followed(coredns: Path, tmp_path: Path, logs: Logs) -> None:
    with create_coredns(coredns, tmp_path, "all A 10.0.0.1", "all A 10.0.0.2", "all AAAA fd00::3").run():
        async with run_node("a", method="dns", dns={"names": ["all.nodes.test:7"], "servers": SERVERS}) as a:
            await a.wait_for("10.0.0.1:7", "10.0.0.2:7", "[fd00::3]:7")
            write_zone(tmp_path, "all A 10.0.0.4", serial=2)
            await a.wait_for("10.0.0.4:7")
    assert list_events(logs, "warning") == []


@isolated
async def test_srv_targets_are_resolved_and_invalid_ones_dropped(coredns: Path, tmp_path: Path) -> None:
    targets = ["1 one", "2 two", "3 missing", "4 .", "0 one", "80 evil"]
    hosts = ["one A 10.0.0.1", "two AAAA fd00::2", "evil A 169.254.169.254", "evil AAAA ::ffff:169.254.169.254"]
    with create_coredns(coredns, tmp_path, *hosts, *(f"_iarnet._tcp SRV 0 1 {t}" for t in targets)).run():
        async with run_node("a", method="dns", dns={"names": ["_iarnet._tcp.nodes.test"], "servers": SERVERS}) as a:
            await a.wait_for("10.0.0.1:1", "[fd00::2]:2")


@isolated
async def test_large_answer_is_capped_and_missing_name_is_logged_once(
    coredns: Path, tmp_path: Path, logs: Logs
) -> None:
    settings = {"names": ["missing.nodes.test:7", "all.nodes.test:7"], "servers": SERVERS}
    with create_coredns(coredns, tmp_path, *(f"all A 10.0.{n // 200}.{n % 200 + 1}" for n in range(300))).run():
        async with run_node("a", method="dns", dns=settings) as a:
            await eventually(lambda: len(a.seen) > 2 * MAX_ADDRESSES and list_events(logs, "debug", "failed"))
    assert {len(report) for report in a.reports} == {MAX_ADDRESSES}
    [warning] = list_events(logs, "warning")
    assert warning["source"] == "discovery.dns missing.nodes.test:7"
    assert "does not exist" in warning["problem"]


@isolated
async def test_lookups_resume_after_an_outage(coredns: Path, tmp_path: Path, logs: Logs) -> None:
    with create_coredns(coredns, tmp_path, "all A 10.0.0.1").run() as server:
        async with run_node("a", method="dns", dns={"names": ["all.nodes.test:7"], "servers": SERVERS}) as a:
            await a.wait_for("10.0.0.1:7")
            server.kill()
            await eventually(lambda: list_events(logs, "warning"))
            await a.wait_for("10.0.0.1:7")
            write_zone(tmp_path, "all A 10.0.0.2")
            server.start()
            await a.wait_for("10.0.0.2:7")
    assert len(list_events(logs, "warning")) == len(list_events(logs, "info", "recovered")) == 1
