"""Tests land in the tier that provides what they need, and each tier stays within its budget."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.durations import BUDGETS_S, MEASUREMENTS, RECORD, read_durations, sum_durations
from tools.setup.tiers import (
    ROOT,
    STAGES,
    find_domain_paths,
    list_domains,
    list_journey_groups,
    select_journey_groups,
)

PLUGINS = ("-p", "tests.support.tiers", "-p", "tests.support.durations")
PROJECT = {
    "unit/test_rule.py": "def test_rule(): pass",
    "integration/test_engine.py": "def test_by_fixture(docker_url): pass",
    "integration/test_packages.py": '@pytest.mark.needs("debian-package")\ndef test_declared(): require("root")',
    "integration/test_forgotten.py": 'def test_forgotten(): require("docker")',
    "integration/test_skipped.py": 'def test_skipped(): pytest.skip("Node.js is missing on this machine")',
    "integration/test_misspelled.py": '@pytest.mark.needs("dokcer")\ndef test_misspelled(): pass',
    "integration/test_heavy.py": "@pytest.mark.alone\ndef test_heavy(): pass",
    "e2e/test_variant.py": "def test_variant(): pass",
    "e2e/test_main.py": "@pytest.mark.main_path\ndef test_main(): pass",
    "e2e/test_cluster.py": "@pytest.mark.main_path\ndef test_cluster(kubernetes_cluster): pass",
    "e2e/test_wheel.py": "@pytest.mark.release\ndef test_wheel(): pass",
    "journeys/core/test_goal.py": "def test_goal(docker_url): pass",
    "smoke/test_deployment.py": 'def test_deployment(docker_url): require("docker")',
    "conftest.py": "@pytest.fixture\ndef docker_url(): pass\n@pytest.fixture\ndef kubernetes_cluster(): pass",
}


def run_pytest(directory: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the tests of `PROJECT` with the plugins."""
    (directory / "pytest.ini").write_text("[pytest]\naddopts = --import-mode=importlib\ntestpaths = tests\n")
    for name, text in PROJECT.items():
        file = directory / "tests" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"import pytest\nfrom tests.support.tiers import require\n{text}\n")
    # With -P, `tests` is the repository's package, and not the directory that was just written.
    argv = [sys.executable, "-P", "-m", "pytest", "--disable-plugin-autoload", *PLUGINS, *arguments]
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
    return subprocess.run(argv, cwd=directory, env=environment, capture_output=True, text=True, timeout=120)


def test_needs_select_the_tier_and_a_forgotten_need_fails(tmp_path: Path) -> None:
    done = run_pytest(tmp_path)

    assert "1 failed, 9 passed, 1 skipped" in done.stdout
    assert "Unknown need 'dokcer'" in done.stdout
    assert "Only slow and release tests can run alone" in done.stdout
    assert 'The tier "test" does not provide docker. Add `@pytest.mark.needs("docker")`' in done.stdout
    measured = read_durations(tmp_path / MEASUREMENTS)
    assert {tier: sorted(Path(file).stem for file in files) for tier, files in measured.items()} == {
        "test": ["test_deployment", "test_rule"],
        "system": ["test_engine", "test_main", "test_packages"],
        "journeys": ["test_goal"],
        "slow": ["test_cluster", "test_variant"],
        "release": ["test_wheel"],
    }


def test_first_stage_has_only_unit_tests_and_a_filtered_run_is_not_measured(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, "--tier=test", "--stage=unit", "-k", "test")

    assert done.returncode == 0, done.stdout
    assert "1 passed" in done.stdout
    assert not (tmp_path / MEASUREMENTS).exists()


def test_record_follows_the_measurements_and_forgets_deleted_files(tmp_path: Path) -> None:
    (tmp_path / RECORD).parent.mkdir()
    (tmp_path / RECORD).write_text('{"slow": {"tests/e2e/test_variant.py": 9, "tests/e2e/test_deleted.py": 9}}')
    (tmp_path / MEASUREMENTS).parent.mkdir()
    (tmp_path / MEASUREMENTS).write_text('{"slow": {"tests/e2e/test_cluster.py": 5}}')

    done = run_pytest(tmp_path, "--update-durations")

    assert done.returncode == 0, done.stdout
    recorded = read_durations(tmp_path / RECORD)
    assert recorded["slow"] == {"tests/e2e/test_cluster.py": 5, "tests/e2e/test_variant.py": 9}


@pytest.mark.parametrize("tier", list(STAGES))
def test_recorded_durations_are_within_the_budget(tier: str) -> None:
    recorded = read_durations(ROOT / RECORD)[tier]
    longest = sorted(recorded, key=recorded.__getitem__, reverse=True)[:5]
    assert 0 < sum_durations(tier, recorded) <= BUDGETS_S[tier], f"Make this tier faster. The longest: {longest}"


def test_record_covers_nearly_all_files() -> None:
    files = {str(file.relative_to(ROOT)) for file in ROOT.glob("tests/**/test_*.py")}
    recorded = {file for by_file in read_durations(ROOT / RECORD).values() for file in by_file}
    unmeasured = sorted(files - recorded)
    assert len(unmeasured) <= 0.05 * len(files), f"Run these files, and then `make durations`: {unmeasured}"


def test_budget_of_the_journeys_counts_the_core_and_the_longest_group() -> None:
    seconds = {"core/test_a.py": 1, "data/test_b.py": 10, "data/test_c.py": 20, "servers/test_d.py": 25}
    assert sum_durations("journeys", seconds) == 31


def test_commit_selects_one_group_besides_the_core() -> None:
    core, selected = select_journey_groups("")
    assert core == "core"
    assert selected in list_journey_groups()


def test_every_journey_is_in_a_group() -> None:
    in_groups = {
        file for group in select_journey_groups("all") for file in ROOT.glob(f"tests/journeys/{group}/test_*")
    }
    assert in_groups == set(ROOT.glob("tests/journeys/**/test_*.py"))


def test_every_group_and_tier_has_its_prerequisites() -> None:
    usage = subprocess.check_output([sys.executable, ROOT / "tools/setup/machine.py", "tests", "--help"], text=True)
    known = usage.partition("{")[2].partition("}")[0].split(",")
    assert sorted(known) == sorted({*STAGES, *select_journey_groups("all")} - {"journeys"})


def test_every_slow_file_is_in_a_domain() -> None:
    directories = tuple(f"{path}/" for domain in list_domains() for path in find_domain_paths(domain))
    assert [file for file in read_durations(ROOT / RECORD)["slow"] if not file.startswith(directories)] == []


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["journeys", "GROUP=serverz"], "Unknown group 'serverz'. Set GROUP to all, core, "),
        (["test-slow", "ARGS=dataa"], "'dataa' is neither a path in tests/ nor a domain. The domains include "),
        (["test", "ARGS=docs/index.md"], "is neither a path in tests/ nor a domain"),
        (["journeys", "ARGS=failover"], "Select with GROUP=name"),
        (["test", "GROUP=core"], "GROUP applies only to `make journeys`"),
    ],
)
def test_invalid_selection_is_refused_before_any_setup(arguments: list[str], message: str) -> None:
    argv = ["make", *arguments, f"PYTHON={sys.executable}"]
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr
