"""Terminal output: text, tables, JSON and errors."""

import json
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from iarnet.errors import IarnetError
from iarnet.models.names import DEFAULT_PROJECT

_STATUS_STYLES = {
    "green": ("healthy", "completed", "kept", "succeeded", "running", "active", "alive", "ok", "ready", "promoted"),
    "bold red": ("failed", "fail", "unhealthy", "unreachable", "dead", "revoked", "denied", "timed_out", "lost"),
    "yellow": (
        "failing",
        "untrusted",
        "not released",
        "running, with problems",
        "degraded",
        "partial",
        "unhealthy",
        "cancelled",
        "rolled-back",
        "removing",
        "stopping",
        "deleting",
        "draining",
        "cordoned",
        "warn",
        "waiting",
        "pending",
        "suspect",
        "unverified",
    ),
    "cyan": ("building", "pulling", "starting", "importing", "deploying", "changing"),
}
# JSON does not require escaping these, but terminals interpret them: C1 controls, line separators and bidi controls.
_TERMINAL_CONTROLS = re.compile(r"[\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


class ConsoleOutput:
    """Writes results to stdout and everything else to stderr. `live` is true if progress can be redrawn in place."""

    def __init__(self, *, as_json: bool, environ: Mapping[str, str]) -> None:
        color = None if not environ.get("NO_COLOR") else True
        self.json = as_json
        self.out = _console(sys.stdout, color)
        self.err = _console(sys.stderr, color)
        self.live = self.err.is_terminal and not environ.get("CI") and environ.get("TERM") != "dumb"

    def print_json(self, value: Any) -> None:
        """Print an indented JSON document."""
        self._write(_format_json(value, indent=2))

    def print_json_line(self, value: Any) -> None:
        """Print one item of a stream as a single line of JSON."""
        self._write(_format_json(value))

    def print_result(self, value: Any, text: str = "") -> None:
        """Print `value` as JSON with `--json`, otherwise `text`."""
        if self.json:
            self.print_json(value)
        elif text:
            self.print_text(text)

    def print_text(self, text: str, style: str = "") -> None:
        """Print text to stdout."""
        self.out.print(Text(replace_control_characters(text), style=style))

    def print_plan_note(self, note: str) -> None:
        """Print a note of a plan or a change. A warning already carries its label."""
        self.print_text(note if note.startswith("warning: ") else f"note: {note}", style="yellow")

    def print_note(self, text: str, style: str = "") -> None:
        """Print a message to stderr."""
        self.err.print(Text(replace_control_characters(text), style=style))

    def print_table(self, columns: Sequence[str], rows: Iterable[Sequence[Any]]) -> None:
        """Print a table to stdout."""
        self.out.print(build_table(columns, rows))

    def print_project_table(
        self, columns: Sequence[str], rows: Iterable[Sequence[Any]], projects: Sequence[str]
    ) -> None:
        """Print a table with each row's project as its second column, unless all are in the default project."""
        if set(projects) <= {DEFAULT_PROJECT}:
            return self.print_table(columns, rows)
        extended = ((row[0], project, *row[1:]) for row, project in zip(rows, projects, strict=True))
        return self.print_table((columns[0], "project", *columns[1:]), extended)

    def print_error(self, error: IarnetError) -> None:
        """Print an error to stderr, with its code, location, hint and log tail."""
        if self.json:
            sys.stderr.write(_format_json({"error": error.details()}) + "\n")
            return
        headline = prefix_with_component_name(error.component, error.message)
        self.err.print(
            Text.assemble(("error: ", "bold red"), replace_control_characters(headline), (f"  [{error.code}]", "dim"))
        )
        if error.where and error.where not in headline:
            self.print_note(f"  where: {error.where}")
        if error.hint:
            self.print_note(f"  hint:  {error.hint}")
        for line in error.log:
            self.print_note(f"  | {line}", style="dim")

    def _write(self, text: str) -> None:
        sys.stdout.write(text + "\n")
        sys.stdout.flush()


def _console(file: TextIO, no_color: bool | None) -> Console:
    # Don't wrap in files and pipes: `iarnet apps ls | grep` must see whole words.
    width = None if file.isatty() else 10_000
    return Console(file=file, no_color=no_color, width=width, highlight=False, soft_wrap=True)


def build_table(columns: Sequence[str], rows: Iterable[Sequence[Any]]) -> Table:
    """Build a borderless table, with control characters replaced in its cells."""
    result = Table(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        result.add_column(column, overflow="fold")
    for row in rows:
        result.add_row(
            *(cell if isinstance(cell, Text) else Text(replace_control_characters(str(cell))) for cell in row)
        )
    return result


def prefix_with_component_name(component: str, message: str) -> str:
    """Prefix a message with the component's name, unless it already starts with it."""
    return message if message.startswith(component) else f"{component}: {message}"


def colorize_status(status: str) -> Text:
    """Return a status in its standard color."""
    return Text(status, style=next((style for style, names in _STATUS_STYLES.items() if status in names), ""))


def _format_json(value: Any, indent: int | None = None) -> str:
    text = json.dumps(_to_jsonable(value), indent=indent, ensure_ascii=False)
    return _TERMINAL_CONTROLS.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def _to_jsonable(value: Any) -> Any:
    """Convert models to JSON types, recursing into lists and mappings."""
    if hasattr(value, "model_dump"):  # a Pydantic model; importing its base class is slow
        return value.model_dump(mode="json")
    if isinstance(value, Mapping):
        return {key: _to_jsonable(item) for key, item in value.items()}
    return [_to_jsonable(item) for item in value] if isinstance(value, (list, tuple)) else value


def replace_control_characters(text: str) -> str:
    """Replace control characters, so that container output can't inject terminal escape sequences."""
    return "".join(c if c.isprintable() or c in "\n\t" else "\ufffd" for c in text)


def to_single_line(text: str) -> str:
    """Replace control characters and line breaks, so that a peer's text can't forge a line of output."""
    return "".join(c if c.isprintable() else "\ufffd" for c in text)
