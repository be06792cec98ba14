"""How far each component of a plan has come, from what becomes of its operations. Pure."""

from collections import Counter, defaultdict
from collections.abc import Sequence

from iarnet.models.plan import Kept, Operation
from iarnet.models.workflow_io import ComponentPhase, ComponentProgress

_WAY: dict[str, ComponentPhase] = {"deploy": "starting", "ready": "starting", "remove": "removing"}
_WELL = ("healthy", "completed", "kept")
_ENDS = ("healthy", "completed", "removed")


class Phases:
    """A row for each component, in the order of the operations, kept ones last. It is there when its last replica is,
    and has failed when one of them has."""

    def __init__(self, operations: Sequence[Operation] = (), kept: Sequence[Kept] = ()) -> None:
        self._rows: dict[str, ComponentProgress] = {}
        # Of each component, on its way in or out: the instance of each operation that has not ended yet.
        self._open: dict[tuple[str, ComponentPhase], dict[str, str]] = defaultdict(dict)
        for op in operations:
            if op.component and op.component not in self._rows:
                self._rows[op.component] = _row(op, "waiting", op.reason)
            if op.kind in _WAY:
                self._open[op.component, _WAY[op.kind]][op.id] = op.instance
        self._all = {key: len({*instances.values()}) for key, instances in self._open.items()}
        self._kept = Counter(each.component for each in kept)
        for each in kept:
            self._rows.setdefault(each.component, _row(each, "kept", each.reason))

    @property
    def rows(self) -> tuple[ComponentProgress, ...]:
        return tuple(self._rows.values())

    def hear(self, operation: Operation, phase: ComponentPhase) -> None:
        """A component that has come up is not shown as removed when its old instances go."""
        row = self._rows.get(operation.component)
        if row is None or row.phase == "failed":
            return
        now = _row(operation, *self._whole(operation, phase))
        if not (phase in ("removing", "removed") and row.phase in _WELL):
            self._rows[row.component] = now

    def hear_undone(self, operation: Operation, phase: ComponentPhase) -> None:
        """A component that is brought back to what it was; the one that failed stays shown as that."""
        row = self._rows.get(operation.component)
        if row and phase in _ENDS and row.phase not in ("failed", "rolled-back"):
            self._rows[row.component] = _row(operation, "rolled-back", operation.reason)

    def _whole(self, operation: Operation, phase: ComponentPhase) -> tuple[ComponentPhase, str]:
        """The phase of the component, and why, when this is that of one of its operations."""
        if phase == "failed":
            return phase, f"{operation.kind} failed"
        if operation.kind not in _WAY:
            return phase, operation.reason
        component, way = key = operation.component, _WAY[operation.kind]
        if phase in _ENDS:
            self._open[key].pop(operation.id, None)
        if left := len({*self._open[key].values()}):
            done = self._all[key] - left
            return way, operation.reason + (f", {done} of {self._all[key]} done" if done else "")
        if phase == "removed" and self._kept[component] and (component, "starting") not in self._all:
            return "kept", f"{self._kept[component]} of {self._kept[component] + self._all[key]}"
        return phase, operation.reason


def _row(of: Operation | Kept, phase: ComponentPhase, detail: str) -> ComponentProgress:
    return ComponentProgress(
        component=of.component, phase=phase, detail=detail, provider_id=of.provider_id, instance=of.instance
    )
