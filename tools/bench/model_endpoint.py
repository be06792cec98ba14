"""Benchmark: a model called through a node's endpoint, against calling its engine directly."""

import asyncio
import multiprocessing
import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager
from multiprocessing.synchronize import Event
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp
import docker
import httpx

from tests.support.inference.fake_engine import run_fake_engine
from tests.support.inference.smol import download_model
from tests.support.node.harness import InstalledNode, NodeProcess, run_node
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

FIRST_TOKEN_GOAL_MS, RATE_GOAL, SLOWDOWN_GOAL = 10, 0.97, 1.2
STREAMS, TOKENS_PER_S = 200, 20
_REQUEST = {"messages": [{"role": "user", "content": "Write a long story."}], "temperature": 0, "stream": True}


class _Target(NamedTuple):
    url: str
    model: str
    key: str = "unused"


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Alternate between the node and the engine: Ollama for one stream, and a fake one for many."""

    def measure() -> list[BenchmarkResult]:
        with run_node(directory / "node", engine_url(), kind=InstalledNode) as node:
            return [*_measure_stream(node, options), _measure_api(node, options)]

    return await asyncio.to_thread(measure)


def _measure_stream(node: NodeProcess, options: Options) -> list[BenchmarkResult]:
    server = node.ok("--json", "models", "serve", str(download_model()), "--name", "smol").json["id"]
    engine = docker.DockerClient(base_url=engine_url(), version="auto")
    (container,) = engine.containers.list(filters={"label": [f"iarnet.app={server}", f"iarnet.owner={node.owner}"]})
    (network,) = container.attrs["NetworkSettings"]["Networks"].values()
    engine.close()
    targets = (
        _Target(f"{node.url}/v1", "smol", node.token),
        _Target(f"http://{network['IPAddress']}:11434/v1", server),
    )
    with httpx.Client(trust_env=False, timeout=120) as client:
        starts = [[_time_stream(client, each, 1)[0] for each in targets] for _ in range(5 * options.rounds)]
        rates = [[_time_stream(client, each, 32)[1] for each in targets] for _ in range(options.rounds)]
    node.ok("models", "rm", "smol", "--yes", "--delete-data")
    ours_ms, direct_ms = (1000 * statistics.median(side) for side in zip(*starts, strict=True))
    ours, direct = map(statistics.median, zip(*rates, strict=True))
    return [
        BenchmarkResult(
            f"time to the first token, median of {len(starts)}",
            f"{ours_ms:.1f} ms; {ours_ms - direct_ms:+.1f} ms",
            f"≤ +{FIRST_TOKEN_GOAL_MS} ms",
            f"Ollama: {direct_ms:.1f} ms",
            met=ours_ms - direct_ms <= FIRST_TOKEN_GOAL_MS,
        ),
        BenchmarkResult(
            f"tokens per second, median of {len(rates)}",
            f"{ours:.1f}; {ours / direct:.2f}×",
            f"≥ {RATE_GOAL}×",
            f"Ollama: {direct:.1f}",
            met=ours >= RATE_GOAL * direct,
        ),
    ]


def _time_stream(client: httpx.Client, target: _Target, tokens: int) -> tuple[float, float]:
    """Return the seconds until the first event, and the tokens per second of the whole request."""
    began = time.monotonic()
    with client.stream("POST", **_describe_request(target, max_tokens=tokens)) as response:
        times = [time.monotonic() - began for line in response.raise_for_status().iter_lines() if '"delta"' in line]
    return times[0], tokens / times[-1]


def _describe_request(target: _Target, **fields: object) -> dict[str, Any]:
    body = {"model": target.model, **_REQUEST, **fields}
    return {
        "url": f"{target.url}/chat/completions",
        "json": body,
        "headers": {"Authorization": f"Bearer {target.key}"},
    }


def _measure_api(node: NodeProcess, options: Options) -> BenchmarkResult:
    """Time the API while the streams pass through the node, and while they load the machine but bypass the node."""
    headers = {"Authorization": f"Bearer {node.token}"}
    with run_fake_engine(["fake"]) as engine, httpx.Client(headers=headers, trust_env=False) as client:
        node.ok("models", "attach", engine.url)

        def time_api() -> float:
            times = []
            for _ in range(options.scaled(200)):
                time.sleep(0.01)
                began = time.monotonic()
                client.get(f"{node.url}/api/v1/apps").raise_for_status()
                times.append(time.monotonic() - began)
            return 1000 * statistics.median(times)

        idle_ms = time_api()
        with _hold_streams(_Target(engine.url, "fake"), options.scaled(STREAMS)):
            direct_ms = time_api()
        with _hold_streams(_Target(f"{node.url}/v1", "fake", node.token), options.scaled(STREAMS)):
            ours_ms = time_api()
    return BenchmarkResult(
        f"median time of `GET /api/v1/apps` during {options.scaled(STREAMS)} streams of {TOKENS_PER_S} tokens/s",
        f"{ours_ms:.2f} ms; {ours_ms / direct_ms:.2f}×",
        f"≤ {SLOWDOWN_GOAL}×",
        f"streams that bypass the node: {direct_ms:.2f} ms; no streams: {idle_ms:.2f} ms",
        met=ours_ms <= SLOWDOWN_GOAL * direct_ms,
    )


@contextmanager
def _hold_streams(target: _Target, count: int) -> Iterator[None]:
    """Read streams in another process during the block. They end by themselves after two minutes."""
    context = multiprocessing.get_context("spawn")
    reader = context.Process(target=_read_streams, args=(target, count, are_open := context.Event()))
    reader.start()
    try:
        assert are_open.wait(60), "the streams did not open"
        yield
        assert reader.is_alive(), "a stream has failed"
    finally:
        reader.kill()
        reader.join()


def _read_streams(target: _Target, count: int, are_open: Event) -> None:
    request = _describe_request(target, max_tokens=120 * TOKENS_PER_S, metadata={"delay_s": str(1 / TOKENS_PER_S)})

    async def read(response: aiohttp.ClientResponse) -> None:
        while await response.content.readany():
            pass

    async def read_all() -> None:
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0), raise_for_status=True) as session:
            responses = await asyncio.gather(*(session.post(**request) for _ in range(count)))
            are_open.set()
            await next(asyncio.as_completed(map(read, responses)))

    asyncio.run(read_all())
