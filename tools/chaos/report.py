"""The Markdown report and the progress line of a chaos run."""

import os
import platform
import statistics
import time
from collections import Counter
from collections.abc import Sequence
from textwrap import fill

from tools.chaos.runner import ChaosResult
from tools.chaos.workload import CHANGE_TIMEOUT_S

_WIDTH = 118
_METHOD = (
    "Simulated users continuously deploy, scale, stop, start and delete applications, and cancel some of "
    "these changes. At random moments, {description}. A change counts as accepted if the client received a "
    "confirmation, or if it runs although the response was lost. Orphans, duplicates and final states are "
    "checked against the provider and the store at most 30 s after the last change has finished. Recovery "
    "time is the time until every affected process responds again."
)


def render_report(description: str, outcomes: Sequence[ChaosResult]) -> str:
    machine = f"{os.cpu_count()} cores, {platform.system()} {platform.release()}, Python {platform.python_version()}"
    load = f"load average at the end {os.getloadavg()[0]:.1f}"
    summary = f"Results of `make chaos` on {time.strftime('%Y-%m-%d')}, seed {outcomes[0].seed}; {machine}, {load}."
    head = [
        "# Chaos test report",
        "",
        fill(summary, _WIDTH),
        "",
        fill(_METHOD.format(description=description), _WIDTH),
        "",
    ]
    columns = [_column(outcome) for outcome in outcomes]
    names = " | ".join(outcome.environment for outcome in outcomes)
    rows = dict.fromkeys(row for column in columns for row in column)
    table = [f"| {row} | {' | '.join(column.get(row, '–') for column in columns)} |" for row in rows]
    violations = [f"- {outcome.environment}: {each}" for outcome in outcomes for each in outcome.violations]
    return "\n".join(
        [
            *head,
            f"| | {names} |",
            f"|---|{'---|' * len(outcomes)}",
            *table,
            *([""] if violations else []),
            *violations,
            "",
        ]
    )


def progress_line(outcome: ChaosResult) -> str:
    """Return a one-line summary of the run so far."""
    counts = {
        "faults": len(outcome.recoveries),
        "accepted": len(outcome.changes),
        "lost": len(outcome.lost),
        "failed": len(outcome.failed),
        "problems": len(outcome.problems),
    }
    return f"{outcome.environment}: {', '.join(f'{count} {name}' for name, count in counts.items())}"


def _column(outcome: ChaosResult) -> dict[str, str]:
    verbs = Counter(change.verb for change in outcome.changes).most_common()
    return {
        "faults injected": str(len(outcome.recoveries))
        if outcome.finished
        else f"{len(outcome.recoveries)} of {outcome.requested_faults}: **unfinished**",
        "changes accepted": f"{len(outcome.changes)}: {', '.join(f'{n} {verb}' for verb, n in verbs)}",
        "changes cancelled": str(sum(change.status == "cancelled" for change in outcome.changes)),
        f"changes lost (accepted, not finished within {CHANGE_TIMEOUT_S:g} s)": str(len(outcome.lost)),
        "changes failed": str(len(outcome.failed)),
        "duplicate instances of a replica": str(len(outcome.duplicates)),
        "orphaned resources": str(len(outcome.orphans)),
        "wrong final states": str(len(outcome.wrong_states)),
        "time to converge": "not checked"
        if outcome.converged_after_s is None
        else f"{outcome.converged_after_s:.1f} s",
    } | {
        f"recovery time: {name}": _summarize_times(outcome.recovery_times(name))
        for name in sorted({k.fault_name for k in outcome.recoveries})
    }


def _summarize_times(times: Sequence[float]) -> str:
    return f"{len(times)} ×, median {statistics.median(times):.2f} s, max {max(times):.2f} s"
