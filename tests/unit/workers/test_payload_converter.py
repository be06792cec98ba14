"""Payload compatibility between workers of different versions."""

from typing import Any

import pytest
from temporalio.exceptions import ApplicationError

from activities.options import WATCH_WORKFLOW_TYPES
from iarnet.models.activity_io import OperationInput
from iarnet.models.base import WorkflowRequest
from iarnet.models.workflow_io import ChangeRequest
from workers.payload_converter import StrictPayloadConverter
from workflows.registry import WORKFLOWS
from workflows.scheduled_backup import ScheduledBackup
from workflows.scheduled_job import ScheduledJob

CONVERTER = StrictPayloadConverter()
OPERATION: dict[str, Any] = {
    "app": "shop",
    "deployment_id": "d",
    "epoch": 1,
    "operation": {"id": "web", "kind": "remove"},
}


class FutureChangeRequest(ChangeRequest):
    """A request from a future version, with an additional option."""

    gently: bool = False


def test_ignores_unknown_fields_in_activity_input() -> None:
    """Unknown nested fields are ignored too."""
    newer = OPERATION | {"urgent": True, "operation": OPERATION["operation"] | {"softly": {"for_s": 3}}}
    assert CONVERTER.from_payloads(CONVERTER.to_payloads([newer]), [OperationInput]) == [
        OperationInput.model_validate(OPERATION)
    ]


def test_rejects_request_only_if_it_uses_unknown_option() -> None:
    payloads = CONVERTER.to_payloads([FutureChangeRequest(app="shop")])
    assert CONVERTER.from_payloads(payloads, [ChangeRequest]) == [ChangeRequest(app="shop")]
    with pytest.raises(ApplicationError, match="gently: Extra inputs are not permitted"):
        CONVERTER.from_payloads(
            CONVERTER.to_payloads([FutureChangeRequest(app="shop", gently=True)]), [ChangeRequest]
        )


@pytest.mark.parametrize(
    "workflow",
    [each for each in WORKFLOWS if each not in (ScheduledBackup, ScheduledJob)],
    ids=lambda workflow: workflow.__name__,
)
def test_user_started_workflows_take_strict_requests(workflow: Any) -> None:
    """Watches are exempt, because they restart themselves with their previous state."""
    [kind] = workflow.run.__annotations__.keys() - {"return"}
    assert issubclass(workflow.run.__annotations__[kind], WorkflowRequest) != (
        workflow.__name__ in WATCH_WORKFLOW_TYPES
    )
