"""Progress of a change, for the `progress` query and the details table in the Temporal web UI."""

import re
from collections.abc import Iterable

from temporalio import workflow

from iarnet.models.deployment import (
    ComponentPhase,
    ComponentProgress,
    DeploymentFailure,
    DeploymentProgress,
    DeploymentStatus,
)
from iarnet.models.plan import Operation, Plan
from iarnet.models.problem import Problem
from iarnet.planning.progress import ComponentProgressTable
from workflows.change.timeline import TimelineRecorder

_PHASE_ICONS: dict[ComponentPhase, str] = {
    "healthy": "✅",
    "completed": "✅",
    "kept": "✅",
    "failed": "❌",
    "cancelled": "🚫",
    "rolled-back": "↩️",
}

_CELL_PADDING = "\u00a0" * 4


class ProgressTracker:
    """Tracks the progress of a change and publishes it as the workflow's current details."""

    def __init__(self, app: str) -> None:
        self._progress = DeploymentProgress(app=app)
        self.timeline = TimelineRecorder()
        self._phases = ComponentProgressTable()
        self._row_cache: dict[str, tuple[ComponentProgress, str]] = {}

    @property
    def progress(self) -> DeploymentProgress:
        """The current progress. The timeline is assembled on demand, because it changes with every operation."""
        return self._progress.model_copy(update={"timeline": self.timeline.timeline})

    def set_step(self, step: str) -> None:
        """Set the current step, such as "planning"."""
        self.timeline.begin_step(step, workflow.now())
        self._update(step=step)

    def set_deployment_id(self, deployment_id: str) -> None:
        """Record the ID of the deployment."""
        self._update(deployment_id=deployment_id)

    def set_commit(self, commit: str) -> None:
        """Record the Git commit being deployed."""
        self._update(commit=commit)

    def set_plan(self, plan: Plan) -> None:
        """Reset the component rows from a new plan."""
        self.timeline.begin_attempt()
        self._phases = ComponentProgressTable(plan.operations, plan.kept)
        self._update(revision=plan.revision, commit=plan.commit, components=self._phases.rows)

    def record_phase(self, operation: Operation, phase: ComponentPhase) -> None:
        """Update a component's row when one of its operations enters `phase`."""
        self._phases.record(operation, phase)
        self._update(components=self._phases.rows)

    def record_failure(self, operation: Operation, failure: DeploymentFailure) -> None:
        """Show in a component's row why one of its operations failed."""
        self._phases.record_failure(operation, failure.message)
        self._update(components=self._phases.rows)

    def record_rollback_phase(self, operation: Operation, phase: ComponentPhase) -> None:
        """Update a component's row when one of its rollback operations enters `phase`."""
        self._phases.record_rollback(operation, phase)
        self._update(components=self._phases.rows)

    def set_rollback_leftovers(self, rollback_leftovers: tuple[str, ...]) -> None:
        """Record the effects that the rollback did not revert."""
        self._update(rollback_leftovers=rollback_leftovers)

    def set_problems(self, problems: tuple[Problem, ...]) -> None:
        """Record the problems of the running application."""
        self._update(problems=problems)

    def preview_result(self, status: DeploymentStatus, failure: DeploymentFailure | None) -> DeploymentProgress:
        """End the timeline and return the final progress for the store, without exposing its status to queries."""
        self.timeline.end_step(workflow.now())
        return self.progress.model_copy(update={"status": status, "failure": failure, "step": ""})

    def set_result(self, status: DeploymentStatus, failure: DeploymentFailure | None) -> None:
        """Publish the final status. Call this last: a client that sees it may start the next change."""
        self._update(status=status, failure=failure, step="")

    def set_failure(self, failure: DeploymentFailure) -> None:
        """Publish the failure while other operations or the compensation are still running."""
        self._update(failure=failure)

    def _update(self, **changes: object) -> None:
        self._progress = self._progress.model_copy(update=changes)
        workflow.set_current_details(
            _render_details(self._progress, map(self._render_component, self._progress.components))
        )

    def _render_component(self, row: ComponentProgress) -> str:
        """Render a table row. Cached, because each update renders all rows but changes only one."""
        cached, line = self._row_cache.get(row.component, (None, ""))
        if cached is not row:
            state = f"{_PHASE_ICONS.get(row.phase, '⏳')}\u00a0{row.phase}"
            line = _render_row(row.component, state, _escape_cell(row.detail), row.provider_id)
            self._row_cache[row.component] = row, line
        return line


def _render_details(progress: DeploymentProgress, rows: Iterable[str]) -> str:
    """Render the progress as Markdown for the Temporal web UI, given the rendered component rows."""
    lines = [f"**{progress.app}** revision {progress.revision or '–'}: {progress.step or progress.status}", ""]
    if progress.failure:
        escaped = (_escape_markdown(progress.failure.message), _escape_markdown(progress.failure.hint))
        lines += [f"**{progress.failure.code}**: {escaped[0]}", "", escaped[1], ""]
        lines += ["```", *progress.failure.log[-15:], "```", ""] if progress.failure.log else []
    for each in progress.problems:
        lines += [f"**{each.component}, {each.code}**: {_escape_markdown(f'{each.message} {each.remedy}')}", ""]
    if progress.rollback_leftovers:
        lines += [*(f"- not rolled back: {leftover}" for leftover in progress.rollback_leftovers), ""]
    if progress.components:
        lines += [_render_row("component", "state", "reason", "provider"), "|---" * 4 + "|"]
        lines += rows
    return "\n".join(lines)


def _escape_cell(text: str) -> str:
    """Escape a table cell, which `|` ends even inside a code span."""
    return re.sub(r"(?<!\\)\|", r"\\|", _escape_markdown(text))


def _escape_markdown(text: str) -> str:
    """Escape Markdown outside code spans. The web UI would render `--set` as a dash and `MAIL_TOKEN` in italics."""
    parts = text.split("`")
    return "`".join(part if n % 2 else _MARKDOWN_SYNTAX.sub(r"\\\g<0>", part) for n, part in enumerate(parts))


_MARKDOWN_SYNTAX = re.compile(r"[-_*<>|~\[\]#]")


def _render_row(*texts: str) -> str:
    """Render a table row with padded cells, because the web UI puts no space between columns."""
    return "|" + "|".join(f" {text}{_CELL_PADDING} " for text in texts) + "|"
