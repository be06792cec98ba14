"""Conversion of the engine's build messages to a readable log."""

import re
from base64 import b64decode
from collections import deque
from collections.abc import Callable
from typing import Any

from iarnet.rpc.buildkit_pb2 import Status

_ANSI = re.compile(r"\x1b(?:\[[0-9;?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-_])|[\x00-\x08\x0b-\x1f\x7f]")
# BuildKit pads a step's number to the width of the total, after an optional stage name: `[ 2/10]`, `[build  2/10]`.
_STEP = re.compile(r"(?:Step \d+/\d+ : |\[(?:[^\]]{0,200} )?\d+/\d+\] )(\S+)")
_TRACE_ID, _BASE_IMAGE_STEP = "moby.buildkit.trace", "[internal] load metadata for "
_ERROR_PREFIX = re.compile(r"^(failed to (solve( with frontend [\w.]+)?|create LLB definition): )+")
_DIGEST = re.compile(r"@sha256:[0-9a-f]{64}")
_MAX_LINE_LENGTH = 4000
LOG_TAIL_LINES = 40


class BuildLog:
    """Renders build messages as redacted log lines, and tracks the current step, the error and the last lines."""

    def __init__(self, on_line: Callable[[str], None], *, redact: Callable[[str], str]) -> None:
        self._on_line, self._redact = on_line, redact
        self._partial_line = ""
        self._tail: deque[str] = deque(maxlen=LOG_TAIL_LINES)
        self._steps: dict[str, str] = {}
        self._current_step = ""
        self._announced: set[str] = set()
        self._step_errors: dict[str, str] = {}
        self.step = ""
        self.error = ""

    def add_message(self, message: dict[str, Any]) -> None:
        """Process one JSON message of the engine's build stream."""
        if message.get("id") == _TRACE_ID:
            self._add_status(Status.FromString(b64decode(message["aux"])))
        elif "stream" in message:
            self._add_text(str(message["stream"]))
        elif "error" in message:
            self.error = self._clean(_ERROR_PREFIX.sub("", str(message["error"])))
            self.step = next((name for name, error in self._step_errors.items() if error in self.error), self.step)
        elif "status" in message and not message.get("progressDetail"):
            name = f"{message['id']}: " if message.get("id") else ""
            self._add_line(f"{name}{message['status']}")

    def finish(self) -> tuple[str, ...]:
        """Flush pending output and the error, and return the last 40 lines."""
        if self._partial_line:
            self._add_line(self._partial_line)
            self._partial_line = ""
        if self.error:
            self._add_line(self.error)
        return tuple(self._tail)

    @property
    def instruction(self) -> str:
        """The Dockerfile instruction of the current or failed step, such as `RUN`; empty if unknown."""
        match = _STEP.match(self.step)
        return "FROM" if self.step.startswith(_BASE_IMAGE_STEP) else match[1].upper() if match else ""

    def _add_status(self, status: Status) -> None:
        """Render a BuildKit status.

        Stages run concurrently, so a step's number is repeated when its output resumes.
        """
        for step in status.vertexes:
            name = _DIGEST.sub("", step.name)
            if step.HasField("started") and step.digest not in self._steps:
                self._steps[step.digest] = f"{name} (cached)" if step.cached else name
                # The image of a `COPY --from` is a FROM step without a number. Concurrent builds share a step, under
                # the name that the first one gave it, so this can also be the FROM instruction of this build.
                if _STEP.match(name) or name.startswith("FROM "):
                    self._switch_to_step(step.digest)
            if step.error:
                # Concurrent steps are cancelled and report errors of their own.
                self.step = self._clean(name)
                self._step_errors[self.step] = self._clean(step.error)
        for log in status.logs:
            if log.vertex != self._current_step:
                self._switch_to_step(log.vertex)
            self._add_text(log.msg.decode("utf-8", "replace"))

    def _switch_to_step(self, step: str) -> None:
        if self._partial_line:
            self._add_line(self._partial_line)
            self._partial_line = ""
        self._current_step = step
        name = self._steps.get(step, "")
        self._add_line(name if step not in self._announced else name.partition("] ")[0] + "]")
        self._announced.add(step)

    def _add_text(self, text: str) -> None:
        *lines, self._partial_line = (self._partial_line + text).split("\n")
        for line in lines:
            self._add_line(line)
        if len(self._partial_line) > _MAX_LINE_LENGTH:
            self._add_line(self._partial_line)
            self._partial_line = ""

    def _add_line(self, raw: str) -> None:
        # Progress bars redraw with carriage returns; keep only the final state.
        line = self._clean(raw.rstrip("\r").rsplit("\r", 1)[-1])[:_MAX_LINE_LENGTH]
        if not line.strip():
            return
        if _STEP.match(line):
            self.step = line
        self._tail.append(line)
        self._on_line(line)

    def _clean(self, text: str) -> str:
        return self._redact(_ANSI.sub("", text).rstrip())
