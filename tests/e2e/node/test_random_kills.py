"""Kill the node and Temporal, or fill their disk, at random while applications change. `make chaos` does more."""

import secrets
from pathlib import Path

import pytest

from tools.chaos.disk_faults import full_disk_environment
from tools.chaos.runner import ChaosResult, run_chaos
from tools.chaos.scenarios import ENVIRONMENTS

# Constant changes and restarts of the node fill both cores.
pytestmark = [pytest.mark.timeout(600), pytest.mark.release, pytest.mark.alone]


@pytest.mark.parametrize(("world", "kills", "apps"), [("memory", 40, 2), ("Docker", 10, 2), ("providers", 8, 1)])
def test_nothing_is_lost(tmp_path: Path, world: str, kills: int, apps: int) -> None:
    outcome = ChaosResult(world, secrets.randbelow(1_000_000), kills)
    with ENVIRONMENTS[world](tmp_path) as made:
        run_chaos(made, outcome, apps=apps)
        assert outcome.violations == [], f"with the seed {outcome.seed}:\n{made.node.tail(100)}"
    assert outcome.finished
    assert len(outcome.changes) >= apps


def test_a_full_disk_loses_nothing(tmp_path: Path) -> None:
    outcome = ChaosResult("full disk", secrets.randbelow(1_000_000), 2)
    with full_disk_environment(tmp_path, max_duration_s=4.0) as made:
        run_chaos(made, outcome, apps=2)
        assert outcome.violations == [], f"with the seed {outcome.seed}:\n{made.node.tail(100)}"
    assert outcome.finished
    assert len(outcome.changes) >= 2
