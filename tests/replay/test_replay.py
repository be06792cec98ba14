"""The current workflows replay the recorded histories deterministically."""

import re
from collections import defaultdict
from pathlib import Path

import pytest
from temporalio.api.enums.v1 import EventType
from temporalio.client import WorkflowHistory
from temporalio.workflow import NondeterminismError

from tests.replay.histories import HISTORY_DIR, HOST_PATHS, history_text, load_history, replay, with_unknown_fields
from tests.replay.incompatible import DeployApp
from workflows.registry import WORKFLOWS

HISTORIES = sorted(HISTORY_DIR.glob("*.json.gz"))
FAILED = (EventType.EVENT_TYPE_WORKFLOW_EXECUTION_FAILED, EventType.EVENT_TYPE_WORKFLOW_EXECUTION_CANCELED)


def _name(path: Path) -> str:
    return path.name.removesuffix(".json.gz")


@pytest.mark.parametrize("path", HISTORIES, ids=_name)
async def test_recorded_history_replays(path: Path) -> None:
    await replay(load_history(path))


@pytest.mark.parametrize("path", HISTORIES, ids=_name)
async def test_replay_can_stop_at_any_workflow_task(path: Path, caplog: pytest.LogCaptureFixture) -> None:
    """The worker can also evict the run at that point without leaving a task running."""
    history = load_history(path)
    points = [n for n, e in enumerate(history.events) if e.event_type == EventType.EVENT_TYPE_WORKFLOW_TASK_STARTED]
    for point in points:
        await replay(WorkflowHistory(history.workflow_id, history.events[: point + 1]))
    assert not [record.message for record in caplog.records if record.levelname == "ERROR"]


@pytest.mark.parametrize("path", HISTORIES, ids=_name)
async def test_replay_ignores_unknown_payload_fields(path: Path) -> None:
    await replay(with_unknown_fields(load_history(path)))


def test_every_workflow_has_successful_and_failed_history() -> None:
    ended: dict[str, set[bool]] = defaultdict(set)
    for path in HISTORIES:
        events = load_history(path).events
        kind = events[0].workflow_execution_started_event_attributes.workflow_type.name
        ended[kind].add(events[-1].event_type in FAILED)
    assert ended == {workflow.__name__: {True, False} for workflow in WORKFLOWS}


@pytest.mark.parametrize("path", HISTORIES, ids=_name)
def test_history_is_small_and_has_no_host_data(path: Path) -> None:
    text = history_text(load_history(path))
    assert not HOST_PATHS.search(text)
    assert not re.search(r"[0-9]+@[a-z]", text)
    assert path.stat().st_size < 20_000


@pytest.mark.parametrize("case", ["good", "held", "rolled-back", "cancelled"])
async def test_detects_reordered_commands(case: str) -> None:
    others = [workflow for workflow in WORKFLOWS if workflow.__name__ != "DeployApp"]
    history = load_history(HISTORY_DIR / f"DeployApp-{case}.json.gz")
    with pytest.raises(NondeterminismError, match="TMPRL1100"):
        await replay(history, [*others, DeployApp])
