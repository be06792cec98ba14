"""The external analyzer client and its fallback to the built-in analyzer, against a real gRPC server process."""

import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.base import ANALYZER_FALLBACK_WARNING
from iarnet.analysis.service.grpc_client import ExternalAnalyzer
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.analysis.service.temp_dirs import TempDirectories
from iarnet.models.analysis import Analysis
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import AnalyzeRequest
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from tests.support.node.repository import Repository, repository
from tests.support.stores import new_store

APP = "shop"
DOCKERFILE = 'FROM busybox\nEXPOSE 8080\nCMD ["httpd", "-f"]\n'
UNREACHABLE = "127.0.0.1:1"


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    argv = [sys.executable, str(Path(__file__).parents[2] / "support" / "analysis" / "fake_analyzer.py")]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdin
        assert process.stdout
        try:
            yield f"127.0.0.1:{process.stdout.readline().strip()}"
        finally:
            process.stdin.close()


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    opened = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    yield opened
    await opened.aclose()


@pytest.fixture
def code(tmp_path: Path) -> Repository:
    return repository(tmp_path / "shop", web__Dockerfile=DOCKERFILE, api__Dockerfile=DOCKERFILE)


class AnalyzerHarness:
    """Imports an app and analyzes it with an external analyzer."""

    def __init__(self, store: SqlStore, code: Repository, directory: Path) -> None:
        self.store, self.directory, self._git = store, directory, GitSource(url=code.url)
        self._sources = GitSourceStore(directory / "workspaces", allow_file=True)

    async def import_app(self) -> None:
        if await self.store.revisions.get_source(APP) is None:
            await self.store.apps.create(APP, self._git)
            commit = await self._sources.resolve(self._git)
            await self.store.revisions.save_source(await self._sources.fetch(APP, self._git, commit))

    async def analyze(self, address: str, fault: str = "", timeout_s: float = 60) -> Analysis:
        """Run the analysis activity and return the stored result. `fault` selects the server's misbehavior."""
        await self.import_app()
        (self.directory / "token").write_text(fault)
        analyzer = ExternalAnalyzer(
            address=address,
            timeout_s=timeout_s,
            sources=self._sources,
            temp_dirs=TempDirectories(self.directory / "workspaces" / "analyses"),
            fallback=BuiltInAnalyzer(self._sources, analyze),
            token_file=self.directory / "token" if fault else None,
        )
        await ActivityEnvironment().run(
            AnalysisActivities(self.store, analyzer).analyze_source, AnalyzeRequest(app=APP)
        )
        source = await self.store.revisions.get_source(APP)
        assert source
        analysis = await self.store.revisions.get_analysis(APP, source.app_tree)
        assert analysis
        return analysis


@pytest.fixture
def harness(store: SqlStore, code: Repository, tmp_path: Path) -> AnalyzerHarness:
    return AnalyzerHarness(store, code, tmp_path)


def codes(analysis: Analysis) -> set[str]:
    return {warning.code for warning in analysis.warnings}


async def test_external_result_is_completed_by_built_in_analyzer(harness: AnalyzerHarness, address: str) -> None:
    analysis = await harness.analyze(address)
    assert ANALYZER_FALLBACK_WARNING not in codes(analysis)
    assert [(each.name, each.language, each.resources.cpu_millis) for each in analysis.components] == [
        ("api", "cobol", 1500),
        ("web", "cobol", 1500),
    ]
    assert [(edge.from_, edge.to, edge.type) for edge in analysis.edges] == [("web", "api", "grpc")]
    web = analysis.components[1]
    assert web.build is not None
    assert (web.build.dockerfile, [port.port for port in web.ports]) == ("web/Dockerfile", [8080])
    assert list((harness.directory / "workspaces" / "analyses").iterdir()) == []


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("slow", "No response within 0.5 s"),
        ("unknown-type", "components.0.kind"),
        ("unknown-component", "the built-in analyzer did not detect it"),
        ("empty", "contains no components"),
        ("malformed", "not a CodeAnalysisResponse"),
        ("huge", "RESOURCE_EXHAUSTED"),
    ],
)
async def test_falls_back_when_external_analyzer_misbehaves(
    harness: AnalyzerHarness, address: str, fault: str, message: str
) -> None:
    analysis = await harness.analyze(address, fault, timeout_s=0.5 if fault == "slow" else 60)
    assert [each.language for each in analysis.components] != ["cobol", "cobol"]
    assert [each.name for each in analysis.components] == ["api", "web"]
    [warning] = [each for each in analysis.warnings if each.code == ANALYZER_FALLBACK_WARNING]
    assert message in warning.message
    assert address in warning.message


async def test_retries_external_analyzer_after_fallback(harness: AnalyzerHarness, address: str) -> None:
    assert "UNAVAILABLE" in (await harness.analyze(UNREACHABLE)).warnings[0].message
    assert ANALYZER_FALLBACK_WARNING not in codes(await harness.analyze(address))
    assert [each.language for each in (await harness.analyze(UNREACHABLE)).components] == ["cobol", "cobol"], (
        "the stored analysis is reused"
    )
