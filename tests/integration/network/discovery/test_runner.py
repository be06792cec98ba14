"""Static sources, the off switch, and the isolation of sources from servers that misbehave."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path

import pytest

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.network.discovery import check_static_addresses, registry_client
from tests.integration.network.discovery.harness import (
    DiscoveringNode,
    Logs,
    eventually,
    isolated,
    list_events,
    run_node,
)

OK = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"


async def test_static_addresses_are_reported_at_once_and_repeated() -> None:
    async with run_node("a", initial_peers=["A.test:1", "b.test:2"], servers=["c.test:3"], interval_s=3600) as a:
        await eventually(lambda: len(a.reports) == 2)
        assert a.reports == [["a.test:1", "b.test:2"], ["c.test:3"]]
    async with run_node("a", servers=["c.test:3"], interval_s=0.1) as a:
        await eventually(lambda: len(a.reports) >= 3)


@pytest.mark.needs("root")
@isolated
async def test_disabled_discovery_uses_no_source_and_says_so(logs: Logs) -> None:
    sources = {"servers": ["c.test:3"], "method": "consul"}
    async with (
        run_node("off", "10.0.0.1:1", initial_peers=["a.test:1"], enabled=False, **sources) as off,
        run_node("on", servers=["c.test:3"], interval_s=0.1) as on,
    ):
        await eventually(lambda: len(on.reports) >= 2)
    assert off.reports == []
    [warning] = list_events(logs, "warning")
    assert warning["ignored"] == ["initial_peers", "discovery.servers", "consul"]


def test_refused_static_address_is_a_configuration_error(tmp_path: Path) -> None:
    with pytest.raises(InvalidConfig, match="link-local") as raised:
        check_static_addresses(Settings(data_dir=tmp_path, initial_peers=("a.test:1", "169.254.169.254:80")))
    assert raised.value.where == "initial_peers"


async def test_failing_consumer_does_not_end_discovery(logs: Logs, monkeypatch: pytest.MonkeyPatch) -> None:
    record = DiscoveringNode.record

    def fail_once(node: DiscoveringNode, addresses: Sequence[str]) -> None:
        if not list_events(logs, "warning"):
            raise RuntimeError("not ready")
        record(node, addresses)

    monkeypatch.setattr(DiscoveringNode, "record", fail_once)
    async with run_node("a", servers=["c.test:3"]) as a:
        await a.wait_for("c.test:3")


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("response", "repeated", "problem"),
    [
        (b"\x00\xffSSH-2.0\r\n\r\n", b"", "is unreachable"),
        (OK + b"<html>", b"", "malformed response"),
        (OK + b'[{"Service": 1}]', b"", "malformed response"),
        (b"HTTP/1.1 302 Found\r\nLocation: http://169.254.169.254/\r\n\r\n\x1b[2J", b"", "status 302"),
        (OK, b"[" * 65536, "more than 1 MiB"),
    ],
    ids=["not HTTP", "not JSON", "wrong JSON", "redirect", "endless"],
)
@isolated
async def test_misbehaving_server_is_logged_and_affects_no_other_source(
    response: bytes, repeated: bytes, problem: str, logs: Logs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(registry_client, "MAX_RESPONSE_BYTES", 1024**2)

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(response)
            for _ in range(64):
                writer.write(repeated)
                await writer.drain()
            writer.write_eof()
            await reader.read()
        writer.close()

    async with (
        await asyncio.start_server(respond, "127.0.0.1", 8500),
        await asyncio.start_server(respond, "127.0.0.1", 2379),
        run_node("a", method=["consul", "etcd"], servers=["c.test:3"], interval_s=0.1) as a,
    ):
        await eventually(lambda: len({entry["source"] for entry in list_events(logs, "debug", "failed")}) == 2)
        await a.wait_for("c.test:3")
    warnings = list_events(logs, "warning")
    assert sorted(warning["source"] for warning in warnings) == ["discovery.consul", "discovery.etcd"]
    assert all(problem in warning["problem"] and warning["problem"].isprintable() for warning in warnings), warnings
    assert a.seen == {"c.test:3"}


@pytest.mark.needs("root")
@isolated
async def test_silent_server_times_out(logs: Logs) -> None:
    connections: list[asyncio.StreamWriter] = []
    with closing(await asyncio.start_server(lambda _, writer: connections.append(writer), "127.0.0.1", 8500)):
        async with run_node("a", "10.0.0.1:1", method="consul"):
            await eventually(lambda: len(list_events(logs, "warning")) == 2)
    assert ["did not respond in time" in w["problem"] for w in list_events(logs, "warning", "retrying")] == [True] * 2
    assert list_events(logs, "warning", "deregistration failed")
