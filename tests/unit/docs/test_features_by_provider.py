"""The table of features by provider says what the matrix test declares."""

from tests.e2e.providers import test_feature_matrix as matrix
from tests.support.providers.feature_matrix import PAGE, Feature, list_features, render_page


def test_page_is_up_to_date() -> None:
    assert PAGE.read_text() == render_page(list_features(matrix)), (
        "Run `python -m tests.support.providers.feature_matrix`."
    )


def test_cell_that_is_not_shown_is_not_claimed() -> None:
    page = render_page([Feature("Logs", "logs.md", notes={"peer": "Slow."}, not_shown={"kubernetes": "No disk."})])
    assert page.endswith("| [Logs](logs.md) | yes | yes | yes (1) | **not shown** (2) |\n\n1. Slow.\n2. No disk.\n")
