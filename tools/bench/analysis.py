"""`python -m tools.bench.analysis DIR [--misses]`: analyze all projects in a directory and score the results.

The expected results come unchanged from the test suites of Railpack, Nixpacks and Alizer, and from Compose files,
which are hidden to test what is inferred without them. For all projects it also counts crashes, hangs, file reads
outside the project, and CPU time.
"""

import argparse
import os
import signal
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType
from typing import Any

from iarnet.analysis.engine import analyze
from iarnet.errors import IarnetError, NothingToRun
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component
from iarnet.sources.directory_tree import DirectoryTree
from tools.bench.corpora.case import CorpusCase
from tools.bench.corpora.compose_holdout import (
    MatchCounts,
    blocked_privileges,
    compare_with_holdout,
    unsupported_features,
)
from tools.bench.corpora.discovery import discover_cases
from tools.bench.corpora.start_commands import normalize_command
from tools.bench.large_repository import measure_large_repository
from tools.bench.report import BenchmarkResult, format_table

TIMEOUT_S = 10
_EQUIVALENT_LANGUAGES = ({"javascript", "typescript"}, {"java", "kotlin"}, {"c", "c++"})


@dataclass
class Score:
    """The results for one metric: passed and total cases, and a description of each miss."""

    correct: int = 0
    cases: int = 0
    misses: list[str] = field(default_factory=list)

    def record(self, case: CorpusCase, passed: bool, expected: object, got: object) -> None:
        self.cases += 1
        self.correct += passed
        if not passed:
            self.misses.append(f"{case.corpus}/{case.name}: expected {expected!r}, got {got!r}")


@dataclass
class Scores:
    metrics: dict[str, Score] = field(default_factory=dict)
    components: MatchCounts = field(default_factory=MatchCounts)
    edges: MatchCounts = field(default_factory=MatchCounts)
    holdout_projects: int = 0
    seconds: list[float] = field(default_factory=list)
    outside_reads: list[str] = field(default_factory=list)

    def for_metric(self, name: str) -> Score:
        return self.metrics.setdefault(name, Score())


class _Timeout(BaseException):
    """Raised on timeout. It is not an `Exception`, so that the analyzer can't catch it."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.bench.analysis", description=__doc__)
    parser.add_argument("directory", type=Path, metavar="DIR")
    parser.add_argument("--misses", action="store_true", help="list every case that did not match its expectation")
    parser.add_argument("--large", action="store_true", help="also analyze a generated repository of 80,000 files")
    parser.add_argument("--only", default="", help="only analyze projects whose name contains this text")
    args = parser.parse_args()
    cases = [case for case in discover_cases(args.directory.resolve()) if args.only in f"{case.corpus}/{case.name}"]
    if not cases:
        parser.error(f"no projects found in {args.directory}")
    scores = score_cases(cases)
    if args.misses:
        for name, metric in scores.metrics.items():
            print(f"\n{name}", *metric.misses, sep="\n  ")
    rows = [*summarize_scores(scores), *(measure_large_repository() if args.large else ())]
    print(f"\n{len(cases)} projects\n\n{format_table(rows)}")


def score_cases(cases: list[CorpusCase]) -> Scores:
    scores = Scores()
    signal.signal(signal.SIGALRM, _raise_timeout)
    auditor = _FileAccessAuditor(scores.outside_reads)
    for case in cases:
        signal.alarm(TIMEOUT_S)
        try:
            _score_case(case, scores, auditor)
        except _Timeout:
            scores.for_metric("no hang").record(case, False, f"completion within {TIMEOUT_S} s", "a timeout")
        except Exception as error:  # any other exception counts as a crash
            scores.for_metric("no crash").record(case, False, "an analysis or an IarnetError", error)
        finally:
            signal.alarm(0)
            auditor.project_dir = None
    return scores


def _raise_timeout(_number: int, _frame: FrameType | None) -> None:
    raise _Timeout


class _FileAccessAuditor:
    """Records files opened outside the project during an analysis, except for Python's and IARNet's own modules."""

    def __init__(self, outside_reads: list[str]) -> None:
        self.project_dir: str | None = None
        self._outside_reads = outside_reads
        self._allowed_dirs = tuple(
            os.path.realpath(path) for path in (sys.prefix, sys.base_prefix, Path(__file__).parents[2])
        )
        sys.addaudithook(self._on_audit_event)

    def _on_audit_event(self, event: str, args: tuple[Any, ...]) -> None:
        if self.project_dir is None or event != "open" or not isinstance(args[0], str | bytes):
            return
        path = os.path.realpath(os.fsdecode(args[0]))
        if not path.startswith((self.project_dir, *self._allowed_dirs)):
            self._outside_reads.append(path)


def _score_case(case: CorpusCase, scores: Scores, auditor: _FileAccessAuditor) -> None:
    auditor.project_dir = str(case.path)
    started_at = time.process_time()
    tree = DirectoryTree(case.path)
    analysis, error_text = None, None
    try:
        analysis = analyze(tree)
    except NothingToRun as error:
        analysis, error_text = Analysis(tree=tree.hash), error.message
    except IarnetError as error:
        error_text = f"{error.code} {error.message} ({error.where})"
    scores.seconds.append(time.process_time() - started_at)
    scores.for_metric("no hang").record(case, True, "", "")
    scores.for_metric("no crash").record(case, True, "", "")
    if case.compose_file:
        lost = unsupported_features(analysis) if analysis else [error_text]
        scores.for_metric("compose file read without loss").record(case, not lost, "no loss", lost)
        privileges = blocked_privileges(analysis) if analysis else []
        scores.for_metric("compose file needs no host privileges").record(case, not privileges, "nothing", privileges)
        if analysis and any(component.build for component in analysis.components):
            _score_holdout(case, scores, analysis, tree)
    _score_expectations(case, scores, analysis or Analysis(tree=tree.hash), error_text)


def _score_holdout(case: CorpusCase, scores: Scores, analysis: Analysis, tree: DirectoryTree) -> None:
    scores.holdout_projects += 1
    components, edges = compare_with_holdout(analysis, tree)
    scores.components += components
    scores.edges += edges
    scores.for_metric("with its compose file hidden").record(
        case, not (components.missing + components.spurious + edges.missing + edges.spurious), components, edges
    )


def _score_expectations(case: CorpusCase, scores: Scores, analysis: Analysis, error_text: str | None) -> None:
    built = [component for component in analysis.components if component.image is None]
    main = next(
        (component for component in built if component.kind in ("web", "api", "static")), built[0] if built else None
    )
    if case.language:
        got = main.language if main else error_text
        scores.for_metric("primary language").record(case, _is_same_language(case.language, got), case.language, got)
    if case.framework:
        frameworks = [component.framework for component in built]
        passed = any(
            name == case.framework or _normalize_framework(name) == _normalize_framework(case.framework)
            for name in frameworks
        )
        scores.for_metric("framework").record(case, passed, case.framework, frameworks)
    if case.start:
        _score_start_command(case, scores, built, error_text)
    if case.ports:
        ports = {port.port for component in built for port in component.ports}
        scores.for_metric("port").record(case, ports.issuperset(case.ports), case.ports, sorted(ports) or error_text)
    if case.components is not None:
        roots = sorted({component.root for component in built})
        count = max(0, len(roots))
        scores.for_metric("number of components").record(
            case, count == case.components, case.components, roots or error_text
        )


def _score_start_command(case: CorpusCase, scores: Scores, built: list[Component], error_text: str | None) -> None:
    expected = normalize_command(case.start or "", case.language)
    got = [c.start_command or " ".join((*(c.entrypoint or ()), *(c.command or ()))) for c in built]
    normalized = [normalize_command(text, component.language) for text, component in zip(got, built, strict=True)]
    scores.for_metric("start command").record(case, expected in normalized, expected, normalized or error_text)


def _is_same_language(expected: str, got: str | None) -> bool:
    return expected == got or any({expected, got} <= same for same in _EQUIVALENT_LANGUAGES)


def _normalize_framework(name: str | None) -> str:
    return (name or "").lower().replace("-", "").replace(" ", "").removesuffix(".js").removesuffix("js")


_GOALS = {"primary language": 0.99, "framework": 0.97, "start command": 0.95, "port": 0.95,
          "compose file read without loss": 1.0, "no crash": 1.0, "no hang": 1.0}  # fmt: skip


def summarize_scores(scores: Scores) -> list[BenchmarkResult]:
    rows = []
    for name, metric in scores.metrics.items():
        accuracy, goal = metric.correct / metric.cases, _GOALS.get(name)
        met = None if goal is None else accuracy >= goal
        rows.append(
            BenchmarkResult(
                name, f"{accuracy:.1%} ({metric.correct} of {metric.cases})", f"≥ {goal:.0%}" if goal else "", met=met
            )
        )
    if scores.holdout_projects:
        for name, count, minimum in (("components", scores.components, 0.95), ("edges", scores.edges, 0.85)):
            summary = f"F1 {count.f1:.3f} ({count.correct} right, {count.missing} missing, {count.spurious} wrong)"
            label = f"{name} with the compose file hidden, {scores.holdout_projects} projects"
            rows.append(BenchmarkResult(label, summary, f"≥ {minimum}", met=count.f1 >= minimum))
    rows.append(
        BenchmarkResult("reads outside the tree", str(len(scores.outside_reads)), "0", met=not scores.outside_reads)
    )
    p95 = sorted(scores.seconds)[int(0.95 * (len(scores.seconds) - 1))] if scores.seconds else 0.0
    worst = max(scores.seconds, default=0.0)
    rows.append(
        BenchmarkResult(
            "CPU time", f"p95 {p95 * 1000:.0f} ms, max {worst * 1000:.0f} ms", "p95 ≤ 300 ms", met=p95 <= 0.3
        )
    )
    return rows


if __name__ == "__main__":
    main()
