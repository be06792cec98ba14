"""What the engine says while it builds."""

import re
from base64 import b64decode
from collections import deque
from collections.abc import Callable
from typing import Any

from iarnet.rpc.buildkit_pb2 import Status

_ANSI = re.compile(r"\x1b(?:\[[0-9;?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-_])|[\x00-\x08\x0b-\x1f\x7f]")
_STEP = re.compile(r"(?:Step \d+/\d+ : |\[(?:[^\]]{1,200} )?\d+/\d+\] )(\S+)")
_TRACE, _BASE = "moby.buildkit.trace", "[internal] load metadata for "
_SOLVING = re.compile(r"^(failed to (solve( with frontend [\w.]+)?|create LLB definition): )+")
_DIGEST = re.compile(r"@sha256:[0-9a-f]{64}")
_LONGEST = 4000
LINES_KEPT = 40


class Output:
    """Turns the engine's messages into lines for a person, and remembers the end of them."""

    def __init__(self, on_line: Callable[[str], None], *, redact: Callable[[str], str]) -> None:
        self._on_line, self._redact = on_line, redact
        self._rest = ""
        self._last: deque[str] = deque(maxlen=LINES_KEPT)
        self._steps: dict[str, str] = {}
        self._speaks = ""
        self._heard: set[str] = set()
        self._broken: dict[str, str] = {}
        self.step = ""
        self.error = ""

    def hear(self, message: dict[str, Any]) -> None:
        if message.get("id") == _TRACE:
            self._follow(Status.FromString(b64decode(message["aux"])))
        elif "stream" in message:
            self._text(str(message["stream"]))
        elif "error" in message:
            self.error = self._clean(_SOLVING.sub("", str(message["error"])))
            self.step = next((name for name, error in self._broken.items() if error in self.error), self.step)
        elif "status" in message and not message.get("progressDetail"):
            name = f"{message['id']}: " if message.get("id") else ""
            self._line(f"{name}{message['status']}")

    def end(self) -> tuple[str, ...]:
        """The last 40 lines."""
        if self._rest:
            self._line(self._rest)
            self._rest = ""
        if self.error:
            self._line(self.error)
        return tuple(self._last)

    @property
    def instruction(self) -> str:
        """What the failing step does: `FROM`, `RUN` …"""
        found = _STEP.match(self.step)
        return "FROM" if self.step.startswith(_BASE) else found[1].upper() if found else ""

    def _follow(self, status: Status) -> None:
        """Steps of several stages may run at once: where another one goes on, its number comes once more."""
        for step in status.vertexes:
            name = _DIGEST.sub("", step.name)
            if step.HasField("started") and step.digest not in self._steps:
                self._steps[step.digest] = f"{name} (cached)" if step.cached else name
                if _STEP.match(name):
                    self._let_speak(step.digest)
            if step.error:
                # Those that run beside it break off with errors of their own.
                self.step = self._clean(name)
                self._broken[self.step] = self._clean(step.error)
        for log in status.logs:
            if log.vertex != self._speaks:
                self._let_speak(log.vertex)
            self._text(log.msg.decode("utf-8", "replace"))

    def _let_speak(self, step: str) -> None:
        if self._rest:
            self._line(self._rest)
            self._rest = ""
        self._speaks = step
        name = self._steps.get(step, "")
        self._line(name if step not in self._heard else name.partition("] ")[0] + "]")
        self._heard.add(step)

    def _text(self, text: str) -> None:
        *lines, self._rest = (self._rest + text).split("\n")
        for line in lines:
            self._line(line)
        if len(self._rest) > _LONGEST:
            self._line(self._rest)
            self._rest = ""

    def _line(self, raw: str) -> None:
        # Progress bars overwrite themselves with carriage returns: the last state tells enough.
        line = self._clean(raw.rstrip("\r").rsplit("\r", 1)[-1])[:_LONGEST]
        if not line.strip():
            return
        if _STEP.match(line):
            self.step = line
        self._last.append(line)
        self._on_line(line)

    def _clean(self, text: str) -> str:
        return self._redact(_ANSI.sub("", text).rstrip())
