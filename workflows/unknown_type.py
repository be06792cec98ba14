"""What was asked for under a type that there is not.

Without this, such a run would wait for a worker that knows it, and keep its ID from everybody else.
"""

from collections.abc import Sequence

from temporalio import workflow
from temporalio.common import RawValue

from activities.errors import application_error
from iarnet.errors import InvalidInput

TYPES = (
    *("ImportApp", "AnalyzeApp", "PlanChange", "SelectProviders", "DeployApp", "StopApp", "DeleteApp"),
    *("HealthWatch", "ProviderWatch", "CertificateWatch", "Reconcile"),
)


@workflow.defn(dynamic=True)
class Unknown:
    """Fails at once."""

    @workflow.run
    async def run(self, inputs: Sequence[RawValue]) -> None:
        asked = workflow.info().workflow_type
        raise application_error(
            InvalidInput(f"There is no workflow {asked}.", where="type", hint=f"There are {', '.join(TYPES)}.")
        )
