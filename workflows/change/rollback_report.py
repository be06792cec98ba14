"""Descriptions of the effects that a rollback did not revert."""

from iarnet.models.plan import Operation
from workflows.change.executor import PlanExecutor


def list_unreverted_effects(forward: PlanExecutor | None, rollback: PlanExecutor | None) -> tuple[str, ...]:
    """List a change's irreversible effects and the rollback operations that did not complete.

    Args:
        forward: Executor of the change, or None if execution never started.
        rollback: Executor of the rollback, or None if the rollback could not be planned.
    """
    if forward is None:
        return ()
    irreversible = [
        each.description for each in forward.plan.irreversible_effects if each.operation in ("", *forward.started)
    ]
    if rollback is None:
        started = [operation for operation in forward.plan.operations if operation.id in forward.started]
        return _deduplicate(*irreversible, *map(_describe_unreverted, started))
    stranded = [each.description for each in rollback.plan.irreversible_effects]
    return _deduplicate(*irreversible, *stranded, *map(_describe_unfinished, rollback.unfinished))


def _deduplicate(*descriptions: str) -> tuple[str, ...]:
    """Drop empty and duplicate descriptions, preserving order."""
    return tuple(dict.fromkeys(text for text in descriptions if text))


def _describe_unreverted(operation: Operation) -> str:
    if operation.kind in ("deploy", "ready"):
        return f"{operation.instance} (may have been created)"
    return f"{operation.instance} (may have been removed)" if operation.kind == "remove" else ""


def _describe_unfinished(operation: Operation) -> str:
    if operation.kind in ("deploy", "ready"):
        return f"{operation.instance} (not restored)"
    if operation.kind == "remove":
        return f"{operation.instance} (may not have been removed)"
    if operation.kind == "serve":
        return f"the gateway listeners on {operation.provider_id}"
    return f"the network on {operation.provider_id}" if operation.kind == "release" else ""
