"""The pytest plugin behind `--shard`. It keeps the tests of a file together, because they share a node."""

import json
from collections import defaultdict

import pytest

from tools.setup.shards import DURATIONS, MEASUREMENTS, parse_shard, split_files

# Estimates for a test function without a recorded duration.
_DEFAULT_S, _DEFAULT_SLOW_S = 0.1, 30.0
_SHORT_FILE_S = 60


class Shard:
    """Selects the files of one shard, and measures them."""

    def __init__(self, text: str) -> None:
        try:
            self._number, self._count = parse_shard(text)
        except ValueError as error:
            raise pytest.UsageError(str(error)) from None
        self._measured: dict[str, float] = defaultdict(float)

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        """Keep this shard's files, longest first. This precedes `-k` and `-m`, so they move no file."""
        by_file = defaultdict(list)
        for item in items:
            by_file[item.nodeid.partition("::")[0]].append(item)
        recorded = json.loads(DURATIONS.read_text())
        seconds = {file: _estimate_seconds(tests, recorded) for file, tests in by_file.items()}
        files = split_files(seconds, self._count)[self._number - 1]
        # Short files stay in the order of their directories, which share fixtures.
        files.sort(key=lambda file: (-max(seconds[file], _SHORT_FILE_S), file))
        items[:] = [item for file in files for item in by_file.pop(file)]
        config.hook.pytest_deselected(items=[item for tests in by_file.values() for item in tests])

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._measured[_get_key(report)] += report.duration

    def pytest_terminal_summary(self, config: pytest.Config) -> None:
        """Save the measurements, unless the run was limited to a part of its files."""
        is_partial = config.option.keyword or config.option.markexpr or any("::" in each for each in config.args)
        if self._measured and not is_partial and not hasattr(config, "workerinput"):
            (directory := config.rootpath / MEASUREMENTS).mkdir(parents=True, exist_ok=True)
            (directory / f"{self._number}-of-{self._count}.json").write_text(json.dumps(self._measured))


def _estimate_seconds(tests: list[pytest.Item], recorded: dict[str, float]) -> float:
    # Parameters are not counted: they may differ between the machines that run the shards.
    functions = defaultdict(set)
    for test in tests:
        functions[_get_key(test)].add(test.nodeid.partition("[")[0])
    return sum(
        recorded.get(key, len(names) * (_DEFAULT_SLOW_S if key.endswith(" slow") else _DEFAULT_S))
        for key, names in functions.items()
    )


def _get_key(test: pytest.Item | pytest.TestReport) -> str:
    return test.nodeid.partition("::")[0] + (" slow" if "slow" in test.keywords else "")
