"""Circuit breakers and outlier detection, with a real Envoy."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from iarnet.models.component import CircuitBreakerLimits, HealthCheck, OutlierDetection
from iarnet.models.traffic import CircuitBreakerStatus
from tests.support.traffic.gateway_harness import (
    WITHIN_S,
    GatewayHarness,
    Replica,
    eventually,
    http_get,
    run_gateway_harness,
)


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def eventually_breaker_status(harness: GatewayHarness, expected: CircuitBreakerStatus) -> None:
    async def matches() -> bool:
        return await harness.gateway.circuit_breakers("shop") == [expected]

    await eventually(matches)


async def test_rejects_and_reports_requests_over_limit(harness: GatewayHarness) -> None:
    service = harness.service(limits=CircuitBreakerLimits(requests=2))
    await harness.serve(service)
    replica = await harness.replica()
    await eventually_breaker_status(harness, CircuitBreakerStatus(service=service.name))
    slow = [asyncio.create_task(http_get(f"{harness.url}/slow")) for _ in range(2)]
    await eventually_breaker_status(harness, CircuitBreakerStatus(service=service.name, full=("requests",)))
    assert [await http_get(harness.url) for _ in range(3)] == ["503"] * 3
    await eventually_breaker_status(
        harness, CircuitBreakerStatus(service=service.name, full=("requests",), refused_total=3)
    )
    replica.release.set()
    assert await asyncio.gather(*slow) == [replica.name] * 2
    await eventually_breaker_status(harness, CircuitBreakerStatus(service=service.name, refused_total=3))
    await harness.serve(harness.service())
    assert await harness.gateway.circuit_breakers() == []
    assert {await http_get(harness.url) for _ in range(3)} == {replica.name}


async def test_closes_connections_over_limit(harness: GatewayHarness) -> None:
    service = harness.service(protocol="tcp", limits=CircuitBreakerLimits(connections=1))
    await harness.serve(service)
    await harness.replica()
    _, first = await asyncio.open_connection("127.0.0.1", harness.port)
    await eventually_breaker_status(harness, CircuitBreakerStatus(service=service.name, full=("connections",)))
    reader, second = await asyncio.open_connection("127.0.0.1", harness.port)
    assert await asyncio.wait_for(reader.read(1), WITHIN_S) == b""
    for writer in (first, second):
        writer.close()
    await eventually_breaker_status(harness, CircuitBreakerStatus(service=service.name, refused_total=1))


@pytest.mark.parametrize("health", [None, HealthCheck(type="http", path="/", interval_s=0.2)])
async def test_ejects_instance_after_consecutive_errors(harness: GatewayHarness, health: HealthCheck | None) -> None:
    """The instance is ejected even if it passes its health check."""
    await harness.serve(harness.service(ejection=OutlierDetection(after=3, for_s=1.5), health=health))
    first, second = await harness.replica(), await harness.replica(1)
    first.failing = True
    await eventually_ejected(harness, first)
    before = first.request_count, len(first.health_checks)
    assert {await http_get(f"{harness.url}/fail") for _ in range(20)} == {second.name}
    if health:
        await eventually(lambda: len(first.health_checks) > before[1] + 1)
        assert {await http_get(f"{harness.url}/fail") for _ in range(20)} == {second.name}
    assert first.request_count == before[0]
    first.failing = False

    async def is_healthy() -> bool:
        return (await harness.loads())[first.name].healthy

    await eventually(is_healthy)
    assert {await http_get(harness.url) for _ in range(40)} == {first.name, second.name}


async def test_never_ejects_last_instance(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(ejection=OutlierDetection(after=1, for_s=60)))
    replica = await harness.replica()
    replica.failing = True
    responses = Counter([await http_get(f"{harness.url}/fail") for _ in range(20)])
    assert responses == {"500": 20}
    assert await http_get(harness.url) == replica.name


async def eventually_ejected(harness: GatewayHarness, replica: Replica) -> None:
    async def ejected() -> bool:
        await http_get(f"{harness.url}/fail")
        return (await harness.loads())[replica.name].ejected

    await eventually(ejected)
