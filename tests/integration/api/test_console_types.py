"""The console's API types are those of the OpenAPI document."""

from tests.support.console.browser import run_setup


def test_schema_is_up_to_date() -> None:
    run_setup("compare-types")
