"""Seeded histories of the simulation in `tools/chaos/gossip/`. A failure prints its seed."""

import subprocess
import sys
from pathlib import Path

import pytest

from iarnet.network.gossip.publisher import Publisher
from tools.chaos.gossip import credentials
from tools.chaos.gossip.history import run_history
from tools.chaos.gossip.world import Violation

HISTORIES = 500
GROUP = 5


@pytest.mark.parametrize(
    "first",
    [pytest.param(first, marks=[pytest.mark.release] if first else []) for first in range(0, HISTORIES, GROUP)],
)
def test_honest_nodes_converge_and_accept_no_forgery(first: int) -> None:
    for seed in range(first, first + GROUP):
        run_history(seed)


def test_history_is_the_same_in_every_process() -> None:
    script = (
        "from tools.chaos.gossip.history import History; history = History(3); history.run();"
        "print([host.sent_bytes for host in history.world.hosts])"
    )
    root = Path(__file__).parents[4]
    outputs = {
        subprocess.check_output([sys.executable, "-c", script], cwd=root, env={"PYTHONHASHSEED": hash_seed})
        for hash_seed in "12"
    }
    assert len(outputs) == 1


@pytest.mark.release  # it runs histories until one fails
@pytest.mark.parametrize(
    ("owner", "method", "mutant", "violation"),
    [
        (credentials, "_compute_signature", lambda member, data: b"always valid", "forged statement"),
        (Publisher, "refute", lambda self: None, "sees the running|without a network fault"),
    ],
    ids=["unchecked signatures", "no refutation"],
)
def test_simulation_finds_a_planted_bug(
    monkeypatch: pytest.MonkeyPatch, owner: object, method: str, mutant: object, violation: str
) -> None:
    monkeypatch.setattr(owner, method, mutant)
    with pytest.raises(Violation, match=rf"seed \d+.*({violation})"):
        list(map(run_history, range(HISTORIES)))
