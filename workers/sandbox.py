"""The workflow sandbox shared by workers, the replayer and tests."""

from temporalio.worker import UnsandboxedWorkflowRunner, WorkflowRunner
from temporalio.worker.workflow_sandbox import SandboxedWorkflowRunner, SandboxRestrictions
from temporalio.workflow import SandboxImportNotificationPolicy


def create_workflow_runner(inner_runner: type[WorkflowRunner] = UnsandboxedWorkflowRunner) -> SandboxedWorkflowRunner:
    """Create the sandboxed workflow runner.

    `iarnet` and `activities` are passed through, because importing them again for every run takes 240–560 ms.
    Workflow modules are imported under the restrictions, so that reading a clock raises, for example.

    Args:
        inner_runner: Runs the workflow inside the sandbox. Its module is also imported under the restrictions.
    """
    restrictions = SandboxRestrictions.default.with_passthrough_modules("iarnet", "activities")
    policy = SandboxImportNotificationPolicy.WARN_ON_DYNAMIC_IMPORT
    return SandboxedWorkflowRunner(
        runner_class=inner_runner, restrictions=restrictions.with_import_notification_policy(policy)
    )
