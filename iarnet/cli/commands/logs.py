"""The `logs` command."""

from collections.abc import Iterator
from typing import Annotated, Any

import typer
from rich.text import Text

from iarnet.cli.arguments import AppArgument, FollowOption, validate_app_name
from iarnet.cli.output import replace_control_characters
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

_TailOption = Annotated[
    int, typer.Option("--tail", "-n", metavar="N", help="Recent lines to show per instance.", min=0, max=10_000)
]
_COLORS = ("cyan", "green", "magenta", "yellow", "blue", "red")


def show_logs(
    ctx: typer.Context,
    app: AppArgument,
    component: Annotated[
        str | None, typer.Argument(metavar="COMPONENT", help="Defaults to all components.", show_default=False)
    ] = None,
    follow: FollowOption = False,
    tail: _TailOption = 200,
    build: Annotated[bool, typer.Option("--build", help="Show the current or last build log instead.")] = False,
) -> None:
    """Show an application's logs.

    With --json, print one JSON object per line.
    """
    session = get_session(ctx)
    validate_app_name(app)
    if build:
        return _print_build_log(session, app, component)
    query = {"component": component, "tail": tail}
    if not follow:
        found = session.client.get("apps", app, "logs", **query)
        lines = [("line", line) for line in found["lines"]] + [("problem", p) for p in found["problems"]]
        return _print_lines(session, iter(lines))
    return _print_lines(session, session.client.follow("apps", app, "logs", follow=True, **query))


def _print_lines(session: CliSession, lines: Iterator[tuple[str, dict[str, Any]]]) -> None:
    colors: dict[str, str] = {}
    for name, line in lines:
        if session.output.json:
            session.output.print_json_line(line)
        elif name == "problem":
            session.output.print_note(f"{line['instance']}: {line['message']}  [{line['code']}]", style="yellow")
        else:
            color = colors.setdefault(line["instance"], _COLORS[len(colors) % len(_COLORS)])
            session.output.out.print(
                Text.assemble((f"{line['component']} | ", color), replace_control_characters(line["text"]))
            )


def _print_build_log(session: CliSession, app: str, component: str | None) -> None:
    component = component or find_built_component(app, session.client.get("apps", app)["components"])
    found = session.client.get("apps", app, "components", component, "build-log")
    session.output.print_result(found, "\n".join(found["lines"]))


def find_built_component(app: str, components: list[dict[str, Any]]) -> str:
    """Return the only component that is built from source. Raises `InvalidInput` unless there is exactly one."""
    # A component has no image until its first build finishes.
    names = [c["name"] for c in components if not c["image"] or f"/{app}:" in c["image"]]
    if len(names) != 1:
        example = f"iarnet logs {app} {(names or ['web'])[0]} --build"
        raise InvalidInput("--build requires a component.", where="COMPONENT", hint=f"For example: `{example}`.")
    return str(names[0])
