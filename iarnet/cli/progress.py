"""Displays a run's progress: a live table on a terminal, otherwise one line per update."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from typing import TypeVar

from rich.console import Group, RenderableType
from rich.live import Live
from rich.text import Text

from iarnet.cli.output import ConsoleOutput, build_table, colorize_status, replace_control_characters
from iarnet.cli.problems import WITH_PROBLEMS, print_problems
from iarnet.cli.published_addresses import format_published_address
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.errors import Cancelled, IarnetError, NodeUnreachable, error_from_details

_RECONNECT_TIMEOUT_S, _RECONNECT_DELAY_S = 180.0, 1.0  # an upgrade may take as long
T = TypeVar("T")


@dataclass(frozen=True)
class RunOutcome:
    """A finished run. Its result is None if it failed, or if the caller may not configure the application."""

    run: schemas.RunAccepted
    end: schemas.RunEnd

    @property
    def progress(self) -> schemas.DeploymentProgress:
        """The final progress."""
        return self.end["progress"]

    @property
    def change(self) -> schemas.ChangeResult | None:
        """The result of a deployment, or None for any other run."""
        return result if (result := self.end["result"]) and "deployment_id" in result else None

    @property
    def commit(self) -> str:
        """The commit that was imported or analyzed, or ""."""
        return result["commit"] if (result := self.end["result"]) and "commit" in result else ""

    @property
    def notes(self) -> list[str]:
        """The result's remarks for the user."""
        return result["notes"] if (result := self.end["result"]) and "notes" in result else []

    def document(self) -> dict[str, object]:
        """Return the run, its final progress and its result as one JSON object."""
        return {**self.run, **self.end}


def follow_run(session: CliSession, run: schemas.RunAccepted) -> RunOutcome:
    """Display a run's progress until it ends. Raises the error that it failed with, or `Cancelled`.

    Ctrl-C only detaches; the run continues.
    """
    try:
        with _select_renderer(session.output, _title(run)) as renderer:
            outcome = RunOutcome(run, _render_until_done(session, run, renderer))
    except KeyboardInterrupt:
        _print_detach_notice(session.output, run)
        raise
    if error := _outcome_error(outcome):
        if session.output.json:
            session.output.print_json(outcome.document())
        elif commit := format_commit(outcome.progress):
            session.output.print_note(f"{_title(run)}: deployment of commit {commit}: {outcome.progress['status']}")
        for leftover in outcome.progress["rollback_leftovers"]:
            session.output.print_note(f"not rolled back: {leftover}", style="yellow")
        if not session.output.json:
            _print_plan_warnings(session, outcome.progress)
            print_problems(session.output, outcome.progress["problems"])
        if run["url"] and not session.output.json:
            session.output.print_note(_describe_temporal_link(session, run))
        raise error
    return outcome


def print_addresses_and_notes(output: ConsoleOutput, outcome: RunOutcome) -> None:
    """Print the addresses that a change has published, its notes and the application's problems."""
    if change := outcome.change:
        for component, address in change["addresses"].items():
            output.print_text(f"  {component}  {format_published_address(address, change['on_all_interfaces'])}")
    for note in outcome.notes:
        output.print_plan_note(note)
    print_problems(output, outcome.progress["problems"])


def format_commit(progress: schemas.DeploymentProgress | None) -> str:
    """Return the abbreviated commit of a deployment, or "" if it has none."""
    return progress["commit"][:12] if progress else ""


def wait_for_run(session: CliSession, run: schemas.RunAccepted) -> schemas.DeploymentProgress:
    """Wait for a run without showing anything, and return its final progress. Raises `NodeUnreachable`."""
    return _render_until_done(session, run, ProgressRenderer())["progress"]


def _render_until_done(session: CliSession, run: schemas.RunAccepted, renderer: "ProgressRenderer") -> schemas.RunEnd:
    events = stream_with_reconnect(
        session, lambda: session.client.follow("runs", run["workflow_id"], run["run_id"], "events")
    )
    for event in events:
        if event["event"] == "done":
            renderer.draw(event["data"]["progress"])
            return event["data"]
        renderer.draw(event["data"])
    raise NodeUnreachable(
        "The progress stream ended before the run finished.", where=run["follow"], hint=_inspect_hint(run)
    )


def stream_with_reconnect(session: CliSession, connect: Callable[[], Iterator[T]]) -> Iterator[T]:
    """Yield a run's updates, reconnecting for up to three minutes, because a restarted node resumes the run."""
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


def _print_plan_warnings(session: CliSession, progress: schemas.DeploymentProgress) -> None:
    """Print the warnings of a failed deployment's plan, which may name the cause. Its result has none."""
    if progress["failure"] and progress["revision"]:
        with suppress(IarnetError):
            for note in session.client.get("deployments", progress["deployment_id"], "plan")["notes"]:
                if note.startswith("warning: "):
                    session.output.print_note(note, style="yellow")


def _title(run: schemas.RunAccepted) -> str:
    """Return a run's title: `change.shop` -> `shop`, `import.shop.main` -> `import shop`."""
    kind, app, *_ = run["workflow_id"].split(".")
    return app if kind == "change" else f"{kind} {app}"


def _outcome_error(outcome: RunOutcome) -> IarnetError | None:
    status = outcome.progress["status"]
    if failure := outcome.progress["failure"]:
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


def _inspect_hint(run: schemas.RunAccepted) -> str:
    if run["url"]:
        return f"Open the run in Temporal with `iarnet node temporal ui {run['workflow_id']} {run['run_id']}`."
    return "See `iarnet apps events APP` for details."


def _describe_temporal_link(session: CliSession, run: schemas.RunAccepted) -> str:
    """Return a run's sign-in link on a terminal. Other output may end up in a log, so it gets only the command."""
    if session.output.live:
        with suppress(IarnetError):
            link = session.client.post("temporal", "link", body={key: run[key] for key in ("workflow_id", "run_id")})
            return f"Open the run in Temporal (keep this link secret): {link['url']}"
    return _inspect_hint(run)


def _print_detach_notice(output: ConsoleOutput, run: schemas.RunAccepted) -> None:
    app = run["workflow_id"].split(".")[1]
    output.print_note(f"\nDetached. {run['workflow_id']} continues in the background.", style="yellow")
    output.print_note(f"  follow it:  iarnet apps events {app} -f")
    output.print_note(f"  cancel it:  iarnet deployments cancel {app}")


class ProgressRenderer:
    """Base progress renderer. It prints nothing, which is what `--json` needs."""

    def draw(self, progress: schemas.DeploymentProgress) -> None:
        """Display a progress update."""
        pass


@dataclass
class LineProgressRenderer(ProgressRenderer):
    """Renderer that prints one line per state change."""

    output: ConsoleOutput
    title: str
    seen: dict[str, tuple[str, str]] = field(default_factory=dict)

    def draw(self, progress: schemas.DeploymentProgress) -> None:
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
    progress: schemas.DeploymentProgress = field(
        default_factory=lambda: schemas.DeploymentProgress(app="", status="running", step="", components=[])
    )

    def draw(self, progress: schemas.DeploymentProgress) -> None:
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


def _describe_state(progress: schemas.DeploymentProgress) -> str:
    """Return the current step of a run, such as "stopping", or its status if it has no step or has ended."""
    if progress["status"] == "succeeded" and progress["problems"]:
        return WITH_PROBLEMS
    step = progress["step"] if progress["status"] == "running" else ""
    return replace_control_characters(step or progress["status"])


def _format_detail(row: schemas.ComponentProgress) -> Text:
    """Return a component's detail or last build line, truncated to the available width unless it has failed."""
    if row["phase"] == "failed":
        return Text(replace_control_characters(row["detail"]), style="red")
    return Text(replace_control_characters(row["output"] or row["detail"]), no_wrap=True, overflow="ellipsis")


@contextmanager
def _live_renderer(output: ConsoleOutput, title: str) -> Iterator[LiveTableRenderer]:
    rows = LiveTableRenderer(title, time.monotonic())
    with Live(rows, console=output.err, refresh_per_second=8):
        yield rows


def _select_renderer(output: ConsoleOutput, title: str) -> AbstractContextManager[ProgressRenderer]:
    if output.json:
        return nullcontext(ProgressRenderer())
    return _live_renderer(output, title) if output.live else nullcontext(LineProgressRenderer(output, title))
