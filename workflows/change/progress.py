"""How a change tells its story: the query, and the table in the web UI."""

import re
from collections.abc import Iterable

from temporalio import workflow

from iarnet.models.plan import Operation, Plan
from iarnet.models.workflow_io import ComponentPhase, ComponentProgress, DeploymentStatus, Failure, Progress
from iarnet.planning.progress import Phases

_MARK: dict[ComponentPhase, str] = {
    "healthy": "✅",
    "completed": "✅",
    "kept": "✅",
    "failed": "❌",
    "rolled-back": "↩️",
}

_GAP = "\u00a0" * 4


class Story:
    def __init__(self, app: str) -> None:
        self.progress = Progress(app=app)
        self._phases = Phases()
        self._lines: dict[str, tuple[ComponentProgress, str]] = {}

    def step(self, step: str) -> None:
        self._become(step=step)

    def began(self, deployment_id: str) -> None:
        self._become(deployment_id=deployment_id)

    def planned(self, plan: Plan) -> None:
        self._phases = Phases(plan.operations, plan.kept)
        self._become(revision=plan.revision, components=self._phases.rows)

    def phase(self, operation: Operation, phase: ComponentPhase) -> None:
        self._phases.hear(operation, phase)
        self._become(components=self._phases.rows)

    def undone(self, operation: Operation, phase: ComponentPhase) -> None:
        self._phases.hear_undone(operation, phase)
        self._become(components=self._phases.rows)

    def left(self, rollback_leftovers: tuple[str, ...]) -> None:
        """What is there still, or again not, although the change was undone."""
        self._become(rollback_leftovers=rollback_leftovers)

    def ending(self, status: DeploymentStatus, failure: Failure | None) -> Progress:
        """What is to be recorded, while nobody is told yet."""
        return self.progress.model_copy(update={"status": status, "failure": failure, "step": ""})

    def ended(self, status: DeploymentStatus, failure: Failure | None) -> None:
        """With the run itself: whoever hears of it may start the next change."""
        self._become(status=status, failure=failure, step="")

    def failed(self, failure: Failure) -> None:
        self._become(failure=failure)

    def _become(self, **changes: object) -> None:
        self.progress = self.progress.model_copy(update=changes)
        workflow.set_current_details(_details(self.progress, map(self._line, self.progress.components)))

    def _line(self, row: ComponentProgress) -> str:
        """Made once: each step shows all components anew, of which one has changed."""
        known, line = self._lines.get(row.component, (None, ""))
        if known is not row:
            state = f"{_MARK.get(row.phase, '⏳')}\u00a0{row.phase}"
            line = _cells(row.component, state, row.detail, row.provider_id)
            self._lines[row.component] = row, line
        return line


def _details(progress: Progress, rows: Iterable[str]) -> str:
    """Markdown for the web UI; `rows` are of its components."""
    lines = [f"**{progress.app}** revision {progress.revision or '–'}: {progress.step or progress.status}", ""]
    if progress.failure:
        told = (_plain(progress.failure.message), _plain(progress.failure.hint))
        lines += [f"**{progress.failure.code}**: {told[0]}", "", told[1], ""]
        lines += ["```", *progress.failure.log[-15:], "```", ""] if progress.failure.log else []
    if progress.rollback_leftovers:
        lines += [*(f"- not undone: {what}" for what in progress.rollback_leftovers), ""]
    if progress.components:
        lines += [_cells("component", "state", "because", "on"), "|---" * 4 + "|"]
        lines += rows
    return "\n".join(lines)


def _plain(text: str) -> str:
    """As it stands there, but for what is code already: the web UI takes `--set` for a dash, `MAIL_TOKEN` for slanted
    letters."""
    parts = text.split("`")
    return "`".join(part if n % 2 else _MARKS.sub(r"\\\g<0>", part) for n, part in enumerate(parts))


_MARKS = re.compile(r"[-_*<>|~\[\]#]")


def _cells(*texts: str) -> str:
    """The web UI draws tables without any space between the columns, so each cell brings its own."""
    return "|" + "|".join(f" {text}{_GAP} " for text in texts) + "|"
