"""The lock of an application, which is a workflow ID. The CLI imports this module, so it must stay light."""

from typing import Literal

Initiator = Literal["user", "system"]
"""Whether a user has asked for a change, or the node has decided on it."""

ConflictPolicy = Literal["fail", "preempt"]
"""The response to a lock that is held. `preempt` terminates a deployment or a move, and fails otherwise."""


def change_workflow_id(app: str) -> str:
    """Return the ID of every workflow that changes an application, so that only one of them runs at a time."""
    return f"change.{app}"
