"""Benchmark: time to import and analyze a repository that has not changed."""

import statistics
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from activities.sources import SourceActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import AnalyzeRequest, ImportRequest
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.sources.git import GitSourceStore
from iarnet.sources.subprocess_runner import run_process
from iarnet.store.factory import open_store
from tests.support.node.repository import example
from tools.bench.gateway_fixture import clock, make_secret_store
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_latencies

APP = "shop"
REPETITIONS = 50


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    repository = example(APP, directory)
    async with _activities(directory, repository.url) as (source_activities, analysis_activities):
        first = await _time_import_and_analysis(source_activities, analysis_activities)
        ms, git = [], []
        for _ in range(options.scaled(REPETITIONS)):
            ms.append(await _time_import_and_analysis(source_activities, analysis_activities))
            started_at = time.perf_counter()
            await run_process(["git", "ls-remote", repository.url, "HEAD"], env={})
            git.append(1000 * (time.perf_counter() - started_at))
    return [
        BenchmarkResult(
            f"`examples/{APP}` imported and analyzed again, unchanged, {len(ms)} times",
            f"{format_latencies(ms)}; first run {first:.0f} ms",
            "≤ 20 ms",
            f"`git ls-remote` alone: {statistics.median(git):.1f} ms",
            met=statistics.median(ms) <= 20,
        )
    ]


@asynccontextmanager
async def _activities(directory: Path, url: str) -> AsyncIterator[tuple[SourceActivities, AnalysisActivities]]:
    """Yield the source and analysis activities, wired as on a node."""
    store = await open_store(f"sqlite:///{directory}/iarnet.db", clock)
    try:
        await store.apps.create(APP, GitSource(url=url))
        sources = GitSourceStore(directory / "workspaces", allow_file=True)
        yield (
            SourceActivities(store, sources, make_secret_store(), UnavailableImageBuilder(), clock),
            AnalysisActivities(store, BuiltInAnalyzer(sources, analyze)),
        )
    finally:
        await store.aclose()


async def _time_import_and_analysis(
    source_activities: SourceActivities, analysis_activities: AnalysisActivities
) -> float:
    """Return the milliseconds to import and analyze the app."""
    environment = ActivityEnvironment()
    started_at = time.perf_counter()
    imported = await environment.run(source_activities.import_source, ImportRequest(app=APP))
    await environment.run(analysis_activities.analyze_source, AnalyzeRequest(app=APP, commit=imported.commit))
    return 1000 * (time.perf_counter() - started_at)
