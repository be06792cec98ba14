"""What an application says and what happened to it."""

import sys
from collections.abc import Iterator
from typing import Annotated, Any

import typer
from rich.text import Text

from iarnet.cli.arguments import App, Component, Follow, checked_component
from iarnet.cli.commands.apps import checked_app
from iarnet.cli.output import printable
from iarnet.cli.session import Session, session_of
from iarnet.errors import InvalidInput

Tail = Annotated[int, typer.Option("--tail", "-n", help="lines of each instance to begin with", min=0, max=10_000)]
_LONGEST_S = 3600.0
_COLORS = ("cyan", "green", "magenta", "yellow", "blue", "red")


def logs(
    ctx: typer.Context,
    app: App,
    component: Annotated[str | None, typer.Argument(metavar="[COMPONENT]", show_default=False)] = None,
    follow: Follow = False,
    tail: Tail = 200,
    build: Annotated[bool, typer.Option("--build", help="instead, what its build prints or has printed")] = False,
) -> None:
    """The lines that an application prints. With `--json`, one document a line."""
    session = session_of(ctx)
    checked_app(app)
    if build:
        return _build_log(session, app, component)
    query = {"component": component, "tail": tail}
    if not follow:
        found = session.node.get("apps", app, "logs", **query)
        lines = [("line", line) for line in found["lines"]] + [("problem", p) for p in found["problems"]]
        return _print_lines(session, iter(lines))
    return _print_lines(session, session.node.follow("apps", app, "logs", follow=True, **query))


def execute(
    ctx: typer.Context,
    app: App,
    component: Component,
    command: Annotated[list[str], typer.Argument(metavar="COMMAND...", show_default=False)],
    stdin: Annotated[bool, typer.Option("--stdin", "-i", help="let it read what is piped in")] = False,
) -> None:
    """Run a command where a component runs, such as `python manage.py migrate`, and end with its exit code.

    In a terminal it has one, too: `iarnet exec shop web sh`. All that stands behind the component is the command's;
    options of `iarnet` itself stand before `exec`.
    """
    session = session_of(ctx)
    path = ("apps", checked_app(app), "components", checked_component(component), "exec")
    if command[0] == "--" and len(command) > 1:  # as `kubectl exec` wants it
        command = command[1:]
    if session.show.json:
        ended = session.node.post(*path, body={"command": command}, within_s=_LONGEST_S)
        session.show.document(ended)
        raise typer.Exit(ended["exit_code"])
    # Imported here: its library is for those who sit there.
    from iarnet.cli.terminal import attend

    terminal = sys.stdin.isatty() and sys.stdout.isatty()
    reads = stdin or terminal
    body = {"command": command, "reads": reads, "terminal": terminal}
    with session.node.attend(*path, body=body) as connection:
        raise typer.Exit(attend(connection, reads=reads, terminal=terminal))


def events(
    ctx: typer.Context,
    app: App,
    follow: Follow = False,
    after: Annotated[int, typer.Option(help="only events with a higher number", min=0)] = 0,
) -> None:
    """What happened to an application, oldest first. With `--json`, one document a line."""
    session = session_of(ctx)
    checked_app(app)
    for event in _events(session, app, after, follow):
        if session.show.json:
            session.show.line(event)
            continue
        what = "/".join(part for part in (event["app"], event["component"]) if part)
        text = Text.assemble((event["time"], "dim"), "  ", (what, "bold"), "  ", event["kind"], "  ")
        session.show.out.print(text + Text(printable(event["message"])))


def _events(session: Session, app: str, after: int, follow: bool) -> Iterator[dict[str, Any]]:
    if follow:
        yield from (data for name, data in session.node.follow("apps", app, "events", follow=True, after=after))
        return
    while page := session.node.get("apps", app, "events", after=after, limit=1000)["events"]:
        yield from page
        after = page[-1]["id"]


def _print_lines(session: Session, lines: Iterator[tuple[str, dict[str, Any]]]) -> None:
    colors: dict[str, str] = {}
    for name, line in lines:
        if session.show.json:
            session.show.line(line)
        elif name == "problem":
            session.show.note(f"{line['instance']}: {line['message']}  [{line['code']}]", style="yellow")
        else:
            color = colors.setdefault(line["instance"], _COLORS[len(colors) % len(_COLORS)])
            session.show.out.print(Text.assemble((f"{line['component']} | ", color), printable(line["text"])))


def _build_log(session: Session, app: str, component: str | None) -> None:
    component = component or built(app, session.node.get("apps", app)["components"])
    found = session.node.get("apps", app, "components", component, "build-log")
    session.show.result(found, "\n".join(found["lines"]))


def built(app: str, components: list[dict[str, Any]]) -> str:
    """The only component whose image is built. Raises `InvalidInput` where there are several, or none."""
    # One that was never built has no image yet.
    names = [c["name"] for c in components if not c["image"] or f"/{app}:" in c["image"]]
    if len(names) != 1:
        example = f"iarnet logs {app} {(names or ['web'])[0]} --build"
        raise InvalidInput("whose build?", where="COMPONENT", hint=f"name the component: {example}")
    return str(names[0])
