"""Marks watch workflows as auto-upgrade."""

import dataclasses

from temporalio.common import VersioningBehavior
from temporalio.worker import UnsandboxedWorkflowRunner, WorkflowInstance, WorkflowInstanceDetails

from activities.options import WATCH_WORKFLOW_TYPES


class AutoUpgradeWorkflowRunner(UnsandboxedWorkflowRunner):
    """Workflow runner that lets watches move to new worker versions.

    The workflows cannot declare this themselves, because the server rejects it from unversioned workers.
    """

    def create_instance(self, det: WorkflowInstanceDetails) -> WorkflowInstance:
        """Create a workflow instance, with the AUTO_UPGRADE behavior if it is a watch."""
        if det.defn.name in WATCH_WORKFLOW_TYPES:
            definition = dataclasses.replace(det.defn, versioning_behavior=VersioningBehavior.AUTO_UPGRADE)
            det = dataclasses.replace(det, defn=definition)
        return super().create_instance(det)
