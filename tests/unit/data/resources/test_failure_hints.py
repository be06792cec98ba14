"""The next steps after a failed change of a resource."""

import pytest

from iarnet.data.resources.hints import adapt_failure
from iarnet.models.deployment import DeploymentFailure

AGAIN = "Fix the cause, then run `iarnet resources set main`, and correct the settings if necessary."


@pytest.mark.parametrize(
    ("hint", "expected"),
    [
        ("Add a provider.", "Add a provider."),
        (
            "Raise the memory limit: `iarnet retry main --set server.memory=512Mi`.",
            "Raise the memory limit: `iarnet resources set main --set memory=512Mi`.",
        ),
        ("Run `iarnet retry` to resume. If it is wrong: `iarnet retry main --set server.health.path=/…`.", AGAIN),
        (
            "See `iarnet providers ls`. To lift one, run `iarnet retry main --set COMPONENT.placement.FIELD=any`.",
            f"See `iarnet providers ls`. {AGAIN} To place a new resource elsewhere, delete it and create it again.",
        ),
    ],
)
def test_hint_names_a_command_that_a_resource_accepts(hint: str, expected: str) -> None:
    assert adapt_failure(DeploymentFailure(code="NotReady", message="No.", hint=hint), "main").hint == expected
