"""Sizing of an application's network for the peak number of instances during a change."""

from collections import Counter
from collections.abc import Sequence

from iarnet.models.plan import KeptInstance, Operation


def assign_network_sizes(operations: Sequence[Operation], kept: Sequence[KeptInstance]) -> tuple[Operation, ...]:
    """Set `network_size` on each operation that may create a network: kept, new and old instances on its provider."""
    sizes = Counter(each.provider_id for each in kept)
    sizes.update(op.provider_id for op in operations if op.kind in ("deploy", "remove"))
    return tuple(_with_network_size(op, sizes[op.provider_id]) for op in operations)


def _with_network_size(operation: Operation, size: int) -> Operation:
    if operation.kind == "serve":
        return operation.model_copy(update={"network_size": size})
    if operation.spec:
        return operation.model_copy(update={"spec": operation.spec.model_copy(update={"network_size": size})})
    return operation
