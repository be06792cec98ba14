"""The `logs` command."""

from collections.abc import Iterable
from datetime import datetime
from typing import Annotated

import typer
from rich.text import Text

from iarnet.cli.arguments import AppArgument, ComponentOption, FollowOption, parse_time, validate_app_name
from iarnet.cli.output import replace_control_characters
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

_TailOption = Annotated[
    int, typer.Option("--tail", "-n", metavar="N", help="Recent lines to show per replica.", min=0, max=10_000)
]
_SinceOption = Annotated[str | None, typer.Option(metavar="TIME", help="From this time or age, such as 2h.")]
_UntilOption = Annotated[str | None, typer.Option(metavar="TIME", help="Before this time or age.")]
_SearchOption = Annotated[
    str | None, typer.Option(metavar="TEXT", help="Show only lines that contain this literal text, in any case.")
]
_TimestampsOption = Annotated[bool, typer.Option(help="Begin each line with its local time.")]
_COLORS = ("cyan", "green", "magenta", "yellow", "blue", "red")


def show_logs(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentOption = None,
    follow: FollowOption = False,
    tail: _TailOption = 200,
    since: _SinceOption = None,
    until: _UntilOption = None,
    search: _SearchOption = None,
    timestamps: _TimestampsOption = True,
    build: Annotated[bool, typer.Option("--build", help="Show the current or last build log instead.")] = False,
) -> None:
    """Show an application's logs.

    They include the retained lines of former instances and of scheduled jobs. With --json, print one JSON object per
    line.
    """
    session = get_session(ctx)
    validate_app_name(app)
    period = {name: parse_time(text, f"--{name}") for name, text in (("since", since), ("until", until)) if text}
    if build and (period or search):
        message = "--since, --until and --search do not apply to a build log."
        raise InvalidInput(message, where="--build", hint="Omit them, or omit --build.")
    if build:
        return _print_build_log(session, app, component)
    query = {"component": component, "tail": tail, "search": search, **period}
    if follow:
        events = session.client.follow("apps", app, "logs", follow=True, **query)
        lines = (each["data"] for each in events if each["event"] == "line" or each["event"] == "problem")
        return _print_lines(session, app, lines, timestamps=timestamps)
    found = session.client.get("apps", app, "logs", **query)
    return _print_lines(session, app, [*found["lines"], *found["problems"]], timestamps=timestamps)


def _print_lines(
    session: CliSession, app: str, lines: Iterable[schemas.LogEntry | schemas.LogProblem], *, timestamps: bool
) -> None:
    colors: dict[str, str] = {}
    for line in lines:
        if session.output.json:
            session.output.print_json_line(line)
        elif "code" in line:
            session.output.print_note(f"{line['instance']}: {line['message']}  [{line['code']}]", style="yellow")
        else:
            color = colors.setdefault(line["instance"], _COLORS[len(colors) % len(_COLORS)])
            time = f"{_format_time(line['time'])} " if timestamps and line["time"] else ""
            source = f"{_format_source(app, line)} | "
            trace = replace_control_characters(f"  {url}") if (url := line["trace_url"]) else ""
            session.output.out.print(
                Text.assemble(
                    (time, "dim"), (source, color), replace_control_characters(line["text"]), (trace, "dim")
                )
            )


def _format_time(text: str) -> str:
    return datetime.fromisoformat(text).astimezone().isoformat(timespec="milliseconds")


def _format_source(app: str, line: schemas.LogEntry) -> str:
    """Return `web-r2-0` for replica 0 of revision 2, or the job and its run."""
    name = line["instance"].removeprefix(f"iarnet-{app}-")
    return name if name.startswith(line["component"]) else f"{line['component']}/{name}"


def _print_build_log(session: CliSession, app: str, component: str | None) -> None:
    component = component or find_built_component(app, session.client.get("apps", app)["components"])
    found = session.client.get("apps", app, "components", component, "build-log")
    session.output.print_result(found, "\n".join(found["lines"]))


def find_built_component(app: str, components: list[schemas.ComponentView]) -> str:
    """Return the only component that is built from source. Raises `InvalidInput` unless there is exactly one."""
    # A component has no image until its first build finishes.
    names = [c["name"] for c in components if not c["image"] or f"/{app}:" in c["image"]]
    if len(names) != 1:
        example = f"iarnet logs {app} -c {(names or ['web'])[0]} --build"
        raise InvalidInput("--build requires a component.", where="COMPONENT", hint=f"For example: `{example}`.")
    return str(names[0])
