"""The pytest plugin that measures how long each test file takes, and keeps the committed record of it.

Every run adds its measurements to `build/durations.json`. `make durations` copies them to `tests/durations.json`,
which orders the files of later runs, and which a test compares with the budgets.
"""

import json
from collections import Counter
from pathlib import Path

import pytest

from tests.support.hypothesis_settings import DEEP
from tests.support.tiers import MISSING_PREREQUISITE, get_tier
from tools.setup.tiers import CORE_GROUP

RECORD = Path("tests", "durations.json")
MEASUREMENTS = Path("build", "durations.json")

Durations = dict[str, dict[str, float]]
"""Tier -> test file -> seconds, including its fixtures."""

BUDGETS_S = {
    "test": 1700,  # 12 minutes
    "system": 2500,  # 15 minutes
    "journeys": 750,  # 12.5 minutes
    "slow": 32_400,  # 3 hours on three processes
    "release": 10_800,  # 1 hour on three processes, without the journeys
}
"""Tier -> the most seconds that its files may take together. Except in journeys, two or three run at a time."""

_SHORT_FILE_S = 60


def read_durations(path: Path) -> Durations:
    """Return the durations in a file, or none if it does not exist."""
    return json.loads(path.read_text()) if path.exists() else {}


def sum_durations(tier: str, seconds_by_file: dict[str, float]) -> float:
    """Return the seconds that count against a tier's budget. CI runs the core journeys and one other group."""
    if tier != "journeys":
        return sum(seconds_by_file.values())
    by_group: Counter[str] = Counter()
    for file, seconds in seconds_by_file.items():
        by_group[Path(file).parent.name] += seconds
    core_s = by_group.pop(CORE_GROUP, 0)
    return core_s + max(by_group.values(), default=0)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update-durations", action="store_true", help=f"copy the measurements to {RECORD}")


def pytest_configure(config: pytest.Config) -> None:
    is_xdist_worker = hasattr(config, "workerinput")
    if not is_xdist_worker and _is_representative(config):
        config.pluginmanager.register(_Recorder(config.rootpath / MEASUREMENTS))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Start the longest files first, so that all processes stay busy until the end."""
    for test in items:
        test.user_properties.append(("tier", get_tier(test)))
    if config.getoption("stage") not in ("unit", "parallel"):
        return
    recorded = read_durations(config.rootpath / RECORD).get(config.getoption("tier"), {})
    # Short files stay in the order of their directories, which share fixtures.
    items.sort(key=lambda test: -max(recorded.get(_get_file(test), 0), _SHORT_FILE_S))


def pytest_collection_finish(session: pytest.Session) -> None:
    """With `--update-durations`, rewrite the record for the files that exist now, and show each tier's total."""
    config = session.config
    if not config.getoption("update_durations"):
        return
    if config.args_source == pytest.Config.ArgsSource.ARGS or config.getoption("tier") or config.getoption("keyword"):
        raise pytest.UsageError("--update-durations needs all tests, because it forgets the others. Select none.")
    if session.testsfailed:
        pytest.exit("Some files could not be collected. Run `pytest --collect-only` to see why.", returncode=1)

    recorded = read_durations(config.rootpath / RECORD)
    measured = read_durations(config.rootpath / MEASUREMENTS)
    updated: Durations = {}
    lines = []
    for tier, budget_s in BUDGETS_S.items():
        known = recorded.get(tier, {}) | measured.get(tier, {})
        files = {_get_file(test) for test in session.items if get_tier(test) == tier}
        updated[tier] = {file: known[file] for file in files if file in known}
        total_s = sum_durations(tier, updated[tier])
        lines.append(f"{tier}: {total_s:.0f} of {budget_s} s; {len(files - known.keys())} files are not measured")
    _write_durations(config.rootpath / RECORD, updated)
    pytest.exit("\n".join([f"updated {RECORD}", *lines]), returncode=0)


class _Recorder:
    """Measures the files in which no test fails or lacks a prerequisite."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seconds: Counter[tuple[str, str]] = Counter()
        self._incomplete_files: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed or (report.skipped and MISSING_PREREQUISITE in str(report.longrepr)):
            self._incomplete_files.add(_get_file(report))
            return
        tier = str(dict(report.user_properties)["tier"])
        self._seconds[tier, _get_file(report)] += report.duration

    def pytest_sessionfinish(self, session: pytest.Session, exitstatus: int) -> None:
        is_complete = exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) and not session.shouldfail
        if not is_complete or not self._seconds:
            return
        durations = read_durations(self._path)
        for (tier, file), seconds in self._seconds.items():
            if file not in self._incomplete_files:
                durations.setdefault(tier, {})[file] = round(seconds, 1)
        _write_durations(self._path, durations)


def _is_representative(config: pytest.Config) -> bool:
    """Return whether the run executes whole files at their usual cost."""
    options = ("keyword", "markexpr", "deselect", "lf", "setuponly", "cov_source")
    has_unusual_option = any(config.getoption(name, None) for name in options)
    names_single_tests = any("::" in argument for argument in config.args)
    return not (has_unusual_option or names_single_tests or DEEP)


def _get_file(test: pytest.Item | pytest.TestReport) -> str:
    return test.nodeid.partition("::")[0]


def _write_durations(path: Path, durations: Durations) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps(durations, indent=2, sort_keys=True) + "\n")
