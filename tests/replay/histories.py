"""Recorded workflow histories, one `{type}-{case}.json.gz` each, scrubbed of data about the recording machine."""

import gzip
import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from google.protobuf.message import Message
from temporalio.api.common.v1 import Payload
from temporalio.api.enums.v1 import EventType
from temporalio.api.failure.v1 import Failure
from temporalio.api.history.v1 import HistoryEvent
from temporalio.client import WorkflowHistory

from activities.options import WATCH_WORKFLOW_TYPES
from workers.temporal.replay import create_replayer
from workflows.registry import WORKFLOWS

HISTORY_DIR = Path(__file__).parent / "histories"
# Host paths, as opposed to paths inside a container and placeholders.
HOST_PATHS = re.compile(r"/(tmp|home|root|work|run|Users|var/folders|private)/(?!postgresql/tls)")


def load_history(path: Path) -> WorkflowHistory:
    text = gzip.decompress(path.read_bytes()).decode()
    return WorkflowHistory.from_json(json.loads(text)["id"], json.loads(text)["history"])


async def replay(history: WorkflowHistory, workflows: Sequence[type] = WORKFLOWS) -> None:
    """Replay a history with only its own workflow, because the replayer validates each one in a new sandbox."""
    name = history.events[0].workflow_execution_started_event_attributes.workflow_type.name
    await create_replayer([each for each in workflows if each.__name__ == name]).replay_workflow(history)


def save_history(name: str, history: WorkflowHistory, replacements: Mapping[str, str]) -> None:
    """Save the history with each key of `replacements` replaced by its value.

    Raises `ValueError` if a host path remains.
    """
    for event in history.events:
        _scrub(event, replacements)
    if found := HOST_PATHS.search(history_text(history)):
        raise ValueError(
            f"{name} holds a path of this machine: {found.string[found.start() - 40 : found.end() + 40]}"
        )
    document = {"id": _replace_all(history.workflow_id, replacements), "history": history.to_json_dict()}
    HISTORY_DIR.mkdir(exist_ok=True)
    # A fixed timestamp in the gzip header makes the file reproducible.
    packed = gzip.compress(json.dumps(document, sort_keys=True, separators=(",", ":")).encode(), mtime=0)
    (HISTORY_DIR / f"{name}.json.gz").write_bytes(packed)


def with_unknown_fields(history: WorkflowHistory) -> WorkflowHistory:
    """Add an unknown field to the payloads, as if workers of a newer version had taken part in the run."""
    for payload in (payload for event in history.events if not _is_user_input(event) for payload in _payloads(event)):
        if payload.data.startswith(b'{"'):
            payload.data = b'{"future_field":1,' + payload.data[1:]
    return history


def _is_user_input(event: HistoryEvent) -> bool:
    """Check whether the event carries user input. A watch's start event carries its saved state instead."""
    workflow_type = event.workflow_execution_started_event_attributes.workflow_type.name
    return (
        bool(workflow_type and workflow_type not in WATCH_WORKFLOW_TYPES)
        or event.event_type == EventType.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED
        # It returns the user's request, as the input of the next run.
        or any('"plan_retry"' in text for text in _texts(event.marker_recorded_event_attributes))
    )


def history_text(history: WorkflowHistory) -> str:
    """Return all text in the history, with payloads decoded."""
    return "\n".join(text for event in history.events for text in _texts(event))


def _scrub(message: Message, replacements: Mapping[str, str]) -> None:
    if isinstance(message, Failure):
        message.stack_trace = ""
    for field, value in message.ListFields():
        if isinstance(value, str | bytes):
            setattr(message, field.name, _replace_all(value, replacements))
        else:
            for part in _messages(value):
                _scrub(part, replacements)


def _replace_all(value: str | bytes, replacements: Mapping[str, str]) -> str | bytes:
    for old, new in replacements.items():
        value = value.replace(old, new) if isinstance(value, str) else value.replace(old.encode(), new.encode())
    return value


def _payloads(message: Message) -> list[Payload]:
    if isinstance(message, Payload):
        return [message]
    return [payload for _, value in message.ListFields() for part in _messages(value) for payload in _payloads(part)]


def _texts(message: Message) -> list[str]:
    if isinstance(message, Payload):
        return [message.data.decode(errors="replace")]
    found: list[str] = []
    for _, value in message.ListFields():
        found += [value] if isinstance(value, str) else [t for part in _messages(value) for t in _texts(part)]
    return found


def _messages(value: Any) -> list[Message]:
    """Return the messages in a field, which may be singular, repeated or a map."""
    if isinstance(value, Message):
        return [value]
    if isinstance(value, Mapping):
        return [part for part in value.values() if isinstance(part, Message)]
    return [part for part in value if isinstance(part, Message)] if isinstance(value, Sequence) else []
