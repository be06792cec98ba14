"""The tiers of tests, their domains and the groups of journeys. `tests/support/tiers.py` assigns tests to them."""

import subprocess
from pathlib import Path
from types import MappingProxyType

ROOT = Path(__file__).resolve().parents[2]
TESTS = ROOT / "tests"

STAGES = MappingProxyType(
    {
        "test": ("unit", "parallel"),
        "system": ("parallel",),
        "journeys": ("alone",),
        "slow": ("parallel", "alone"),
        "release": ("parallel", "alone"),
    }
)
"""Tier -> its stages, in order. Each stage is one run of pytest."""

PROCESSES = MappingProxyType({"unit": 2, "parallel": 3, "alone": 0})
"""Stage -> pytest-xdist processes on two cores. Unit tests are CPU-bound, while the others also wait a lot."""

CORE_GROUP = "core"
"""The short journeys that accompany every other group."""


def list_journey_groups() -> list[str]:
    """Return the groups that take turns in CI. Each is a directory in `tests/journeys/`."""
    groups = {file.parent.name for file in TESTS.glob("journeys/*/test_*.py")}
    return sorted(groups - {CORE_GROUP})


def select_journey_groups(name: str) -> list[str]:
    """Return the groups that `make journeys GROUP=name` runs.

    Without a name, they are the core group and the one that the current commit selects.

    Raises:
        ValueError: No group has this name.
    """
    groups = list_journey_groups()
    if not name:
        return [CORE_GROUP, groups[_read_commit_number() % len(groups)]]
    if name == "all":
        return [CORE_GROUP, *groups]
    if name not in (CORE_GROUP, *groups):
        raise ValueError(f"Unknown group {name!r}. Set GROUP to all, {CORE_GROUP}, {', '.join(groups)}.")
    return [name]


def list_domains() -> list[str]:
    """Return the domains that together have all slow tests."""
    domains = {file.parent.name for file in TESTS.glob("e2e/*/test_*.py")}
    return sorted({*domains, "console", "workflows"})


def find_domain_paths(domain: str) -> list[str]:
    """Return the directories with a domain's tests, relative to the repository."""
    directories = [*TESTS.glob(domain), *TESTS.glob(f"*/{domain}")]
    with_tests = [directory for directory in directories if any(directory.rglob("test_*.py"))]
    return sorted(str(directory.relative_to(ROOT)) for directory in with_tests)


def _read_commit_number() -> int:
    """Return the commit's hash as a number, or 0 outside a Git repository."""
    done = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)
    return int(done.stdout, 16) if done.returncode == 0 else 0
