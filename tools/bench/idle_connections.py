"""Benchmark: the memory cost of idle connections."""

import asyncio
import resource
from contextlib import AsyncExitStack
from math import ceil
from pathlib import Path

from tools.bench.gateway_fixture import GatewayFixture, run_gateway
from tools.bench.load_generator import IdleConnections, LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

CONNECTIONS = 100_000
MILLION = 1_000_000
_BACKEND = "127.0.0.2"
# File descriptors that a process needs for other purposes.
_OTHER_FILES = 1000
# Long enough for upstream connections to close, so that only client connections remain.
_SETTLE_S = 3.0


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Hold the connections through one Envoy, or through as few as the open file limit allows.

    Each connection has served one request, like a browser's keep-alive connection.
    """
    total_connections = options.scaled(CONNECTIONS)
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    envoys = ceil(total_connections / (limit - _OTHER_FILES))
    async with AsyncExitStack() as stack:
        fixtures = [await _start_warm_gateway(generator, directory / str(n), stack) for n in range(envoys)]
        rss, kernel = _rss(fixtures), _kernel_slab_bytes()
        holders = []
        for number, fixture in enumerate(fixtures):
            connections = total_connections // envoys + (number < total_connections % envoys)
            source = f"127.0.1.{number + 1}"
            holders.append(
                await stack.enter_async_context(
                    generator.hold_connections(fixture.address, connections=connections, source=source)
                )
            )
            options.log(f"{holders[-1].held:,} held {holders[-1].problem}")
        await asyncio.sleep(_SETTLE_S)
        results = _memory_results(holders, limit, rss, _rss(fixtures), _kernel_slab_bytes() - kernel)
        survivors = [await holder.count_alive() for holder in holders]
        options.log(f"still alive: {survivors}")
        alive = sum(count for count, _ in survivors)
    held = f"{sum(h.held for h in holders):,} through {envoys} Envoy{'s' if envoys > 1 else ''}"
    note = f" (the open file limit is {limit:,})" if envoys > 1 else ""
    return [
        BenchmarkResult(
            f"{total_connections:,} idle connections",
            f"held: {held}{note}; {alive:,} still usable afterwards",
            "held",
            met=alive == total_connections,
        ),
        *results,
    ]


async def _start_warm_gateway(generator: LoadGenerator, directory: Path, stack: AsyncExitStack) -> GatewayFixture:
    """Start a gateway and warm it up, so that one-time allocations are not counted."""
    directory.mkdir()
    fixture = await stack.enter_async_context(run_gateway(directory))
    await stack.enter_async_context(generator.run_backends(fixture.backend_spec(_BACKEND)))
    await fixture.admit(_BACKEND)
    await generator.send_requests(fixture.address, seconds=1, rate=1000)
    return fixture


def _memory_results(
    holders: list[IdleConnections], limit: int, before: list[int], after: list[int], kernel: int
) -> list[BenchmarkResult]:
    held = sum(holder.held for holder in holders)
    envoy = (sum(after) - sum(before)) / held
    base = sum(before) / len(before)
    total = base + envoy * MILLION
    return [
        BenchmarkResult(
            "… memory per connection: in Envoy, and in the kernel for both ends",
            f"{envoy / 1024:.1f} KiB and {kernel / held / 1024:.1f} KiB",
        ),
        BenchmarkResult(
            "… a million through one Envoy, extrapolated",
            f"{base / 2**20:.0f} MiB + 1,000,000 × {envoy / 1024:.1f} KiB = {total / 2**30:.1f} GiB of Envoy;"
            f" {MILLION + _OTHER_FILES:,} open files (limit here: {limit:,})",
        ),
    ]


def _rss(fixtures: list[GatewayFixture]) -> list[int]:
    return [fixture.envoy.memory_info().rss for fixture in fixtures]


def _kernel_slab_bytes() -> int:
    """Return the kernel's slab memory in bytes. It is machine-wide, so other processes affect it too."""
    meminfo = dict(line.split(":") for line in Path("/proc/meminfo").read_text().splitlines())
    return int(meminfo["Slab"].split()[0]) * 1024
