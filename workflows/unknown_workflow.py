"""The dynamic workflow that rejects unknown workflow types.

Without it, such a run would wait forever for a worker that knows the type, and block its workflow ID meanwhile.
"""

from collections.abc import Sequence

from temporalio import workflow
from temporalio.common import RawValue

from activities.errors import to_application_error
from iarnet.errors import InvalidInput

# Only the names are needed, so avoid reloading every workflow in the sandbox.
with workflow.unsafe.imports_passed_through():
    from workflows.registry import WORKFLOWS


@workflow.defn(dynamic=True)
class UnknownWorkflow:
    """Catch-all workflow that fails immediately."""

    @workflow.run
    async def run(self, inputs: Sequence[RawValue]) -> None:
        """Raise `InvalidInput`, listing the valid workflow types."""
        requested = workflow.info().workflow_type
        names = ", ".join(each.__name__ for each in WORKFLOWS)
        raise to_application_error(
            InvalidInput(f"Unknown workflow type {requested}.", where="type", hint=f"Valid types: {names}.")
        )
