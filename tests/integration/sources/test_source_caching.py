"""Commit metadata and analyses are cached, and recomputed when their source is gone or outdated."""

import shutil
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from activities.deployments import DeploymentRecordActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.models.analysis import Analysis
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import AnalyzeRequest
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from tests.support.node.busybox import application, server
from tests.support.node.repository import Repository
from tests.support.stores import new_store

APP = "shop"


def clock() -> datetime:
    return datetime.now(UTC)


async def fail_on_call(host: str) -> None:
    raise AssertionError(f"unexpected call for {host}")


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return application(tmp_path / "repository", server())


@pytest.fixture
def sources(tmp_path: Path) -> GitSourceStore:
    return GitSourceStore(tmp_path / "sources", allow_file=True)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    opened = await new_store(tmp_path / "iarnet.db", clock)
    yield opened
    await opened.aclose()


async def test_caches_commit_metadata_until_repository_is_deleted(
    repository: Repository, sources: GitSourceStore, tmp_path: Path
) -> None:
    git = GitSource(url=repository.url)
    commit = await sources.resolve(git)
    first = await sources.fetch(APP, git, commit)
    assert await sources.fetch(APP, git, commit) is first
    await sources.delete_app_sources(APP)
    refetched = await sources.fetch(APP, git, commit)
    assert (refetched.tree, refetched.fetched_at > first.fetched_at) == (first.tree, True)
    shutil.rmtree(tmp_path / "sources" / f"{APP}.git")
    await sources.fetch(APP, git, commit)
    assert (await sources.tree(APP, first.tree)).read("iarnet.yaml")


async def test_reports_commit_as_analyzed_only_after_analysis(
    repository: Repository, sources: GitSourceStore, store: SqlStore
) -> None:
    git = GitSource(url=repository.url)
    await store.apps.create(APP, git)
    records = DeploymentRecordActivities(store, "here", clock, fail_on_call)
    analysis = AnalysisActivities(store, BuiltInAnalyzer(sources, analyze))
    run, newest = ActivityEnvironment().run, AnalyzeRequest(app=APP)
    assert await run(records.get_analyzed_commit, newest) == ""
    commit = await sources.resolve(git)
    await store.revisions.save_source(await sources.fetch(APP, git, commit))
    assert await run(records.get_analyzed_commit, newest) == ""
    await run(analysis.analyze_source, newest)
    assert await run(records.get_analyzed_commit, newest) == commit
    assert await run(records.get_analyzed_commit, AnalyzeRequest(app=APP, commit=commit)) == commit
    assert await run(records.get_analyzed_commit, AnalyzeRequest(app=APP, commit="0" * 40)) == ""


async def test_reanalyzes_result_of_older_analyzer(
    repository: Repository, sources: GitSourceStore, store: SqlStore
) -> None:
    git = GitSource(url=repository.url)
    await store.apps.create(APP, git)
    source = await sources.fetch(APP, git, await sources.resolve(git))
    await store.revisions.save_source(source)
    await store.revisions.save_analysis(APP, Analysis(tree=source.app_tree, analyzer_digest="older"))
    records = DeploymentRecordActivities(store, "here", clock, fail_on_call)
    run, newest = ActivityEnvironment().run, AnalyzeRequest(app=APP)
    assert await run(records.get_analyzed_commit, newest) == ""
    result = await run(AnalysisActivities(store, BuiltInAnalyzer(sources, analyze)).analyze_source, newest)
    assert (result.components, result.cached) == (("web",), False)
    assert await run(records.get_analyzed_commit, newest) == source.commit
