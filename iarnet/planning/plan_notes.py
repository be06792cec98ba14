"""What whoever reads a plan should know of it besides its operations. Pure."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.plan import Operation


def observed(settings: Mapping[str, str]) -> list[str]:
    return [f"{key} is {value}, as its start has shown" for key, value in sorted(settings.items())]


def postponed(revision: int, settings: Collection[str]) -> list[str]:
    return [f"until the next deployment as in r{revision}: {', '.join(settings)}"] if settings else []


def powerful(components: Iterable[Component]) -> list[str]:
    return [
        f"{c.name} runs with {', '.join(c.powers)}, as {c.name}.capabilities says" for c in components if c.powers
    ]


def stop_first(operations: Sequence[Operation]) -> list[str]:
    """What can't run beside its predecessor."""
    removed = {op.id: op for op in operations if op.kind == "remove"}
    return [
        f"{op.component}: {_old(op, removed)} stops before the new one starts, because the two can't run side by side"
        for op in operations
        if op.kind == "deploy" and not removed.keys().isdisjoint(op.after)
    ]


def handed_over(operations: Iterable[Operation]) -> list[str]:
    """Where there is a gap although two could run side by side."""
    gaps = (op for op in operations if op.kind == "serve" and op.id.partition(".")[0] in ("yield", "take"))
    return [f"{op.reason}: between the two nobody answers there" for op in gaps]


def left_behind(actual: Iterable[Instance], unreachable: Collection[str]) -> list[str]:
    return [
        f"{i.name} stays on {i.provider_id}, which can't be reached; it is removed when that comes back"
        for i in actual
        if i.provider_id in unreachable
    ]


def _old(operation: Operation, removed: Mapping[str, Operation]) -> str:
    others = {removed[id].component for id in operation.after if id in removed} - {operation.component}
    return f"the old instance of {', '.join(sorted(others))}" if others else "the old instance"
