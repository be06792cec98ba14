"""The pytest plugin that assigns each test to a tier, by what it needs. See CONTRIBUTING.md.

A test gets its needs from its fixtures, its directory, and the marker `needs`. The helper that provides a need
calls `require`, which fails a test whose tier does not install it. That reveals a forgotten marker.

PYTEST_DONT_REWRITE, because `tests/conftest.py` imports this module before pytest loads it as a plugin.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tools.setup.tiers import PROCESSES, STAGES

TIER_BY_NEED = {
    "docker": "system",  # an engine with the core base images
    "postgresql": "system",
    "browser": "system",
    "root": "system",  # network namespaces, control groups, mounts and other users
    "debian-package": "system",  # such as restic, bubblewrap or sshd
    "kubernetes": "slow",
    "third-party": "slow",  # further images, and programs such as Consul, Pebble or QEMU
}
NEED_BY_FIXTURE = {
    "docker_url": "docker",
    "postgres": "postgresql",
    "browser": "browser",
    "kubernetes_cluster": "kubernetes",
}
WHOLE_NODE_SUITES = ("e2e", "console")
"""Their tests start a whole node, which takes seconds. Only those marked `main_path` run in CI."""

SMOKE_SUITE = "smoke"
"""The one deployment of `make test`. It is skipped where Docker is not available."""

MISSING_PREREQUISITE = "is missing on this machine"
"""The end of the reason with which `skip_missing` skips a test."""

_TIERS_BY_COST = ("test", "system", "slow")
_CURRENT_TIER = "IARNET_TEST_CURRENT_TIER"


def require(need: str) -> None:
    """Fail the running test if its tier does not provide `need`. Outside a test, do nothing."""
    tier = get_current_tier()
    if tier in _TIERS_BY_COST and _TIERS_BY_COST.index(tier) < _TIERS_BY_COST.index(TIER_BY_NEED[need]):
        pytest.fail(f'The tier "{tier}" does not provide {need}. Add `@pytest.mark.needs("{need}")` to this test.')


def get_current_tier() -> str | None:
    """Return the tier of the running test, or None outside a test."""
    return os.environ.get(_CURRENT_TIER)


def get_tier(test: pytest.Item) -> str:
    """Return the cheapest tier that provides all that a test needs."""
    suite = _get_suite(test)
    if suite == "journeys":
        return "journeys"
    if suite == SMOKE_SUITE:
        return "test"
    if test.get_closest_marker("release"):
        return "release"

    tiers = ["test", *(TIER_BY_NEED[need] for need in _list_needs(test) if need in TIER_BY_NEED)]
    if suite in WHOLE_NODE_SUITES:
        tiers.append("system" if test.get_closest_marker("main_path") else "slow")
    return max(tiers, key=_TIERS_BY_COST.index)


def get_stage(test: pytest.Item) -> str:
    """Return the stage of its tier in which a test runs."""
    tier = get_tier(test)
    if tier == "journeys":
        return "alone"
    if test.get_closest_marker("alone") and "alone" in STAGES[tier]:
        return "alone"
    if tier == "test" and _get_suite(test) == "unit":
        return "unit"
    return "parallel"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=list(STAGES), help="run only the tests of this tier")
    parser.addoption("--stage", choices=list(PROCESSES), help="run only the tests of this stage")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Leave out the suites that have no test of the selected tier and stage, because collecting them takes long."""
    if collection_path.parent != config.rootpath / "tests" or config.getoption("tier") != "test":
        return None
    suite = collection_path.name
    if suite in (*WHOLE_NODE_SUITES, "journeys"):
        return True
    stage = config.getoption("stage")
    if stage and (stage == "unit") != (suite == "unit"):
        return True
    return None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the tests of the selected tier and stage."""
    selected = []
    deselected = []
    for test in items:
        is_in_tier = config.getoption("tier") in (None, get_tier(test))
        is_in_stage = config.getoption("stage") in (None, get_stage(test))
        if is_in_tier and is_in_stage:
            selected.append(test)
        else:
            deselected.append(test)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Tell `require` the tier of the running test, also in the processes that the test starts."""
    os.environ[_CURRENT_TIER] = "system" if _get_suite(item) == SMOKE_SUITE else get_tier(item)
    try:
        return (yield)
    finally:
        os.environ.pop(_CURRENT_TIER, None)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Fail a test whose marker has no effect. During collection, pytest-xdist would hide the message."""
    for need in _list_needs(item):
        if need not in TIER_BY_NEED:
            pytest.fail(f"Unknown need {need!r}. Use one of {', '.join(TIER_BY_NEED)}.", pytrace=False)
    if item.get_closest_marker("alone") and get_stage(item) != "alone":
        pytest.fail("Only slow and release tests can run alone. Remove the marker.", pytrace=False)


def _get_suite(test: pytest.Item) -> str:
    """Return the directory directly below `tests/`."""
    return test.nodeid.removeprefix("tests/").partition("/")[0]


def _list_needs(test: pytest.Item) -> list[str]:
    needs = [need for marker in test.iter_markers("needs") for need in marker.args]
    fixtures = getattr(test, "fixturenames", ())
    return needs + [need for fixture, need in NEED_BY_FIXTURE.items() if fixture in fixtures]
