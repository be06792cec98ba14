"""Displays a run's progress: a live table on a terminal, otherwise one line per update."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from rich.console import Group, RenderableType
from rich.live import Live
from rich.text import Text

from iarnet.cli.output import ConsoleOutput, build_table, colorize_status, replace_control_characters
from iarnet.cli.session import CliSession
from iarnet.errors import Cancelled, IarnetError, NodeUnreachable, error_from_details

_RECONNECT_TIMEOUT_S, _RECONNECT_DELAY_S = 60.0, 1.0


@dataclass(frozen=True)
class RunOutcome:
    """A finished run. `result` is the workflow's return value, or None if it failed."""

    run: dict[str, Any]
    progress: dict[str, Any]
    result: dict[str, Any] | None

    def document(self) -> dict[str, Any]:
        """Return the run, its final progress and its result as one JSON object."""
        return {**self.run, "progress": self.progress, "result": self.result}


def follow_run(session: CliSession, run: dict[str, Any]) -> RunOutcome:
    """Display a run's progress until it ends. Raises the error that it failed with, or `Cancelled`.

    Ctrl-C only detaches; the run continues.
    """
    try:
        outcome = _render_until_done(session, run)
    except KeyboardInterrupt:
        _print_detach_notice(session.output, run)
        raise
    if error := _outcome_error(outcome):
        if session.output.json:
            session.output.print_json(outcome.document())
        elif commit := format_commit(outcome.progress):
            session.output.print_note(f"{_title(run)}: deployment of commit {commit}: {outcome.progress['status']}")
        for leftover in outcome.progress.get("rollback_leftovers", ()):
            session.output.print_note(f"not rolled back: {leftover}", style="yellow")
        if run.get("url") and not session.output.json:
            session.output.print_note(_describe_temporal_link(session, run))
        raise error
    return outcome


def format_commit(progress: dict[str, Any]) -> str:
    """Return the abbreviated commit of a deployment, or "" if it has none."""
    return str(progress.get("commit", ""))[:12]


def _render_until_done(session: CliSession, run: dict[str, Any]) -> RunOutcome:
    with _select_renderer(session.output, _title(run)) as renderer:
        for name, data in _stream_events(session, run):
            if name == "done":
                renderer.draw(data["progress"])
                return RunOutcome(run, data["progress"], data.get("result"))
            renderer.draw(data)
    raise NodeUnreachable(
        "The progress stream ended before the run finished.", where=str(run["follow"]), hint=_inspect_hint(run)
    )


def wait_for_run(session: CliSession, run: dict[str, Any]) -> dict[str, Any]:
    """Wait for a run without showing anything, and return its final progress. Raises `NodeUnreachable`."""
    for kind, data in _stream_events(session, run):
        if kind == "done":
            return dict(data["progress"])
    raise NodeUnreachable(
        "The progress stream ended before the run finished.", where=str(run["follow"]), hint=_inspect_hint(run)
    )


def _stream_events(session: CliSession, run: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    return stream_with_reconnect(session, lambda: session.client.follow(*_path(run), "events"))


def stream_with_reconnect(session: CliSession, connect: Callable[[], Iterator[Any]]) -> Iterator[Any]:
    """Yield a run's updates, reconnecting for up to a minute, because a restarted node resumes the run."""
    lost_at = 0.0
    while True:
        try:
            for event in connect():
                lost_at = 0.0
                yield event
            return
        except NodeUnreachable:
            if not lost_at:
                session.output.print_note("Connection lost; reconnecting.", style="yellow")
                lost_at = time.monotonic()
            if time.monotonic() - lost_at > _RECONNECT_TIMEOUT_S:
                raise
            time.sleep(_RECONNECT_DELAY_S)


def _title(run: dict[str, Any]) -> str:
    """Return a run's title: `change.shop` -> `shop`, `import.shop.main` -> `import shop`."""
    kind, app, *_ = str(run["workflow_id"]).split(".")
    return app if kind == "change" else f"{kind} {app}"


def _path(run: dict[str, Any]) -> list[str]:
    return [unquote(part) for part in str(run["follow"]).removeprefix("/api/v1/").split("/")]


def _outcome_error(outcome: RunOutcome) -> IarnetError | None:
    status = str(outcome.progress.get("status"))
    if failure := outcome.progress.get("failure"):
        return error_from_details(failure)
    if status == "cancelled":
        return Cancelled(
            "The run was cancelled.", hint=f"Check the current state with `iarnet status {outcome.progress['app']}`."
        )
    return (
        None
        if status == "succeeded"
        else IarnetError(f"The run ended with status {status}.", hint=_inspect_hint(outcome.run))
    )


def _inspect_hint(run: dict[str, Any]) -> str:
    if run.get("url"):
        return f"Open the run in Temporal with `iarnet node temporal ui {run['workflow_id']} {run['run_id']}`."
    return "See `iarnet apps events APP` for details."


def _describe_temporal_link(session: CliSession, run: dict[str, Any]) -> str:
    """Return a run's sign-in link on a terminal. Other output may end up in a log, so it gets only the command."""
    if session.output.live:
        with suppress(IarnetError):
            link = session.client.post("temporal", "link", body={key: run[key] for key in ("workflow_id", "run_id")})
            return f"Open the run in Temporal (keep this link secret): {link['url']}"
    return _inspect_hint(run)


def _print_detach_notice(output: ConsoleOutput, run: dict[str, Any]) -> None:
    app = str(run["workflow_id"]).split(".")[1]
    output.print_note(f"\nDetached. {run['workflow_id']} continues in the background.", style="yellow")
    output.print_note(f"  follow it:  iarnet apps events {app} -f")
    output.print_note(f"  cancel it:  iarnet deployments cancel {app}")


class ProgressRenderer:
    """Base progress renderer. It prints nothing, which is what `--json` needs."""

    def draw(self, progress: dict[str, Any]) -> None:
        """Display a progress update."""
        pass


@dataclass
class LineProgressRenderer(ProgressRenderer):
    """Renderer that prints one line per state change."""

    output: ConsoleOutput
    title: str
    seen: dict[str, tuple[str, str]] = field(default_factory=dict)

    def draw(self, progress: dict[str, Any]) -> None:
        """Print what changed. The run's final status comes after those of its components."""
        finished = progress["status"] != "running"
        if not finished:
            self._print_if_changed(self.title, _describe_state(progress))
        for row in progress["components"]:
            self._print_if_changed(f"{progress['app']}/{row['component']}", row["phase"], row["detail"])
        if finished:
            self._print_if_changed(self.title, _describe_state(progress))

    def _print_if_changed(self, name: str, phase: str, detail: str = "") -> None:
        if self.seen.get(name) != (phase, detail):
            self.seen[name] = (phase, detail)
            self.output.print_note(f"{name}: {phase}" + (f" ({detail})" if detail else ""))


@dataclass
class LiveTableRenderer(ProgressRenderer):
    """Renderer for a live table. It is redrawn several times a second, so the elapsed time keeps counting."""

    title: str
    started: float
    progress: dict[str, Any] = field(default_factory=lambda: {"status": "running", "components": ()})

    def draw(self, progress: dict[str, Any]) -> None:
        """Store the update for the next redraw."""
        self.progress = progress

    def __rich__(self) -> RenderableType:
        rows = [
            (r["component"], colorize_status(r["phase"]), r["provider_id"], _format_detail(r))
            for r in self.progress["components"]
        ]
        elapsed = f"  {time.monotonic() - self.started:.0f} s"
        head = Text.assemble(
            (self.title, "bold"), "  ", colorize_status(_describe_state(self.progress)), (elapsed, "dim")
        )
        return Group(head, build_table(("component", "phase", "provider", "details"), rows)) if rows else head


def _describe_state(progress: dict[str, Any]) -> str:
    """Return the current step of a run, such as "stopping", or its status if it has no step or has ended."""
    step = progress.get("step") if progress["status"] == "running" else ""
    return replace_control_characters(step or progress["status"])


def _format_detail(row: dict[str, Any]) -> Text:
    """Return a component's detail or last build line, truncated to the available width."""
    return Text(replace_control_characters(row.get("output") or row["detail"]), no_wrap=True, overflow="ellipsis")


@contextmanager
def _live_renderer(output: ConsoleOutput, title: str) -> Iterator[LiveTableRenderer]:
    rows = LiveTableRenderer(title, time.monotonic())
    with Live(rows, console=output.err, refresh_per_second=8):
        yield rows


def _select_renderer(output: ConsoleOutput, title: str) -> AbstractContextManager[ProgressRenderer]:
    if output.json:
        return nullcontext(ProgressRenderer())
    return _live_renderer(output, title) if output.live else nullcontext(LineProgressRenderer(output, title))
