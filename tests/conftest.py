"""The fixtures that all suites share, and the handling of missing prerequisites."""

import gc
import os
import ssl
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest
from hypothesis import settings
from pwdlib import PasswordHash
from pwdlib.hashers.argon2 import Argon2Hasher

from iarnet.access.identity import passwords
from iarnet.runtime import gc_tuning
from tests.support.inherited_state import reset_inherited_state
from tests.support.lazy_ca_bundle import create_lazy_context
from tests.support.tiers import MISSING_PREREQUISITE, get_current_tier

if TYPE_CHECKING:
    from tests.support.providers.kubernetes_cluster import KubernetesCluster

# No deadline, because it would measure the machine. Fixed examples, so that every run tests the same.
settings.register_profile("untimed", deadline=None, derandomize=os.environ.get("HYPOTHESIS_PROFILE") != "deep")
settings.load_profile("untimed")

pytest_plugins = ["tests.support.tiers", "tests.support.durations"]

_load_real_password_algorithm = passwords._load_algorithm


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update-access-matrix", action="store_true", help="rewrite tests/unit/api/access_matrix.txt")


@pytest.hookimpl(trylast=True)  # after pytest has chosen its own colors
def pytest_configure() -> None:
    reset_inherited_state()
    gc.disable()  # test collection creates a million long-lived objects


def pytest_collection_finish() -> None:
    """Exclude the collected objects from later garbage collections."""
    gc_tuning.freeze_and_enable_gc()


@pytest.fixture(scope="session", autouse=True)
def isolated_contexts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep the CLI away from the contexts in the developer's home directory."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("IARNET_CONTEXTS_FILE", str(tmp_path_factory.getbasetemp() / "contexts.json"))
        yield


@pytest.fixture(scope="session", autouse=True)
def cheap_password_hashes() -> Iterator[None]:
    """Run Argon2 at its lowest cost in this process, because a real hash takes 0.3 s. Nodes use the real cost."""
    algorithm = PasswordHash([Argon2Hasher(time_cost=1, memory_cost=8, parallelism=1)])
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(passwords, "_load_algorithm", lambda: algorithm)
        yield


@pytest.fixture
def real_password_hashes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Undo `cheap_password_hashes` for one test."""
    monkeypatch.setattr(passwords, "_load_algorithm", _load_real_password_algorithm)


@pytest.fixture(scope="session", autouse=True)
def lazy_ca_bundle() -> Iterator[None]:
    """Load the public certificate authorities only for the clients that open a TLS connection."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ssl, "create_default_context", create_lazy_context)
        yield


@pytest.fixture
def instant_readiness(monkeypatch: pytest.MonkeyPatch) -> None:
    """Do not observe a new worker for seconds. On the memory provider, it neither exits nor listens by itself."""
    monkeypatch.setattr("iarnet.providers.readiness._MIN_UPTIME_S", 0.0)
    monkeypatch.setattr("activities.startup.port_discovery._WORKER_WINDOWS_S", {"brief": 0.0, "full": 0.0})


@pytest.fixture(scope="session")
def docker_url() -> str:
    """Provide the URL of a Docker engine."""
    from tests.support.providers.docker_engine import engine_url

    return engine_url()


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
    """Skip the test on a developer's machine. Fail it in CI, or if it is a journey."""
    if os.environ.get("CI") == "true":
        pytest.fail(f"{what} is missing, and CI must have it")
    if get_current_tier() == "journeys":
        pytest.fail(f"{what} is missing, and this journey cannot run without it")
    pytest.skip(f"{what} {MISSING_PREREQUISITE}")
