"""Arguments of workflows, signals, updates and activities, bound to the one use that they were issued for."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from iarnet.models.base import Value

# Payload metadata. The codec encrypts and authenticates it together with the data.
PURPOSE_KEY, ID_KEY, ISSUED_AT_KEY = "iarnet-purpose", "iarnet-id", "iarnet-issued-at"
REJECTED_ENCODING = b"iarnet/rejected"
"""The encoding of the empty payload that the codec returns in place of one that is not authentic."""

OPERATOR_PURPOSE = "operator"
"""The purpose of a payload from the codec server, which is not told what the payload is for."""

INPUT_LIFETIME = timedelta(minutes=5)
"""How long an unused input is valid. It also covers the clock skew between nodes and the Temporal server."""


@dataclass(frozen=True)
class BoundInput:
    """An argument with its purpose. The codec sets `id`, which is unique, and `issued_at`, in Unix seconds."""

    value: Any
    purpose: str
    id: str = ""
    issued_at: float = 0.0


class InputClaim(Value):
    """A request to use an input. An `expired` input is granted only to the `holder` that already has it.

    `operator_use` is `start`, `signal NAME` or `update NAME` for an input from the codec server, and otherwise empty.
    """

    input_id: str
    holder: str
    expired: bool
    operator_use: str = ""

    @property
    def receipt(self) -> str:
        """The proof that the claim was granted. It is specific, so that another claim's result cannot replace it."""
        return f"{self.input_id} {self.holder}"


def bind_arguments(arguments: Sequence[Any], *target: str) -> list[BoundInput]:
    """Bind each argument to the target, such as `("signal", "hold")`, and to its position.

    A call without arguments gets a placeholder, because a call without a payload cannot be authenticated.
    """
    name, count = " ".join(target), len(arguments)
    bound = [BoundInput(value, f"{name} {index}/{count}") for index, value in enumerate(arguments, 1)]
    return bound or [BoundInput(None, f"{name} 0/0")]


def unbind_arguments(arguments: Sequence[Any], *target: str) -> list[Any] | None:
    """Return the values that `bind_arguments` bound to this target, or None if the arguments are anything else."""
    if not all(isinstance(each, BoundInput) for each in arguments):
        return None
    purposes = [each.purpose for each in arguments]
    for values in ([each.value for each in arguments], []):
        if purposes == [each.purpose for each in bind_arguments(values, *target)]:
            return values
    return None


def is_operator_input(arguments: Sequence[Any]) -> bool:
    """Return whether the arguments are a single payload from the codec server."""
    return len(arguments) == 1 and isinstance(arguments[0], BoundInput) and arguments[0].purpose == OPERATOR_PURPOSE


def strip_binding(argument: Any) -> Any:
    """Return the value of an argument without checking its purpose."""
    return argument.value if isinstance(argument, BoundInput) else argument
