"""Benchmark: component operations per second, with a leader, a follower and an API on PostgreSQL."""

import asyncio
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import psutil
from temporalio.testing import WorkflowEnvironment

from iarnet.config.settings import Settings
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.node.busybox import SERVE, application, component
from tests.support.node.topology import run_topology
from tools.bench.gateway_fixture import cpu_s
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.bench.temporal_baseline import run_baseline_worker, time_noop_activities
from tools.chaos.node import run_node
from tools.chaos.server_faults import MemoryApi, MemoryWorker
from workers.temporal.embedded_server import find_temporal_binary

APPS = 20
SIZES = (20, 100)
BASELINE_WORKFLOWS = 200
_CONCURRENCY = 10


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Measure several app sizes, because each deployment has a fixed cost that its components share."""
    apps, baseline_rate = options.scaled(APPS), await _baseline_rate(options.scaled(BASELINE_WORKFLOWS))
    results = []
    for size in SIZES:
        components = options.scaled(size)
        (directory / str(size)).mkdir()
        first, rate, shares = await asyncio.to_thread(_measure, directory / str(size), apps, components)
        results.append(
            BenchmarkResult(
                f"component operations per second, on PostgreSQL, {apps} apps of {components} components deployed"
                f" and stopped, {_CONCURRENCY} concurrently",
                f"{rate:.0f}/s, cold {first:.0f}/s; cores used (of {psutil.cpu_count()}): {shares}",
                "≥ 300/s",
                f"single-activity workflows on a default Temporal dev server: {baseline_rate:.0f}/s",
                met=rate >= 300,
            )
        )
    return results


def worker() -> None:
    """Run a worker with an in-process provider, so that only IARNet and its servers are measured."""
    run_node("worker", make_provider)


def make_provider(settings: Settings) -> MemoryProvider:
    return MemoryProvider(f"memory-{settings.node_name}", home=settings.node_name)


def _measure(directory: Path, apps: int, components: int) -> tuple[float, float, str]:
    """Return the cold and the warm operation rate, and the cores that each process used in the warm run."""
    specs = [component(f"c{n}", SERVE, kind="web", ports="[8080]", publish="false") for n in range(components)]
    url = application(directory / "repository", *specs).url
    with _run_cluster(directory) as (workers, api):

        def finished(path: str, body: dict[str, object]) -> None:
            progress = api.wait_for_run(api.api("POST", path, body))
            assert progress["status"] == "succeeded", progress

        def deploy_and_stop(number: int) -> None:
            finished(f"/api/v1/apps/app{number}/deploy", {})  # runs on either worker, which fetches the source
            finished(f"/api/v1/apps/app{number}/stop", {})

        with ThreadPoolExecutor(_CONCURRENCY) as pool:
            list(pool.map(lambda n: finished("/api/v1/apps", {"url": url, "name": f"app{n}"}), range(apps)))
            rates = []
            for _ in range(2):
                before, started_at = _cpu_by_process((*workers, api)), time.monotonic()
                list(pool.map(deploy_and_stop, range(apps)))
                seconds = time.monotonic() - started_at
                rates.append(2 * apps * components / seconds)
        shares = {name: (used - before[name]) / seconds for name, used in _cpu_by_process((*workers, api)).items()}
    return rates[0], rates[1], ", ".join(f"{name} {share:.2f}" for name, share in shares.items())


@contextmanager
def _run_cluster(directory: Path) -> Iterator[tuple[list[MemoryWorker], MemoryApi]]:
    with run_topology(directory, "none") as servers:
        extra = {**servers.shared, "IARNET_GATEWAY__ENABLED": "false"}
        workers = [MemoryWorker(directory / name, "none", extra=extra, run=worker) for name in ("one", "other")]
        api = MemoryApi(directory / "api", "none", extra=extra)
        try:
            for process in (*workers, api):
                process.up()
            yield workers, api
        finally:
            for process in (api, *workers):
                process.cleanup()


def _cpu_by_process(processes: tuple[MemoryWorker | MemoryApi, ...]) -> dict[str, float]:
    """Return the CPU seconds of each process, by name."""
    pids = {
        "API" if isinstance(each, MemoryApi) else each.directory.name: each.process.pid
        for each in processes
        if each.process
    }
    cpu_by_name = {name: cpu_s(psutil.Process(pid)) for name, pid in pids.items()}
    children = psutil.Process().children(recursive=True)
    for name in ("temporal-server", "postgres"):
        cpu_by_name[name] = sum(cpu_s(each) for each in children if each.name() == name)
    return cpu_by_name


async def _baseline_rate(count: int) -> float:
    """Return the rate of concurrent single-activity workflows on a default Temporal dev server."""
    async with (
        await WorkflowEnvironment.start_local(dev_server_existing_path=find_temporal_binary("")) as environment,
        run_baseline_worker(environment.client),
    ):
        started_at = time.monotonic()
        await asyncio.gather(*(time_noop_activities(environment.client, 1) for _ in range(count)))
        return count / (time.monotonic() - started_at)
