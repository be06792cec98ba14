"""Test tiers, and the handling of missing prerequisites."""

import gc
import os
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from hypothesis import settings

from iarnet.runtime import gc_tuning
from tests.support.inherited_state import reset_inherited_state
from tests.support.shards import Shard

if TYPE_CHECKING:
    from tests.support.providers.kubernetes_cluster import KubernetesCluster

# No deadline, because it would measure the machine. Fixed examples, so that every run tests the same.
settings.register_profile("untimed", deadline=None, derandomize=os.environ.get("HYPOTHESIS_PROFILE") != "deep")
settings.load_profile("untimed")


TESTS = Path(__file__).parent
ONLY_SUITE = {"quick": "unit", "journeys": "journeys"}
EXCLUDED_MARKERS = {"quick": {"slow", "docker"}, "test": {"slow"}, "journeys": {"slow"}, "test-all": set()}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=list(EXCLUDED_MARKERS), default="test-all", help="the Make target's selection")
    parser.addoption("--shard", metavar="i/n", help="run one of n parts of similar duration")
    parser.addoption("--update-access-matrix", action="store_true", help="rewrite tests/unit/api/access_matrix.txt")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Collect only the suites of the tier. `make test` leaves the journeys to `make journeys`."""
    tier, suite = config.getoption("tier"), collection_path.name
    is_excluded = suite != ONLY_SUITE.get(tier, suite) or (tier, suite) == ("test", "journeys")
    return True if collection_path.parent == TESTS and is_excluded else None


@pytest.hookimpl(trylast=True)  # after pytest has chosen its own colors
def pytest_configure(config: pytest.Config) -> None:
    reset_inherited_state()
    if (shard := config.getoption("shard")) is not None:
        config.pluginmanager.register(Shard(shard))
    gc.disable()  # test collection creates a million long-lived objects


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Select the tier, and run unit tests last so that all processes stay busy until the end."""
    markers = EXCLUDED_MARKERS[config.getoption("tier")]
    excluded = {item for item in items if markers & {mark.name for mark in item.iter_markers()}}
    config.hook.pytest_deselected(items=list(excluded))
    items[:] = [item for item in items if item not in excluded]
    items.sort(key=lambda item: item.nodeid.startswith("tests/unit/"))
    if config.getoption("tier") == "journeys":  # the cluster uses CPU time until the run ends
        items.sort(key=lambda item: "kubernetes_cluster" in getattr(item, "fixturenames", ()))


def pytest_collection_finish() -> None:
    """Exclude the collected objects from later garbage collections."""
    gc_tuning.freeze_and_enable_gc()


@pytest.fixture(scope="session", autouse=True)
def isolated_contexts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep the CLI away from the contexts in the developer's home directory."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("IARNET_CONTEXTS_FILE", str(tmp_path_factory.getbasetemp() / "contexts.json"))
        yield


@pytest.fixture(scope="session")
def kubernetes_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator["KubernetesCluster"]:
    """Provide the cluster that all tests of a run share. A wider fixture than `kube` opens its own `scope()`."""
    from tests.support.providers.kubernetes_cluster import open_shared_cluster

    directory, owner_pid = tmp_path_factory.getbasetemp(), os.getpid()
    if "PYTEST_XDIST_WORKER" in os.environ:
        directory, owner_pid = directory.parent, os.getppid()
    with open_shared_cluster(directory / "kubernetes", owner_pid) as cluster:
        yield cluster


@pytest.fixture
def kube(kubernetes_cluster: "KubernetesCluster") -> Iterator["KubernetesCluster"]:
    """Provide the shared cluster, and delete what the test creates through it."""
    with kubernetes_cluster.scope() as cluster:
        yield cluster


def skip_missing(what: str) -> None:
    """Skip the test on a developer's machine, but fail it in CI, which must have every prerequisite."""
    if os.environ.get("CI") == "true":
        pytest.fail(f"{what} is missing, and CI must have it")
    pytest.skip(f"{what} is missing on this machine")
