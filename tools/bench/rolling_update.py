"""Benchmark: a rolling update of every component of the example shop, under external and internal traffic."""

import asyncio
import json
import shutil
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import docker

from tests.support.node.harness import InstalledNode, NodeProcess, run_node
from tests.support.node.repository import example
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator, RunningLoad
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

STREAMS = Path(__file__).parent / "streams"
APP = "shop"
RATE_BY_PATH = {"/api/products": 180, "/api/orders": 20}
COMPONENTS = ("redis", "postgres", "worker", "api", "web", "sockets", "calls")
_MAX_LOAD_S = 900
_SETTLE_S = 5.0
_MAX_ERRORS_SHOWN = 5
# Each connection waits for its response, so a slow app gets fewer requests. Require this fraction of the target rate.
_MIN_RATE_FRACTION = 0.95


@dataclass(frozen=True)
class StreamClientReport:
    """The latest report of `streams/client.py`: successes and failures by protocol, and the first errors."""

    succeeded: dict[str, int]
    failed: dict[str, int]
    first_errors: list[str]


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Replace each component in turn and then all together, by changing an environment variable."""
    url = engine_url()
    engine = docker.APIClient(base_url=url, version="auto")
    with run_node(directory / "node", url, kind=InstalledNode) as running:
        await asyncio.to_thread(_deploy, running, directory)
        web, sockets, calls = (urlsplit(running.address(APP, c)).netloc for c in ("web", "sockets", "calls"))
        async with AsyncExitStack() as stack:
            outside = await stack.enter_async_context(
                _run_external_client(engine, f"ws://{sockets}/", f"grpc://{calls}")
            )
            loads = [await stack.enter_async_context(_start_load(generator, web, path)) for path in RATE_BY_PATH]
            await asyncio.sleep(_SETTLE_S)
            before = running.containers(APP)
            durations = await _replace_components(running, options)
            after = running.containers(APP)
            await asyncio.sleep(_SETTLE_S)
            reports = [await each.stop() for each in loads]
            from_outside, from_inside = (
                _read_client_report(engine, outside),
                _read_client_report(engine, next(iter(after["inside"]))),
            )
    not_replaced = [c for c in COMPONENTS if before[c] & after[c]]
    per_s = sum(each.per_s for each in reports)
    failures = [f"{f['problem']}" for each in reports for f in each.failures]
    for line in (*failures[:_MAX_ERRORS_SHOWN], *from_outside.first_errors, *from_inside.first_errors):
        options.log(line)
    options.log(", ".join(f"{label}: {s:.1f} s" for label, s in durations.items()))
    return [
        BenchmarkResult(
            "every shop component replaced, one by one and then together, under"
            f" {sum(RATE_BY_PATH.values())} requests/s to web, which depends on all the others: failed requests",
            f"{len(failures)} of {sum(each.requests for each in reports):,} from outside, at {per_s:.0f}/s,"
            f" {from_inside.failed['http']} of {from_inside.succeeded['http']:,} between components"
            + (f"; not replaced: {', '.join(not_replaced)}" if not_replaced else ""),
            "0",
            met=not (failures or from_inside.failed["http"] or not_replaced)
            and per_s >= _MIN_RATE_FRACTION * sum(RATE_BY_PATH.values()),
        ),
        BenchmarkResult(
            "… WebSocket and gRPC streams of 3 s, 5 of each from outside and inside: broken streams",
            f"{_format_streams(from_outside)} from outside, {_format_streams(from_inside)} between components",
            "0 within the drain time of 10 s",
            met=not any(report.failed[kind] for report in (from_outside, from_inside) for kind in ("ws", "grpc")),
        ),
    ]


def _deploy(running: NodeProcess, directory: Path) -> None:
    repository = example("shop", directory)
    shutil.copytree(STREAMS, repository.path / "streams", ignore=shutil.ignore_patterns("__pycache__", "*.yaml"))
    shutil.copy(STREAMS / "iarnet.yaml", repository.path)
    repository.commit()
    running.ok("deploy", repository.url, "--name", APP)


async def _replace_components(running: NodeProcess, options: Options) -> dict[str, float]:
    """Return the duration of each deployment in seconds."""
    durations = {}
    for round, components in enumerate([*((c,) for c in COMPONENTS), COMPONENTS]):
        overrides = [f"--set={component}.env.ROUND={round}" for component in components]
        started_at = time.monotonic()
        await asyncio.to_thread(running.ok, "deploy", APP, *overrides)
        durations[components[0] if len(components) == 1 else "all"] = time.monotonic() - started_at
    return durations


@asynccontextmanager
async def _start_load(generator: LoadGenerator, web: str, path: str) -> AsyncIterator[RunningLoad]:
    async with generator.start_load(
        web, path=path, rate=RATE_BY_PATH[path], connections=20, seconds=_MAX_LOAD_S
    ) as load:
        yield load


@asynccontextmanager
async def _run_external_client(engine: docker.APIClient, *addresses: str) -> AsyncIterator[str]:
    """Run the stream client on the host network, outside the app, and yield its container ID."""
    image = next(
        c["Image"]
        for c in engine.containers(filters={"label": f"iarnet.app={APP}"})
        if c["Labels"]["iarnet.component"] == "calls"
    )
    config = engine.create_host_config(network_mode="host")
    container = engine.create_container(image, ["python", "client.py", *addresses], entrypoint=[], host_config=config)
    try:
        engine.start(container["Id"])
        yield str(container["Id"])
    finally:
        engine.remove_container(container["Id"], force=True)


def _read_client_report(engine: docker.APIClient, container: str) -> StreamClientReport:
    lines = engine.logs(container, tail=3).decode().splitlines()
    return StreamClientReport(**json.loads(next(line for line in reversed(lines) if line.startswith("{"))))


def _format_streams(report: StreamClientReport) -> str:
    return " and ".join(
        f"{report.failed[kind]} of {report.succeeded[kind] + report.failed[kind]} {name}"
        for kind, name in (("ws", "WebSocket"), ("grpc", "gRPC"))
    )
