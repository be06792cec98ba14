"""Displays the problems of a running application."""

from collections.abc import Iterable

from rich.text import Text

from iarnet.cli.output import ConsoleOutput, colorize_status, prefix_with_component_name
from iarnet.cli.rest import schemas

WITH_PROBLEMS = "running, with problems"


def format_app_status(app: schemas.AppView) -> Text:
    """Return an application's status in its color. One that runs with problems says so."""
    return colorize_status(WITH_PROBLEMS if app["status"] == "running" and app["problems"] else app["status"])


def print_problems(output: ConsoleOutput, problems: Iterable[schemas.Problem]) -> None:
    """Print each problem with its evidence and its remedy."""
    for each in problems:
        summary = prefix_with_component_name(each["component"], each["message"])
        output.print_text(f"problem: {summary}  [{each['code']}]", style="yellow")
        for line in each["evidence"]:
            output.print_text(f"  | {line}", style="dim")
        output.print_text(f"  remedy: {each['remedy']}")
