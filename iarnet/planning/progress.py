"""Per-component progress, derived from the phases of a plan's operations."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from textwrap import shorten

from iarnet.models.deployment import ComponentPhase, ComponentProgress
from iarnet.models.plan import KeptInstance, Operation

_DIRECTIONS: dict[str, ComponentPhase] = {"deploy": "starting", "ready": "starting", "remove": "removing"}
_SUCCESS_PHASES = ("healthy", "completed", "kept")
_FINAL_PHASES = ("healthy", "completed", "removed")
_MAX_REASON_LENGTH = 300


class ComponentProgressTable:
    """One progress row per component, in the order of the operations, with unchanged components last.

    A component is done when its last replica is, and has failed if any replica has.
    """

    def __init__(self, operations: Sequence[Operation] = (), kept: Sequence[KeptInstance] = ()) -> None:
        self._rows: dict[str, ComponentProgress] = {}
        # For each component and direction (starting or removing): the instance of each unfinished operation.
        self._unfinished: dict[tuple[str, ComponentPhase], dict[str, str]] = defaultdict(dict)
        for op in operations:
            if op.component and op.component not in self._rows:
                self._rows[op.component] = _row(op, "waiting", op.reason)
            if op.kind in _DIRECTIONS:
                self._unfinished[op.component, _DIRECTIONS[op.kind]][op.id] = op.instance
        self._totals = {key: len({*instances.values()}) for key, instances in self._unfinished.items()}
        self._kept = Counter(each.component for each in kept)
        for each in kept:
            self._rows.setdefault(each.component, _row(each, "kept", each.reason))

    @property
    def rows(self) -> tuple[ComponentProgress, ...]:
        """The current row of each component."""
        return tuple(self._rows.values())

    def record(self, operation: Operation, phase: ComponentPhase) -> None:
        """Record an operation's phase. Removing old instances does not mark a healthy component as removed."""
        row = self._rows.get(operation.component)
        if row is None or row.phase == "failed":
            return
        updated = _row(operation, *self._aggregate(operation, phase))
        if not (phase in ("removing", "removed") and row.phase in _SUCCESS_PHASES):
            self._rows[row.component] = updated

    def record_failure(self, operation: Operation, reason: str) -> None:
        """Mark an operation's component as failed. The row keeps the first reason, shortened to one line."""
        row = self._rows.get(operation.component)
        if row and row.phase != "failed":
            self._rows[row.component] = _row(
                operation, "failed", shorten(reason, _MAX_REASON_LENGTH, placeholder=" ...")
            )

    def record_rollback(self, operation: Operation, phase: ComponentPhase) -> None:
        """Record a rollback operation's phase. A failed component stays marked as failed."""
        row = self._rows.get(operation.component)
        if row and phase in _FINAL_PHASES and row.phase not in ("failed", "rolled-back"):
            self._rows[row.component] = _row(operation, "rolled-back", operation.reason)

    def _aggregate(self, operation: Operation, phase: ComponentPhase) -> tuple[ComponentPhase, str]:
        """Return the component's phase and detail text, given the phase of one of its operations."""
        if phase == "cancelled":
            return phase, "the build is no longer needed"
        if operation.kind not in _DIRECTIONS:
            return phase, operation.reason
        component, direction = key = operation.component, _DIRECTIONS[operation.kind]
        if phase in _FINAL_PHASES:
            self._unfinished[key].pop(operation.id, None)
        if remaining := len({*self._unfinished[key].values()}):
            done = self._totals[key] - remaining
            return direction, operation.reason + (f", {done} of {self._totals[key]} done" if done else "")
        if phase == "removed" and self._kept[component] and (component, "starting") not in self._totals:
            return "kept", f"{self._kept[component]} of {self._kept[component] + self._totals[key]}"
        return phase, operation.reason


def _row(source: Operation | KeptInstance, phase: ComponentPhase, detail: str) -> ComponentProgress:
    return ComponentProgress(
        component=source.component,
        phase=phase,
        detail=detail,
        provider_id=source.provider_id,
        instance=source.instance,
    )
