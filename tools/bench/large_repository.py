"""Analysis time of a generated repository of 80,000 files: the first time, and again when it is unchanged."""

import asyncio
import resource
import subprocess
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import AnalyzeRequest
from iarnet.sources.git import GitSourceStore
from iarnet.store.factory import open_store
from tools.bench.report import BenchmarkResult

FILES = 80_000
ROUNDS = 5
_SERVICES = 8


def measure_large_repository() -> list[BenchmarkResult]:
    """Run the analysis activity as a node does. Report the best CPU time of several rounds, including Git's."""
    with tempfile.TemporaryDirectory(prefix="iarnet-bench-") as directory:
        return asyncio.run(_measure(Path(directory)))


async def _measure(directory: Path) -> list[BenchmarkResult]:
    await asyncio.to_thread(_generate_repository, directory / "generated.git")
    sources = GitSourceStore(directory / "sources", allow_file=True)
    store = await open_store(f"sqlite:///{directory}/iarnet.db", lambda: datetime.now(UTC))
    try:
        git = GitSource(url=f"file://{directory}/generated.git", ref="main")
        commit = await sources.resolve(git)
        first, unchanged = [], []
        for number in range(ROUNDS):
            app = f"large{number}"
            await store.apps.create(app, git)
            await store.revisions.save_source(await sources.fetch(app, git, commit))
            first.append(await _time_analysis(AnalysisActivities(store, BuiltInAnalyzer(sources, analyze)), app))
            unchanged.append(await _time_analysis(AnalysisActivities(store, BuiltInAnalyzer(sources, analyze)), app))
    finally:
        await store.aclose()
    return [
        _result(f"a repository of {FILES:,} files, first time", min(first), 0.3),
        _result("… unchanged", min(unchanged), 0.02),
    ]


async def _time_analysis(activities: AnalysisActivities, app: str) -> float:
    started_at = _cpu_s()
    await ActivityEnvironment().run(activities.analyze_source, AnalyzeRequest(app=app))
    return _cpu_s() - started_at


def _result(metric: str, value_s: float, goal_s: float) -> BenchmarkResult:
    return BenchmarkResult(metric, f"{value_s * 1000:.0f} ms", f"≤ {goal_s * 1000:.0f} ms", met=value_s <= goal_s)


def _cpu_s() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def _generate_repository(repository: Path) -> None:
    """Create a monorepo of a few services and many packages, with about twenty files per directory."""
    subprocess.run(["git", "init", "-q", "--bare", str(repository)], check=True)
    argv = ["git", "-C", str(repository), "fast-import", "--quiet"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE) as fast_import:
        assert fast_import.stdin
        fast_import.stdin.write(b"commit refs/heads/main\ncommitter a <a@example.org> 1700000000 +0000\ndata 1\nx\n")
        for path, text in _files():
            content = text.encode()
            fast_import.stdin.write(f"M 100644 inline {path}\ndata {len(content)}\n".encode() + content + b"\n")
    if fast_import.returncode:
        raise RuntimeError(f"git fast-import exited with code {fast_import.returncode}")


def _files() -> Iterator[tuple[str, str]]:
    yield "package.json", '{"private": true, "workspaces": ["services/*", "packages/*"]}'
    for n in range(_SERVICES):
        package = f'{{"name": "s{n}", "scripts": {{"start": "node server.js"}}, "dependencies": {{"express": "4"}}}}'
        yield f"services/s{n}/package.json", package
        yield f"services/s{n}/server.js", f"require('express')().listen(process.env.PORT || 30{n:02})\n"
    for n in range(FILES - 2 * _SERVICES - 1):
        text = f"export const value{n} = {n};\nexport const get{n} = () => fetch('/api/' + value{n});\n" * 3
        yield f"packages/p{n % 400}/src/part{n // 400 % 10}/module{n}.ts", text
