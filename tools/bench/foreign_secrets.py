"""Benchmark: how much 10 MB of secrets in one project slow the requests of another."""

import asyncio
import statistics
import time
from pathlib import Path
from secrets import token_hex

from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.chaos.environments import memory_environment

SECRETS, LINES, ROUNDS = 39, 12_400, 300
_GOAL = 1.1
_REQUESTS = {
    "storing a secret": ("PUT", "/api/v1/secrets/short?project=blue"),
    "reading a log": ("GET", "/api/v1/apps/shop/logs"),
    "the health check": ("GET", "/api/health"),
}


async def run(generator: LoadGenerator | None, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Interleave with a node that lacks the secrets, so that background load affects both equally."""
    url = application(directory / "repository", worker("web")).url
    for name in ("empty", "full"):
        (directory / name).mkdir()
    with memory_environment(directory / "empty") as empty, memory_environment(directory / "full") as full:
        for node in (empty.node, full.node):
            _deploy_shop(node, url)
        values = ["\n".join(token_hex(10) for _ in range(LINES)) for _ in range(options.scaled(SECRETS))]
        stores = [_time(full.node, "PUT", f"/api/v1/secrets/s{n}?project=red", v) for n, v in enumerate(values)]
        options.log(
            f"storing a large secret: median {statistics.median(stores):.0f} ms, longest {max(stores):.0f} ms"
        )
        results = []
        for name, request in _REQUESTS.items():
            pairs = [
                [_time(node, *request, token_hex(10)) for node in (empty.node, full.node)]
                for _ in range(options.scaled(ROUNDS))
            ]
            baseline, loaded = map(statistics.median, zip(*pairs, strict=True))
            title = f"{name}, with {sum(map(len, values)) / 1e6:.1f} MB of secrets in another project"
            measured = f"{loaded:.2f} ms, {loaded / baseline:.2f} times the baseline of {baseline:.2f} ms"
            results.append(BenchmarkResult(title, measured, f"≤ {_GOAL} times", met=loaded <= _GOAL * baseline))
        return results


def _deploy_shop(node: NodeProcess, url: str) -> None:
    for project in ("blue", "red"):
        node.api("POST", "/api/v1/projects", {"name": project}).raise_for_status()
    for path, body in (("apps?project=blue", {"url": url, "name": "shop"}), ("apps/shop/deploy", {})):
        progress = node.wait_for_run(node.api("POST", f"/api/v1/{path}", body))
        assert progress["status"] == "succeeded", progress


def _time(node: NodeProcess, method: str, path: str, value: str) -> float:
    """Return the duration of a successful request in milliseconds."""
    began = time.perf_counter()
    node.api(method, path, {"value": value} if method == "PUT" else None).raise_for_status()
    return (time.perf_counter() - began) * 1000
