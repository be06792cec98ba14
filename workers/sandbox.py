"""The workflow sandbox of the replayer. Workers use none (decision 0006)."""

from temporalio.worker.workflow_sandbox import SandboxedWorkflowRunner, SandboxRestrictions
from temporalio.workflow import SandboxImportNotificationPolicy


def create_workflow_runner() -> SandboxedWorkflowRunner:
    """Create the sandboxed workflow runner.

    `iarnet` and `activities` are passed through, because importing them again for every run takes 240–560 ms.
    Workflow modules are imported under the restrictions, so that reading a clock raises, for example.
    """
    restrictions = SandboxRestrictions.default.with_passthrough_modules("iarnet", "activities")
    policy = SandboxImportNotificationPolicy.WARN_ON_DYNAMIC_IMPORT
    return SandboxedWorkflowRunner(restrictions=restrictions.with_import_notification_policy(policy))
