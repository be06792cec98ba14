"""Workers of two versions: what the newer one tells, and what is asked for."""

from typing import Any

import pytest
from temporalio.exceptions import ApplicationError

from iarnet.models.activity_io import OperationInput
from iarnet.models.base import Request
from iarnet.models.workflow_io import ChangeRequest
from workers.converter import StrictPayloadConverter
from workers.registry import WORKFLOWS

CONVERTER = StrictPayloadConverter()
EFFECT: dict[str, Any] = {
    "app": "shop",
    "deployment_id": "d",
    "epoch": 1,
    "operation": {"id": "web", "kind": "remove"},
}


class Tomorrow(ChangeRequest):
    """With an option that there is not yet."""

    gently: bool = False


def test_what_the_older_one_does_not_know_it_leaves_out() -> None:
    """Also deep within."""
    newer = EFFECT | {"urgent": True, "operation": EFFECT["operation"] | {"softly": {"for_s": 3}}}
    assert CONVERTER.from_payloads(CONVERTER.to_payloads([newer]), [OperationInput]) == [
        OperationInput.model_validate(EFFECT)
    ]


def test_what_is_asked_for_is_done_or_refused() -> None:
    asked = CONVERTER.to_payloads([Tomorrow(app="shop")])
    assert CONVERTER.from_payloads(asked, [ChangeRequest]) == [ChangeRequest(app="shop")]
    with pytest.raises(ApplicationError, match="gently: Extra inputs are not permitted"):
        CONVERTER.from_payloads(CONVERTER.to_payloads([Tomorrow(app="shop", gently=True)]), [ChangeRequest])


@pytest.mark.parametrize("workflow", WORKFLOWS, ids=lambda workflow: workflow.__name__)
def test_what_a_person_starts_is_held_to_the_letter(workflow: Any) -> None:
    """Watches start themselves, with what they knew before."""
    [kind] = workflow.run.__annotations__.keys() - {"return"}
    assert issubclass(workflow.run.__annotations__[kind], Request) != workflow.__name__.endswith("Watch")
