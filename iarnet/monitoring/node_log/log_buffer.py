"""The newest entries of the node's own log, in memory (decision 0147)."""

import heapq
import json
import threading
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from itertools import takewhile
from typing import Any, Literal, get_args

from pydantic import Field

from iarnet.models.base import Timestamp, Value

LogLevel = Literal["debug", "info", "warning", "error"]

MAX_ENTRY_LENGTH = 8000
"""The most characters that are kept of an entry's message and values together."""
CAPACITIES = {"requests": 1000, "problems": 1000, "others": 3000}
"""Entries that are kept of each class, so that an open console cannot displace a warning with its requests."""

_LEVELS: tuple[LogLevel, ...] = get_args(LogLevel)
_ACCESS_LOGGER = "api.access"
_OWN_KEYS = ("time", "level", "logger", "event")
_MAX_FIELDS = 32
_ELLIPSIS = " … "


class NodeLogEntry(Value):
    """An entry of the node's log. `id` increases, also across restarts. Values that are not text are JSON."""

    id: int
    time: Timestamp
    level: LogLevel
    logger: str
    message: str = Field(examples=["ready"])
    fields: dict[str, str]


@dataclass(frozen=True)
class LogFilter:
    """Selects entries of at least `level` that contain `text` in any case, with or without the API's access log."""

    level: LogLevel = "debug"
    text: str = ""
    requests: bool = False


class LogBuffer:
    """A bounded log that any thread may write to and read."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._entries = {name: deque[NodeLogEntry](maxlen=capacity) for name, capacity in CAPACITIES.items()}
        self.last_id = 0

    def append(self, event: Mapping[str, Any]) -> None:
        """Add a structlog event whose secrets are already redacted, because a shortened secret is not recognized."""
        time = datetime.fromisoformat(event["time"])
        level: LogLevel = event["level"] if event["level"] in _LEVELS else "error"
        logger = str(event.get("logger", ""))
        keys = [key for key in event if key not in _OWN_KEYS][:_MAX_FIELDS]
        message, *values = _fit_texts([_to_text(event.get(key, "")) for key in ("event", *keys)])
        fields = dict(zip(keys, values, strict=True))
        kind = "problems" if level in ("warning", "error") else "requests" if logger == _ACCESS_LOGGER else "others"
        with self._lock:
            # Microseconds, so that the cursor of a client stays valid when the node restarts.
            id = max(self.last_id + 1, int(time.timestamp() * 1e6))
            entry = NodeLogEntry(id=id, time=time, level=level, logger=logger, message=message, fields=fields)
            self._entries[kind].append(entry)
            self.last_id = id

    def read(
        self, selection: LogFilter, redact: Callable[[str], str], *, after: int = 0, tail: int | None = None
    ) -> tuple[list[NodeLogEntry], int]:
        """Return the last `tail` selected entries after the ID `after`, oldest first, and the next `after`.

        `redact` masks the secrets that became known after an entry was written. The search cannot match them either.
        """
        with self._lock:
            cursor = self.last_id
            after = after if after <= cursor else 0  # the clock was set back while the node was down
            parts = [
                list(takewhile(lambda entry: entry.id > after, reversed(entries)))
                for kind, entries in self._entries.items()
                if selection.requests or kind != "requests"
            ]
        found: list[NodeLogEntry] = []
        for entry in heapq.merge(*parts, key=lambda entry: -entry.id):
            if len(found) == tail:
                break
            if _LEVELS.index(entry.level) >= _LEVELS.index(selection.level):
                redacted = _redact_entry(entry, redact)
                if _contains(redacted, selection.text):
                    found.append(redacted)
        return found[::-1], cursor


def _to_text(value: Any) -> str:
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, skipkeys=True, default=str)
    # A file name may contain lone surrogates, which no response could encode.
    return text.encode(errors="backslashreplace").decode()


def _fit_texts(texts: list[str]) -> list[str]:
    """Shorten the longest texts in the middle, which keeps both ends of a traceback."""
    fitted, remaining = list(texts), MAX_ENTRY_LENGTH
    for position, index in enumerate(sorted(range(len(texts)), key=lambda index: len(texts[index]))):
        share = remaining // (len(texts) - position)
        if len(text := texts[index]) > share:
            half = (share - len(_ELLIPSIS)) // 2
            fitted[index] = text[:half] + _ELLIPSIS + text[-half:]
        remaining -= len(fitted[index])
    return fitted


def _redact_entry(entry: NodeLogEntry, redact: Callable[[str], str]) -> NodeLogEntry:
    fields = {key: redact(value) for key, value in entry.fields.items()}
    return entry.model_copy(update={"message": redact(entry.message), "fields": fields})


def _contains(entry: NodeLogEntry, text: str) -> bool:
    parts = (entry.message, *(f"{key}={value}" for key, value in entry.fields.items()), f"logger={entry.logger}")
    return not text or text.casefold() in " ".join(parts).casefold()
